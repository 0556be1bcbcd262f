import { SNAPSHOT_PREFIX, type Offset, type Position } from '@strandline/core';

/*
 * A position is stored as text. Only the source can read a position in its log. The four other kinds share the prefix `snapshot:`,
 * because every source, store and release already knows that such a position precedes the log and holds pruning back.
 *
 * | Kind          | Text                                               | Belongs to                                             |
 * | ------------- | -------------------------------------------------- | ------------------------------------------------------ |
 * | `log`         | the source's own                                   | an event, or a point between two                       |
 * | `snapshot`    | `snapshot:start`, or `snapshot:` and a row's key   | a row of the start snapshot                            |
 * | `repair`      | `snapshot:["repair","<plan>","<row>","<log>"]`     | a row of a repair, or of a `startFrom` plan            |
 * | `older row`   | `snapshot:["older row","<row>","<id>","<history>"]` | a row that a replay reads before the history           |
 * | `earlier log` | `snapshot:["earlier log"]`                         | a dead letter from an earlier generation of the log    |
 * | `earlier log` | `snapshot:["earlier log","<span>","<position>"]`   | a replayed event of such a generation                  |
 */
export type DecodedPosition =
  | { readonly kind: 'log' | 'snapshot' }
  | ({ readonly kind: 'repair' } & RepairPosition)
  | ({ readonly kind: 'older row' } & OlderRowPosition)
  | { readonly kind: 'earlier log'; readonly recorded: RecordedPosition | null };

export interface RepairPosition {
  /** Names the stored list of ids. */
  readonly plan: string;
  /** 1-based index in that list; 0 before the first row. */
  readonly row: number;
  /** The log continues after this position. */
  readonly log: Position;
}

/** The list of these rows is not stored, so the id shows whether it is still the same. */
export interface OlderRowPosition {
  /** 1-based; 0 before the first row. */
  readonly row: number;
  readonly id: string;
  /** The history continues after this position. */
  readonly history: Position;
}

/**
 * A position is valid in one generation of the log. After a move to another cluster, a reset or lost commits, it would be compared
 * with unrelated ones, so it is qualified by the span of the history that has it.
 */
interface RecordedPosition {
  readonly span: number;
  readonly position: Position;
}

const EARLIER_PREFIX = `${SNAPSHOT_PREFIX}["earlier log"`;

/** The position of a dead letter from an earlier generation. */
export const EARLIER_LOG: Position = `${EARLIER_PREFIX}]`;

/** Positions of the other kinds cannot be compared by the source. It parses nothing, so it may be asked for each event. */
export function isLogPosition(position: Position): boolean {
  return !position.startsWith(SNAPSHOT_PREFIX);
}

/** Whether it is of an earlier log, and so precedes every position of the present one, also those of a snapshot or repair. */
export function precedesLog(position: Position): boolean {
  return position.startsWith(EARLIER_PREFIX);
}

export function decodePosition(position: Position): DecodedPosition {
  if (isLogPosition(position)) return { kind: 'log' };
  const parts = partsOf(position);
  const [name, first = '', second = '', third = ''] = parts;
  if (precedesLog(position)) {
    const isRecorded = parts.length === 3 && isNumber(first);
    return { kind: 'earlier log', recorded: isRecorded ? { span: Number(first), position: second } : null };
  }
  // The key of a snapshot row is a list of texts too, and may begin with the same word.
  if (parts.length === 4 && name === 'repair' && /^[\da-f]{16}$/.test(first) && isNumber(second))
    return { kind: 'repair', plan: first, row: Number(second), log: third };
  if (parts.length === 4 && name === 'older row' && isNumber(first))
    return { kind: 'older row', row: Number(first), id: second, history: third };
  return { kind: 'snapshot' };
}

/** Null for any other kind, and without a position. */
export function repairOf(position: Position | undefined): RepairPosition | null {
  const decoded = decodePosition(position ?? '');
  return decoded.kind === 'repair' ? decoded : null;
}

/** The position that the live handler saw. */
export function recordedPosition(position: Position): Position {
  const decoded = decodePosition(position);
  return (decoded.kind === 'earlier log' ? decoded.recorded?.position : undefined) ?? position;
}

export function repairPosition({ plan, row, log }: RepairPosition): Position {
  return encoded('repair', plan, String(row), log);
}

export function olderRowPosition({ row, id, history }: OlderRowPosition): Position {
  return encoded('older row', String(row), id, history);
}

export function earlierPosition(span: number, position: Position): Position {
  return encoded('earlier log', String(span), position);
}

/** The offset without its rows of a repair. A completed range can begin in the repair and end in the log. */
export function inLog(offset: Offset): Offset {
  const repair = repairOf(offset.watermark);
  if (repair === null) return offset;
  const completed = offset.completed
    .filter(({ last }) => repairOf(last) === null && last !== repair.log)
    .map((range) => (repairOf(range.first) === null ? range : { ...range, first: repair.log }));
  return { ...offset, watermark: repair.log, completed };
}

function encoded(...parts: readonly string[]): Position {
  return SNAPSHOT_PREFIX + JSON.stringify(parts);
}

function partsOf(position: Position): readonly string[] {
  try {
    const parts: unknown = JSON.parse(position.slice(SNAPSHOT_PREFIX.length));
    return Array.isArray(parts) && parts.every((part) => typeof part === 'string') ? parts : [];
  } catch {
    return [];
  }
}

function isNumber(text: string): boolean {
  return /^\d+$/.test(text);
}

/** The order of one log's positions, which only its source knows. */
export type Compare = (a: Position, b: Position) => number;
