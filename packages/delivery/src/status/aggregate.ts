import { cut, type ExecutorCounts, type SourceStatus } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { joinPositions, splitPosition } from '../partitions/aggregate-position.js';
import { sum, sumFields, sumOrNull } from '../support/sums.js';
import type { PauseReason, PipelineState } from '../telemetry/states.js';
import { TypeCounts } from '../telemetry/type-counts.js';
import { MAX_POSITION_LENGTH, NO_TRENDS, type InstanceDetails, type Trends } from './instance-details.js';
import { LISTED_KEYS } from './notable-keys.js';
import { NO_DETAILS } from './observer.js';
import type { Rates } from './rates.js';
import { NO_COUNTS, type PartitionStatus, type RunnerStatus } from './status.js';

/** When partitions differ, the earliest in these lists is reported: the one that most needs attention. */
const PAUSE_ORDER: readonly PauseReason[] = ['operator', 'replay', 'offsets', 'window', 'key', 'handlers'];
const SOURCE_ORDER = ['reconnecting', 'snapshot', 'paused', 'streaming', 'closed'] as const;
const BREAKER_ORDER = ['open', 'recovering'];

const COUNTS = Object.keys(NO_COUNTS) as (keyof ExecutorCounts)[];
const OUTCOMES = ['parkedEvents', 'skippedEvents', 'filtered', 'ignored', 'succeeded'] as const;

/** A merge must name each field, also an optional one, which it would otherwise drop without a type error. */
type EveryField<T> = Record<keyof T, unknown>;
type Named<T, Field extends keyof T> = { [One in Field]-?: NonNullable<T[One]> };

/** The status of a process, from those of its partitions in order. */
export function aggregateStatus(
  { name, window, threads }: PipelineConfig,
  state: PipelineState,
  partitions: ReadonlyMap<number, RunnerStatus>,
): RunnerStatus {
  const all = [...partitions.values()];
  const owned = all.filter((one) => one.owned);
  const epochs = known(all, 'epoch');
  return {
    name,
    state,
    ...commonFields(owned),
    window,
    owned: owned.length > 0,
    notOpened: known(all, 'notOpened')[0] ?? null,
    watermark: known(all, 'watermark').join(' ') || null,
    savedWatermark: known(all, 'savedWatermark').join(' ') || null,
    epoch: epochs.length === 0 ? null : Math.max(...epochs),
    source: mergeSources(known(owned, 'source')),
    ...sumFields(owned, [...OUTCOMES, 'overflowing', 'heldReleased']),
    hungCalls: all.flatMap(({ hungCalls }) => hungCalls).sort((a, b) => b.age - a.age),
    // The partitions of a process share one breaker.
    breaker: known(owned, 'breaker')[0] ?? null,
    stuckTurns: owned.flatMap(({ stuckTurns }) => stuckTurns).sort((a, b) => b.age - a.age),
    releasing: owned.flatMap(({ releasing }) => releasing),
    fullKeys: owned.flatMap(({ fullKeys }) => fullKeys),
    ...recoveryFields(all),
    ...firstOf(all, ['groups']),
    prune: known(all, 'prune')[0] ?? null,
    threads: threads?.status() ?? null,
    storedEvents: sum(known(owned, 'storedEvents')),
    oldestCommit: known(owned, 'oldestCommit').sort()[0] ?? null,
    newestCommit: null,
    partitions: [...partitions].map(([partition, status]) => partitionStatus(partition, status)),
  } satisfies EveryField<RunnerStatus>;
}

/** Merges the details of a process's partitions, or of the processes that share a pipeline's partitions. */
export function mergeDetails(all: readonly InstanceDetails[]): InstanceDetails {
  if (all.length <= 1) return all[0] ?? NO_DETAILS;
  const common = commonFields(all);
  const partitions = known(all, 'partitions');
  const mistakes = known(all, 'mistakes').flat();
  return {
    ...common,
    ...sumFields(all, [...OUTCOMES, 'full', 'releasing', 'overflowing', 'heldReleased', 'hung']),
    types: new TypeCounts(known(all, 'types').flat()).list(),
    mistakes: [...new Map(mistakes.map((one) => [one.message, one])).values()],
    hungFor: Math.max(...known(all, 'hungFor')),
    breaker: mergeBreakers(known(all, 'breaker')),
    watermark: mergeWatermarks(known(all, 'watermark')),
    watermarkAge: common.settledBefore === null ? null : Math.max(0, ...known(all, 'watermarkAge')),
    source: mergeSources(known(all, 'source')),
    trends: mergeTrends(known(all, 'trends')),
    rates: mergeRates(known(all, 'rates')),
    storedEvents: sum(known(all, 'storedEvents')),
    oldest: largest(known(all, 'oldest'), 'age')[0] ?? null,
    ...firstOf(all, ['holdsLog', 'waitsFor']),
    turns: largest(known(all, 'turns').flat(), 'age'),
    failing: largest(known(all, 'failing').flat(), 'age'),
    retrying: sum(known(all, 'retrying')),
    retryingStored: sum(known(all, 'retryingStored')),
    deferred: known(all, 'deferred').flat().slice(0, LISTED_KEYS),
    ...firstOf(all, ['outageError', 'givesUp', 'throttled', 'notOpened', 'restarts', 'groups']),
    hot: largest(known(all, 'hot').flat(), 'events'),
    parkedKeys: all.flatMap(({ parkedKeys }) => parkedKeys).slice(0, LISTED_KEYS),
    fullKeys: all.flatMap(({ fullKeys }) => fullKeys).slice(0, LISTED_KEYS),
    ...firstOf(all, ['sqlStoreUnwritable', 'storeHazard', 'loginRefused', 'inboxUnavailable', 'halfRebuilt']),
    partial: all.some(({ partial }) => partial),
    ...recoveryFields(all),
    prune: known(all, 'prune')[0] ?? null,
    partitions: partitions.length === 0 ? null : partitions.flat().sort((a, b) => a - b),
    error: known(all, 'error')[0] ?? null,
    ...firstOf(all, ['fault']),
  } satisfies EveryField<InstanceDetails>;
}

