import type pg from 'pg';
import { parseLsn, type Lsn } from '../position/lsn.js';
import { selectRow, selectRows } from './query.js';
import { readSlots } from './slot.js';

/** Failover slots and synchronized_standby_slots came with this version. */
export const FAILOVER_SLOTS_SINCE = 170_000;

/** The progress of the standbys in synchronized_standby_slots. */
export interface StandbyFlush {
  /** Every commit that was acknowledged before the query ends at or before this LSN. */
  readonly committed: Lsn;
  /** Every one of the standbys has flushed the log up to here. */
  readonly flushed: Lsn;
}

/**
 * Null if the slot waits for no standby. The rules are those by which the server holds the stream back: they apply to
 * failover slots only, and a listed slot that is missing, logical or invalidated has flushed nothing.
 */
export async function readStandbyFlush(sql: pg.Client, slot: string): Promise<StandbyFlush | null> {
  // The insert LSN covers asynchronous commits, but an idle server may not flush up to it for 15 seconds.
  const { rows } = await sql.query<{ committed: string; flushed: string | null }>(
    `select case current_setting('synchronous_commit') when 'off' then pg_current_wal_insert_lsn()
              else pg_current_wal_flush_lsn() end::text as committed,
            min(coalesce(standby.restart_lsn, '0/0'))::text as flushed
     from regexp_matches(lower(current_setting('synchronized_standby_slots')), '[a-z0-9_]+', 'g') listed (name)
       left join pg_replication_slots standby
         on standby.slot_name = listed.name[1] and standby.slot_type = 'physical' and standby.invalidation_reason is null
     where exists (select from pg_replication_slots where slot_name = $1 and failover)`,
    [slot],
  );
  const committed = parseLsn(rows[0]?.committed ?? '');
  const flushed = parseLsn(rows[0]?.flushed ?? '');
  return committed === null || flushed === null ? null : { committed, flushed };
}

/** The next transaction id, and the oldest that is still running. Both are 0 unless commits wait for a synchronous standby. */
export async function readWriters(
  sql: pg.Client,
): Promise<{ readonly next: bigint; readonly oldest: bigint }> {
  // A snapshot's xmax follows the last id that has ended, so later ones may be running. age() counts them, and assigns no id.
  const { rows } = await sql.query<{ next: string; oldest: string }>(
    `select pg_snapshot_xmax(s)::text::bigint + age(pg_snapshot_xmax(s)::xid) as next, pg_snapshot_xmin(s)::text as oldest
     from pg_current_snapshot() s where current_setting('synchronous_standby_names') <> ''`,
  );
  return { next: BigInt(rows[0]?.next ?? 0), oldest: BigInt(rows[0]?.oldest ?? 0) };
}

/** An entry of synchronized_standby_slots. */
export interface ListedSlot {
  readonly name: string;
  readonly state: 'active' | 'inactive' | 'missing' | 'invalidated' | 'logical';
}

/** Empty before version 17. */
export async function readListedSlots(sql: pg.Client): Promise<readonly ListedSlot[]> {
  // to_jsonb, because older versions lack the column.
  return selectRows(
    sql,
    `select listed.name[1] as name,
       case when slot.slot_name is null then 'missing' when slot.slot_type = 'logical' then 'logical'
         when to_jsonb(slot) ->> 'invalidation_reason' is not null then 'invalidated'
         when slot.active then 'active' else 'inactive' end as state
     from regexp_matches(lower(current_setting('synchronized_standby_slots', true)), '[a-z0-9_]+', 'g')
         with ordinality listed (name, number)
       left join pg_replication_slots slot on slot.slot_name = listed.name[1]
     order by number`,
  );
}

/** Why the server decodes nothing new for a failover slot; undefined if a standby reads every listed slot. */
export function withheldBy(listed: readonly ListedSlot[]): string | undefined {
  const stalled = listed.filter(({ state }) => state !== 'active');
  if (stalled.length === 0) return undefined;
  return `synchronized_standby_slots lists ${stalled.map(({ name, state }) => `${name} (${state})`).join(', ')}`;
}

export interface StandbysState {
  /** Physical slots, and physical WAL senders without a slot. */
  readonly count: number;
  readonly listed: readonly ListedSlot[];
}

export async function readStandbys(sql: pg.Client): Promise<StandbysState> {
  const physical = (await readSlots(sql)).filter(({ type }) => type === 'physical');
  // A logical WAL sender is connected to a database. The views are read at different moments, so one that has just begun or ended
  // can be missing from pg_stat_activity.
  const slotless = await selectRow<{ count: number }>(
    sql,
    `select count(*) from pg_stat_get_wal_senders() w
     where w.pid not in (select active_pid from pg_replication_slots where active_pid is not null)
       and w.pid in (select pid from pg_stat_activity where datid is null)`,
  );
  return {
    count: physical.length + slotless.count,
    listed: await readListedSlots(sql),
  };
}
