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

const POSTGRES_COLUMNS = `attname as name, pg_get_expr(adbin, adrelid) as expression
  from pg_attribute left join pg_attrdef on adrelid = attrelid and adnum = attnum
  where attrelid = to_regclass(?::text) and attnum > 0 and not attisdropped`;

const MYSQL_COLUMNS = `column_name as name, cast(column_default as char) as expression
  from information_schema.columns where table_schema = coalesce(?, database()) and table_name = ?`;

/** On MySQL, a table on which the user has no privilege appears to be missing. */
async function readCatalog(
  session: MigrationSession,
  { dialect, namespace, tables }: VersionedSchema,
): Promise<Catalog> {
  // Another process may be creating them. In this order, a table that is found implies the earlier ones.
  const names = tables.toReversed();
  const columns = dialect === 'postgres' ? POSTGRES_COLUMNS : MYSQL_COLUMNS;
  const { rows } = await session.run(
    names.map((_, index) => `select ${String(index)} as branch, ${columns}`).join(' union all '),
    names.flatMap((name) =>
      dialect === 'postgres' ? [quoteTable({ schema: namespace, name })] : [namespace, name],
    ),
  );
  const catalog = new Map<string, Map<string, string | null>>();
  for (const { branch, name, expression } of rows) {
    const table = names[Number(branch)] ?? '';
    const found = catalog.get(table) ?? new Map<string, string | null>();
    catalog.set(table, found.set(String(name), expression as string | null));
  }
  return catalog;
}
