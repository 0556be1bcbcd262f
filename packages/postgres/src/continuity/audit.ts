import { setTimeout as sleep } from 'node:timers/promises';
import { TransactionWait } from '@strandline/source-kit';
import type { Logger } from '@strandline/core';
import { codeOf, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { awaitedTransaction } from '../catalog/awaited-transaction.js';
import type { TableFacts } from '../catalog/table.js';
import { flushedEnd } from '../catalog/wal.js';
import { isTransient } from '../connection/connect-errors.js';
import { withoutTimeout, withSession } from '../connection/connection.js';
import { formatLsn, parseLsn, type Lsn } from '../position/lsn.js';
import { withSlotCopies } from './slot-copies.js';
import type { TableSwap } from '../catalog/table-swap.js';
import type { SessionRequest } from './session-request.js';

/** Bytes of log per statement. The server buffers the decoded output of a statement in a temporary file. */
const STEP = 256n * 1024n * 1024n;
/** Bytes. No two commits are closer to each other. */
const SHORTEST_RECORD = 24n;
/** Milliseconds between checks for open transactions. */
const POLL_INTERVAL = 100;

interface AuditRequest {
  /**
   * `unpublished`: inserts that the publication left out. `unlogged`: rows that entered the log only by SET LOGGED. `published`: no
   * gap, but only the last transaction with rows in the stream.
   */
  readonly seek: 'unpublished' | 'unlogged' | 'published';
  readonly tables: readonly TableFacts[];
  /** The table of the `outbox` option as it was at `from`. Null for tables of `outboxes`, which go by name alone. */
  readonly former: { readonly name: string; readonly oid: number } | null;
  /** Set if the table has replaced `former`, and was published first. */
  readonly swap?: TableSwap | null;
  /** The rows of `tables` count as missing even if they are published, so that the gap begins with the first of them. */
  readonly isFormerOnly?: boolean;
  /** A slot that reaches back to `from`. */
  readonly slot: string;
  readonly from: Lsn;
  readonly signal: AbortSignal;
}

type AuditResult = (
  | { readonly outcome: 'complete' }
  /** The first transaction with missing rows. `behind` is its end, or that of a later one with missing rows. */
  | {
      readonly outcome: 'gap';
      readonly xid: string;
      readonly rows: number;
      readonly names: string;
      readonly behind: string;
    }
  | {
      readonly outcome: 'unknown';
      readonly reason: string;
      readonly lacksPublication?: boolean;
      readonly lacksSlots?: boolean;
    }
) & {
  /** The end of the last transaction with events that precedes any missing row. Null if none is known. */
  readonly completeTo: Lsn | null;
};

/**
 * Finds outbox rows that the stream lacks, from `from` to the end of the log. The catalog cannot distinguish a harmless
 * change from one that was undone, but the log can, because the test_decoding plugin ignores publications. The rows are
 * counted on the server and are not transferred.
 */
export async function auditLog(request: SessionRequest, audit: AuditRequest): Promise<AuditResult> {
  const result = await auditRange(request, audit, null);
  if (result.outcome !== 'unknown' || result.lacksPublication !== true) return result;
  // Before version 18, decoding fails at the first change after a publication was dropped, and does not say where. Bisection finds that.
  let [readable, failing] = [audit.from, await withSession(request.connector, flushedEnd)];
  while (failing - readable > SHORTEST_RECORD) {
    const middle = (readable + failing) / 2n;
    const { outcome } = await auditRange(request, { ...audit, from: readable }, middle);
    if (outcome === 'complete') readable = middle;
    else failing = middle;
  }
  return { ...result, completeTo: (await auditRange(request, audit, readable)).completeTo };
}

/** @param to null for the end of the log */
async function auditRange(
  { connector, publication }: SessionRequest,
  audit: AuditRequest,
  to: Lsn | null,
): Promise<AuditResult> {
  let completeTo: Lsn | null = null;
  try {
    return await withSlotCopies(connector, audit.signal, async (sql, copy): Promise<AuditResult> => {
      const end = to ?? (await flushedEnd(sql));
      const all = await copy(audit.slot, 'test_decoding');
      // A copy of the copy starts at the same LSN, even if the original has moved meanwhile.
      const streamed = await copy(all, audit.seek === 'unlogged' ? 'test_decoding' : 'pgoutput');
      await sql.query(withoutTimeout(skipStatement([all, streamed], audit.from)));
      for (let upTo = audit.from; upTo < end;) {
        upTo = end - upTo > STEP ? upTo + STEP : end;
        const statement = gapStatement(audit, { all, streamed, publication, upTo });
        const { rows } = await sql.query<StepResult>(withoutTimeout(statement));
        const [{ last, xid, ...gap }] = rows as [StepResult];
        completeTo = parseLsn(last ?? '') ?? completeTo;
        if (xid !== null) return { outcome: 'gap', xid, ...gap, completeTo };
      }
      return { outcome: 'complete', completeTo };
    });
  } catch (error) {
    // 53400 (no free slot, or temp_file_limit) and 53100 (disk full) would repeat on every reconnect.
    const isPermanent = !isTransient(error) || ['53400', '53100'].includes(codeOf(error));
    if (audit.signal.aborted || !isPermanent) throw error;
    const reason = (error as Error).message;
    const lacksPublication = codeOf(error) === '42704' && reason.includes(publication);
    const lacksSlots =
      codeOf(error) === '53400' && (error as pg.DatabaseError).routine === 'ReplicationSlotCreate';
    return { outcome: 'unknown', reason, lacksPublication, lacksSlots, completeTo };
  }
}

/**
 * Waits for the transactions that are writing to the outbox now: their rows are decoded only when they commit.
 *
 * @param audit `altering` is the oid of a publication: transactions that alter it are awaited too
 */
export async function waitForWriters(
  sql: pg.Client,
  audit: Pick<AuditRequest, 'tables' | 'former' | 'signal'> & { readonly altering?: string },
  log: Logger,
): Promise<void> {
  const writers = async (): Promise<string[]> => {
    const { rows } = await sql.query<{ xid: string }>(
      `with recursive ${family(audit)}, locks as (select * from pg_locks)
       select distinct x.transactionid::text as xid from locks x join locks r using (virtualtransaction)
       where x.locktype = 'transactionid' and x.granted and r.granted
         and r.database = (select oid from pg_database where datname = current_database())
         and (r.mode = 'RowExclusiveLock' and r.relation in (select oid from family)
           or r.classid = 'pg_publication'::regclass and r.objid::text = $1)`,
      [audit.altering ?? ''],
    );
    return rows.map(({ xid }) => xid);
  };
  const wait = new TransactionWait(
    log,
    {},
    'the publication changed: delivery waits for open outbox transactions',
  );
  try {
    let open = await writers();
    for (let round = 1; open[0] !== undefined; round += 1) {
      if (round % 10 === 0) wait.report(await awaitedTransaction(sql, { xid: open[0] }));
      await sleep(POLL_INTERVAL, undefined, { signal: audit.signal });
      const still = new Set(await writers());
      open = open.filter((xid) => still.has(xid));
    }
  } finally {
    wait.end();
  }
}

function family({ tables, former }: Pick<AuditRequest, 'tables' | 'former'>): string {
  const roots = [...tables, ...(former === null ? [] : [former])].map(({ oid }) => oid);
  return `family (oid) as (
    select unnest('{${roots.join()}}'::oid[]) union select inhrelid from pg_inherits join family on inhparent = oid)`;
}

function skipStatement(slots: readonly string[], from: Lsn): string {
  return `select pg_replication_slot_advance(slot_name, '${formatLsn(from)}') from pg_replication_slots
    where slot_name in (${slots.map((slot) => postgresLiteral(slot)).join()}) and confirmed_flush_lsn < '${formatLsn(from)}'`;
}

interface AuditStep {
  readonly all: string;
  readonly streamed: string;
  readonly publication: string;
  readonly upTo: Lsn;
}

/** The first transaction with missing rows, if there is one, and the end of the last one with events before it. */
interface StepResult {
  readonly xid: string | null;
  readonly rows: number;
  readonly names: string;
  readonly behind: string;
  readonly last: string | null;
}

function gapStatement(audit: AuditRequest, step: AuditStep): string {
  const { seek, tables } = audit;
  const oids = `any ('{${tables.map(({ oid }) => oid).join()}}'::oid[])`;
  // A rewrite logs every row again. One that changed a column is harmless; one that did not is SET LOGGED.
  const keptColumns = `and not exists (select from pg_attribute
    where attrelid = ${oids} and attnum > 0 and age(xmin) between 0 and age(l.xid::xid))`;
  const counts = { unpublished: '', unlogged: keptColumns, published: 'and false' };
  return `
    with recursive ${family(audit)},
      tables as (
        select c.oid, n.nspname, c.relname, c.relispartition, replace(n.nspname || '.' || c.relname, '"', '') as name
        from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.relkind in ('r', 'p')),
      outbox as (select * from tables where oid = ${oids}),
      logged as materialized (${loggedInserts(audit, step.all, step.upTo, seek === 'unlogged')}),
      streamed as materialized (${seek === 'unlogged' ? loggedInserts(audit, step.streamed, step.upTo, false) : publishedInserts(audit, step)}),
      compared as materialized (
        select l.xid, l.lsn, (l.count - coalesce(s.count, 0))::float8 as rows, l.names
        from logged l full join streamed s using (xid) where ${seek === 'published' ? 's.count > 0' : 'true'}),
      gap as (select * from compared l where rows > 0 ${counts[seek]} order by lsn limit 1)
    select xid, rows, names, (select max(lsn)::text from compared where rows > 0) as behind,
      (select max(c.lsn)::text from compared c where gap.lsn is null or c.lsn < gap.lsn) as last
    from (select) one left join gap on true`;
}

/**
 * Outbox inserts per transaction that has any, or a message, with the end of its commit. test_decoding names a table as it was
 * called at the time, and a partition by its own name. A name that no longer exists counts if it could have been a partition, or
 * the outbox in another schema.
 */
function loggedInserts(audit: AuditRequest, slot: string, upTo: Lsn, rewrites: boolean): string {
  const { tables, former } = audit;
  // With `outboxes`, a name that no longer exists is most likely the table of a dropped tenant.
  const vanished =
    former === null
      ? 'false'
      : `name not in (select name from tables)
          and (${String(tables.some(({ partitioned }) => partitioned))} or split_part(name, '.', 2) in (select relname from outbox))`;
  return `
    select xid::text, count(*) filter (where counts), max(lsn) as lsn,
      string_agg(distinct name, ', ') filter (where counts) as names
    from (
      select xid, lsn, starts_with(data, 'message: transactional: 1') as is_message,
        case when starts_with(data, 'table ') and strpos(data, ': INSERT:') = strpos(data, ': ')
        then replace(substr(split_part(data, ': ', 1), 7), '"', '') end as name
      from pg_logical_slot_get_changes(${postgresLiteral(slot)}, '${formatLsn(upTo)}', null,
        'skip-empty-xacts', 'on', 'include-rewrites', '${String(rewrites)}') offset 0) changes,
    lateral (select name in (select name from outbox)
      or name = ${former === null ? 'null' : postgresLiteral(former.name.replaceAll('"', ''))}
      or ((name in (select name from tables join family using (oid) where relispartition) or ${vanished})
        and not ${outsideOutbox(audit)}) as counts) judged
    group by 1 having bool_or(counts or is_message)`;
}

/** An SQL condition: the insert went into a table that was not the outbox yet, or no longer. */
function outsideOutbox({ tables, swap = null }: AuditRequest): string {
  if (swap === null) return 'false';
  const age = (xid: string): string => `age(${postgresLiteral(xid)}::xid)`;
  const isInNewTable = `name in (with recursive ${family({ tables, former: null })} select name from tables join family using (oid))`;
  // Unless the former table was published throughout, any other name may be that of a partition of it.
  return swap.isFormerIntact
    ? `(age(xid) >= ${age(swap.renamed)} or (name in (select name from tables) and not ${isInNewTable}))`
    : `case when ${isInNewTable} then age(xid) between ${age(swap.renamed)} and ${age(swap.created)}
        else age(xid) = ${age(swap.renamed)} and name not in (select name from tables) end`;
}

/** Insert messages per transaction for the outbox, which is recognized as the decoder does it: by oid or by name. */
function publishedInserts(
  { isFormerOnly = false }: AuditRequest,
  { streamed, publication, upTo }: AuditStep,
): string {
  return `
    with messages as (
      select xid, chr(get_byte(data, 0)) as type, substr(data, 2, 4) as relation,
        case when get_byte(data, 0) = ascii('R') then substr(data, 6) end as description
      from pg_logical_slot_get_binary_changes(${postgresLiteral(streamed)}, '${formatLsn(upTo)}', null,
        'proto_version', '1', 'publication_names', ${postgresLiteral(quoteName(publication))}))
    select xid::text, count(*) from messages
    where type = 'I' and relation in (
      select relation from messages, outbox
      where type = 'R' and not (${String(isFormerOnly)} and relation = oidsend(oid)) and (relation = oidsend(oid)
        or position(namesend(nspname) || decode('00', 'hex') || namesend(relname) || decode('00', 'hex') in description) = 1))
    group by 1`;
}
