import type { ScanReason } from '@strandline/core';
import { orderValue, type ServerActivity } from '@strandline/source-kit';
import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { SEQUENCES } from './id-sequence.js';
import { selectRow, selectRows } from './query.js';
import { SERVER_START } from './server.js';

export interface ColumnSupport {
  readonly name: string;
  /** See `OrderColumn`. */
  readonly isAssigned: boolean;
  readonly isIndexed: boolean;
}

// A session that caches a sequence uses its values long after they were taken. An increment above 1 is the sign of an
// application that does the same, as Hibernate does.
const COLUMNS = `
  select a.attname as name,
    exists (select from pg_sequence where seqrelid in ${SEQUENCES} and seqincrement = 1 and seqcache = 1 and not seqcycle)
      or exists (select from pg_attrdef where adrelid = a.attrelid and adnum = a.attnum
        and pg_get_expr(adbin, adrelid) ~* 'now\\(\\)|timestamp\\(\\)|current_timestamp|localtimestamp'
        and pg_get_expr(adbin, adrelid) !~* 'interval|date') as "isAssigned",
    exists (select from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam
      where i.indrelid = a.attrelid and i.indkey[0] = a.attnum and i.indisvalid and i.indpred is null
        and m.amname = 'btree') as "isIndexed"
  from pg_attribute a where a.attrelid = $1::oid and a.attnum > 0 and not a.attisdropped`;

export function readColumnSupport(sql: pg.Client, oid: number): Promise<ColumnSupport[]> {
  return selectRows(sql, COLUMNS, [oid]);
}

const SEQUENCE = `
  select format('%I.%I', n.nspname, c.relname) as name, quote_ident(current_user) as role, may as "mayRead",
    case when may then pg_sequence_last_value(c.oid)::text end as last
  from pg_attribute a, pg_sequence s join pg_class c on c.oid = s.seqrelid join pg_namespace n on n.oid = c.relnamespace,
    has_sequence_privilege(c.oid, 'select, usage') may
  where a.attrelid = $1::oid and a.attname = $2 and s.seqrelid in ${SEQUENCES}`;

interface Sequence {
  readonly name: string;
  readonly role: string;
  readonly mayRead: boolean;
  readonly last: string | null;
}

/** `OrderedTable.counterProblem`. An explicit value does not advance a sequence, so later rows would lie below it. */
export async function sequenceProblem(
  sql: pg.Client,
  oid: number,
  column: string,
  value: bigint,
): Promise<ScanReason | null> {
  const { name, role, mayRead, last } = await selectRow<Sequence>(sql, SEQUENCE, [oid, column]);
  if (!mayRead)
    return {
      problem: `this role cannot read the sequence of ${column}`,
      remedy: `grant select on sequence ${name} to ${role};`,
    };
  if (last !== null && BigInt(last) >= value) return null;
  return {
    problem: `a row has a value in ${column} that its sequence has not reached`,
    remedy: `select setval(${postgresLiteral(name)}, ${String(value)}) from ${name} where last_value <= ${String(value)};`,
  };
}

// A snapshot would not do: a transaction gets its id at its first write, but may have read the clock or a sequence earlier.
// Its virtual id exists from the beginning, stays when it is prepared, and is visible to every role. Autovacuum has no user.
const ACTIVITY = `
  select ${SERVER_START} as server, clock_timestamp()::text as clock,
    array(select distinct l.virtualtransaction from pg_locks l left join pg_stat_activity a using (pid)
      where l.pid is null
        or l.pid <> pg_backend_pid() and a.datname = current_database() and a.usesysid is not null
          and l.locktype = 'virtualxid') as running`;

export async function readActivity(sql: pg.Client): Promise<ServerActivity> {
  const row = await selectRow<{ server: string; clock: string; running: string[] }>(sql, ACTIVITY);
  return { ...row, clock: orderValue(row.clock) ?? 0n, reason: null };
}

/** Whether a column's default is the start of the transaction, which precedes the lock of a key. */
export async function isTransactionStart(
  sql: pg.Client,
  table: number | string,
  column: string,
): Promise<boolean> {
  const { rowCount } = await sql.query(
    `select from pg_attrdef join pg_attribute on attrelid = adrelid and attnum = adnum
     where adrelid = $1 and attname = $2
       and pg_get_expr(adbin, adrelid) ~* 'now\\(\\)|transaction_timestamp|current_timestamp|localtimestamp'`,
    [table, column],
  );
  return rowCount === 1;
}
