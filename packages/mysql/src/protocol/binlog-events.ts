import type { SplitGtid } from '../position/gtids.js';

/** The fields of zongji's events that this package uses. */
interface EventBase {
  /** The time in the header, in Unix milliseconds. It has whole seconds, and is mostly the start of a statement. */
  readonly timestamp: number;
  /** Where the next event starts, in this file; 0 where the server omits it. */
  readonly nextPosition: number;
  /** The length of the body in bytes. */
  readonly size: number;
  getTypeName(): string;
}

export interface RotateEvent extends EventBase {
  readonly position: number;
  readonly binlogName: string;
}

export interface GtidEvent extends EventBase {
  readonly gtid: string;
  /** See `gtidCommitTime`. */
  readonly committedAt?: number | null;
}

export interface MariadbGtidEvent extends GtidEvent {
  /** A group of one statement, such as DDL, that ends without a commit. */
  readonly standalone: boolean;
}

export interface QueryEvent extends EventBase {
  readonly schema: string;
  readonly query: string;
  readonly statusVars: string;
}

/** Precedes a statement that read LAST_INSERT_ID() or generated an auto-increment value. */
export interface IntVarEvent extends EventBase {
  readonly type: number;
}

/** The type of an `IntVarEvent` for a generated value. */
export const INSERT_ID = 2;

export interface GtidListEvent extends EventBase {
  readonly gtids: readonly { readonly gtid: string }[];
}

export interface TableMapEvent extends EventBase {
  readonly tableId: number;
  readonly schemaName: string;
  readonly tableName: string;
  readonly columnCount: number;
  hasSelfDescribingMetadata(): boolean;
}

export interface RowsEvent extends EventBase {
  readonly tableId: number;
  readonly rows: readonly Readonly<Record<number, unknown>>[];
  /** One bit per column, least significant first: set when the row image has it. */
  readonly columns_present_bitmap: Buffer;
}

export interface XaPrepareEvent extends EventBase {
  readonly onePhase: boolean;
  readonly xidFormatId: number;
  readonly xidGtrid: Buffer;
  readonly xidBqual: Buffer;
}

export type BinlogEvent = EventBase;

export interface TransactionStart extends GtidEvent {
  readonly split: SplitGtid;
  /** The event also serves as BEGIN, so a commit or rollback follows. */
  readonly isBegin: boolean;
  /** The offset of the event in its file; not positive where it is unknown. */
  readonly start: number;
}

/**
 * The statement BEGIN, or the commit of a transaction. This class and the next two are decoded without zongji, and have its
 * type names where it has such a class. They share no base class, whose constructor V8 would not inline.
 */
export class BoundaryEvent implements EventBase {
  constructor(
    readonly typeName: 'Begin' | 'Xid',
    readonly timestamp: number,
    readonly nextPosition: number,
    readonly size: number,
  ) {}

  getTypeName(): string {
    return this.typeName;
  }
}

export class FramingGtidEvent implements TransactionStart {
  constructor(
    readonly timestamp: number,
    readonly nextPosition: number,
    readonly size: number,
    readonly split: SplitGtid,
    readonly isBegin: boolean,
    readonly start: number,
    readonly committedAt: number | null,
  ) {}

  get gtid(): string {
    return this.split.text;
  }

  getTypeName(): string {
    return 'FramingGtid';
  }
}

/** Inserted rows that `PlainRows` has read. */
export class InsertEvent implements RowsEvent {
  constructor(
    readonly timestamp: number,
    readonly nextPosition: number,
    readonly size: number,
    readonly tableId: number,
    readonly rows: RowsEvent['rows'],
    readonly columns_present_bitmap: Buffer,
  ) {}

  getTypeName(): string {
    return 'WriteRows';
  }
}

/** Type codes in the common header (sql/log_event.h): those that are handled before zongji reads them. */
export const EVENT_TYPES = {
  query: 2,
  rotate: 4,
  formatDescription: 15,
  xid: 16,
  loadQuery: 18,
  tableMap: 19,
  incident: 26,
  gtid: 33,
  anonymousGtid: 34,
  transactionPayload: 40,
  taggedGtid: 42,
  mariadbGtid: 162,
} as const;

/** The ranges of known type codes. A known event that is not handled carries no rows. */
const LAST_OF_MYSQL = 42;
const FIRST_OF_MARIADB = 160;
const LAST_OF_MARIADB = 171;

/** LOG_EVENT_IGNORABLE_F: a reader that does not know the event may skip it. */
const IGNORABLE = 0x80;

/** Whether this is an event of a newer server version, which might carry rows. */
export function isUnknown(type: number, flags: number): boolean {
  const known = type <= LAST_OF_MYSQL || (type >= FIRST_OF_MARIADB && type <= LAST_OF_MARIADB);
  return !known && (flags & IGNORABLE) === 0;
}

/** Length of the common header: timestamp 4, type 1, server id 4, length 4, next position 4, flags 2. */
export const HEADER_LENGTH = 19;

/** Byte offsets in the common header. */
export const HEADER = { type: 4, serverId: 5, length: 9, nextPosition: 13, flags: 17 } as const;
