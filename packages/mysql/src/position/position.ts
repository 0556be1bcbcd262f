import { advise, integerText, strandline, type Position } from '@strandline/core';
import { parseSnapshotPosition, type SnapshotPosition } from '@strandline/source-kit';
import { MysqlSourceError } from '../config/errors.js';
import { withGtid, type Executed } from './gtids.js';

/** A byte offset in one server's binlog files. */
export interface FilePosition {
  readonly file: string;
  /** Where a transaction starts, in bytes. A file is never longer than one transaction past max_binlog_size. */
  readonly offset: number;
  /** When the file was created, in Unix seconds. After a reset of the log, another file has the same name. */
  readonly begun?: number;
}

/**
 * Positions of this source, as text. The fields are separated by semicolons:
 *
 *     <server>;<file>:<offset>:<begun>;<ordinal>;<gtid>;<executed before>;<from>
 *     snapshot:start
 *     snapshot:["42"]
 *
 * `file:offset` is the start of the transaction in that server's files, and `begun` the file's creation time, if known.
 * `ordinal` numbers the rows of the transaction from 1. WHOLE stands for all of them, and 0 for everything that committed
 * before. Both GTID fields are empty on a server without GTIDs, and the first is empty in a position between transactions.
 * `from` is empty unless reading must resume at an earlier point: the oldest XA transaction that is prepared and not yet
 * decided, or a rename of the outbox.
 */
export interface LogPosition {
  readonly kind: 'log';
  readonly server: string;
  readonly at: FilePosition;
  readonly ordinal: number;
  /** The transaction's GTID; empty for ordinal 0, and without GTIDs. */
  readonly gtid: string;
  /** The GTIDs executed before the transaction; empty without GTIDs. */
  readonly executed: string;
  readonly from: LogPoint | null;
}

type MysqlPosition = LogPosition | SnapshotPosition;

/** The ordinal of a whole transaction. */
export const WHOLE = 0xffff_ffff;

export function formatPosition(position: Omit<LogPosition, 'kind'>): Position {
  const [before, after] = formatAround(position);
  return before + String(position.ordinal) + after;
}

/** The text before and after the ordinal. */
export function formatAround(position: Omit<LogPosition, 'kind' | 'ordinal'>): readonly [string, string] {
  const { server, at, gtid, executed, from } = position;
  const fromText = from === null ? '' : `${formatFile(from.at)}@${from.executed}`;
  return [`${server};${formatFile(at)};`, `;${gtid};${executed};${fromText}`];
}

/** Reads a position; throws `MYSQL_POSITION` for text that this source did not write. */
export function parsePosition(text: Position): MysqlPosition {
  const snapshot = parseSnapshotPosition(text);
  if (snapshot !== null) return snapshot;
  const position = readLogPosition(text.split(';'));
  if (position !== null) return position;
  throw new MysqlSourceError(
    'MYSQL_POSITION',
    `${JSON.stringify(text)} is not a MySQL position.`,
    advise`Use a position that Strandline printed, for example in ${strandline('tail')}. If this value came from the saved offset, check that no other source uses the same pipeline name.`,
  );
}

const GTID = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?::[a-z_]\w{0,31})?:\d+|\d+-\d+-\d+)$/i;

/** Null if any field is malformed. Ignoring one could lose the point at which reading must resume. */
function readLogPosition(parts: readonly string[]): LogPosition | null {
  const [server = '', file = '', ordinalText = '', gtid = '', executed = '', fromText = ''] = parts;
  const at = parseFile(file);
  const ordinal = wholeNumber(ordinalText);
  const from = fromText === '' ? null : parseFrom(fromText);
  const isWhole = parts.length === 6 && (gtid === '' || GTID.test(gtid));
  if (!isWhole || at === null || ordinal === null || from === undefined) return null;
  return { kind: 'log', server, at, ordinal, gtid, executed, from };
}

function wholeNumber(text: string): number | null {
  const number = /^\d+$/.test(text) ? Number(text) : NaN;
  return Number.isSafeInteger(number) ? number : null;
}

/** Reads a position of the log; null for one of the start snapshot. */
export function parseLogPosition(text: Position): LogPosition | null {
  const position = parsePosition(text);
  return position.kind === 'log' ? position : null;
}

