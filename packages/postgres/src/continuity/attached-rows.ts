import { advise, strandline, type LogDoubt } from '@strandline/core';
import { codeOf } from '@strandline/sql';
import type pg from 'pg';
import { precedes } from '../catalog/table-swap.js';
import type { TableFacts } from '../catalog/table.js';
import { withoutTimeout } from '../connection/connection.js';

/** A doubt about the rows of one transaction. The stream raises it after the events of earlier ones, so that a repair follows those. */
export interface DoubtAhead extends LogDoubt {
  /** The transaction's id. */
  readonly occurrence: string;
}

export const REPAIR_ROWS = advise`If they are events, and the pipeline has a history, run ${strandline('verify', '--repair')} to deliver them.`;

interface Attachment {
  readonly name: string;
  readonly oid: string;
  /** The transaction and the command that have attached it. */
  readonly xmin: string;
  readonly cmin: string;
  /** The partition's bounds as a condition. Null for a default partition without siblings. */
  readonly bounds: string | null;
  readonly leaves: string;
}

/**
 * The doubts about partitions that were attached within the slot's log, and have a row that is older than that. The stream lacks such a
 * row, unless the partition was part of the outbox before. One that was attached empty raises no doubt, whatever it has got since.
 *
 * An older row can have a later transaction id, as when a savepoint has written it. If it committed after the checkpoint, the log shows
 * that. Otherwise its id precedes the end of a snapshot in which the attaching transaction was still open.
 *
 * @param checkedIn `xmin:xmax` of the snapshot in which the partitions were last found unchanged
 * @param mayLackRows audits the unread log
 */
export async function findAttachedRows(
  sql: pg.Client,
  table: TableFacts,
  slot: string,
  checkedIn: string | undefined,
  mayLackRows: () => Promise<boolean>,
): Promise<DoubtAhead[]> {
  const { rows: attachments } = await sql.query<Attachment>(
    `select p.relid::text as name, p.relid::oid::text as oid, i.xmin::text, i.cmin::text,
       pg_get_partition_constraintdef(p.relid) as bounds, array(select relid::oid from pg_partition_tree(p.relid))::text as leaves
     from pg_partition_tree($1::oid) p join pg_inherits i on i.inhrelid = p.relid, pg_replication_slots s
     where p.level > 0 and s.slot_name = $2 and age(i.xmin) between 0 and age(s.catalog_xmin)
       and exists (select from pg_partition_tree(p.relid) where pg_relation_size(relid) > 0)
     order by age(i.xmin)`,
    [table.oid, slot],
  );
  const doubts: DoubtAhead[] = [];
  let audit: Promise<boolean> | undefined;
  for (const attachment of attachments) {
    if (!(await mayHaveOlderRow(sql, table, attachment, checkedIn)) && !(await (audit ??= mayLackRows())))
      continue;
    const { name, oid, xmin } = attachment;
    doubts.push({
      name: `rows attached with ${oid} in ${xmin}`,
      occurrence: xmin,
      problem: `The table ${name} was attached to ${table.name} as a partition, and the log lacks the rows that came with it.`,
      remedy: REPAIR_ROWS,
    });
  }
  return doubts;
}

/** The role can read a partition only through the root table. The bounds let the planner leave out the other partitions. */
async function mayHaveOlderRow(
  sql: pg.Client,
  table: TableFacts,
  { xmin, cmin, bounds, leaves }: Attachment,
  checkedIn = '',
): Promise<boolean> {
  const [, oldest, next] = /^(\d+):(\d+)$/.exec(checkedIn) ?? [];
  const age = (xid = '0'): string => `age('${xid}'::xid8::xid)`;
  const wasPassed =
    oldest === undefined ? 'false' : `age(attached.xmin) <= ${age(oldest)} and age(o.xmin) > ${age(next)}`;
  const statement = `select from ${table.sqlName} o, (select '${xmin}'::xid as xmin, ${cmin} as cmin) attached
    where ${bounds ?? 'true'} and o.tableoid = any ('${leaves}'::oid[]) and (${precedes('o', 'attached')} or ${wasPassed}) limit 1`;
  try {
    return (await sql.query(withoutTimeout(statement))).rows.length > 0;
  } catch (error) {
    // 42501: the role may not select these columns.
    if (codeOf(error) === '42501') return true;
    throw error;
  }
}
