import type { MigrationReport } from '@strandline/core';
import { applyMigrations, migrationScript, planMigrations, type VersionedSchema } from '@strandline/sql-kit';
import type { Session } from './dialect.js';
import { LettersError, unavailable } from './errors.js';
import { migrationsOf } from './migrations.js';
import { TABLE_NAMES, type Tables } from './tables.js';
import type { Transactions } from './transactions.js';
import { storedVersions, versionError } from './version.js';

/** Changes nothing. Throws `LETTERS_SCHEMA` for tables of a newer version. */
export function pendingMigrations(transactions: Transactions, tables: Tables): Promise<MigrationReport> {
  const schema = schemaOf(tables);
  return transactions.run(async (session) => {
    const plan = await planMigrations(session, schema);
    return { from: plan.from, to: plan.to, sql: await migrationScript(session, schema, plan) };
  });
}

/** Creates or upgrades the tables. If they are up to date, it takes no lock and needs no DDL privilege. */
export async function migrate(transactions: Transactions, tables: Tables): Promise<MigrationReport> {
  const report = await pendingMigrations(transactions, tables);
  if (report.sql === '') return report;
  try {
    await transactions.run(async (session) => {
      await checkDatabase(session, tables);
      await applyMigrations(session, schemaOf(tables));
    });
    return report;
  } catch (error) {
    const cause = error instanceof LettersError && error.code === 'LETTERS_SCHEMA' ? error.cause : null;
    if (!(cause instanceof Error)) throw error;
    // The server refused a statement. On MySQL the statements before it are committed.
    const { sql } = await pendingMigrations(transactions, tables);
    if (sql === '') return report;
    throw new LettersError(
      'LETTERS_SCHEMA',
      `Cannot create or upgrade the dead-letter tables at ${tables.name} (${cause.message}).`,
      `No dead letters were lost. Run this SQL, which strandline migrate also prints, as a privileged user:\n${sql}`,
      { cause },
    );
  }
}

function schemaOf(tables: Tables): VersionedSchema {
  return {
    dialect: tables.dialect.kind,
    lock: 'strandline dead letters',
    namespace: tables.schema,
    tables: TABLE_NAMES.map((name) => tables.prefix + name),
    migrations: migrationsOf(tables),
    storedVersions: (session, catalog) => storedVersions(session, tables, catalog),
    newerError: (version) => versionError(tables.name, version),
    busyError: () => unavailable(tables.name, 'another process is still migrating it'),
  };
}

async function checkDatabase(session: Session, { dialect, name }: Tables): Promise<void> {
  const problem = await dialect.checkDatabase(session);
  if (problem === null) return;
  throw new LettersError(
    'LETTERS_SCHEMA',
    `The database at ${name} can't keep dead letters: ${problem}.`,
    'Use another database for them.',
  );
}
