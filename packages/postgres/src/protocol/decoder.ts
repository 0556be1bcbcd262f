import { isAscii, isUtf8 } from 'node:buffer';
import { ByteReader } from './byte-reader.js';
import type { OutboxSet, OutboxTable } from '@strandline/source-kit';
import type { OutboxMessages } from '../config/config.js';
import { PostgresSourceError } from '../config/errors.js';
import { NO_TRANSACTION, type PostgresEvent, type TransactionContext } from './event.js';
import type { Lsn } from '../position/lsn.js';
import { largeObjectColumns, LargeObjectMapper } from './large-objects.js';
import { MessageMapper } from './message-mapper.js';
import {
  visitMessage,
  type Begin,
  type LogicalMessage,
  type PgoutputVisitor,
  type Relation,
} from './pgoutput.js';
import { logPosition } from '../position/position.js';
import { BASE_TYPES, RowMapper } from './row-mapper.js';
import { toPostgresMicros } from '../position/timestamps.js';
import { mappedColumns } from '../catalog/table.js';
import { withCurrentNames } from './renamed-columns.js';
import { slotIsTwoPhase } from '../catalog/slot.js';

interface DecodedTable {
  readonly outbox: OutboxTable;
  readonly oid: number;
  /** `schema.table`. */
  readonly name: string;
  /** For a table that replaced another: before this LSN its rows are events only under the outbox's name. */
  readonly since?: Lsn;
  /** Its columns in the catalog, which explain the column names of transactions before `readAt`. */
  readonly catalog?: { readonly layout: readonly (string | null)[]; readonly readAt: Lsn };
}

export interface DecoderOptions {
  /** Null for a tableless outbox. */
  readonly table: DecodedTable | null;
  readonly outboxes?: {
    readonly set: OutboxSet;
    /** The columns in the catalog by the table's oid, which explain the column names of transactions before `readAt`. */
    readonly layouts: ReadonlyMap<number, readonly (string | null)[]>;
    readonly readAt: Lsn;
  } | null;
  /** The database's encoding. Default UTF8. */
  readonly encoding?: string;
  /** The slot's name, if it was created with two_phase. */
  readonly twoPhaseSlot?: string | undefined;
  readonly messages: OutboxMessages | null;
  readonly nullKey: 'reject' | 'unordered';
}

export interface DecoderSink {
  event(event: PostgresEvent, context: TransactionContext): void;
  /** Everything that committed before `lsn` has been handed over. */
  passed(lsn: Lsn, context: TransactionContext | null): void;
  /** A Relation message for the outbox arrived. */
  described?(): void;
}

/** The position at which the stream resumes. Events up to and including this one were already handed over. */
export interface ResumePoint {
  readonly lsn: Lsn;
  readonly ordinal: number;
}

const UTF8_CONTENT = {
  accepts: isUtf8,
  problem: 'is not valid UTF-8',
  remedy: "Write the content as convert_to(content, 'UTF8').",
};

/** Short EUC text is often valid UTF-8 too, and the message does not say which it is. */
const EUC_CONTENT = {
  accepts: isAscii,
  problem: 'is not ASCII, so it may be in UTF-8 or in the EUC encoding of the database',
  remedy: String.raw`Write other characters as JSON's \u escapes.`,
};

/**
 * A class, because V8 may decide to allocate all objects of a literal in the old generation once many have survived a
 * collection. With one event for each transaction, they then made the heap grow.
 */
class OpenTransaction implements TransactionContext {
  ordinal = 0;
  commitTime: string | undefined = undefined;
  commitLsnText: string | undefined = undefined;

  constructor(
    readonly commitLsn: Lsn,
    readonly commitMicros: bigint,
    readonly xid: number,
  ) {}
}

/**
 * Turns the pgoutput stream of one connection into events with positions. Rows of a transaction arrive
 * together and after its commit (protocol 1 does not stream transactions in progress), so the position of each
 * is known at its Begin.
 */
