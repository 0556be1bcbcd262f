import {
  advise,
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  strandline,
  type MigrationReport,
} from '@strandline/core';
import {
  applyMigrations,
  migrationScript,
  planMigrations,
  type Catalog,
  type Migration,
  type MigrationSession,
  type StoredVersions,
  type VersionedSchema,
} from '@strandline/sql';
import type { SqlSession } from './dialect.js';
import { blocked, LettersError, setUpOr } from './errors.js';
import { integerOf } from './row.js';
import { tableName, type GroupTable, type Namespace, type TableGroup } from './table-group.js';
import type { Transactions } from './transactions.js';

/** Changes nothing, and works on a read-only server. Throws `LETTERS_SCHEMA` for tables of a newer version. */
export function pendingMigrations(
  transactions: Transactions,
  namespace: Namespace,
  group: TableGroup,
): Promise<MigrationReport> {
  const schema = schemaOf(namespace, group);
  return transactions.read(async (session) => {
    const plan = await planMigrations(session, schema);
    return { from: plan.from, to: plan.to, sql: await migrationScript(session, schema, plan) };
  });
}

/** Creates or upgrades the tables. If they are up to date, it takes no lock and needs no DDL privilege. */
export async function migrate(
  transactions: Transactions,
  namespace: Namespace,
  group: TableGroup,
): Promise<MigrationReport> {
  const report = await pendingMigrations(transactions, namespace, group);
  if (report.sql === '') return report;
  if (report.from !== null) await refuseLostTables(transactions, namespace, group, report.sql);
  // Another process may create it at the same time. If it is still missing, the migration says so.
  if (report.from === null && namespace.createsSchema === true)
    await transactions.run((session) => createSchema(session, namespace)).catch(() => undefined);
  try {
    await transactions.run(async (session) => {
      await checkDatabase(session, namespace);
      await applyMigrations(session, atOnce(schemaOf(namespace, group)));
    });
    return report;
  } catch (error) {
    const cause = error instanceof LettersError && error.code === 'LETTERS_SCHEMA' ? error.cause : null;
    if (!(cause instanceof Error)) throw error;
    // The server refused a statement. On MySQL the statements before it are committed.
    const { from, sql } = await pendingMigrations(transactions, namespace, group);
    if (sql === '') return report;
    const byHand = advise`Run this SQL, which ${strandline('migrate')} also prints, as a privileged user:\n${sql}`;
    throw new LettersError(
      'LETTERS_SCHEMA',
      `Cannot create or upgrade the ${group.name} tables at ${namespace.name} (${cause.message}).`,
      // Only their owner can alter existing tables, and no grant changes that.
      from === null ? setUpOr(namespace, byHand) : advise`No dead letters were lost. ${byHand}`,
      { cause },
    );
  }
}

/** Postgres creates new tables in one round trip. A change of existing ones can be slow, so each statement keeps its own timeout. */
function atOnce(schema: VersionedSchema): VersionedSchema {
  const joined = (migration: Migration): Migration => ({
    ...migration,
    pending(state) {
      const statements = migration.pending(state);
      return state.version === null && statements.length > 0 ? [statements.join(';\n')] : statements;
    },
  });
  return schema.dialect === 'postgres' ? { ...schema, migrations: schema.migrations.map(joined) } : schema;
}

/** It looks first, because even `if not exists` needs the privilege. */
export async function createSchema(session: SqlSession, { schema, dialect }: Namespace): Promise<void> {
  const { rows } = await session.run('select 1 from information_schema.schemata where schema_name = ?', [
    schema,
  ]);
  if (schema !== null && rows.length === 0)
    await session.run(`create schema if not exists ${dialect.quoteName(schema)}`);
}

/**
 * The marker is created last, so if it has rows, a missing table was dropped or left behind in a move. An empty one in its place would
 * let the events of a parked key pass their dead letters.
 */
