import { integerText } from '@strandline/core';
import { SplitGtid } from '../position/gtids.js';
import {
  BoundaryEvent,
  EVENT_TYPES,
  FramingGtidEvent,
  HEADER,
  HEADER_LENGTH,
  type BinlogEvent,
  type QueryEvent,
} from './binlog-events.js';
import { hasBytesAt, patternOf, uint16At, uint32At, uint8At } from './bytes.js';
import { gtidCommitTime } from './commit-time.js';

/** A flag of MariaDB's GTID event: the group is one statement without a commit (FL_STANDALONE, sql/log_event.h). */
const STANDALONE = 1;
/** The fixed header of a query event, and the offsets of the two lengths in it. */
const QUERY_HEAD = { length: 13, schemaLength: 8, variablesLength: 11 } as const;
const BEGIN = patternOf(Buffer.from('BEGIN'));
const SOURCE_LENGTH = 16;
/** The minimum body lengths. A shorter event is damaged, and is left to zongji to report. */
const SHORTEST = { mysqlGtid: 1 + SOURCE_LENGTH + 8, mariadbGtid: 8 + 4 + 1, xid: 8 } as const;
/** From this high word on, a GTID's number is not an exact Number, and zongji decodes it. */
const EXACT_HIGH = 0x20_0000;

/**
 * Decodes the events that frame a transaction: its GTID, BEGIN and commit. They are a few fixed bytes, but in zongji
 * they and the table map cost as much as five rows (11 of the 13 µs of a one-row transaction on MySQL, Node 20). Other
 * events, and unusual forms of these, are left to zongji.
 */
export class Framing {
  #source: DataView | null = null;
  /** The text of the UUID that was read last, with a colon. */
  #sourceText = '';

  /** The event whose header starts at `at` and whose body ends at `end`; null if zongji must decode it. */
  read(buffer: Buffer, at: number, end: number): BinlogEvent | null {
    const body = at + HEADER_LENGTH;
    switch (buffer[at + HEADER.type]) {
      case EVENT_TYPES.xid:
        if (end - body < SHORTEST.xid) return null;
        return new BoundaryEvent('Xid', timestampOf(buffer, at), nextPositionOf(buffer, at), end - body);
      case EVENT_TYPES.gtid:
        return this.#mysqlGtid(buffer, at, end - body);
      case EVENT_TYPES.mariadbGtid:
        return mariadbGtid(buffer, at, end - body);
      case EVENT_TYPES.query:
        return isBegin(buffer, body, end)
          ? new BoundaryEvent('Begin', timestampOf(buffer, at), nextPositionOf(buffer, at), end - body)
          : null;
      default:
        return null;
    }
  }

  /** Flags 1, UUID 16, number 8, … (libs/mysql/binlog/event/control_events.h). */
  #mysqlGtid(buffer: Buffer, at: number, size: number): BinlogEvent | null {
    if (size < SHORTEST.mysqlGtid) return null;
    const source = at + HEADER_LENGTH + 1;
    const number = exactNumber(buffer, source + SOURCE_LENGTH);
    if (number === null) return null;
    if (this.#source === null || !hasBytesAt(buffer, source, this.#source)) {
      this.#source = patternOf(buffer, source, source + SOURCE_LENGTH);
      this.#sourceText = `${uuidText(buffer.subarray(source, source + SOURCE_LENGTH))}:`;
    }
    const gtid = new SplitGtid(this.#sourceText, number);
    return new FramingGtidEvent(
      timestampOf(buffer, at),
      nextPositionOf(buffer, at),
      size,
      gtid,
      false,
      startOf(buffer, at),
      gtidCommitTime(EVENT_TYPES.gtid, buffer, at + HEADER_LENGTH, at + HEADER_LENGTH + size),
    );
  }
}

/** Number 8, domain 4, flags 1, …; the server's number is in the header (MariaDB, sql/log_event.h). */
function mariadbGtid(buffer: Buffer, at: number, size: number): BinlogEvent | null {
  if (size < SHORTEST.mariadbGtid) return null;
  const body = at + HEADER_LENGTH;
  const number = exactNumber(buffer, body);
  if (number === null) return null;
  const domain = uint32At(buffer, body + 8);
  const isStandalone = (uint8At(buffer, body + 12) & STANDALONE) !== 0;
  const gtid = new SplitGtid(`${String(domain)}-${String(uint32At(buffer, at + HEADER.serverId))}-`, number);
  // MariaDB's GTID event also serves as BEGIN.
  return new FramingGtidEvent(
    timestampOf(buffer, at),
    nextPositionOf(buffer, at),
    size,
    gtid,
    !isStandalone,
    startOf(buffer, at),
    null,
  );
}

function isBegin(buffer: Buffer, body: number, end: number): boolean {
  if (end - body < QUERY_HEAD.length) return false;
  const variables = uint16At(buffer, body + QUERY_HEAD.variablesLength);
  const schema = uint8At(buffer, body + QUERY_HEAD.schemaLength);
  const text = body + QUERY_HEAD.length + variables + schema + 1;
  return end - text === BEGIN.byteLength && hasBytesAt(buffer, text, BEGIN);
}

function exactNumber(buffer: Buffer, at: number): string | null {
  const high = uint32At(buffer, at + 4);
  return high < EXACT_HIGH ? integerText(high * 0x1_0000_0000 + uint32At(buffer, at)) : null;
}

function timestampOf(buffer: Buffer, at: number): number {
  return uint32At(buffer, at) * 1_000;
}

function nextPositionOf(buffer: Buffer, at: number): number {
  return uint32At(buffer, at + HEADER.nextPosition);
}

function startOf(buffer: Buffer, at: number): number {
  return nextPositionOf(buffer, at) - uint32At(buffer, at + HEADER.length);
}

/** The statement in the body of a LOAD DATA event: a query event with 13 more fixed bytes. */
export function readLoadQuery(body: Buffer): Pick<QueryEvent, 'query' | 'schema' | 'statusVars'> {
  const variables = QUERY_HEAD.length + 13;
  const schema = variables + body.readUInt16LE(QUERY_HEAD.variablesLength);
  const query = schema + body.readUInt8(QUERY_HEAD.schemaLength) + 1;
  return {
    statusVars: body.toString('utf8', variables, schema),
    schema: body.toString('utf8', schema, query - 1),
    query: body.toString('utf8', query),
  };
}

function uuidText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
