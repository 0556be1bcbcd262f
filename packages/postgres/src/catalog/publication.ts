import { advise, strandline } from '@strandline/core';
import type { QualifiedTable } from '@strandline/source-kit';
import { codeOf, postgresErrorKind, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { withoutTimeout } from '../connection/connection.js';
import { PostgresSourceError } from '../config/errors.js';
import { ownerWithOid, type Owner } from './owners.js';
import { readTablePrivileges } from './privileges.js';
import { despiteDrops, selectRows } from './query.js';
import { mappedColumns, type ColumnFacts, type MappedTable, type TableFacts } from './table.js';

/** duplicate_object, or unique_violation if the other transaction committed during the statement. */
const ALREADY_THERE = new Set(['42710', '23505']);

export interface Publication {
  readonly oid: string;
  readonly name: string;
  readonly inserts: boolean;
  readonly updates: boolean;
  readonly deletes: boolean;
  readonly truncates: boolean;
  readonly viaRoot: boolean;
  /** FOR ALL TABLES. That does not show whether a table is published: `readPublishedTables` does. */
  readonly allTables: boolean;
  readonly allSequences: boolean;
  /** The EXCEPT list of Postgres 19. `tables` has the `schema.table` of the table and of its partitions. */
  readonly exceptions: readonly { readonly sqlName: string; readonly tables: readonly string[] }[];
  /** publish_generated_columns = stored. */
  readonly hasGeneratedColumns: boolean;
  readonly owner: Owner;
}

/** How a publication publishes one table. */
export interface PublishedTable {
  /** Null before version 15, which publishes every column. */
  readonly columns: readonly string[] | null;
  readonly filter: string | null;
}

// to_jsonb reads the columns that older versions lack: puballsequences came with 19, pubgencols with 18, attnames and rowfilter with 15.
const PUBLICATIONS = `
  select oid, pubname as name, pubinsert as inserts, pubupdate as updates, pubdelete as deletes, pubtruncate as truncates,
    pubviaroot as "viaRoot", puballtables as "allTables", to_jsonb(p) ->> 'pubgencols' = 's' is true as "hasGeneratedColumns",
    to_jsonb(p) ->> 'puballsequences' = 'true' is true as "allSequences", ${ownerWithOid('p.pubowner')} as owner,
    array(select json_build_object('sqlName', (pg_identify_object('pg_class'::regclass, prrelid, 0)).identity, 'tables', array(
        select nspname || '.' || relname from pg_class c join pg_namespace n on n.oid = relnamespace
        where c.oid = prrelid or relispartition and pg_partition_root(c.oid) = prrelid))
      from pg_publication_rel r where prpubid = p.oid and puballtables order by r.oid) as exceptions
  from pg_publication p`;

const PUBLISHED_TABLES = `
  select schemaname || '.' || tablename as name, to_jsonb(t) -> 'attnames' as columns, to_jsonb(t) -> 'rowfilter' as filter
  from pg_publication_tables t where pubname = $1 and ($2::text[] is null or schemaname || '.' || tablename = any ($2))`;

export function readPublications(sql: pg.Client): Promise<Publication[]> {
  return selectRows(sql, PUBLICATIONS);
}

export async function readPublication(sql: pg.Client, name: string): Promise<Publication | null> {
  return (await selectRows<Publication>(sql, `${PUBLICATIONS} where pubname = $1`, [name]))[0] ?? null;
}

/** The publications that contain the table or one of its partitions. */
export function readPublicationsOf(sql: pg.Client, oid: number): Promise<Publication[]> {
  return selectRows(
    sql,
    `${PUBLICATIONS} where pubname in (
       select pubname from pg_publication_tables where format('%I.%I', schemaname, tablename)::regclass in (
         select $1::oid::regclass union select relid from pg_partition_tree($1::oid::regclass)))
     order by pubname`,
    [oid],
  );
}

/**
 * The tables of a publication, by `schema.table`.
 *
 * @param names limits the result to these tables
 */
export async function readPublishedTables(
  sql: pg.Client,
  publication: string,
  names: readonly string[] | null = null,
): Promise<ReadonlyMap<string, PublishedTable>> {
  const rows = await despiteDrops(() =>
    selectRows<PublishedTable & { name: string }>(sql, PUBLISHED_TABLES, [publication, names]),
  );
  return new Map(rows.map(({ name, ...published }) => [name, published]));
}

/** The mapped columns that the table has, and that the publication leaves out. */
export function unpublishedColumns(
  { columns }: PublishedTable,
  { table, outbox }: MappedTable,
): ColumnFacts[] {
  const mapped = mappedColumns(outbox);
  return table.columns.filter(({ name }) => mapped.includes(name) && columns?.includes(name) === false);
}

/** Null if the publication does not exist. Throws `PG_PUBLICATION_MISMATCH` if it would not deliver the tables' inserts. */
export async function checkPublication(
  sql: pg.Client,
  name: string,
  tables: readonly MappedTable[],
  options: { readonly filtered: boolean },
): Promise<Publication | null> {
  const publication = await readPublication(sql, name);
  if (publication === null) return null;
  const [missing] = await findUnpublished(sql, publication, tables, options);
  if (missing === undefined) return publication;
  throw mismatch(
    name,
    `does not contain the table ${missing.table.name}`,
    publishRemedy(publication, [missing]),
  );
}

/** The tables that the server does not list as published. Throws `PG_PUBLICATION_MISMATCH` for any other defect. */
export async function findUnpublished<Table extends MappedTable>(
  sql: pg.Client,
  { name, inserts, viaRoot }: Publication,
  tables: readonly Table[],
  { filtered }: { readonly filtered: boolean },
): Promise<Table[]> {
  if (!inserts) throw mismatch(name, 'does not publish inserts');
  if (tables.length === 0) return [];
  const members = await readPublishedTables(
    sql,
    name,
    tables.map(({ table }) => table.name),
  );
  for (const { table, outbox } of tables) {
    const member = members.get(table.name);
    if (member !== undefined) checkMember(name, member, { table, outbox }, filtered);
    else if (
      table.partitioned &&
      !viaRoot &&
      (await readPublicationsOf(sql, table.oid)).some((one) => one.name === name)
    )
      throw mismatch(
        name,
        `publishes the partitions of ${table.name} under their own names (publish_via_partition_root is off)`,
      );
  }
  return tables.filter(({ table }) => !members.has(table.name));
}

function checkMember(
  name: string,
  member: PublishedTable,
  { table, outbox }: MappedTable,
  filtered: boolean,
): void {
  if (member.filter !== null && !filtered)
    throw mismatch(name, `filters the rows of ${table.name}, so the excluded rows would be lost`);
  const missing = unpublishedColumns(member, { table, outbox });
  if (missing.length === 0) return;
  const problem = `leaves out the mapped columns ${missing.map((column) => column.name).join(', ')} of ${table.name}`;
  const onlyGenerated = missing.every(({ isGenerated }) => isGenerated === true);
  throw mismatch(name, problem, onlyGenerated ? `Run: ${publishGeneratedStatement(name)}` : undefined);
}

/** The option `publish` with inserts. It keeps the publication's other operations, which another subscriber may need. */
export function publishWithInserts(
  found: Pick<Publication, 'updates' | 'deletes' | 'truncates'> | null,
): string {
  const operations = [
    'insert',
    ...(found?.updates === true ? ['update'] : []),
    ...(found?.deletes === true ? ['delete'] : []),
    ...(found?.truncates === true ? ['truncate'] : []),
  ];
  return `publish = '${operations.join(', ')}'`;
}

export function publishGeneratedStatement(name: string): string {
  return `alter publication ${quoteName(name)} set (publish_generated_columns = stored);`;
}

export const ALTER_OR_RENAME =
  "Alter the publication, or set an unused name in the source's option publication to have Strandline create one.";

function mismatch(name: string, problem: string, remedy = ALTER_OR_RENAME): Error {
  return new PostgresSourceError('PG_PUBLICATION_MISMATCH', `The publication ${name} ${problem}.`, remedy);
}

/**
 * Creates the pipeline's own publication: inserts of the outbox tables, with partitions under their root's name.
 *
 * @param forAll try to cover tables that do not exist yet, which only a superuser may
 */
export async function createPublication(
  sql: pg.Client,
  name: string,
  tables: readonly MappedTable[],
  forAll: boolean,
): Promise<void> {
  try {
    await sql.query(withoutTimeout(createPublicationStatement(name, tables, forAll)));
  } catch (cause) {
    // Another process of this pipeline was faster.
    if (ALREADY_THERE.has(codeOf(cause))) return;
    if (postgresErrorKind(cause) !== 'privilege') throw cause;
    if (!forAll) throw publicationMissing(name, tables, cause);
    await createPublication(sql, name, tables, false);
  }
}

export function createPublicationStatement(
  name: string,
  tables: readonly MappedTable[],
  forAll = false,
): string {
  // A tableless outbox needs a publication without tables: logical messages belong to no table.
  const listed = tables.length === 0 ? '' : ` for table ${sqlNames(tables)}`;
  const hasGenerated = tables.some(({ table }) =>
    table.columns.some(({ isGenerated }) => isGenerated === true),
  );
  const generated = hasGenerated ? ', publish_generated_columns = stored' : '';
  return `create publication ${quoteName(name)}${forAll ? ' for all tables' : listed} with (publish = 'insert', publish_via_partition_root = true${generated})`;
}

/**
 * The statement that publishes these tables. ADD TABLE is refused for a publication FOR ALL TABLES, whose EXCEPT list can
 * only be replaced, by a superuser. Null if that list is not what leaves them out.
 */
export function publishStatement(
  {
    name,
    allTables,
    allSequences,
    exceptions,
  }: Pick<Publication, 'name' | 'allTables' | 'allSequences' | 'exceptions'>,
  tables: readonly Pick<TableFacts, 'name' | 'sqlName'>[],
): string | null {
  const alter = `alter publication ${quoteName(name)}`;
  if (!allTables) return `${alter} add table ${tables.map(({ sqlName }) => sqlName).join(', ')};`;
  const kept = exceptions.filter((one) => !tables.some((table) => one.tables.includes(table.name)));
  if (kept.length === exceptions.length) return null;
  // Without ONLY, the tables that inherit from one would be excepted too.
  const except =
    kept.length === 0 ? '' : ` except (${kept.map(({ sqlName }) => `table only ${sqlName}`).join(', ')})`;
  return `${alter} set all tables${except}${allSequences ? ', all sequences' : ''};`;
}

export function publishRemedy(publication: Publication, tables: readonly MappedTable[]): string {
  const statement = publishStatement(
    publication,
    tables.map(({ table }) => table),
  );
  const role = publication.allTables ? 'a superuser' : 'the owner of the publication and the tables';
  return statement === null ? ALTER_OR_RENAME : `Run as ${role}: ${statement}`;
}

/** Adds tables to the publication. False if the role may not, or if another session has added or dropped one. */
export async function tryToPublish(
  sql: pg.Client,
  name: string,
  tables: readonly MappedTable[],
): Promise<boolean> {
  try {
    await sql.query(withoutTimeout(`alter publication ${quoteName(name)} add table ${sqlNames(tables)}`));
    return true;
  } catch (error) {
    const kind = postgresErrorKind(error);
    if (kind === 'privilege' || kind === 'table-missing' || ALREADY_THERE.has(codeOf(error))) return false;
    throw error;
  }
}

/** Whether this role owns the publication and the tables, as `tryToPublish` needs. */
export async function mayPublish(
  sql: pg.Client,
  { owner }: Publication,
  tables: readonly { readonly qualified: QualifiedTable }[],
): Promise<boolean> {
  if (!owner.isSession) return false;
  const privileges = await readTablePrivileges(
    sql,
    tables.map(({ qualified }) => qualified),
  );
  return privileges.every(({ exists, isOwner }) => isOwner || !exists);
}

export function publicationMissing(name: string, tables: readonly MappedTable[], cause?: unknown): Error {
  return new PostgresSourceError(
    'PG_PUBLICATION_MISSING',
    `The publication ${name} does not exist${cause === undefined ? '' : ', and this user may not create it'}.`,
    advise`Run as the table's owner, before the slot is created: ${createPublicationStatement(name, tables)}; The owner needs CREATE on the database for that; ${strandline('doctor')} prints the grant.`,
    { cause },
  );
}

function sqlNames(tables: readonly MappedTable[]): string {
  return tables.map(({ table }) => table.sqlName).join(', ');
}

/** The name of the publication with this oid; null if there is none. */
export async function publicationNamed(sql: pg.Client, oid: string): Promise<string | null> {
  const { rows } = await sql.query<{ name: string }>(
    'select pubname as name from pg_publication where oid::text = $1',
    [oid],
  );
  return rows[0]?.name ?? null;
}