type Flag = 'offsetsAvailable' | 'lettersAvailable' | 'suspecting';
type Common = keyof ExecutorCounts | Flag | 'unsaved' | 'paused' | 'settledBefore';

function commonFields(all: readonly Pick<InstanceDetails, Common>[]): Pick<RunnerStatus, Common> {
  const times = known(all, 'settledBefore').sort();
  return {
    ...sumFields(all, [...COUNTS, 'unsaved']),
    paused: PAUSE_ORDER.find((reason) => all.some(({ paused }) => paused === reason)) ?? null,
    settledBefore: times.length < all.length ? null : (times[0] ?? null),
    offsetsAvailable: all.every(({ offsetsAvailable }) => offsetsAvailable),
    lettersAvailable: all.every(({ lettersAvailable }) => lettersAvailable),
    suspecting: all.some(({ suspecting }) => suspecting),
  };
}

type OfRecovery = Pick<
  RunnerStatus,
  'repairing' | 'compared' | 'undelivered' | 'repairs' | 'lastRepair' | 'startFrom'
>;

function recoveryFields(all: readonly OfRecovery[]): Required<OfRecovery> {
  const newest = largest([...all], 'repairs');
  const repairs = { repairs: newest[0]?.repairs ?? 0, lastRepair: known(newest, 'lastRepair')[0] ?? null };
  return {
    ...repairs,
    repairing: all.some((one) => one.repairing),
    ...firstOf(all, ['compared', 'undelivered', 'startFrom']),
  };
}

function partitionStatus(partition: number, status: RunnerStatus): PartitionStatus {
  const { state, paused, watermark, savedWatermark, epoch, unsettled, settled, ignored, strands, source } =
    status;
  const counts = { unsettled, settled, ignored, strands };
  return { partition, state, paused, watermark, savedWatermark, epoch, ...counts, source };
}

function mergeWatermarks(watermarks: readonly string[]): string | null {
  if (watermarks.length === 0) return null;
  const split = watermarks.map(splitPosition);
  const positions = new Map(split.flatMap((one) => [...(one ?? [])]));
  // A truncated watermark cannot be split.
  return cut(split.includes(null) ? watermarks.join(' ') : joinPositions(positions), MAX_POSITION_LENGTH);
}

/** The state is generic because another version's report may have one that this version does not know. */
type SourceStats<State> = Omit<SourceStatus, 'state'> & { state: State };
type Reported<State> = Omit<SourceStats<State>, 'readOnly'> & { readOnly?: true | undefined };

function mergeSources<State>(all: readonly Reported<State>[]): Required<SourceStats<State>> | null {
  const [foremost = all[0]] = SOURCE_ORDER.flatMap((state) => all.filter((one) => one.state === state));
  if (foremost === undefined) return null;
  return {
    state: foremost.state,
    lagBytes: sumOrNull(all.map(({ lagBytes }) => lagBytes)),
    lagEvents: sumOrNull(all.map(({ lagEvents }) => lagEvents)),
    reconnects: sum(known(all, 'reconnects')),
    ...firstOf(all, ['failure', 'failureRemedy', 'hazard', 'readOnly', 'withheld', 'retention']),
  };
}

function mergeBreakers(all: readonly NonNullable<InstanceDetails['breaker']>[]): InstanceDetails['breaker'] {
  return BREAKER_ORDER.flatMap((state) => all.filter((one) => one.state === state))[0] ?? all[0] ?? null;
}

/** The longest of each duration. */
function mergeTrends(all: readonly Trends[]): Trends {
  const [first = NO_TRENDS] = all;
  const longest = Object.keys(NO_TRENDS).map((field) => [
    field,
    Math.max(...known([first, ...all], field as keyof Trends)),
  ]);
  return Object.fromEntries(longest) as Trends;
}

function mergeRates(all: readonly Rates[]): Rates | null {
  const total = (field: keyof Rates): number => Math.round(sum(known(all, field)) * 10) / 10;
  return all.length === 0 ? null : { admitted: total('admitted'), settled: total('settled') };
}

/** The values of a field that are not null. */
function known<T, Field extends keyof T>(all: readonly T[], field: Field): NonNullable<T[Field]>[] {
  return all.map((one) => one[field] ?? null).filter((value) => value !== null);
}

/** The first known value of each optional field. One that has none stays absent, although the type counts it as named. */
function firstOf<T, Field extends keyof T>(all: readonly T[], fields: Field[]): Named<T, Field> {
  const entries = fields.flatMap((field) => known(all, field).map((value) => [field, value]));
  return Object.fromEntries(entries.reverse()) as Named<T, Field>;
}

function largest<Field extends string, T extends Record<Field, number>>(all: T[], field: Field): T[] {
  return all.sort((a, b) => b[field] - a[field]).slice(0, LISTED_KEYS);
}
