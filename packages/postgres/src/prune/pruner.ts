import type {
  HeldBack,
  OutboxEvent,
  OutboxPruner,
  Position,
  PrunerRequest,
  RegisteredPipeline,
  Relation,
  RowErasure,
  ServerLoad,
  SourceIdentity,
} from '@strandline/core';
import {
  combinePruning,
  findErasure,
  listTables,
  mappingsOf,
  mapsOtherTables,
  SqlPruner,
  type ErasableTable,
  type PrunableTable,
  type PrunedTable,
} from '@strandline/source-kit';
import type pg from 'pg';
import { endClient, SERVER_START } from '@strandline/sql';
import { skipsDeletes } from '../catalog/row-security.js';
import { socketOf } from '../connection/connection.js';
import { serverNameOf } from '../config/config.js';
import { PostgresSourceError } from '../config/errors.js';
import { parseLsn } from '../position/lsn.js';
import type { MappedTable, TableFacts } from '../catalog/table.js';
import { findAllTables } from '../catalog/outboxes.js';
import { inspectServer } from '../catalog/server.js';
import { readSlots } from '../catalog/slot.js';
import { findFamily, type Family } from './family.js';
import {
  pipelinesBehind,
  relationOf,
  slotsBehind,
  type WalState,
  type OtherSlot,
  type OutboxLocation,
} from './held-back.js';
import { serverLoad } from './load.js';
import { logEnd } from './log-end.js';
import { lockSessionOf, tryLock } from '../connection/advisory-lock.js';
import { setForSession } from '../connection/session-settings.js';
import { Partitions } from './partitions.js';
import { findKey, isIndexed } from './row-key.js';
import { ageTest } from './row-time.js';
import { RowMapper } from '../protocol/row-mapper.js';
import { PostgresRowVersions } from './row-versions.js';
import { Rows } from './rows.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** Limits, in milliseconds, on waiting for a row lock and on any statement. */
const LIMITS = { lock_timeout: '1000', statement_timeout: '10000' };

/** Opens a dedicated connection. Returns null if other sessions are pruning all of the tables. */
export async function openPruner(
  { connector, config }: SessionRequest,
  request: PrunerRequest,
): Promise<OutboxPruner | null> {
  if (mappingsOf(config).length === 0) {
    throw new PostgresSourceError(
      'PG_PRUNE_TABLE',
      'Cannot prune: the pipeline reads logical messages and has no outbox table.',
      'Remove the prune option: the server discards messages together with its log.',
    );
  }
  const sql = await connector.sql();
  try {
    const { systemIdentifier: system, database } = await inspectServer(connector, sql);
    const { rows } = await sql.query<{ user: string }>('select quote_ident(current_user) as user');
    const user = rows[0]?.user ?? '';
    const all = await findAllTables(sql, config);
    const holder = request.dryRun ? null : await lockSessionOf(connector, sql);
    const pruned: (PrunedTable & ErasableTable)[] = [];
    const families: Family[] = [];
    for (const mapped of all) {
      await checkPrivileges(sql, mapped.table, user, request.dryRun);
      if (holder !== null && !(await tryLock(holder, 'strandline/prune', String(mapped.table.oid)))) continue;
      pruned.push(await prunedTable(sql, mapped, config.nullKey, request));
      families.push(await findFamily(sql, mapped.table));
    }
    if (pruned.length === 0 && all.length > 0) {
      await endClient(sql);
      return null;
    }
    if (!request.dryRun) await setForSession(sql, LIMITS);
    const tables = {
      names: new Set(families.flatMap(({ names }) => [...names])),
      oids: new Set(families.flatMap(({ oids }) => [...oids])),
    };
    return new PostgresPruner(sql, {
      identity: { system, database, tables },
      table: listTables(pruned.map(({ label }) => label)),
      user,
      ...combinePruning(pruned),
      erasable: pruned,
      request,
    });
  } catch (error) {
    await endClient(sql);
    throw error;
  }
}

async function prunedTable(
  sql: pg.Client,
  { table, outbox }: MappedTable,
  nullKey: 'reject' | 'unordered',
  request: PrunerRequest,
): Promise<PrunedTable & ErasableTable> {
  const key = await findKey(sql, table);
  const age = ageTest(request, table, key);
  const byAge = age.column !== null && (await isIndexed(sql, table, age.column));
  const { fields } = new RowMapper(outbox, table.name, table.columns, 'reject');
  const idOf = (cell: string): string | null => fields.idOf(cell);
  return {
    label: table.name,
    idPrefix: outbox.idPrefix,
    rows: new Rows({ sql, table, key, id: outbox.id, idOf, age, byAge }),
    versions: new PostgresRowVersions(sql, { table, outbox }, key, nullKey),
    partitions: new Partitions(sql, table, age, request.log),
  };
}

