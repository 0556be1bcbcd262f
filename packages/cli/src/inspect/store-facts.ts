import { bytesText, type Order } from '@strandline/core';
import type { Instances, HalfRebuilt, ReplayHoldView, StoreFacts } from '@strandline/pipeline';
import { orderText } from '../output/text.js';
import type { FailedQuery } from './query.js';

/** The fields of a status report from which problems are derived. */
interface ReportFacts extends Instances {
  readonly pipeline: string;
  readonly pausedBy: Order | null;
  readonly heldKeys: { readonly count: number } | null;
  readonly replayHolds: readonly ReplayHoldView[] | null;
  readonly halfRebuilt: readonly HalfRebuilt[] | null;
  readonly parkedKeys: number | null;
  /** Null when there is none. */
  readonly offset: unknown;
  readonly unasked: readonly FailedQuery[];
  /** Whether the processes' reports could be read. */
  readonly hasReports: boolean;
  readonly log: { readonly head: string; readonly retainedBytes?: number | null } | null;
}

/**
 * The facts about a pipeline that only its stores and its source have.
 *
 * @param isOwned the source shows that a process holds its lock, whether or not that process can report
 */
export function storeFactsOf(
  report: ReportFacts,
  isOwned: boolean,
  failures: StoreFacts['failures'],
): StoreFacts {
  const { owner, owners, standbys, others, offset, unasked, pausedBy, heldKeys, replayHolds, parkedKeys } =
    report;
  const retained = report.log?.retainedBytes ?? null;
  const hasNoOwner = owner === null && report.hasReports && !unasked.some(({ place }) => place === 'offsets');
  const idle = offset === null ? 'no offset' : 'stopped';
  const isRepairing = [...standbys, ...others].some(({ details }) => details?.repairing === true);
  const unlocked = standbys.length > 0 ? 'standbys only' : idle;
  const waiting = isOwned ? 'not reporting' : unlocked;
  return {
    errors: report.hasReports ? errorsOf(unasked) : withUnknownState(errorsOf(unasked)),
    pausedBy: pausedBy && orderText(pausedBy),
    heldKeys: heldKeys?.count ?? null,
    replayHolds: replayHolds ?? [],
    halfRebuilt: report.halfRebuilt ?? [],
    parkedKeys,
    retained: retained === null ? undefined : `${bytesText(retained)} of it`,
    noOwner: hasNoOwner ? (isRepairing ? 'repairing' : waiting) : null,
    waitsFor: [...standbys, ...others].find(({ details }) => details?.waitsFor)?.details?.waitsFor,
    failures: hasNoOwner ? failures : [],
    hasUnreadableOwner: owners.some(({ details }) => details === null),
    unownedPartitions: unowned(report),
  };
}

/**
 * The database says which records in the offset store are this environment's. While it is down, every query
 * fails for that one reason, and the offset store is not to blame. A guess could show another environment's owner.
 */
function errorsOf(unasked: readonly FailedQuery[]): StoreFacts['errors'] {
  const [source, offsets, letters] = ['source', 'offsets', 'deadLetters'].map((name) =>
    unasked.find(({ place }) => place === name),
  );
  if (
    source === undefined ||
    ![source.code, 'LETTERS_UNAVAILABLE'].includes(offsets?.code ?? '') ||
    !/^(PG|MYSQL)_UNREACHABLE$/.test(source.code ?? '')
  )
    return unasked.filter((one) => !repeats(one, unasked)).map(errorOf);
  const store = letters === undefined ? '' : ', and the SQL store cannot be used either';
  const found = errorOf(source);
  const error = `${found.error} The owner is unknown without the database${store}. A running pipeline reconnects by itself.`;
  return [{ ...found, error }];
}

/** Without the reports, only the processes themselves can tell whether events are being delivered. */
function withUnknownState(errors: StoreFacts['errors']): StoreFacts['errors'] {
  const cause = errors.find(({ place }) => place === 'deadLetters') ?? errors[0];
  const unknown =
    "Whether the pipeline is running or paused cannot be known from here: ask each process's /healthz.";
  return errors.map((one) =>
    one === cause ? { ...one, error: `${one.error.replace(/\.$/, '')}. ${unknown}` } : one,
  );
}

function errorOf({ code, message, ...rest }: FailedQuery): StoreFacts['errors'][number] {
  if (code === null) return { ...rest, error: message };
  const problem = message.replace(rest.remedy ?? '', '').trim();
  return { causeCode: code, ...rest, error: `${code}: ${problem}` };
}

/** The offset's name is kept in the SQL store, so an outage of that store also fails the query for the offset. */
function repeats({ place, code }: FailedQuery, all: readonly FailedQuery[]): boolean {
  const isOfSqlStore = place === 'offsets' && code?.startsWith('LETTERS_') === true;
  return isOfSqlStore && all.some((other) => other.place === 'deadLetters');
}

/** Partitions that no process reports as its own. */
function unowned({ owners, log }: ReportFacts): string | null {
  const owned = new Set(owners.flatMap(({ details }) => details?.partitions ?? []));
  if (owned.size === 0 || log === null) return null;
  const all = log.head.split(' ').map((position) => Number(position.slice(0, position.indexOf(':'))));
  const missing = all.filter((partition) => !owned.has(partition));
  return missing.length === 0 ? null : partitionsText(missing);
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
