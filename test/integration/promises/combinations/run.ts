import { Journal } from './journal.js';
import { KINDS, type Setting } from './kinds.js';
import { checkEnd, checkRest, stuckUnder, type Policy, type Steps } from './oracle.js';
import { startKafka, type Servers } from './servers.js';
import { Stage, type Mode } from './stage.js';
import { handlerOf, named, WRAPPERS } from './wrappers.js';

export interface Combination {
  readonly host: 'pipeline' | 'threads' | 'replay';
  readonly kind: string;
  readonly wrapper: string;
  readonly mode: Mode;
  readonly policy: Policy;
  readonly way: string;
  /** The code with which the combination is refused. */
  readonly refusal?: string;
}

/** More failures than any search or policy asks for. */
const UNTIL_REPAIRED = 1_000;
let runs = 0;

/**
 * Delivers the events of four keys through one combination, repairs the destination, and retries what is left.
 * Rejects if the oracle objects.
 *
 * @param threaded the running pipeline for a combination with threads
 */
export async function play(combination: Combination, servers: Servers, threaded?: Stage): Promise<void> {
  const { host, kind, wrapper, mode, policy, way, refusal } = combination;
  const { destination } = named(KINDS, kind);
  const run = (runs += 1);
  const journal = new Journal(run);
  journal.setFailures(policy === 'retry' ? 2 : UNTIL_REPAIRED);
  await using broker = destination === 'kafka' ? await startKafka(way, journal) : null;
  const address = broker?.address ?? `${servers.receiver}/${encodeURIComponent(way)}`;
  const setting: Setting = { way, journal, address, pool: (database) => servers.pools[database] };
  const database =
    destination === 'postgres' || destination === 'mysql' ? servers.databases[destination] : null;
  const applied = async (): Promise<Steps> =>
    database === null
      ? journal.applied
      : (await database.run('SELECT k, n FROM effects WHERE run = ? ORDER BY seq', [run])).map((row) => ({
          key: String(row['k']),
          n: Number(row['n']),
        }));

  const handlers = (): object => {
    const handle = handlerOf(kind, wrapper, setting);
    return host === 'replay' ? { handle: () => undefined, handlers: { named: handle } } : { handle };
  };
  const stage = threaded ?? new Stage(mode, policy, handlers());
  const urls = { postgres: servers.databases.postgres.url, mysql: servers.databases.mysql.url };
  stage.append(run, { kind, wrapper, way, address, urls });
  try {
    const delivery = { stage, run, journal, applied, combination };
    if (refusal !== undefined) {
      await refused(delivery, refusal);
      return;
    }
    const skipped = await (host === 'replay' ? replayed(delivery) : delivered(delivery));
    if (journal.hasCrashed) throw new Error('the handler threw a TypeError');
    // An inbox and a receiver deduplicate. Elsewhere the manual allows repeats after a batch has thrown, and in an effect.
    const isRepeated = journal.hasBatchThrown || named(WRAPPERS, wrapper).repeats === true;
    const isAborted = way === 'timeout' && named(WRAPPERS, wrapper).isEffect === true;
    const deduplicates = database !== null || destination === 'http';
    checkEnd(await applied(), skipped, !deduplicates && (isRepeated || isAborted));
  } finally {
    journal.setFailures(0);
    if (threaded === undefined) await stage.pipeline.stop();
  }
}

interface Delivery {
  readonly stage: Stage;
  readonly run: number;
  readonly journal: Journal;
  readonly applied: () => Promise<Steps>;
  readonly combination: Combination;
}

/** @returns the events that were skipped, and retried at the end */
async function delivered({ stage, run, journal, applied, combination }: Delivery): Promise<Steps> {
  const { host, policy, way } = combination;
  const { pipeline } = stage;
  if (host !== 'threads') await pipeline.start();
  await stage.until('the pipeline is at rest', journal, () => stage.isAtRest);
  const kept = await stage.kept(run);
  const before = await applied();
  journal.setFailures(0);
  if (policy === 'skip') await pipeline.deadLetters?.retry({ state: 'skipped' });
  else if (policy !== 'retry') await pipeline.retryAll();
  await stage.until(
    'the retried events are settled',
    journal,
    async () =>
      ((await pipeline.deadLetters?.list({ state: 'waiting' })) ?? []).length === 0 && stage.isAtRest,
  );
  checkRest(policy, before, kept, way !== 'timeout');
  return policy === 'skip' ? kept : [];
}

/** A replay stops at an event that is out of retries, and resumes there. */
async function replayed({ stage, journal, applied, combination: { policy } }: Delivery): Promise<Steps> {
  const replay = async (): Promise<string> => {
    let outcome: string | undefined;
    const { finished } = await stage.pipeline.replay({ from: 'earliest', handler: 'named' });
    finished.then(
      () => (outcome = 'finished'),
      (error: unknown) => (outcome = String((error as { code?: unknown }).code)),
    );
    await stage.until('the replay has ended', journal, () => outcome !== undefined);
    return String(outcome);
  };
  if (policy === 'halt') {
    const outcome = await replay();
    if (outcome !== 'REPLAY_FAILED') throw new Error(`the failing replay ended with ${outcome}`);
    const stuck = stuckUnder(policy);
    if ((await applied()).some(({ key, n }) => stuck.some((step) => step.key === key && step.n === n)))
      throw new Error('the replay passed a failed event');
    journal.setFailures(0);
  }
  const outcome = await replay();
  if (outcome !== 'finished') throw new Error(`the replay ended with ${outcome}`);
  return [];
}

async function refused({ stage, journal, applied }: Delivery, code: string): Promise<void> {
  const { pipeline } = stage;
  await pipeline.start();
  await stage.until('the pipeline is at rest', journal, () => stage.isAtRest);
  const errors = JSON.stringify(await pipeline.errors());
  if (!errors.includes(code) || pipeline.status().settled > 0 || (await applied()).length > 0)
    throw new Error(`not refused with ${code}: ${errors}`);
}
