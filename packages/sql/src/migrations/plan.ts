import { quoteTable } from '../quote.js';
import type { Catalog, MigrationSession, VersionedSchema } from './schema.js';

interface PendingMigration {
  readonly version: number;
  readonly description: string;
  readonly statements: readonly string[];
}

export interface MigrationPlan {
  /** The stored version; null for a store that is not installed. */
  readonly from: number | null;
  readonly to: number;
  readonly missingTables: readonly string[];
  /** Empty when the store is up to date. */
  readonly pending: readonly PendingMigration[];
}

/** Finds the statements that bring a store up to date. Changes nothing; throws the schema's `newerError`. */
export async function planMigrations(
  session: MigrationSession,
  schema: VersionedSchema,
): Promise<MigrationPlan> {
  const to = Math.max(...schema.migrations.map(({ version }) => version));
  const catalog = await readCatalog(session, schema);
  const stored = await schema.storedVersions(session, catalog);
  if (stored !== null && stored.highest > to) throw schema.newerError(stored.highest);
  const from = stored?.lowest ?? null;
  const pending = schema.migrations
    .map((migration) => ({
      version: migration.version,
      description: migration.description,
      statements: migration.pending({ catalog, version: from }),
    }))
    .filter(({ statements }) => statements.length > 0);
  return { from, to, missingTables: schema.tables.filter((table) => !catalog.has(table)), pending };
}

const POSTGRES_COLUMNS = `select attname as name, pg_get_expr(adbin, adrelid) as expression
  from pg_attribute left join pg_attrdef on adrelid = attrelid and adnum = attnum
  where attrelid = to_regclass(?::text) and attnum > 0 and not attisdropped`;

const MYSQL_COLUMNS = `select column_name as name, cast(column_default as char) as expression
  from information_schema.columns where table_schema = coalesce(?, database()) and table_name = ?`;

/** On MySQL, a table on which the user has no privilege appears to be missing. */
async function readCatalog(
  session: MigrationSession,
  { dialect, namespace, tables }: VersionedSchema,
): Promise<Catalog> {
  const catalog = new Map<string, ReadonlyMap<string, string | null>>();
  // Another process may be creating them. In this order, a table that is found implies the earlier ones.
  for (const name of tables.toReversed()) {
    const { rows } = await (dialect === 'postgres'
      ? session.run(POSTGRES_COLUMNS, [quoteTable({ schema: namespace, name })])
      : session.run(MYSQL_COLUMNS, [namespace, name]));
    if (rows.length === 0) continue;
    catalog.set(name, new Map(rows.map((row) => [String(row['name']), row['expression'] as string | null])));
  }
  return catalog;
}
