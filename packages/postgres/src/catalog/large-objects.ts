import type pg from 'pg';
import { codeOf, postgresErrorKind } from '@strandline/sql';
import { PostgresSourceError } from '../config/errors.js';
import { textRows, withoutTimeout } from '../connection/connection.js';
import { readDatabasePrivileges, type DatabasePrivileges } from './privileges.js';

const UNDEFINED_OBJECT = '42704';

/** A page holds a quarter of a block. A range that a writer skipped with lo_lseek has no page, and reads as zeros. */
const FROM_PAGES = `(
  select coalesce(string_agg(decode(repeat('00', (start - previous)::int), 'hex') || data, '' order by start), '')
  from (select start, data, coalesce(lag(start + length(data)) over (order by start), 0) as previous
        from (select pageno * (current_setting('block_size')::int8 / 4) as start, data
              from pg_catalog.pg_largeobject where loid = m.oid) pages) placed)`;

const SIZE_FROM_PAGES = `(
  select (max(pageno) + 1) * (current_setting('block_size')::int8 / 4) from pg_catalog.pg_largeobject where loid = m.oid)`;

/** For a role that may read the pages, and for one that may not. The text of a bytea value has two digits for each byte. */
const SELECTED = {
  text: [FROM_PAGES, 'lo_get(m.oid)'].map((content) => `chr(92) || 'x' || encode(${content}, 'hex')`),
  length: [SIZE_FROM_PAGES, 'length(lo_get(m.oid))'].map((size) => `2 * coalesce(${size}, 0)::int8`),
};

const privilegesOf = new WeakMap<pg.Client, DatabasePrivileges>();

/** The content of each object that exists, as the text of a bytea value, or about its length. Throws `PG_PRIVILEGE` if one may not be read. */
export async function readLargeObjects(
  sql: pg.Client,
  oids: readonly string[],
  part: keyof typeof SELECTED,
  retry = true,
): Promise<ReadonlyMap<string, string>> {
  if (oids.length === 0) return new Map();
  const privileges = privilegesOf.get(sql) ?? (await readDatabasePrivileges(sql));
  privilegesOf.set(sql, privileges);
  const { role, mayReadLargeObjects: readsPages } = privileges;
  const text = `select m.oid::text, ${SELECTED[part][readsPages ? 0 : 1] ?? ''}
    from pg_largeobject_metadata m where m.oid = any ($1::oid[])`;
  try {
    return new Map((await textRows(sql, { ...withoutTimeout(text), values: [oids] })) as [string, string][]);
  } catch (cause) {
    // An object was unlinked during the statement. The next one does not list it.
    if (codeOf(cause) === UNDEFINED_OBJECT && retry) return readLargeObjects(sql, oids, part, false);
    if (postgresErrorKind(cause) !== 'privilege') throw cause;
    throw new PostgresSourceError(
      'PG_PRIVILEGE',
      `The role ${role} may not read the large objects that the outbox refers to (${(cause as Error).message}).`,
      largeObjectGrant(role),
      { cause },
    );
  }
}

function largeObjectGrant(role: string): string {
  return `Run as a superuser: grant select on pg_catalog.pg_largeobject to ${role}; On a managed server, run instead: grant <the application's role> to ${role};`;
}
