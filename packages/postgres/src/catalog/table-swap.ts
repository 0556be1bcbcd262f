import type pg from 'pg';
import type { Coverage } from './coverage.js';

/** How a new table took the outbox's name. Transactions are given by their ids. */
export interface TableSwap {
  /** The transaction that created the new table. */
  readonly created: string;
  /** The transaction that gave it the name. */
  readonly renamed: string;
  /** The former table still has its entry in an unaltered publication, so it was published throughout. */
  readonly isFormerIntact: boolean;
}

/** An SQL condition: the row was written before the other one, which is recent. */
export function precedes(row: string, other: string): string {
  return `(age(${row}.xmin) not between 0 and age(${other}.xmin)
    or (${row}.xmin = ${other}.xmin and ${row}.cmin::text::int8 < ${other}.cmin::text::int8))`;
}

/**
 * Null unless the table was published before it took the outbox's name. Only then are the unpublished rows of its
 * partitions known to be copies: the log names a partition, but not what its root was called at the time.
 *
 * The row type dates the rename, because a GRANT or an added column rewrites the row in pg_class. A change of owner
 * rewrites the row type too, and then the rename cannot be dated.
 */
export async function findSwap(
  sql: pg.Client,
  before: Partial<Coverage>,
  now: Coverage,
): Promise<TableSwap | null> {
  const { rows } = await sql.query<TableSwap>(
    `select created.xmin::text as created, named.xmin::text as renamed,
       publication.xmin::text = $3 and exists (select from pg_publication_rel where oid::text = $2) as "isFormerIntact"
     from pg_publication_rel entry
       join pg_publication publication on publication.oid = entry.prpubid
       join pg_type named on named.typrelid = entry.prrelid
       join pg_depend created
         on created.classid = 'pg_type'::regclass and created.objid = named.oid and created.deptype = 'i'
     where entry.oid::text = $1 and ${precedes('entry', 'named')} and ${precedes('publication', 'named')}
       and not exists (select from pg_shdepend owner
         where owner.classid = 'pg_class'::regclass and owner.objid = entry.prrelid and owner.deptype = 'o'
           and owner.xmin = named.xmin and owner.cmin = named.cmin)`,
    [now.membership, before.membership ?? '', before.publicationVersion ?? ''],
  );
  return rows[0] ?? null;
}
