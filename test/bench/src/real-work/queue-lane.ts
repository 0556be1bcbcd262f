import { createHmac } from 'node:crypto';
import { request } from 'undici';
import { ordinalOf } from '../databases/payload.js';
import type { Job } from '../peers/queues/queue.js';
import { QUEUES } from '../peers/queues/queues.js';
import type { ReaderSettings } from '../readers/reading.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import type { EffectsDatabase } from './effects-database.js';
import { BATCH, WEBHOOK_KEY, type QueueLane } from './lane.js';

/** The requests in flight of `webhook`, by default. */
const REQUESTS = 32;

/** Works off a job queue that holds the backlog, with the work of one of our handlers. */
export async function runQueue(
  lane: QueueLane,
  { url, keys }: ReaderSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<void> {
  const work =
    lane.work === 'webhook'
      ? (job: Job) => post(lane.receiver, job.id, envelopeOf(job))
      : inBatches((jobs) =>
          lane.work === 'batchInbox'
            ? effects.applyBulk(
                jobs.map(({ id }) => Number(id)),
                keys,
              )
            : post(lane.receiver, jobs[0]?.id ?? '', `[${jobs.map(envelopeOf).join()}]`),
        );
  let hasStarted = false;
  const handle = async (job: Job): Promise<void> => {
    if (!hasStarted) record.start();
    hasStarted = true;
    await work(job);
    record.see(Number(job.key), ordinalOf(job.payload));
  };
  const concurrency = lane.work === 'webhook' ? REQUESTS : BATCH;
  const consumption = await QUEUES[lane.queue].consume(url, handle, { keys, concurrency });
  await record.allSeen;
  await consumption.stop();
}

/** The jobs that start in one event loop iteration share a batch, although graphile-worker calls a task for each job. */
function inBatches(apply: (jobs: readonly Job[]) => Promise<void>): (job: Job) => Promise<void> {
  let open: { readonly jobs: Job[]; readonly applied: Promise<void> } | null = null;
  const applySoon = async (jobs: readonly Job[]): Promise<void> => {
    await new Promise(setImmediate);
    if (open?.jobs === jobs) open = null;
    await apply(jobs);
  };
  return (job) => {
    if (open === null || open.jobs.length === BATCH) {
      const jobs: Job[] = [];
      open = { jobs, applied: applySoon(jobs) };
    }
    open.jobs.push(job);
    return open.applied;
  };
}

function envelopeOf({ id, key, payload }: Job): string {
  return `{"id":"${id}","key":"${key}","data":${payload}}`;
}

/** Signed by the rules of Standard Webhooks, and sent with the client that `webhook` uses. */
async function post(url: string, id: string, body: string): Promise<void> {
  const timestamp = String(Math.floor(Date.now() / 1_000));
  const signature = createHmac('sha256', WEBHOOK_KEY).update(`${id}.${timestamp}.${body}`).digest('base64');
  const headers = {
    'content-type': 'application/json',
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': `v1,${signature}`,
  };
  const response = await request(url, { method: 'POST', headers, body });
  await response.body.dump();
  if (response.statusCode >= 300) throw new Error(`The receiver answered ${String(response.statusCode)}.`);
}
