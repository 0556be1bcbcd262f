import { randomUUID } from 'node:crypto';
import { StrandlineError, type Pipeline, type PipelineStatus } from 'strandline';
import type { Admin } from 'strandline/admin';
import { KINDS } from './database/kinds.js';
import { shopPipelines } from './shop-pipeline.js';
import {
  SETTINGS_VARIABLE,
  STOP,
  type PartitionStatus,
  type WorkerSettings,
  type WorkerStatus,
} from './worker-messages.js';

/** The entry point of a worker process: its pipelines, and the messages to and from the parent. */
const HANDLER_CONNECTIONS = 16;
const STATUS_EVERY_MS = 100;
/** The console's link includes it, so that one click opens the console. */
const TOKEN = randomUUID();

async function work(settings: WorkerSettings): Promise<void> {
  await using shop = KINDS[settings.database].open(settings.url, 'shop handler', HANDLER_CONNECTIONS);
  const pipelines = shopPipelines(settings, shop);
  const [pipeline] = pipelines;
  process.on('message', (message) => {
    if (message === STOP) for (const one of pipelines) void one.stop();
  });

  await using admin = settings.stays ? await openConsole(pipelines) : null;
  await Promise.all(pipelines.map((one) => one.start()));
  const reporting = setInterval(() => {
    report(pipeline, admin === null ? null : `${admin.url}/#/?token=${TOKEN}`);
  }, STATUS_EVERY_MS);
  try {
    await Promise.all(pipelines.map((one) => one.finished));
  } finally {
    clearInterval(reporting);
    await Promise.all(pipelines.map((one) => one.stop()));
  }
}

/** Prefers port 9464, which the docs and Prometheus use, and falls back to any free port. */
async function openConsole(pipelines: readonly Pipeline[]): Promise<Admin> {
  // Loaded here, so that a restart after a kill does not wait for it.
  const { startAdmin } = await import('strandline/admin');
  try {
    return await startAdmin({ pipelines, address: '9464', token: TOKEN });
  } catch {
    return startAdmin({ pipelines, address: '0', token: TOKEN });
  }
}

function report(pipeline: Pipeline, consoleUrl: string | null): void {
  const { state, running, source, partitions, lastRepair } = pipeline.status();
  const status: WorkerStatus = {
    state,
    running,
    lagBytes: source?.lagBytes ?? null,
    handled: pipeline.totals().settled,
    repairedRows: lastRepair?.rows ?? null,
    // Leave out lost partitions, which the pipeline is waiting to regain.
    partitions: (partitions ?? []).filter((each) => each.state === 'running').map(partitionStatus),
    console: consoleUrl,
  };
  if (process.connected) process.send?.(status);
}

/** A watermark is partition and offset, such as `3:1042`. */
function partitionStatus({
  partition,
  watermark,
}: NonNullable<PipelineStatus['partitions']>[number]): PartitionStatus {
  return { partition, next: watermark === null ? null : Number(watermark.split(':')[1]) + 1 };
}

function describe(error: unknown): string {
  if (error instanceof StrandlineError) return `${String(error.code)}: ${error.message}`;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

/** Ctrl-C reaches the whole process group, but the parent decides when this process stops. */
process.on('SIGINT', () => undefined);
/**
 * The IPC channel closes however the parent dies. The database server stops with it, so there is no point in draining.
 */
const onOrphaned = (): never => process.exit(1);
process.on('disconnect', onOrphaned);

try {
  await work(JSON.parse(process.env[SETTINGS_VARIABLE] ?? '') as WorkerSettings);
} catch (error) {
  process.stderr.write(`${describe(error)}\n`);
  process.exitCode = 1;
} finally {
  process.off('disconnect', onOrphaned);
  if (process.connected) process.disconnect?.();
}
