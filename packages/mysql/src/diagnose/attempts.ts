import {
  answerOf,
  fail,
  failWith,
  pass,
  StrandlineError,
  warn,
  type DiagnosisRequest,
  type Finding,
  type Verdict,
} from '@strandline/core';
import {
  DIAGNOSTIC_TIMEOUT,
  GROWTH_WHY,
  growthVerdict,
  listTables,
  ORDER_WHY,
  type DiagnosticQueries,
} from '@strandline/source-kit';
import {
  backquoteTable,
  errnoOf,
  isTransientKind,
  mysqlErrorKind,
  quoteTable,
  type MysqlClient,
} from '@strandline/sql';
import { readSizes } from '../catalog/definitions.js';
import { hasDeletes } from '../catalog/deletions.js';
import { findHiddenTables } from '../catalog/hidden-tables.js';
import { isDropped } from '../catalog/outboxes.js';
import { anchorOf, tablesOf, type SourceTables } from '../catalog/source-tables.js';
import type { MappedTable } from '../catalog/table.js';
import { asGrantor } from '../config/advice.js';
import type { MysqlConfig } from '../config/config.js';
import { locksTables, recordsStart } from '../config/requirements.js';
import type { Connector } from '../connection/connection.js';
import { LongQueries } from '../connection/long-queries.js';
import { StartRecord } from '../continuity/start-record.js';
import { parseLogPosition } from '../position/position.js';
import { checkSnapshotFilter } from '../snapshot/check-filter.js';
import { snapshotOrder } from '../snapshot/snapshot-reader.js';
import { MysqlOutboxSession, queryError } from '../table/outbox-session.js';
import { columnsProblem, type MysqlFacts } from './facts.js';
import { knownOrderVerdict } from './row-order.js';

const ER_DBACCESS_DENIED_ERROR = 1044;

interface Attempts extends Pick<DiagnosisRequest, 'pipeline' | 'readsTable' | 'prunes' | 'repairsGaps'> {
  readonly sql: MysqlClient;
  readonly connector: Connector;
  readonly config: MysqlConfig;
  readonly facts: MysqlFacts;
  readonly tables: SourceTables;
}

/** Tries what a first start, a snapshot, `verify` and a replay do with the tables. Writes and locks nothing. */
export async function attempt(request: Attempts, queries: DiagnosticQueries): Promise<readonly Finding[]> {
  const { sql, config, facts, tables, readsTable = false } = request;
  const isFirst = facts.offset === null;
  const takesSnapshot = isFirst && facts.config.start === 'snapshot';
  // A snapshot that was interrupted is opened again, with another lock.
  const isInSnapshot = facts.offset !== null && parseLogPosition(facts.offset.watermark) === null;
  // Other checks report a table that does not fit its mapping.
  const mapped = tablesOf(tables, config).filter((one) => columnsProblem(one, config) === null);
  const hasTables = mapped.length > 0;
  // A query would otherwise wait behind DDL for as long as the server's default, a year.
  await sql.run(`set session lock_wait_timeout = ${String(Math.floor(DIAGNOSTIC_TIMEOUT / 1_000))}`);
  return queries.attempt([
    {
      /** With `onGap: 'repair'`, every outbox table has a counter, a version within the key, or `snapshotOrder`. */
      check: 'mysql-order',
      why: ORDER_WHY,
      isDue: hasTables && request.repairsGaps === true,
      run: () => knownOrderVerdict(sql, mapped),
    },
    {
      /** With `firstStart` and no offset, the user can create and write `strandline_starts`. */
      check: 'mysql-start-record',
      why: 'With firstStart, the first start is recorded in the table strandline_starts.',
      isDue: isFirst && recordsStart(config),
      run: () => startRecordVerdict(request),
    },
    {
      /** The user can see every table that matches `outboxes`. */
      check: 'mysql-hidden-tables',
      why: 'A start snapshot, verify, a repair and prune cover only the tables that this user can see.',
      isDue: true,
      run: () => hiddenVerdict(request, takesSnapshot || readsTable),
    },
    {
      /** The user can read every outbox table. */
      check: 'mysql-select',
      why: 'A start snapshot, verify, a repair, a replay and prune query the outbox.',
      isDue: hasTables && (readsTable || takesSnapshot),
      run: () => selectVerdict(request, mapped),
    },
    {
      /** For a start snapshot, every table has a unique order, and the server accepts `snapshotWhere`. */
      check: 'mysql-snapshot',
      why: 'The start snapshot needs an order for the existing rows, and a filter that the server accepts.',
      isDue: hasTables && takesSnapshot,
      run: () => snapshotVerdict(request, mapped),
    },
    {
      /** For a start snapshot on MySQL, the user has `LOCK TABLES` in the database of every table. */
      check: 'mysql-lock-tables',
      why: "start: 'snapshot' locks the table briefly.",
      isDue: hasTables && (takesSnapshot || isInSnapshot) && locksTables('snapshot', facts.server.flavour),
      run: () => lockVerdict(request, mapped),
    },
    /** The outbox is empty, `prune` is set and the user may delete, or the largest table shows signs of deletes. Never fails. */
    { check: 'mysql-outbox-growth', why: GROWTH_WHY, isDue: hasTables, run: () => growthOf(request, mapped) },
  ]);
}

