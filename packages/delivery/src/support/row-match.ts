import { crc32 } from 'node:zlib';
import {
  hasSpelling,
  isSameTime,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type HistoryEntry,
  type KeyStamp,
  type OutboxEvent,
  type Transaction,
} from '@strandline/core';
import { isErasedKey } from './erased-key.js';
import { isLogPosition, recordedPosition, repairOf } from './position.js';
import { UNKNOWN_KEY } from './undeliverable.js';

/**
 * Whether a row is the event that was recorded with its id. The id alone does not show it: after `TRUNCATE`, or a failover that lost
 * commits, new rows take old ids. An updated row is `other` too. `unknown` means that nothing differs, but a trait could not be compared.
 */
export type RowMatch = 'same' | 'other' | 'unknown';

/** What is stored of an event. An entry of the history and an expired id both fit. A caller leaves out a trait that must not count. */
interface Evidence {
  readonly key?: string;
  /** Stands in for the key and the commit time. */
  readonly stamp?: KeyStamp | undefined;
  readonly checksum?: number | null | undefined;
  readonly content?: Pick<OutboxEvent, 'type'> | null;
  readonly transaction?: Transaction | undefined;
}

/** A row, or its entry. An entry has no text, so other spellings of its JSON cannot be tried. */
type Row = OutboxEvent | (Evidence & { readonly key: string; readonly type?: string | undefined });

/** The intended differences between the callers. */
interface Rules {
  /** Keys that were recorded up to this time are of another mapping. ISO 8601, or empty. */
  readonly keysChangedAt?: string;
  /** The same for checksums. A replay omits it, because it must deliver the recorded content. */
  readonly contentsChangedAt?: string;
  /** An event that was recorded without a key is not the row that has got one, because the two have different strands. */
  readonly sameStrand?: boolean;
  /** Both were read from a log, so the commit time tells the event from an equal one that has reused its id. */
  readonly sameCommit?: boolean;
  /** Allows neither another spelling nor a correction. */
  readonly exactText?: boolean;
  /** The row is undeliverable, so that it may lack its type only because that cannot be read. */
  readonly mayLackType?: boolean;
}

export function checksumOf({ payloadText, type }: Pick<OutboxEvent, 'payloadText' | 'type'>): number {
  const ofPayload = crc32(payloadText ?? '');
  return type === null ? ofPayload : crc32(type, ofPayload);
}

/** The content is not enough, because many applications say everything by the key. */
export function matchRow(record: Evidence, row: Row, rules: Rules = {}): RowMatch {
  const byKey = matchByKey(record, row.key, rules);
  const byContent = byKey === 'other' ? byKey : matchByContent(record, row, rules);
  if (byContent === 'other') return 'other';
  if (rules.sameCommit !== true) return byKey === 'same' ? byContent : 'unknown';
  if (record.transaction === undefined) return 'unknown';
  return row.transaction !== undefined && isSameTime(record.transaction, row.transaction) ? 'same' : 'other';
}

export function matchByKey(record: Evidence, key: string, rules: Rules = {}): RowMatch {
  if (record.key === key) return 'same';
  if (isRemapped(record, rules.keysChangedAt)) return 'unknown';
  if (record.key !== undefined && isErasedKey(record.key))
    return keyChecksumOf(record.key) === keyChecksumOf(key) ? 'same' : 'other';
  if (record.key !== undefined)
    return record.key === UNKNOWN_KEY && rules.sameStrand !== true ? 'unknown' : 'other';
  const recorded = recordedKeyOf(record);
  if (recorded === undefined) return 'unknown';
  return recorded === keyChecksumOf(key) ? 'same' : 'other';
}

export function matchByContent(record: Evidence, row: Row, rules: Rules = {}): RowMatch {
  const { checksum = null } = record;
  if (checksum === null) return 'unknown';
  const isEqual = checksum === ('payloadText' in row ? checksumOf(row) : row.checksum);
  if (isEqual && checksum !== UNDELIVERABLE_CHECKSUM) return 'same';
  if (isRemapped(record, rules.contentsChangedAt)) return 'unknown';
  if (!isEqual && rules.exactText === true) return 'other';
  if (checksum !== UNDELIVERABLE_CHECKSUM)
    return 'payloadText' in row && isRespelled(row, checksum) ? 'same' : 'other';
  // An undeliverable row has no checksum, because it may be corrected. A correction keeps the type, if that could be read.
  const type = record.content?.type ?? null;
  const isUnread = row.type === undefined || (row.type === null && rules.mayLackType === true);
  return type === null || isUnread || type === row.type ? 'unknown' : 'other';
}

