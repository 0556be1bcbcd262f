import type { Stage } from '../benchmarks/stage.js';
import { startDatabase } from '../databases/start.js';
import { goalOf, type GoalName } from '../goals.js';
import { installPackages, versionOf } from '../peers/process/packages.js';
import type { Reading } from '../readers/reading.js';
import type { Figure, Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { speed } from '../workloads/figures.js';
import { DelayedNetwork } from './delayed-network.js';
import type { Lane } from './lane.js';
import { compare, EVENTS_PER_KEY } from './measure.js';
import { Receiver } from './receiver.js';

/** Backlogs as shares of `--rows`, so that the slower lanes take about as long as the others. */
const INBOX_SHARE = 0.1;
const WEBHOOK_SHARE = 0.5;
const QUEUE_SHARE = 0.25;
const RELEASE_SHARE = 0.5;
/** Of `--memory-rows`. */
const MEMORY_SHARE = 0.25;

const BATCHES: Lane = { kind: 'batchInbox' };
const BULK: Lane = { kind: 'bulk', connections: 1 };
const INBOX_LANES = { loop: { kind: 'loop' }, inbox: { kind: 'inbox' } } as const;

export const batchInboxPart = durable('batch-inbox', async (stage) => {
  const lanes = {
    noOp: { kind: 'no-op' },
    bulk: BULK,
    parallel: { kind: 'bulk', connections: 8 },
    batches: BATCHES,
    thrown: { kind: 'batchInbox', poison: 'thrown' },
    reported: { kind: 'batchInbox', poison: 'reported' },
  } as const;
  const found = await compare(stage, { name: 'batch_inbox', rows: stage.rows, lanes });
  const { noOp, bulk, parallel, batches, thrown, reported } = found;
  return [
    ...rate('no-op handler', noOp),
    ...rate('bulk SQL alone', bulk),
    ...rate('bulk SQL alone, 8 connections', parallel),
    ...rate('batchInbox across keys', batches),
    ratio(stage, 'of bulk SQL alone', batches, bulk, 'exactlyOnceBatches'),
    ratio(stage, 'of bulk SQL on 8 connections', batches, parallel),
    ...rate('with 0.1% poison events, thrown', thrown),
    ratio(stage, 'of a clean run', thrown, batches, 'poisonThrown'),
    ...rate('with 0.1% poison events, reported', reported),
    ratio(stage, 'of a clean run', reported, batches, 'poisonReported'),
  ];
});

export const inboxPart = durable('inbox', async (stage) => {
  const rows = Math.round(stage.rows * INBOX_SHARE);
  const { loop, inbox } = await compare(stage, { name: 'inbox', rows, lanes: INBOX_LANES });
  return [
    ...rate('bare loop', loop),
    ...rate('inbox', inbox),
    ratio(stage, 'of the bare loop', inbox, loop, 'inboxOfLoop'),
  ];
});

export const webhookPart = durable('webhook', async (stage) => {
  await using receiver = await Receiver.listen();
  const lanes = {
    single: { kind: 'webhook', receiver: receiver.url },
    batched: { kind: 'webhookBatch', receiver: receiver.url },
  } as const;
  const rows = Math.round(stage.rows * WEBHOOK_SHARE);
  const { single, batched } = await compare(stage, { name: 'webhook', rows, lanes, receiver });
  return [
    ...rate('webhook', single),
    ...rate('webhookBatch across keys', batched),
    ratio(stage, 'times one request an event', batched, single, 'batchedWebhook'),
  ];
});

export const delayPart = durable('delay', async (stage) => {
  await using network = new DelayedNetwork();
  const { route } = network;
  const lanes = { bulk: BULK, batches: BATCHES };
  const { bulk, batches } = await compare(stage, { name: 'delay', rows: stage.rows, lanes, route });
  const rows = Math.round(stage.rows * INBOX_SHARE);
  const { loop, inbox } = await compare(stage, { name: 'delay_inbox', rows, lanes: INBOX_LANES, route });
  return [
    { name: 'round trip to the database', unit: 'ms', rounds: network.roundTrips },
    ...rate('bulk SQL alone', bulk),
    ...rate('batchInbox across keys', batches),
    ratio(stage, 'of bulk SQL alone', batches, bulk),
    ...rate('bare loop', loop),
    ...rate('inbox', inbox),
    ratio(stage, 'of the bare loop', inbox, loop),
  ];
});

const queues = durable('queues', async (stage) => {
  await installPackages((text) => {
    stage.progress(text);
  });
  const lanes = {
    batches: BATCHES,
    'graphile-worker': { kind: 'queue', queue: 'graphile-worker' },
    'pg-boss': { kind: 'queue', queue: 'pg-boss' },
  } as const;
  const found = await compare(stage, { name: 'queues', rows: Math.round(stage.rows * QUEUE_SHARE), lanes });
  const figures = rate('batchInbox across keys', found.batches);
  for (const queue of ['graphile-worker', 'pg-boss'] as const) {
    figures.push(
      ...rate(`${queue} ${await versionOf(queue)} with bulk SQL`, found[queue]),
      ratio(stage, 'batchInbox, times that', found.batches, found[queue]),
    );
  }
  return figures;
});

export async function queuesPart(stage: Stage): Promise<Findings> {
  if (stage.database.name === 'postgres') return queues(stage);
  return {
    benchmark: 'queues',
    about: stage.database.label,
    figures: [],
    notes: ['The job queues need Postgres.'],
  };
}

export const batchMemoryPart = durable('batch-memory', async (shared) => {
  const stage = { ...shared, rounds: 1 };
  const peakOf = async (name: string, rows: number): Promise<Figure & { rounds: [number] }> => {
    const { batches } = await compare(stage, { name, rows, lanes: { batches: BATCHES } });
    return { name: `peak with ${grouped(rows)} events`, unit: 'MiB', rounds: [batches[0]?.peakMib ?? NaN] };
  };
  const rows = Math.round((stage.memoryRows * MEMORY_SHARE) / 10);
  const short = await peakOf('memory_short', rows);
  const long = await peakOf('memory_long', 10 * rows);
  const goal = goalOf('batchMemory', stage.database.name);
  return [
    short,
    long,
    { name: '  difference', unit: 'MiB', rounds: [long.rounds[0] - short.rounds[0]], goal },
  ];
});

export const releaseFewKeysPart = releasePart(
  'release-few-keys',
  1_000,
  'releaseFewKeys',
  'releaseFewKeysMemory',
);
export const releaseManyKeysPart = releasePart(
  'release-many-keys',
  4,
  'releaseManyKeys',
  'releaseManyKeysMemory',
);

/** Releases a parked backlog in batches across keys, beside the same pipeline reading it from the log. */
function releasePart(
  benchmark: string,
  eventsPerKey: number,
  rateGoal: GoalName,
  memoryGoal: GoalName,
): (stage: Stage) => Promise<Findings> {
  const measure = async (stage: Stage): Promise<Figure[]> => {
    const sized = (name: string, rows: number): { name: string; rows: number; keys: number } => ({
      name: `${benchmark.replaceAll('-', '_')}_${name}`,
      rows,
      keys: Math.ceil(rows / eventsPerKey),
    });
    const rows = Math.round(stage.rows * RELEASE_SHARE);
    const noOp = { kind: 'no-op batches' } as const;
    const released = { kind: 'release', of: { kind: 'batchInbox' } } as const;
    const lanes = { live: BATCHES, released, noOp, noOpReleased: { kind: 'release', of: noOp } } as const;
    const found = await compare(stage, { ...sized('all', rows), lanes });
    const quarter = await compare(stage, { ...sized('quarter', Math.round(rows / 4)), lanes: { released } });
    const peaks = found.released.map(({ peakMib }) => peakMib);
    return [
      ...rate('batchInbox from the log', found.live),
      ...rate('batchInbox, released', found.released),
      ratio(stage, 'of the rate from the log', found.released, found.live, rateGoal),
      { name: '  resident set, peak', unit: 'MiB', rounds: peaks },
      {
        name: '  above that with a quarter of the dead letters',
        unit: 'MiB',
        rounds: peaks.map((peak, round) => peak - (quarter.released[round]?.peakMib ?? NaN)),
        goal: goalOf(memoryGoal, stage.database.name),
      },
      ...rate('no-op batches from the log', found.noOp),
      ...rate('no-op batches, released', found.noOpReleased),
      ratio(stage, 'of the rate from the log', found.noOpReleased, found.noOp),
    ];
  };
  return durable(benchmark, measure, eventsPerKey);
}

/** A part that runs on its own server, whose commits wait for the disk. */
function durable(
  benchmark: string,
  measure: (stage: Stage) => Promise<Figure[]>,
  eventsPerKey = EVENTS_PER_KEY,
): (stage: Stage) => Promise<Findings> {
  return async (shared) => {
    await using database = await startDatabase(shared.database.name, 'durable');
    return {
      benchmark,
      about: `${database.label} with fsync on, ${grouped(eventsPerKey)} events a key, 200 B of JSON, default settings; offsets: ${shared.offsets.kind}`,
      figures: await measure({ ...shared, database }),
    };
  };
}

function rate(name: string, readings: readonly Reading[]): Figure[] {
  return [
    {
      name: `${name}, ${grouped(readings[0]?.seen ?? 0)} events`,
      unit: 'rows/s',
      rounds: readings.map(speed),
    },
    {
      name: '  processor time',
      unit: 'µs/row',
      rounds: readings.map(({ cpu, seen }) => (cpu * 1_000) / seen),
    },
  ];
}

function ratio(
  { database }: Stage,
  name: string,
  readings: readonly Reading[],
  baseline: readonly Reading[],
  goal?: GoalName,
): Figure {
  return {
    name: `  ${name}`,
    unit: 'ratio',
    rounds: ratios(readings.map(speed), baseline.map(speed)),
    goal: goal === undefined ? undefined : goalOf(goal, database.name),
  };
}