function startRecordVerdict({ sql, facts, tables, pipeline }: Attempts): Promise<Verdict | null> {
  return verdictOf(facts, async () => {
    await (await StartRecord.find(sql, anchorOf(tables), pipeline)).probe(facts.server.user);
    return `${facts.server.user} may record the first start`;
  });
}

async function hiddenVerdict({ sql, facts, tables }: Attempts, isNeeded: boolean): Promise<Verdict | null> {
  if (tables.outboxes === null) return null;
  const hidden = await findHiddenTables(sql, facts.server, tables.outboxes);
  if (hidden === null) return pass(`${facts.server.user} can see every table that matches outboxes`);
  return (isNeeded && hidden.isLikely ? fail : warn)(hidden.problem, asGrantor(hidden.remedy));
}

async function selectVerdict(
  { sql, connector, config, facts: { server } }: Attempts,
  tables: readonly MappedTable[],
): Promise<Verdict> {
  const queries = new LongQueries(connector, sql, config.silenceTimeout);
  const denied: MappedTable[] = [];
  for (const mapped of tables) {
    try {
      await new MysqlOutboxSession({ sql, queries, facts: server, ...mapped }, config).probe();
    } catch (error) {
      const kind = mysqlErrorKind(error);
      if (isDropped(error)) continue;
      if (error instanceof StrandlineError) return failWith(error as StrandlineError);
      if (!(error instanceof Error) || isTransientKind(kind) || kind === 'time-limit') throw error;
      if (kind !== 'privilege') return failWith(queryError(error, mapped.table.label));
      denied.push(mapped);
    }
  }
  if (denied.length === 0) return pass(`${server.user} has read ${labelsOf(tables)}`);
  return fail(
    `${server.user} cannot read ${labelsOf(denied)}`,
    asGrantor(
      denied.map(({ table }) => `grant select on ${backquoteTable(table)} to ${server.user};`).join(' '),
    ),
  );
}

/** The dry run of a start gets this far only if the offset store answers. */
function snapshotVerdict({ sql, facts }: Attempts, tables: readonly MappedTable[]): Promise<Verdict | null> {
  return verdictOf(facts, async () => {
    for (const { table, outbox } of tables) {
      await snapshotOrder(sql, table, outbox);
      await checkSnapshotFilter(sql, table, outbox);
    }
    return `the snapshot can order and filter ${labelsOf(tables)}`;
  });
}

/**
 * Locks a table that does not exist, because a real lock would block writers. LOCK TABLES is a privilege on the database,
 * which the server checks before it looks at the table.
 */
async function lockVerdict(
  { sql, facts: { server, grants } }: Attempts,
  tables: readonly MappedTable[],
): Promise<Verdict> {
  const denied: string[] = [];
  for (const schema of new Set(tables.map(({ table }) => table.schema))) {
    try {
      await sql.run(`lock tables ${quoteTable({ schema, name: 'strandline lock probe' })} read`);
    } catch (error) {
      if (errnoOf(error) === ER_DBACCESS_DENIED_ERROR) denied.push(schema);
      else if (!isDropped(error) && mysqlErrorKind(error) !== 'privilege') throw error;
    }
  }
  if (denied.length === 0) return pass(`${server.user} may lock ${labelsOf(tables)}`);
  const targets = denied.map((schema) => answerOf(grants).databaseTarget(schema));
  return fail(
    `${server.user} may not lock the tables of ${listTables(denied)}`,
    asGrantor(targets.map((target) => `grant lock tables on ${target} to ${server.user};`).join(' ')),
  );
}

async function growthOf(
  { sql, facts, prunes = false }: Attempts,
  mapped: readonly MappedTable[],
): Promise<Verdict> {
  const tables = mapped.map(({ table }) => table);
  const sizes = await readSizes(sql, tables);
  const grants = tables
    .filter((table) => !answerOf(facts.grants).has('DELETE', table))
    .map((table) => `grant delete on ${backquoteTable(table)} to ${facts.server.user};`);
  // The search for deletions is too slow to make for each of many tables.
  const most = sizes.reduce((rows, size) => Math.max(rows, size.rows), 0);
  const largest = tables[sizes.findIndex(({ rows }) => rows === most)];
  return growthVerdict({
    names: labelsOf(mapped),
    rows: sizes.reduce((sum, { rows }) => sum + rows, 0),
    bytes: sizes.reduce((sum, { bytes }) => sum + bytes, 0),
    prunes,
    grants: grants.length === 0 ? '' : asGrantor(grants.join(' ')),
    hasDeletes: async () => largest !== undefined && hasDeletes(sql, largest),
  });
}

/** Null for an error that the dry run of a start has already reported. */
async function verdictOf({ start }: MysqlFacts, work: () => Promise<string>): Promise<Verdict | null> {
  try {
    return pass(await work());
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    const verdict = failWith(error as StrandlineError);
    return verdict.found === start.verdict?.found ? null : verdict;
  }
}

function labelsOf(tables: readonly MappedTable[]): string {
  return listTables(tables.map(({ table }) => table.label));
}