/** The text of the position that covers everything committed before a point of a server's log. */
export function formatPoint(server: string, point: LogPoint): Position {
  return formatPosition(positionAt(server, point));
}

/** Undefined for malformed text. A file name may contain an @, but a GTID set cannot. */
function parseFrom(text: string): LogPosition['from'] | undefined {
  const sign = text.lastIndexOf('@');
  const at = parseFile(text.slice(0, Math.max(sign, 0)));
  return at === null ? undefined : { at, executed: text.slice(sign + 1) };
}

function formatFile({ file, offset, begun }: FilePosition): string {
  return `${file}:${integerText(offset)}${begun === undefined ? '' : `:${String(begun)}`}`;
}

function parseFile(text: string): FilePosition | null {
  const [, file = '', offsetText = '', begunText] = /^(.+?):(\d+)(?::(\d+))?$/.exec(text) ?? [];
  const offset = wholeNumber(offsetText);
  const begun = begunText === undefined ? undefined : wholeNumber(begunText);
  if (offset === null || begun === null) return null;
  return begun === undefined ? { file, offset } : { file, offset, begun };
}

/**
 * Orders two offsets in one server's files. `binlog.999999` is followed by a longer name, so the length counts first.
 */
export function compareFiles(a: FilePosition, b: FilePosition): number {
  if (a.file.length !== b.file.length) return a.file.length - b.file.length;
  if (a.file !== b.file) return a.file < b.file ? -1 : 1;
  return a.offset - b.offset;
}

/**
 * Orders two positions. Without GTIDs, the files of the server that wrote both decide. With GTIDs, the sets executed
 * before them decide, because those are valid on every server of the topology and file offsets are not.
 */
export function compareLog(executed: (text: string) => Executed, a: LogPosition, b: LogPosition): number {
  if (a.executed === '' && b.executed === '' && a.gtid === '' && b.gtid === '') {
    return compareFiles(a.at, b.at) || a.ordinal - b.ordinal;
  }
  // A whole transaction and the point directly after it are the same position.
  if (endsAt(executed, a, b) || endsAt(executed, b, a)) return 0;
  if (a.gtid === b.gtid) {
    if (a.gtid !== '' || a.executed === b.executed) return a.ordinal - b.ordinal;
    return executed(b.executed).covers(a.executed) ? -1 : 1;
  }
  if (a.gtid !== '' && executed(b.executed).contains(a.gtid)) return -1;
  if (b.gtid !== '' && executed(a.executed).contains(b.gtid)) return 1;
  // Neither contains the other. A point between transactions precedes every transaction that it does not cover.
  return a.gtid === '' ? -1 : 1;
}

/** Whether a point directly follows a whole transaction. */
function endsAt(executed: (text: string) => Executed, whole: LogPosition, point: LogPosition): boolean {
  return (
    whole.ordinal === WHOLE &&
    whole.gtid !== '' &&
    point.gtid === '' &&
    executed(point.executed).contains(whole.gtid) &&
    executed(withGtid(whole.executed, whole.gtid)).covers(point.executed)
  );
}

/** A point between two transactions, at which a dump can start. */
export interface LogPoint {
  readonly at: FilePosition;
  /** The GTIDs executed before it; empty without GTIDs. */
  readonly executed: string;
}

/** Where the log must be read from to get everything after a position. */
export function pointAfter(position: LogPosition): LogPoint {
  if (position.from !== null) return position.from;
  const { at, ordinal, gtid, executed } = position;
  return { at, executed: ordinal === WHOLE && gtid !== '' ? withGtid(executed, gtid) : executed };
}

/** The GTIDs that a log must have to contain a position. Unlike `pointAfter`, this counts a partly read transaction. */
export function executedThrough({ gtid, executed }: LogPosition): string {
  return gtid === '' ? executed : withGtid(executed, gtid);
}

/** The position that stands for everything before a point in a server's log. */
export function positionAt(server: string, { at, executed }: LogPoint): LogPosition {
  return { kind: 'log', server, at, ordinal: 0, gtid: '', executed, from: null };
}
