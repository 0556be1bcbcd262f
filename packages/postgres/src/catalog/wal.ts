import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { parseLsn, type Lsn } from '../position/lsn.js';
import { toPostgresMicros } from '../position/timestamps.js';
import { selectRow } from './query.js';
import { SLOT_WAL_LIMIT } from './server.js';
import { readSettings } from './settings.js';

/** A commit that changes nothing, and needs no privilege. */
export const FLUSH_LOG = "select pg_logical_emit_message(true, 'strandline', '')";

export const WAL_PAGE = 8_192n;
/** SizeOfXLogLongPHD. */
export const LONGEST_PAGE_HEADER = 40n;

/** Milliseconds between polls of the flush LSN. */
const POLL_INTERVAL = 20;
/** Milliseconds that the WAL writer of a busy machine may be late. */
const WRITER_LATENESS = 1_000;
/** Microseconds. The server records a checkpoint's time in whole seconds, and slightly before its redo LSN. */
const CHECKPOINT_TIME_ERROR = 2_000_000n;

/** The end of the WAL, and how much more the server will retain for a slot. */
export interface WalFacts {
  readonly walEnd: Lsn;
  /** max_slot_wal_keep_size in bytes; null without a limit. */
  readonly serverLimit: number | null;
  /** Bytes that can be written before the server may invalidate the slot; null without a limit. */
  readonly safe: number | null;
  /** The slot's WAL sender is at work, instead of waiting for WAL or for its reader. A role sees that of its own sessions. */
  readonly isSenderBusy: boolean;
}

/** One round trip, because the stream polls it. */
export async function walFacts(sql: pg.Client, slot: string): Promise<WalFacts> {
  const row = await selectRow<Omit<WalFacts, 'walEnd'> & { walEnd: string }>(
    sql,
    `select pg_current_wal_lsn() as "walEnd", ${SLOT_WAL_LIMIT} as "serverLimit",
       (select safe_wal_size from pg_replication_slots where slot_name = $1) as safe,
       exists (select from pg_replication_slots, pg_stat_get_activity(active_pid) a
         where slot_name = $1 and a.pid = active_pid and a.state is not null
           and coalesce(a.wait_event_type, '') not in ('Client', 'Activity')) as "isSenderBusy"`,
    [slot],
  );
  return { ...row, walEnd: parseLsn(row.walEnd) ?? 0n };
}

/** The LSNs up to which WAL has been inserted into the buffers, and flushed to disk. */
export async function readWalEnds(
  sql: pg.Client,
): Promise<{ readonly inserted: Lsn; readonly flushed: Lsn }> {
  const { inserted, flushed } = await selectRow<{ inserted: string; flushed: string }>(
    sql,
    'select pg_current_wal_insert_lsn() as inserted, pg_current_wal_flush_lsn() as flushed',
  );
  return { inserted: parseLsn(inserted) ?? 0n, flushed: parseLsn(flushed) ?? 0n };
}

/**
 * A flushed LSN that follows every commit that is visible now. With synchronous_commit off, a transaction is visible up
 * to three times wal_writer_delay before decoding can see it. WAL that is still unflushed after that holds no commit,
 * and an idle server may keep it in memory for a long time.
 */
export async function flushedEnd(sql: pg.Client): Promise<Lsn> {
  const { inserted: end } = await readWalEnds(sql);
  const delay = Number((await readSettings(sql, ['wal_writer_delay'])).get('wal_writer_delay'));
  for (const deadline = performance.now() + 3 * delay + WRITER_LATENESS; ;) {
    // The clock is read first, so that the last flush LSN is from after the deadline.
    const late = performance.now() > deadline;
    const { flushed } = await readWalEnds(sql);
    if (flushed >= end) return end;
    // At the start of a page the insert LSN is already past the page header, although there is nothing to flush.
    if (late || (flushed % WAL_PAGE === 0n && end - flushed <= LONGEST_PAGE_HEADER)) return flushed;
    await sleep(POLL_INTERVAL);
  }
}

/**
 * Whether the log from `begins` on has every commit at or after `time`. Only a checkpoint ties an LSN to a time, and the
 * server reports only its last one. The result is `unknown` unless that checkpoint lies between `begins` and `time`.
 *
 * @param time microseconds since 2000-01-01 UTC
 */
export async function reachesBackTo(
  sql: pg.Client,
  begins: Lsn,
  time: bigint,
): Promise<'yes' | 'no' | 'unknown'> {
  const row = await selectRow<{ redo: string; seconds: number }>(
    sql,
    'select redo_lsn as redo, extract(epoch from checkpoint_time) as seconds from pg_control_checkpoint()',
  );
  const redo = parseLsn(row.redo);
  if (redo === null) return 'unknown';
  const checkpoint = toPostgresMicros(row.seconds * 1_000);
  if (begins <= redo && checkpoint + CHECKPOINT_TIME_ERROR <= time) return 'yes';
  return begins >= redo && checkpoint > time ? 'no' : 'unknown';
}