/** Whether two of the records, which have one id, are of different rows. */
export function areOfSeveralRows(records: readonly Evidence[], { keysChangedAt }: Rules = {}): boolean {
  const checksums = records.map(({ checksum }) => (checksum === UNDELIVERABLE_CHECKSUM ? null : checksum));
  const keys = records.map((record) => (isRemapped(record, keysChangedAt) ? null : recordedKeyOf(record)));
  return [checksums, keys].some((traits) => new Set(traits.flatMap((trait) => trait ?? [])).size > 1);
}

/** Undefined if it is not stored, or if the event was undeliverable and its key could not be read. */
function recordedKeyOf({ checksum, stamp }: Evidence): number | undefined {
  return checksum === UNDELIVERABLE_CHECKSUM && stamp?.keyChecksum === 0 ? undefined : stamp?.keyChecksum;
}

/** A record without a time may precede any change. */
function isRemapped({ stamp, transaction }: Evidence, changedAt = ''): boolean {
  if (changedAt === '') return false;
  return (stamp?.committedAt ?? (Date.parse(transaction?.commitTime ?? '') || 0)) <= Date.parse(changedAt);
}

/** Earlier releases left the type out of the checksum. */
function isRespelled({ payloadText: text, type }: OutboxEvent, checksum: number): boolean {
  return (
    crc32(text ?? '') === checksum ||
    hasSpelling(text, (payloadText) => checksumOf({ payloadText, type }) === checksum)
  );
}

/*
 * A dead letter is compared by traits in text, because its discard marks store them: its commit time, its checksum, and its place in
 * a repair. An event is the letter's if it has that commit time. A row that was read from the table has no true commit time, so if
 * either was, the checksum counts too.
 */

/** An event, with as much as is known of it. */
export type Candidate = Partial<Pick<HistoryEntry, 'position' | 'transaction' | 'checksum'>>;

/** For an event with the letter's id. */
export function matchLetter(letter: DeadLetter, event: Candidate): RowMatch {
  const verdict = matchByTraits(traitsOfLetter(letter), event);
  // A repair makes no second entry for a corrected row, whose dead letter then shares no trait with the first.
  const mayBeCorrected = letter.event.transaction.id === '0' && event.checksum === UNDELIVERABLE_CHECKSUM;
  return verdict === 'other' && mayBeCorrected ? 'unknown' : verdict;
}

/** @param stored empty for a mark of 0.4.0 */
export function matchByTraits(stored: readonly string[], event: Candidate): RowMatch {
  const traits = traitsOf(event);
  if (stored.length === 0 || traits.length === 0) return 'unknown';
  return traits.some((trait) => stored.includes(trait)) ? 'same' : 'other';
}

export function traitsOfLetter({ event, reason }: DeadLetter): string[] {
  const checksum = reason === 'undeliverable' ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
  const origin = isLogPosition(event.position) ? 'log' : 'table';
  return [
    ...timesOf(event.transaction),
    `${origin} ${String(checksum)}`,
    ...placeInRepair(event.position, event.transaction),
  ];
}

export function traitsOf({ position, transaction, checksum }: Candidate): string[] {
  if (position === undefined || transaction === undefined || checksum === undefined) return [];
  const origins = isLogPosition(position) ? ['table'] : ['table', 'log'];
  return [
    ...timesOf(transaction),
    ...placeInRepair(position, transaction),
    ...origins.map((origin) => `${origin} ${String(checksum)}`),
  ];
}

/** Each session of a repair reads its rows anew, so time and content can differ. A dead letter that it has only moved has another ordinal. */
function placeInRepair(position: string, { id, ordinal }: Transaction): string[] {
  const repair = repairOf(recordedPosition(position));
  return id === '0' && repair?.row === ordinal ? [`row ${String(ordinal)} of ${repair.plan}`] : [];
}

/** A letter or a mark may have either time of a binlog's transaction. */
function timesOf({ commitTime, statementTime }: Transaction): string[] {
  const times = statementTime === undefined ? [commitTime] : [commitTime, statementTime];
  return times.map((time) => `at ${String(Date.parse(time))}`);
}
