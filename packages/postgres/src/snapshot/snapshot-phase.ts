import {
  SNAPSHOT_START,
  SnapshotOrder,
  StartOverError,
  unreadTables,
  type Ids,
} from '@strandline/source-kit';
import type { Offset, OpenRequest, Position, SourceBatch } from '@strandline/core';
import { postgresErrorKind } from '@strandline/sql';
import { refuseHiddenRows } from '../catalog/row-security.js';
import { importSnapshot } from '../catalog/create-slot.js';
import { untilCommitsVisible } from '../catalog/visible-commits.js';
import type { SessionRequest } from '../continuity/session-request.js';
import type { SnapshotIdentity } from '../continuity/identity.js';
import { checkSnapshotFilter } from './check-filter.js';
import { insertedSince } from './inserted-since.js';
import { parseLsn, type Lsn } from '../position/lsn.js';
import { logPosition, parsePosition } from '../position/position.js';
import { decoderOptions, tablesOf, type CheckedSession } from '../continuity/session.js';
import { SnapshotReader } from './snapshot-reader.js';
import { TransactionSnapshot } from '../position/transaction-snapshot.js';
import type { TableFacts } from '../catalog/table.js';
import { findMatches } from '../catalog/outboxes.js';
import { withoutTimeout } from '../connection/connection.js';
import { abortable } from '../continuity/slot-copies.js';

/** Delivers the rows that existed at the slot's consistent point, before the pipeline streams from the log. */
export class SnapshotPhase {
  /** The log delivers every transaction that commits from this point on. */
  readonly consistentPoint: Lsn;
  readonly #request: SessionRequest;
  readonly #offset: Offset;
  readonly #identity: SnapshotIdentity;
  readonly #order: SnapshotOrder;
  /** Undefined once the rows have passed it. */
  #checkOrder: OpenRequest['checkOrder'];
  #after: Position;
  #reading: { readonly session: CheckedSession; readonly readers: readonly SnapshotReader[] } | null = null;

  constructor(
    request: SessionRequest,
    offset: Offset,
    identity: SnapshotIdentity,
    checkOrder: OpenRequest['checkOrder'],
  ) {
    this.#checkOrder = checkOrder;
    this.#request = request;
    this.#offset = offset;
    this.#identity = identity;
    this.consistentPoint = parseLsn(identity.snapshotLsn) ?? 0n;
    this.#after = offset.watermark;
    this.#order = new SnapshotOrder(offset.watermark);
  }

  /** The position of the last row that was delivered. */
  get position(): Position {
    return this.#after;
  }

  /**
   * Starts the snapshot's transaction. The first attempt imports the exported snapshot. A later one takes a new
   * snapshot, and peeks at the slot for the rows inserted since. Call this before streaming from the slot.
   */
  async prepare(session: CheckedSession, exported: string | null, signal: AbortSignal): Promise<void> {
    const { sql } = session;
    const { config } = this.#request;
    const tables = unreadTables(tablesOf(session, config), this.#after);
    // The exported snapshot has shown every commit before the slot's position, even one that still waits for a standby.
    if (exported === null) await untilCommitsVisible({ ...this.#request, signal }, sql);
    await sql.query('begin isolation level repeatable read read only');
    // A table that is rewritten after a snapshot was taken looks empty in it. LOCK comes first, and takes no snapshot.
    await lockTables(
      session,
      tables.map(({ table }) => table),
      signal,
    );
    if (exported !== null) {
      await importSnapshot(sql, exported);
      // The next attempt reads a new snapshot, as it does after a crash.
      for (const { table } of tables)
        if (await wasRewritten(session, table)) throw new StartOverError('the table was rewritten');
      if (await hasNewTable(session)) throw new StartOverError('an outbox table was created');
    }
    await refuseHiddenRows(
      sql,
      tables.map(({ table }) => table),
      'transaction',
    );
    for (const { table, outbox } of tables) await checkSnapshotFilter(sql, table, outbox);
    const resumed =
      exported === null
        ? {
            original: new TransactionSnapshot(this.#identity.snapshotXids),
            inserted: await this.#inserted(session),
          }
        : null;
    const shared = {
      sql,
      nullKey: config.nullKey,
      completed: this.#offset.completed,
      order: this.#order,
      resumed,
    };
    this.#reading = { session, readers: tables.map((table) => new SnapshotReader({ ...shared, ...table })) };
  }

  /** Yields the remaining rows, then the position at which the log continues. */
  async *read(): AsyncGenerator<SourceBatch> {
    const reading = this.#reading;
    await this.#checkOrder?.(reading?.readers.map(({ table }) => table) ?? []);
    this.#checkOrder = undefined;
    for (const reader of reading?.readers ?? []) {
      for await (const events of reader.read()) {
        this.#after = events.at(-1)?.position ?? this.#after;
        yield { events, passed: null };
      }
    }
    await reading?.session.sql.query('commit');
    yield { events: [], passed: logPosition(this.consistentPoint, 0) };
  }

  compare(a: Position, b: Position): number {
    return this.#order.compare(a, b);
  }

  async #inserted(session: CheckedSession): Promise<Ids> {
    const { slot, publication, config } = this.#request;
    return insertedSince(session.sql, slot, publication, decoderOptions(session, config));
  }
}

async function lockTables(
  { sql }: CheckedSession,
  tables: readonly TableFacts[],
  signal: AbortSignal,
): Promise<void> {
  if (tables.length === 0) return;
  const statement = `lock table ${tables.map(({ sqlName }) => sqlName).join(', ')} in access share mode`;
  try {
    await abortable(sql, signal, () => sql.query(withoutTimeout(statement)));
  } catch (error) {
    const isDropped = postgresErrorKind(error) === 'table-missing';
    throw isDropped ? new StartOverError('an outbox table was dropped') : error;
  }
}

/** The rows of a table that was created after the session listed them, and before the slot, are only in the snapshot. */
async function hasNewTable({ sql, outboxes }: CheckedSession): Promise<boolean> {
  if (outboxes === null) return false;
  const listed = new Set(outboxes.tables.map(({ table }) => table.oid));
  return (await findMatches(sql, outboxes.set)).some(({ table }) => !listed.has(table.oid));
}

/** Compares pg_class as the transaction's snapshot sees it with the functions, which see the current catalog. */
async function wasRewritten({ sql }: CheckedSession, { oid, sqlName }: TableFacts): Promise<boolean> {
  const { rows } = await sql.query<{ rewritten: boolean }>(
    `select to_regclass($2)::oid <> $1::oid or exists (
       select from pg_class
       where (oid = $1::oid or oid in (select relid from pg_partition_tree($1::oid)))
         and relfilenode <> pg_relation_filenode(oid)) as rewritten`,
    [oid, sqlName],
  );
  return rows[0]?.rewritten === true;
}

/** The start snapshot that an offset's identity records; null if none was taken. */
export function snapshotIdentityOf(offset: Offset): SnapshotIdentity | null {
  const { snapshotLsn, snapshotXids } = offset.identity;
  return snapshotLsn === undefined || snapshotXids === undefined ? null : { snapshotLsn, snapshotXids };
}

export function inSnapshot(position: Position): boolean {
  return position === SNAPSHOT_START || parsePosition(position).kind === 'snapshot';
}
