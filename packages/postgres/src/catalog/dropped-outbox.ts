import type { SourceIdentity } from '@strandline/core';
import type pg from 'pg';
import { selectRows } from './query.js';

interface Recreated {
  readonly what: 'table' | 'schema';
  /** Whether this role has a grant on the new table. */
  readonly isReadable: boolean;
}

/**
 * What was dropped and created again since an offset was saved; null if its table still exists. It needs no privilege, because
 * the grants are gone too. Oids are assigned in order, so a schema whose oid lies between those of the two tables is a new one.
 */
export async function findRecreated(
  sql: pg.Client,
  { table = '', tableOid = '' }: SourceIdentity,
): Promise<Recreated | null> {
  if (tableOid === '') return null;
  const [found] = await selectRows<Recreated>(
    sql,
    `select case when n.oid between $2::oid and c.oid then 'schema' else 'table' end as what,
       has_any_column_privilege(c.oid, 'select') as "isReadable"
     from pg_class c join pg_namespace n on n.oid = c.relnamespace
     where n.nspname || '.' || c.relname = $1 and not exists (select from pg_class where oid = $2::oid)`,
    [table, tableOid],
  );
  return found ?? null;
}