interface PrunerOptions extends PrunableTable {
  readonly identity: OutboxLocation;
  readonly table: string;
  readonly user: string;
  readonly erasable: readonly ErasableTable[];
  readonly request: PrunerRequest;
}

class PostgresPruner extends SqlPruner implements OutboxPruner {
  readonly outbox: string;
  readonly #sql: pg.Client;
  readonly #options: PrunerOptions;
  readonly #abort = (): void => {
    socketOf(this.#sql).destroy();
  };

  constructor(sql: pg.Client, options: PrunerOptions) {
    super(options);
    this.#sql = sql;
    this.#options = options;
    this.outbox = `${options.identity.database}.${options.table}`;
    options.request.signal.addEventListener('abort', this.#abort, { once: true });
  }

  relationOf(identity: SourceIdentity): Relation {
    return relationOf(identity, this.#options.identity);
  }

  /** A slot is confirmed only up to its pipeline's offset, and `heldBack` waits for every slot that it does not know. */
  async isAccountedFor(pipeline: string, keyMapping: string | null): Promise<boolean> {
    if (keyMapping !== null) return mapsOtherTables(keyMapping, [...this.#options.identity.tables.names]);
    return (await otherSlots(this.#sql, [])).some(({ name }) => name === serverNameOf(pipeline));
  }

  end(): Promise<Position> {
    return logEnd(this.#sql);
  }

  async heldBack(end: Position, pipelines: readonly RegisteredPipeline[]): Promise<readonly HeldBack[]> {
    const now = await walState(this.#sql);
    const { system, database } = this.#options.identity;
    // Includes the slots of pipelines on other tables of this database, which do not need these rows.
    const known = pipelines.flatMap(({ offset: { identity } }) =>
      identity['system'] === system && identity['database'] === database ? (identity['slot'] ?? []) : [],
    );
    const slots = await otherSlots(this.#sql, [...known, ...this.#options.request.ignoreSlots]);
    const readers = pipelines.filter(({ offset }) => this.relationOf(offset.identity) !== 'other');
    return [...pipelinesBehind(end, readers, now), ...slotsBehind(end, slots)];
  }

  erasure(isWanted: (row: OutboxEvent) => boolean): Promise<RowErasure> {
    return findErasure(this.#options.erasable, isWanted, () => this.#options.rows.now());
  }

  load(): Promise<ServerLoad> {
    return serverLoad(this.#sql, this.#options.user);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#options.request.signal.removeEventListener('abort', this.#abort);
    await endClient(this.#sql);
  }
}

async function checkPrivileges(
  sql: pg.Client,
  table: TableFacts,
  user: string,
  dryRun: boolean,
): Promise<void> {
  const { rows } = await sql.query<{ select: boolean; delete: boolean }>(
    `select has_table_privilege($1::oid, 'select') as select, has_table_privilege($1::oid, 'delete') as delete`,
    [table.oid],
  );
  const [row] = rows;
  if (row?.select !== true || (!dryRun && !row.delete)) {
    throw new PostgresSourceError(
      'PG_PRUNE_PRIVILEGE',
      `This user may not ${row?.select === true ? 'delete' : 'read'} rows of ${table.name}.`,
      `Run: grant select, delete on ${table.sqlName} to ${user};`,
    );
  }
  if (!dryRun && (await skipsDeletes(sql, table.oid))) {
    throw new PostgresSourceError(
      'PG_PRUNE_PRIVILEGE',
      `Row-level security keeps this user from deleting rows of ${table.name}.`,
      `Run as the table's owner: create policy strandline_prunes on ${table.sqlName} to ${user} using (true); Or give the role bypassrls.`,
    );
  }
}

async function walState(sql: pg.Client): Promise<WalState> {
  // The name of the current WAL file begins with the timeline, in eight hexadecimal digits.
  const { rows } = await sql.query<{ end: string; file: string; started: string }>(
    `select pg_current_wal_insert_lsn()::text as end, pg_walfile_name(pg_current_wal_insert_lsn()) as file,
            ${SERVER_START} as started`,
  );
  return {
    end: parseLsn(rows[0]?.end ?? '') ?? 0n,
    serverStart: rows[0]?.started ?? '',
    timeline: Number.parseInt((rows[0]?.file ?? '').slice(0, 8), 16),
  };
}

async function otherSlots(sql: pg.Client, known: readonly string[]): Promise<readonly OtherSlot[]> {
  // A temporary slot ends with its session, so its reader cannot rely on resuming from it.
  return (await readSlots(sql))
    .filter(
      ({ name, isInThisDatabase, temporary }) => isInThisDatabase && !temporary && !known.includes(name),
    )
    .map((slot) => ({
      name: slot.name,
      confirmed: slot.confirmed === 0n ? null : slot.confirmed,
      lost: slot.status === 'lost',
    }));
}