async function refuseLostTables(
  transactions: Transactions,
  namespace: Namespace,
  group: TableGroup,
  sql: string,
): Promise<void> {
  if (group.hasEvents !== true) return;
  const marker = group.tables.at(-1)?.name ?? '';
  const lost = await transactions.read(async (session) => {
    const { from, missingTables } = await planMigrations(session, schemaOf(namespace, group));
    if (from === null || missingTables.length === 0) return [];
    const { rows } = await session.run(`select 1 from ${tableName(namespace, marker)} limit 1`);
    return rows.length === 0 ? [] : missingTables;
  });
  if (lost.length === 0) return;
  throw new LettersError(
    'LETTERS_SCHEMA',
    `The ${group.name} tables at ${namespace.name} have been in use, but this user cannot find ${lost.join(' or ')}. A schema tool may have dropped what is missing, and with it the parked events (docs/guides/schema-tools.md).`,
    `Move or restore what is missing, or grant access to it. To continue without the parked events, empty the other of ${namespace.prefix}dead_letters and ${namespace.prefix}parked_keys, and run this SQL:\n${sql}`,
  );
}

/** The group's tables that exist. Throws `LETTERS_SCHEMA` for tables of a newer version. */
export async function existingTables(
  session: SqlSession,
  namespace: Namespace,
  group: TableGroup,
): Promise<readonly GroupTable[]> {
  const { missingTables } = await planMigrations(session, schemaOf(namespace, group));
  return group.tables.filter(({ name }) => !missingTables.includes(namespace.prefix + name));
}

/** The statements that `migrate` would run. */
export async function pendingStatements(
  session: SqlSession,
  namespace: Namespace,
  group: TableGroup,
): Promise<readonly string[]> {
  const { pending } = await planMigrations(session, schemaOf(namespace, group));
  return pending.flatMap(({ statements }) => statements);
}

function schemaOf(namespace: Namespace, group: TableGroup): VersionedSchema {
  const migrations = group.migrations(namespace);
  const marker = group.tables.at(-1)?.name ?? '';
  return {
    dialect: namespace.dialect.kind,
    lock: group.lock,
    namespace: namespace.schema,
    tables: group.tables.map(({ name }) => namespace.prefix + name),
    migrations,
    storedVersions: (session, catalog) => storedVersions(session, namespace, marker, catalog),
    newerError: (version) =>
      newerError(`the ${group.name} tables at ${namespace.name}`, version, migrations.length),
    busyError: () => blocked(namespace.name, 'another process is still migrating it'),
  };
}

async function checkDatabase(session: SqlSession, { dialect, name }: Namespace): Promise<void> {
  const problem = await dialect.checkDatabase(session);
  if (problem === null) return;
  throw new LettersError(
    'LETTERS_SCHEMA',
    `The database at ${name} cannot store dead letters: ${problem}.`,
    'Name a UTF8 database in the option deadLetters.',
  );
}

/**
 * The version marker is the column `version` of a group's last table: its default and its value in every row. Every release
 * checks the row that it locks, so a migration also stops older processes that are still running. A separate version
 * table would need a new grant on MySQL, where `init` grants privileges table by table.
 */
async function storedVersions(
  session: MigrationSession,
  namespace: Namespace,
  marker: string,
  catalog: Catalog,
): Promise<StoredVersions | null> {
  const columns = catalog.get(namespace.prefix + marker);
  if (columns === undefined) return null;
  const { rows } = await session.run(`select distinct version from ${tableName(namespace, marker)}`);
  const declared = Number.parseInt(columns.get('version') ?? '', 10);
  const versions = [Number.isNaN(declared) ? 1 : declared, ...rows.map((row) => integerOf(row, 'version'))];
  return { lowest: Math.min(...versions), highest: Math.max(...versions) };
}

export function newerError(tables: string, found: number, supported: number): LettersError {
  const problem = newerFormatProblem(tables, `version ${String(found)}`, `version ${String(supported)}`);
  return new LettersError('LETTERS_SCHEMA', problem, NEWER_FORMAT_REMEDY);
}
