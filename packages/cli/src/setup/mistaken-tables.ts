/*
 * On MySQL and MariaDB, a config that names `shop.outbox` reads that table through the URL of any database. If the database
 * `shop_staging` were set up for it, staging's user would get production's outbox, and take its events. Reading another database
 * can also be intended, so `setup` objects only if this database has such a table itself, which the config does not read, or if the other
 * database has been set up itself, and the config reads nothing here.
 * A pattern of databases stands for tenants, whose migrations often give the main database an outbox too.
 */
import { formatTableName, TablePattern } from '@strandline/source-kit';
import { SetupError, type Choice, type Database, type Step } from '@strandline/source-kit/setup';
import { ownDatabaseOf } from '@strandline/sql';
import type { Configured } from '../init/configured.js';
import { shellText } from '../init/env-text.js';

/**
 * Throws `SETUP_TABLE` if the config names tables that probably belong to another environment than `database`.
 *
 * @param choice is asked only for a config that also reads this database
 */
export async function refuseMistakenTables(
  { name, settings, store }: Configured,
  database: string,
  server: Pick<Database, 'survey' | 'missing'>,
  choice: () => Choice,
): Promise<void> {
  const tables = await mistakenTables(settings.tables, database, server);
  if (tables.length === 0) return;
  const isGrant = ({ text }: Step): boolean => /^grant .* on `/.test(text);
  // The user has been given those tables on purpose, and a deploy repeats the set-up.
  if (!(await server.missing(choice())).some(isGrant)) return;
  const others = tables.flatMap(({ schema }) => schema ?? []);
  const prefix = `${formatTableName({ schema: null, name: database })}.`;
  // These edits keep the other environment's pipeline as it is: its name, its offset and its SQL store.
  const edits = [
    ...tables.map(
      (table) => `change '${table.text}' to '${table.inSchema(database).text.slice(prefix.length)}'`,
    ),
    ...(others.some((other) => store?.schema === ownDatabaseOf(other)) ? ['remove deadLetters'] : []),
    ...(others.some((other) => store?.schema === other) ? ['remove the schema of deadLetters'] : []),
  ];
  const flags = settings.tables.map((table) => `--table ${shellText(table)}`).join(' ');
  throw new SetupError(
    'SETUP_TABLE',
    `The pipeline ${name} reads ${tables.map(({ text }) => text).join(', ')}, which seems to belong to another environment than the database ${database}. Nothing was changed.`,
    `If ${database} is another environment, edit the config and run this command again: ${edits.join(', ')}. ` +
      `If the pipeline is meant to read that table, give init --apply --name ${name} ${flags} --out unused.ts, and delete that file.`,
  );
}

async function mistakenTables(
  tables: readonly string[],
  database: string,
  server: Pick<Database, 'survey'>,
): Promise<TablePattern[]> {
  // The server may ignore the case of names.
  const patterns = tables.map((table) => new TablePattern(table, database, true));
  const foreign = patterns.filter((pattern) => pattern.schema !== null && !pattern.matchesSchema(database));
  if (foreign.length === 0) return [];
  const { matches } = await server.survey(foreign.map((pattern) => pattern.inSchema(database).text));
  const unread = matches.filter((table) => !patterns.some((pattern) => pattern.matches(table)));
  const mistaken = foreign.filter((pattern) =>
    unread.some((table) => pattern.inSchema(database).matches(table)),
  );
  if (mistaken.length > 0 || foreign.length < patterns.length) return mistaken;
  // This database may not have been migrated yet.
  const stores = await server.survey(
    foreign.map(({ schema }) =>
      formatTableName({ schema: ownDatabaseOf(schema ?? ''), name: 'strandline_starts' }),
    ),
  );
  return stores.matches.length > 0 ? foreign : [];
}
