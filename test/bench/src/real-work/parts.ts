import type { Stage } from '../benchmarks/stage.js';
import { warmUpOf } from '../benchmarks/steady.js';
import { installPackages, versionOf } from '../peers/queues/packages.js';
import type { Reading } from '../readers/reading.js';
import type { Figure } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import type { Lane, PipelineLane, QueueLane } from './lane.js';
import { compare } from './measure.js';
import { Receiver } from './receiver.js';

/** Backlogs as shares of `--rows`, so that the slower lanes take about as long as the others. */
const GENERATED_SHARE = 0.5;
const HEADLINE_SHARE = 0.75;
const HEADLINE_WEBHOOK_SHARE = 0.2;
const HEADLINE_INBOX_SHARE = 0.075;
const MEMORY_SHARE = 2.5;
/** MB. */
const HEAP_LIMIT = 128;

const GENERATED_BATCHES = { kind: 'batchInbox' } as const;

/** The steady rates of four handlers. On Postgres, job queues do the same work. */
export async function headlinePart(stage: Stage): Promise<Figure[]> {
  const hasQueues = stage.database.name === 'postgres';
  if (hasQueues)
    await installPackages((text) => {
      stage.progress(text);
    });
  await using receiver = await Receiver.listen();
  const versus = async (
    share: number,
    own: PipelineLane,
    queues: readonly QueueLane[],
  ): Promise<Figure[]> => {
    const lanes: Record<string, Lane> = { [own.kind]: own };
    const peers = hasQueues ? queues : [];
    for (const lane of peers) lanes[lane.queue] = lane;
    const name = `headline_${own.kind.toLowerCase()}`;
    const rows = Math.round(stage.rows * share);
    const readings = await compare(stage, { name, rows, perTransaction: 1, lanes, receiver });
    const ratesOf = (lane: string): number[] => (readings[lane] ?? []).map(steadySpeed);
    const figures: Figure[] = [
      { name: `\`${own.kind}\`, ${grouped(rows)} events`, unit: 'events/s', rounds: ratesOf(own.kind) },
    ];
    for (const { queue } of peers)
      figures.push(
        { name: `  ${queue} ${await versionOf(queue)}`, unit: 'events/s', rounds: ratesOf(queue) },
        { name: `  times ${queue}`, unit: 'ratio', rounds: ratios(ratesOf(own.kind), ratesOf(queue)) },
      );
    return figures;
  };
  const posted = (share: number, kind: 'webhook' | 'webhookBatch'): Promise<Figure[]> =>
    versus(share, { kind, receiver: receiver.url }, [
      { kind: 'queue', queue: 'graphile-worker', work: kind, receiver: receiver.url },
    ]);
  return [
    ...(await versus(HEADLINE_SHARE, GENERATED_BATCHES, [
      { kind: 'queue', queue: 'graphile-worker', work: 'batchInbox' },
      { kind: 'queue', queue: 'pg-boss', work: 'batchInbox' },
    ])),
    ...(await versus(HEADLINE_INBOX_SHARE, { kind: 'inbox' }, [])),
    ...(await posted(HEADLINE_SHARE, 'webhookBatch')),
    ...(await posted(HEADLINE_WEBHOOK_SHARE, 'webhook')),
  ];
}

export async function generatedPart(stage: Stage): Promise<Figure[]> {
  const { generated } = await compare(stage, {
    name: 'generated',
    rows: Math.round(stage.rows * GENERATED_SHARE),
    perTransaction: 1,
    lanes: { generated: GENERATED_BATCHES },
  });
  return [
    ...rate('the generated config', generated),
    {
      name: '  the stop, which is included',
      unit: 'ms',
      rounds: generated.map(({ stopping }) => stopping ?? NaN),
      isDetail: true,
    },
    {
      name: '  its first start, which is not included',
      unit: 'ms',
      rounds: generated.map(({ starting }) => starting ?? NaN),
    },
  ];
}

export async function batchMemoryPart(stage: Stage): Promise<Figure[]> {
  const lanes = { free: GENERATED_BATCHES, limited: { ...GENERATED_BATCHES, heapLimit: HEAP_LIMIT } };
  const rows = Math.round(stage.rows * MEMORY_SHARE);
  const { free, limited } = await compare(stage, { name: 'memory', rows, lanes });
  const peak = (readings: readonly Reading[]): Figure => ({
    name: '  peak memory',
    unit: 'MiB',
    rounds: readings.map(({ peakMib }) => peakMib),
  });
  return [
    ...rate('without a limit', free),
    peak(free),
    ...rate(`with a heap of ${String(HEAP_LIMIT)} MB`, limited),
    peak(limited),
    ratio('of the rate without', limited, free),
  ];
}

export function rate(name: string, readings: readonly Reading[]): Figure[] {
  return [
    {
      name: `${name}, ${grouped(readings[0]?.seen ?? 0)} events`,
      unit: 'events/s',
      rounds: readings.map(speed),
    },
    {
      name: '  processor time',
      unit: 'µs/event',
      rounds: readings.map(({ cpu, seen }) => (cpu * 1_000) / seen),
      isDetail: true,
    },
  ];
}

export function ratio(name: string, readings: readonly Reading[], baseline: readonly Reading[]): Figure {
  return { name: `  ${name}`, unit: 'ratio', rounds: ratios(readings.map(speed), baseline.map(speed)) };
}

function speed({ seen, startedAt, endedAt }: Reading): number {
  return (seen * 1_000) / (endedAt - startedAt);
}

function steadySpeed({ seen, warmAt, endedAt }: Reading): number {
  return ((seen - warmUpOf(seen)) * 1_000) / (endedAt - warmAt);
}
