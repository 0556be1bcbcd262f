/*
 * On MySQL and MariaDB, a config that names `shop.outbox` reads that table through the URL of any database. If the database
 * `shop_staging` were set up for it, staging's user would get production's outbox, and take its events. Reading another database
 * can also be intended, so `init` and `setup` object only if this database has such a table itself, which the config does not read.
 */
import { formatTableName, TablePattern } from '@strandline/source-kit';
import { SetupError, tablesOf, type Choice, type Database, type Survey } from '@strandline/source-kit/setup';
import { ownDatabaseOf } from '@strandline/sql';
import type { PipelineFacts } from './configured.js';
import { shellText } from './env-text.js';
import type { ExistingConfig } from './existing-config.js';
import { tableText } from './table-text.js';

/** The names and patterns in the config that probably belong to another environment than `database`. */
export async function mistakenTables(
  { kind, settings }: PipelineFacts,
  database: string,
  server: Pick<Database, 'survey'>,
): Promise<TablePattern[]> {
  if (kind !== 'mysql') return [];
  // The server may ignore the case of names.
  const patterns = settings.tables.map((table) => new TablePattern(table, database, true));
  const foreign = patterns.filter((pattern) => !pattern.matchesSchema(database));
  if (foreign.length === 0) return [];
  const { matches } = await server.survey(foreign.map((pattern) => pattern.inSchema(database).text));
  const unread = matches.filter((table) => !patterns.some((pattern) => pattern.matches(table)));
  return foreign.filter((pattern) => unread.some((table) => pattern.inSchema(database).matches(table)));
}

/** The remedy keeps the other environment's pipeline as it is: its name, its offset and its SQL store. */
export function describeMistake(
  { name, store }: PipelineFacts,
  database: string,
  tables: readonly TablePattern[],
): { readonly problem: string; readonly remedy: string } {
  const others = tables.flatMap((table) => databaseOf(table) ?? []);
  const prefix = `${formatTableName({ schema: null, name: database })}.`;
  const edits = [
    ...tables.map(
      (table) => `change '${table.text}' to '${table.inSchema(database).text.slice(prefix.length)}'`,
    ),
    ...(others.some((other) => store?.schema === ownDatabaseOf(other)) ? ['remove deadLetters'] : []),
    ...(others.some((other) => store?.schema === other) ? ['remove the schema of deadLetters'] : []),
  ];
  return {
    problem: `The pipeline ${name} reads ${tables.map(({ text }) => text).join(', ')}, although the database ${database} has its own table of that name.`,
    remedy: `If ${database} is another environment, edit the config and run this command again: ${edits.join(', ')}.`,
  };
}

/**
 * Throws `SETUP_TABLE` if `init` would set this database up to read another environment's outbox.
 *
 * @returns warnings, where the config is in doubt but this run gives no access that was not asked for
 */
export async function checkEnvironments(
  server: Database,
  { database }: Survey,
  { givenTables }: ExistingConfig,
  kept: readonly (readonly [PipelineFacts, Choice])[],
): Promise<string[]> {
  const given = givenTables.map((table) => new TablePattern(table, database));
  const warnings: string[] = [];
  for (const [one, choice] of kept) {
    const mistaken = await mistakenTables(one, database, server);
    const planned = tablesOf(choice);
    const tables = mistaken.filter((pattern) => {
      // A pattern of databases stands for tenants, whose migrations often give the main database an outbox too.
      if (databaseOf(pattern) === null) return false;
      // Those that `--table` names are read on purpose.
      const matches = planned.filter((table) => pattern.matches(table));
      return matches.length === 0 || !matches.every((table) => given.some((flag) => flag.matches(table)));
    });
    if (tables.length === 0) {
      warnings.push(...otherStore(one, database));
      continue;
    }
    const { problem, remedy } = describeMistake(one, database, tables);
    const flags = [
      ...(kept.length > 1 ? [`--name ${one.name}`] : []),
      ...one.settings.tables.map(
        (table) => `--table ${shellText(tableText({ schema: database, pattern: table }))}`,
      ),
    ];
    const advice = `${remedy} If the pipeline is meant to read that table, give init ${flags.join(' ')}.`;
    const isPlanned = tables.some((pattern) => planned.some((table) => pattern.matches(table)));
    if (isPlanned && (await givesAccess(server, choice)))
      throw new SetupError('SETUP_TABLE', `${problem} Nothing was written or run.`, advice);
    warnings.push(`${problem} ${advice}`);
  }
  return warnings;
}

/** Null if it has a wildcard. */
function databaseOf({ like: { schema } }: TablePattern): string | null {
  return schema.replaceAll(/!./g, '').includes('%') ? null : schema.replaceAll(/!(.)/g, '$1');
}

/** False for a repeated run. It may grant a global privilege again, which the user was told to revoke. */
async function givesAccess(server: Database, choice: Choice): Promise<boolean> {
  return (await server.missing(choice)).some(({ text }) => /^grant .* on `/.test(text));
}

/**
 * Notes on the tables of other databases that `--table` does not name. This database may have no outbox only because its migrations are
 * yet to run. But reading another database can be intended too, so the set-up and its checks go on.
 */
export function otherTableNotes(
  { database }: Survey,
  { givenTables }: ExistingConfig,
  kept: readonly (readonly [PipelineFacts, Choice])[],
): string[] {
  const given = givenTables.map((table) => new TablePattern(table, database));
  return kept.flatMap(([{ name, kind, settings }, choice]) => {
    const foreign = settings.tables
      .map((table) => new TablePattern(table, database, true))
      .filter((pattern) => databaseOf(pattern) !== null && !pattern.matchesSchema(database));
    const table = tablesOf(choice).find(
      (one) => foreign.some((pattern) => pattern.matches(one)) && !given.some((flag) => flag.matches(one)),
    );
    if (kind !== 'mysql' || table === undefined) return [];
    return (
      `The pipeline ${name} reads ${tableText(table)}, which is not in ${database}. If ${database} is another environment, do not start it: ` +
      `it would take the events of ${table.schema}. Revoke its user's grant on that table, and name the table without its database.`
    );
  });
}

/** `init` never grants such a store, so this is only a warning. */
function otherStore({ name, kind, store }: PipelineFacts, database: string): string[] {
  const schema = store?.schema ?? '';
  if (kind !== 'mysql' || !schema.startsWith(ownDatabaseOf('')) || schema === ownDatabaseOf(database))
    return [];
  return [
    `The SQL store of ${name} is in ${schema}, not in ${ownDatabaseOf(database)}, and its grants are left to you. ` +
      `If ${schema} belongs to another environment, grant nothing there: remove deadLetters from the config.`,
  ];
}
