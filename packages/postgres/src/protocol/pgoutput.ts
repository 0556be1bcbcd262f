import type { ByteReader } from './byte-reader.js';
import type { Lsn } from '../position/lsn.js';

/** A column as the Relation message describes it. */
export interface RelationColumn {
  readonly name: string;
  readonly typeOid: number;
  /** As `atttypmod`. Absent for a column that was read from the catalog. */
  readonly modifier?: number;
}

export interface Relation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly RelationColumn[];
}

export interface Begin {
  /** Where the transaction's commit record starts. */
  readonly commitLsn: Lsn;
  /** Microseconds since 2000-01-01 UTC. */
  readonly commitMicros: bigint;
  readonly xid: number;
}

export interface LogicalMessage {
  readonly transactional: boolean;
  /** Where its WAL record ends. */
  readonly lsn: Lsn;
  readonly prefix: string;
  /** Valid only during the call. */
  readonly content: Buffer;
}

/** Receives each pgoutput message that matters to an outbox. */
export interface PgoutputVisitor {
  begin(begin: Begin): void;
  /** @param endLsn where the commit record ends: the next transaction's may start right there */
  commit(endLsn: Lsn): void;
  /** Precedes a Relation message for each type that is not built in. A domain has the name of its base type. */
  type?(oid: number, schema: string, name: string): void;
  relation(relation: Relation): void;
  /** The reader is positioned at the tuple's column count. Nothing follows the tuple. */
  insert(relationOid: number, tuple: ByteReader): void;
  message(message: LogicalMessage): void;
}

// Message types of pgoutput, protocol version 1.
const BEGIN = 0x42; // B
const COMMIT = 0x43; // C
const RELATION = 0x52; // R
const TYPE = 0x59; // Y
const INSERT = 0x49; // I
const MESSAGE = 0x4d; // M

/**
 * Reads one pgoutput message and calls the visitor. Origin, Update, Delete and Truncate are skipped. The pipeline's own
 * publication has only inserts, but a user's publication may have more.
 */
export function visitMessage(reader: ByteReader, visitor: PgoutputVisitor): void {
  switch (reader.uint8()) {
    case INSERT: {
      const relationOid = reader.uint32();
      reader.skip(1); // 'N': a new tuple follows
      visitor.insert(relationOid, reader);
      return;
    }
    case BEGIN:
      visitor.begin({ commitLsn: reader.uint64(), commitMicros: reader.int64(), xid: reader.uint32() });
      return;
    case COMMIT:
      reader.skip(1 + 8); // flags, and the commit LSN that Begin had already
      visitor.commit(reader.uint64());
      return;
    case TYPE:
      visitor.type?.(reader.uint32(), reader.string(), reader.string());
      return;
    case RELATION:
      visitor.relation(readRelation(reader));
      return;
    case MESSAGE:
      visitor.message(readLogicalMessage(reader));
      return;
    default:
  }
}

function readRelation(reader: ByteReader): Relation {
  const oid = reader.uint32();
  // pg_catalog is sent as an empty schema; no outbox lives there.
  const schema = reader.string();
  const name = reader.string();
  reader.skip(1); // replica identity
  const columns: RelationColumn[] = [];
  for (let left = reader.uint16(); left > 0; left -= 1) {
    reader.skip(1); // part of the key?
    const columnName = reader.string();
    const typeOid = reader.uint32();
    columns.push({ name: columnName, typeOid, modifier: reader.uint32() | 0 });
  }
  reader.end();
  return { oid, schema, name, columns };
}

function readLogicalMessage(reader: ByteReader): LogicalMessage {
  const transactional = (reader.uint8() & 1) === 1;
  const lsn = reader.uint64();
  const prefix = reader.string();
  const content = reader.view(reader.uint32());
  reader.end();
  return { transactional, lsn, prefix, content };
}
