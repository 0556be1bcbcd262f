import type { Order } from '@strandline/core';
import type { InstanceDetails, ReplayHoldView } from '@strandline/pipeline';
import { orderText } from '../control/answers.js';
import { amount } from '../text.js';
import { deliveryProblems } from './delivery.js';
import type { Instance, Instances } from './instances.js';
import type { Unasked } from './looked.js';

/** What is known of a pipeline, as far as problems show in it. */
interface Known extends Instances {
  readonly pausedBy: Order | null;
  readonly heldKeys: { readonly count: number } | null;
  readonly replayHolds: readonly ReplayHoldView[] | null;
  readonly parkedKeys: number | null;
  /** Null when there is none. */
  readonly offset: unknown;
  readonly unasked: readonly Unasked[];
  readonly log: { readonly head: string } | null;
}

const PLACES: Readonly<Record<Unasked['place'], string>> = {
  offsets: 'the offset store',
  source: 'the source',
  deadLetters: 'the dead-letter table',
};

/**
 * What needs somebody: each makes the exit code 1. Keys in backoff, overflowing keys and a full window resolve
 * themselves, and are only shown.
 */
export function problemsOf(report: Known): string[] {
  const { owner, owners, unasked, pausedBy, heldKeys, replayHolds, parkedKeys } = report;
  return [
    ...unasked.map(
      ({ place, code, message }) =>
        `cannot query ${PLACES[place]}: ${code === null ? '' : `${code}: `}${message}`,
    ),
    ...(pausedBy === null
      ? []
      : [`the pipeline was paused ${orderText(pausedBy)}. To resume it, run strandline resume`]),
    ...(heldKeys === null || heldKeys.count === 0
      ? []
      : [
          `${amount(heldKeys.count, 'key')} held: held events keep the offset from advancing. See strandline keys list, ` +
            'then strandline keys release',
        ]),
    ...(replayHolds ?? []).map(
      ({ replay, key, entry, at }) =>
        `the replay ${replay} has held ${key === null ? 'all keys' : `key ${key}`} since ${at}: live events wait until it ` +
        `has finished. If it has stopped, resume it, or abandon it with strandline keys release ${entry}`,
    ),
    ...(parkedKeys === null || parkedKeys === 0
      ? []
      : [
          `${amount(parkedKeys, 'key')} parked: parked events are not delivered. See strandline dead-letters list, then strandline retry-all`,
        ]),
    ...(owner === null ? ownerless(report) : owners.flatMap(problemsOfOwner)),
    ...unowned(report),
  ];
}

function ownerless({ unasked, standbys, others, offset }: Known): string[] {
  // Nobody knows, then.
  if (unasked.some(({ place }) => place === 'offsets')) return [];
  const failed = others.filter(({ state }) => state === 'failed');
  return [
    ...failed.map(
      ({ host, pid, details }) => `the pipeline failed on ${host} (pid ${String(pid)})${withError(details)}`,
    ),
    standbys.length > 0
      ? 'there are standbys but no owner is reporting: the owner has just exited, or cannot reach the offset store'
      : `no process is running the pipeline${offset === null ? ', and none ever has' : ''}. Start it with strandline run`,
  ];
}

/** Partitions that nobody says to have: for a moment while they change hands, and for good when something is wrong. */
function unowned({ owners, log }: Known): string[] {
  const owned = new Set(owners.flatMap(({ details }) => details?.partitions ?? []));
  if (owned.size === 0 || log === null) return [];
  const missing = log.head.split(' ').flatMap((position) => {
    const partition = Number(position.slice(0, position.indexOf(':')));
    return owned.has(partition) ? [] : [partition];
  });
  if (missing.length === 0) return [];
  return [
    `no process owns ${partitionsText(missing)}. If this outlasts a rebalance, check the logs of the processes`,
  ];
}

/** `partition 3`, `partitions 0, 2-5` */
export function partitionsText(partitions: readonly number[]): string {
  const runs: [number, number][] = [];
  for (const partition of partitions) {
    const last = runs.at(-1);
    if (last?.[1] === partition - 1) last[1] = partition;
    else runs.push([partition, partition]);
  }
  const texts = runs.map(([from, to]) => (from === to ? String(from) : `${String(from)}-${String(to)}`));
  return `${partitions.length === 1 ? 'partition' : 'partitions'} ${texts.join(', ')}`;
}

function problemsOfOwner({ details }: Instance): string[] {
  if (details === null) return ['cannot read the status of the owner, which runs a different release'];
  const { halted, full, offsetsAvailable, lettersAvailable, source } = details;
  return [
    ...deliveryProblems(details),
    ...(halted > 0
      ? [
          `${amount(halted, 'key')} halted: the offset cannot advance. Fix the cause, then run strandline retry-all`,
        ]
      : []),
    ...(full > 0
      ? [
          `${amount(full, 'key')} reached the dead-letter limit: the offset cannot advance. Retry or discard dead letters`,
        ]
      : []),
    ...(offsetsAvailable ? [] : ['the owner cannot reach the offset store']),
    ...(lettersAvailable ? [] : ['the owner cannot reach the dead-letter table']),
    ...(source?.state === 'reconnecting' ? ['the owner cannot reach the source, and is reconnecting'] : []),
  ];
}

function withError(details: Instance['details']): string {
  const error = details?.error ?? null;
  return error === null ? '' : `: ${errorText(error)}`;
}

export function errorText({ name, code, message }: NonNullable<InstanceDetails['error']>): string {
  return `${name}${code === null ? '' : ` ${code}`}${message === '' ? '' : `: ${message}`}`;
}
