import {
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  StrandlineError,
  type PositionRange,
} from '@strandline/core';
import type { EpochEnd } from '../wire/epoch-end.js';
import { offsetOf, positionOf } from '../position.js';

/** The state that is saved beside the watermark, in a commit's metadata. */
export interface CommitNote {
  readonly epoch: number;
  readonly revision: number;
  /** Unix milliseconds. */
  readonly savedAt: number;
  /** Settled ranges above the watermark. Null if they did not fit in the metadata, and are in the store. */
  readonly completed: readonly PositionRange[] | null;
}

/** A note starts with a versioned prefix, which distinguishes it from the metadata of other tools. */
const VERSION = 1;
const PREFIX = `strandline${String(VERSION)} `;
const ANY_VERSION = /^strandline(\d{1,9})(?!\w)/;
const IN_STORE = '-';
/**
 * The optional suffix of a note: the read mark's leader epoch and offset, and the time of the replacement that preceded
 * it.
 */
const READ_MARK = / \^([0-9a-z]{1,6})\.([0-9a-z]{1,11})(?:\.([0-9a-z]{1,11}))?$/;

/**
 * Serialises a note. Ranges are delta-encoded and numbers are in base 36, because commit metadata is limited to 4,096
 * bytes.
 *
 * @param watermark the offset of the last settled record
 */
export function writeNote(note: CommitNote, partition: number, watermark: number): string {
  const { epoch, revision, savedAt, completed } = note;
  const head = PREFIX + [epoch, revision, savedAt].map(base36).join(' ');
  if (completed === null) return `${head} ${IN_STORE}`;
  let at = watermark;
  const ranges: string[] = [];
  for (const { first, last } of completed) {
    const [from, to] = [offsetOf(first, partition), offsetOf(last, partition)];
    const length = to - from;
    ranges.push(length === 0 ? base36(from - at) : `${base36(from - at)}.${base36(length)}`);
    at = to;
  }
  return ranges.length === 0 ? head : `${head} ${ranges.join(',')}`;
}

/** Throws `OFFSETS_CORRUPT` for metadata of a newer release, which must not be mistaken for an external reset. */
export function refuseNewerNote(text: string | null, partition: number): void {
  const [marker, version] = ANY_VERSION.exec(text ?? '') ?? [];
  if (marker === undefined || Number(version) <= VERSION) return;
  const subject = `the consumer group's commit metadata for partition ${String(partition)}`;
  throw new StrandlineError(
    'OFFSETS_CORRUPT',
    newerFormatProblem(subject, marker, PREFIX.trim()),
    NEWER_FORMAT_REMEDY,
  );
}

/** Returns null if the text is not a valid note. */
export function readNote(text: string | null, partition: number, watermark: number): CommitNote | null {
  if (text?.startsWith(PREFIX) !== true) return null;
  const [epoch, revision, savedAt, ranges, ...more] = text
    .slice(PREFIX.length)
    .replace(READ_MARK, '')
    .split(' ');
  const head = { epoch: numberOf(epoch), revision: numberOf(revision), savedAt: numberOf(savedAt) };
  if (more.length > 0 || Object.values(head).some(Number.isNaN)) return null;
  if (ranges === IN_STORE) return { ...head, completed: null };
  const completed: PositionRange[] = [];
  let at = watermark;
  for (const range of ranges === undefined ? [] : ranges.split(',')) {
    const [distance, length = '0', ...rest] = range.split('.');
    const from = at + numberOf(distance);
    const to = from + numberOf(length);
    if (rest.length > 0 || !(from > at && to >= from)) return null;
    completed.push({ first: positionOf(partition, from), last: positionOf(partition, to) });
    at = to;
  }
  return { ...head, completed };
}

/**
 * Appends a read mark to a note, which adds at most 32 bytes.
 *
 * @param replacedAt when an operator last replaced the offset, in Unix milliseconds; null if never
 */
export function withMark(
  note: string | null,
  mark: EpochEnd | null,
  replacedAt: number | null,
): string | null {
  if (note === null || mark === null) return note;
  const numbers = [mark.leaderEpoch, mark.end, replacedAt].filter((number) => number !== null);
  return `${note} ^${numbers.map(base36).join('.')}`;
}

/**
 * Returns a note's read mark, unless an operator has replaced the offset since. The time only identifies a replacement,
 * so clock skew does not matter. The epoch cannot serve for this, because an unfinished claim raises it too.
 */
export function markIn(note: string | null, replacedAt: number | null): EpochEnd | null {
  if (note?.startsWith(PREFIX) !== true) return null;
  const [, leaderEpoch, end, after] = READ_MARK.exec(note) ?? [];
  if (replacedAt !== null && numberOf(after) !== replacedAt) return null;
  const mark = { leaderEpoch: numberOf(leaderEpoch), end: numberOf(end) };
  return Object.values(mark).some(Number.isNaN) ? null : mark;
}

function base36(number: number): string {
  return number.toString(36);
}

/** Returns NaN for any text that `base36` would not write. */
function numberOf(text = ''): number {
  const number = parseInt(text, 36);
  return number >= 0 && Number.isSafeInteger(number) && base36(number) === text ? number : NaN;
}
