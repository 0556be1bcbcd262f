import { cut } from '@strandline/core';
import type { InstanceDetails } from './instance-details.js';
import { NAMED } from './notable-keys.js';
import { NOTHING } from './observer.js';
import { LONGEST_POSITION } from './short-text.js';
import { earliest, foremost, PAUSE_ORDER, SOURCE_ORDER, sumOrNull } from './together.js';
import { readWhole, wholeOf } from '../partitions/aggregate-position.js';

/** Counts that are added up. */
const COUNTS = [
  ...(['unsaved', 'unsettled', 'bytes', 'strands', 'running', 'stuck', 'backoff', 'exhausted'] as const),
  ...(['halted', 'held', 'parked', 'full', 'releasing', 'settled'] as const),
];

/** What several tell of themselves, as one: the parts of a process, or the processes of a pipeline that share its partitions. */
export function mergeDetails(all: readonly InstanceDetails[]): InstanceDetails {
  const [first, ...others] = all;
  if (first === undefined) return NOTHING;
  if (others.length === 0) return first;
  const counts = Object.fromEntries(
    COUNTS.map((name) => [name, all.reduce((sum, one) => sum + one[name], 0)]),
  ) as Pick<InstanceDetails, (typeof COUNTS)[number]>;
  const settledBefore = earliest(
    all.map((one) => one.settledBefore),
    'all',
  );
  const partitions = all.flatMap((one) => one.partitions ?? []);
  return {
    ...NOTHING,
    ...counts,
    paused: foremost<string>(
      PAUSE_ORDER,
      all.map(({ paused }) => paused),
    ),
    watermark: watermarkOf(all),
    settledBefore,
    watermarkAge:
      settledBefore === null ? null : Math.max(...all.map(({ watermarkAge }) => watermarkAge ?? 0)),
    source: sourceOf(all),
    offsetsAvailable: all.every(({ offsetsAvailable }) => offsetsAvailable),
    lettersAvailable: all.every(({ lettersAvailable }) => lettersAvailable),
    suspecting: all.some(({ suspecting }) => suspecting),
    rates: ratesOf(all),
    oldest:
      most(
        all.flatMap(({ oldest }) => (oldest === null ? [] : [oldest])),
        ({ age }) => age,
      )[0] ?? null,
    turns: most(
      all.flatMap(({ turns }) => turns),
      ({ age }) => age,
    ),
    failing: most(
      all.flatMap(({ failing }) => failing),
      ({ age }) => age,
    ),
    hot: most(
      all.flatMap(({ hot }) => hot),
      ({ events }) => events,
    ),
    parkedKeys: all.flatMap(({ parkedKeys }) => parkedKeys).slice(0, NAMED),
    fullKeys: all.flatMap(({ fullKeys }) => fullKeys).slice(0, NAMED),
    partial: all.some(({ partial }) => partial),
    partitions: all.every((one) => one.partitions === null) ? null : partitions.sort((a, b) => a - b),
    error: all.find(({ error }) => error !== null)?.error ?? null,
  };
}

function watermarkOf(all: readonly InstanceDetails[]): string | null {
  const known = all.flatMap(({ watermark }) => (watermark === null ? [] : [watermark]));
  if (known.length === 0) return null;
  const wholes = known.map(readWhole);
  const positions = wholes.flatMap((whole) => [...(whole ?? [])]);
  // One that was cut can't be read.
  return cut(wholes.includes(null) ? known.join(' ') : wholeOf(new Map(positions)), LONGEST_POSITION);
}

function sourceOf(all: readonly InstanceDetails[]): InstanceDetails['source'] {
  const known = all.flatMap(({ source }) => (source === null ? [] : [source]));
  if (known.length === 0) return null;
  return {
    state:
      foremost<string>(
        SOURCE_ORDER,
        known.map(({ state }) => state),
      ) ??
      known[0]?.state ??
      '',
    lagBytes: sumOrNull(known.map(({ lagBytes }) => lagBytes)),
    lagEvents: sumOrNull(known.map(({ lagEvents }) => lagEvents)),
    reconnects: known.reduce((sum, { reconnects }) => sum + reconnects, 0),
  };
}

/** As many as a report names. */
function most<T>(all: readonly T[], weight: (one: T) => number): T[] {
  return [...all].sort((a, b) => weight(b) - weight(a)).slice(0, NAMED);
}

function ratesOf(all: readonly InstanceDetails[]): InstanceDetails['rates'] {
  const known = all.flatMap(({ rates }) => (rates === null ? [] : [rates]));
  if (known.length === 0) return null;
  const sum = (of: (rates: NonNullable<InstanceDetails['rates']>) => number): number =>
    Math.round(known.reduce((n, rates) => n + of(rates), 0) * 10) / 10;
  return { admitted: sum(({ admitted }) => admitted), settled: sum(({ settled }) => settled) };
}