export class Decoder implements PgoutputVisitor {
  #options: DecoderOptions;
  readonly #sink: DecoderSink;
  /** The base type of each domain over a JSON, binary or oid type. */
  readonly #baseTypes = new Map<number, number>();
  readonly #messages: MessageMapper | null;
  /** By the relation's oid. A table that was recreated under the outbox's name has a new oid. */
  readonly #mappers = new Map<number, RowMapper | LargeObjectMapper>();
  readonly #reader = new ByteReader(Buffer.alloc(0));
  #open: OpenTransaction | null = null;
  #hasLargeObjects = false;
  /** See `ResumePoint`. */
  #resumeLsn: Lsn;
  #resumeOrdinal: number;

  constructor(options: DecoderOptions, sink: DecoderSink, resume: ResumePoint) {
    this.#options = options;
    this.#sink = sink;
    this.#resumeLsn = resume.lsn;
    this.#resumeOrdinal = resume.ordinal;
    this.#messages = options.messages && new MessageMapper(options.messages, options.nullKey);
  }

  /** The last event or commit that was handed over: where the next connection resumes. */
  get resumePoint(): ResumePoint {
    return { lsn: this.#resumeLsn, ordinal: this.#resumeOrdinal };
  }

  /** Whether some events are placeholders for `withLargeObjects`. */
  get hasLargeObjects(): boolean {
    return this.#hasLargeObjects;
  }

  /** Adopts the catalog's new state of the outbox. */
  follow(table: DecodedTable | null): void {
    this.#options = { ...this.#options, table };
  }

  /** Decodes the message that starts at `at` and ends with the buffer. */
  decode(buffer: Buffer, at = 0): void {
    this.#reader.reset(buffer, at);
    visitMessage(this.#reader, this);
  }

  /** Handles a keepalive: the server has sent everything up to `walEnd`. */
  keepalive(walEnd: Lsn): void {
    // Inside a transaction, more of its rows may follow the keepalive.
    if (this.#open === null && walEnd > this.#resumeLsn) this.#pass(walEnd, null);
  }

  begin({ commitLsn, commitMicros, xid }: Begin): void {
    this.#open = new OpenTransaction(commitLsn, commitMicros, xid);
  }

  commit(endLsn: Lsn): void {
    const context = this.#open;
    this.#open = null;
    if (endLsn > this.#resumeLsn) this.#pass(endLsn, context);
  }

  type(oid: number, schema: string, name: string): void {
    // pg_catalog is sent as an empty schema.
    const base = schema === '' ? BASE_TYPES.get(name) : undefined;
    if (base !== undefined) this.#baseTypes.set(oid, base);
  }

  relation(relation: Relation): void {
    const { nullKey } = this.#options;
    const lsn = this.#open?.commitLsn ?? this.#resumeLsn;
    const table = outboxOf(this.#options, relation, lsn);
    if (table === null) {
      this.#mappers.delete(relation.oid);
      return;
    }
    const { outbox, name, catalog } = table;
    const older = relation.oid === table.oid && catalog !== undefined && lsn < catalog.readAt;
    const named = older
      ? withCurrentNames(relation.columns, catalog.layout, mappedColumns(outbox))
      : relation.columns;
    const columns = named.map((column) => ({
      ...column,
      typeOid: this.#baseTypes.get(column.typeOid) ?? column.typeOid,
    }));
    const hasObjects = largeObjectColumns(outbox, columns).length > 0;
    this.#hasLargeObjects ||= hasObjects;
    this.#mappers.set(
      relation.oid,
      new (hasObjects ? LargeObjectMapper : RowMapper)(outbox, name, columns, nullKey),
    );
    this.#sink.described?.();
  }

  insert(relationOid: number, tuple: ByteReader): void {
    const mapper = this.#mappers.get(relationOid);
    if (mapper === undefined) return;
    const transaction = this.#transaction();
    transaction.ordinal += 1;
    if (this.#handedOver(transaction)) return;
    this.#emit(mapper.fromTuple(tuple, transaction, transaction.commitLsn, transaction.ordinal), transaction);
  }

  message({ transactional, lsn, prefix, content }: LogicalMessage): void {
    if (this.#messages?.prefix !== prefix) return;
    // The server converts rows to the client's encoding, but sends a message as the bytes that were written.
    const rule = this.#options.encoding?.startsWith('EUC') === true ? EUC_CONTENT : UTF8_CONTENT;
    const text = rule.accepts(content) ? content.toString() : null;
    if (!transactional) {
      this.#nonTransactional(this.#messages, lsn, text ?? content.toString('hex'));
      return;
    }
    const transaction = this.#transaction();
    transaction.ordinal += 1;
    if (this.#handedOver(transaction)) return;
    const position = logPosition(transaction.commitLsn, transaction.ordinal);
    const event =
      text === null
        ? this.#messages.undeliverable(
            content.toString('hex'),
            position,
            transaction,
            transaction.ordinal,
            rule,
          )
        : this.#messages.fromContent(text, position, transaction, transaction.ordinal);
    this.#emit(event, transaction);
  }

  /**
   * Such a message arrives between transactions. Its position is the last byte of its own WAL record: the next
   * transaction's commit record may start exactly at `end`.
   */
  #nonTransactional(messages: MessageMapper, end: Lsn, content: string): void {
    if (this.#open !== null) {
      throw new PostgresSourceError(
        'PG_PROTOCOL',
        'A non-transactional message arrived inside a transaction.',
        'The stream stopped before it. Check for a proxy between Strandline and the server.',
      );
    }
    const context = new OpenTransaction(end - 1n, toPostgresMicros(Date.now()), NO_TRANSACTION);
    context.ordinal = 1;
    if (this.#handedOver(context)) return;
    const event = messages.undeliverable(content, logPosition(context.commitLsn, 1), context, 1, {
      problem: 'was written outside a transaction',
      remedy:
        'Write it with pg_logical_emit_message(true, …), so that it commits or rolls back with the business data.',
    });
    this.#emit(event, context);
  }

  #emit(event: PostgresEvent, transaction: OpenTransaction): void {
    this.#resumeLsn = transaction.commitLsn;
    this.#resumeOrdinal = transaction.ordinal;
    this.#sink.event(event, transaction);
  }

  #pass(lsn: Lsn, context: TransactionContext | null): void {
    this.#resumeLsn = lsn;
    this.#resumeOrdinal = 0;
    this.#sink.passed(lsn, context);
  }

  #handedOver({ commitLsn, ordinal }: OpenTransaction): boolean {
    const lsn = this.#resumeLsn;
    return commitLsn < lsn || (commitLsn === lsn && ordinal <= this.#resumeOrdinal);
  }

  #transaction(): OpenTransaction {
    if (this.#open !== null) return this.#open;
    if (this.#options.twoPhaseSlot !== undefined) throw slotIsTwoPhase(this.#options.twoPhaseSlot);
    throw new PostgresSourceError(
      'PG_PROTOCOL',
      'A row arrived outside of a transaction.',
      'The stream stopped before it. Check for a proxy between Strandline and the server.',
    );
  }
}

/** Null for a table whose rows are not events. */
function outboxOf({ table, outboxes }: DecoderOptions, relation: Relation, lsn: Lsn): DecodedTable | null {
  const { oid } = relation;
  const name = `${relation.schema}.${relation.name}`;
  // Matched by oid, so that rows from before and after a rename belong to the same table.
  if (table !== null && ((oid === table.oid && lsn >= (table.since ?? 0n)) || name === table.name))
    return table;
  const outbox = outboxes?.set.mappingOf(relation) ?? null;
  if (outbox === null) return null;
  const layout = outboxes?.layouts.get(oid);
  return { outbox, oid, name, ...(layout && { catalog: { layout, readAt: outboxes?.readAt ?? 0n } }) };
}
