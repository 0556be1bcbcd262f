import type { AwaitedTransaction } from '@strandline/source-kit';
import type pg from 'pg';

interface Holder {
  readonly xid: string;
  /** Null for a prepared transaction. */
  readonly pid: number | null;
  readonly role: string | null;
  readonly database: string | null;
  readonly application: string | null;
}

const UNKNOWN: AwaitedTransaction = {
  name: 'an open transaction',
  steps: 'find the transaction by its backend_xid in pg_stat_activity, and commit it or end its session.',
};

/**
 * Names a transaction and its backend. Every role may see these columns, also of other roles' sessions. Never rejects.
 *
 * @param of its id, or the backend that waits for it
 */
export async function awaitedTransaction(
  sql: pg.Client,
  of: { readonly xid: string } | { readonly waiter: number },
): Promise<AwaitedTransaction> {
  const holder = await sql
    .query<Holder>(
      `with locks as (select * from pg_locks where locktype = 'transactionid')
       select l.transactionid::text as xid, l.pid, a.usename as role, a.datname as database, a.application_name as application
       from locks l left join pg_stat_activity a using (pid)
       where l.granted and l.mode = 'ExclusiveLock'
         and (l.transactionid::text = $1 or l.transactionid in (select transactionid from locks where pid = $2 and not granted))`,
      'xid' in of ? [of.xid, 0] : ['', of.waiter],
    )
    .then(
      ({ rows }) => rows[0],
      () => undefined,
    );
  if (holder === undefined) return UNKNOWN;
  const { xid, pid, role, database, application } = holder;
  if (pid === null)
    return {
      name: `the prepared open transaction ${xid}`,
      steps: `have its coordinator finish it. To find it: select gid, owner, database from pg_prepared_xacts where transaction = '${xid}';`,
    };
  const session = Object.entries({ role, database, application })
    .flatMap(([what, value]) => (value === null || value === '' ? [] : `${what} ${value}`))
    .join(', ');
  return {
    name: `open transaction ${xid} of backend ${String(pid)}${session === '' ? '' : ` (${session})`}`,
    steps:
      'commit it or, if it is safe to abort, run as its role or an administrator: ' +
      `select pg_terminate_backend(pid) from pg_stat_activity where pid = ${String(pid)} and backend_xid = '${xid}';`,
  };
}
