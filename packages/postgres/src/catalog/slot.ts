import { advise, asSentence, joined, question } from '@strandline/core';
import type pg from 'pg';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn, parseLsn, type Lsn } from '../position/lsn.js';
import { dropStatement, recover, reread, RESUME_AT_SLOT } from '../config/remedies.js';
import { selectRows } from './query.js';

/** A row of pg_replication_slots. */
export interface SlotFacts {
  readonly name: string;
  readonly type: 'logical' | 'physical';
  readonly plugin: string | null;
  readonly database: string | null;
  readonly isInThisDatabase: boolean;
  readonly temporary: boolean;
  readonly twoPhase: boolean;
  /** Null before version 17. */
  readonly failover: boolean | null;
  /** On a standby: the server copies it from the primary. */
  readonly synced: boolean;
  /** wal_status; null if the slot reserves no WAL. */
  readonly status: string | null;
  /** invalidation_reason; always null before version 17. */
  readonly invalidation: string | null;
  /** The slot sends the transactions whose commit record starts at or after this LSN. 0 if it has none. */
  readonly confirmed: Lsn;
  /** Set by `findReadableSlot` if it has raised `confirmed`, because the slot cannot decode the commits before. */
  readonly omitsCommits?: true;
  /** restart_lsn, at which decoding starts. It precedes `confirmed`. 0 if it has none. */
  readonly restart: Lsn;
  /** The WAL kept for it, from `restart` on. */
  readonly retainedBytes: number | null;
  /** The same, as pg_size_pretty prints it. */
  readonly retainedText: string | null;
  /** Bytes that can be written before the server may invalidate it; null without a limit. */
  readonly safeBytes: number | null;
  readonly reader: SlotReader | null;
}

/** The session that holds a slot. */
export interface SlotReader {
  readonly pid: number;
  /** Its application_name; null if pg_stat_activity does not show it. */
  readonly name: string | null;
  /** An SQL function holds the slot until it returns, as when Patroni creates or advances it. Otherwise it is streamed. */
  readonly isFunction: boolean;
}

// to_jsonb reads the columns that came with version 17.
const SLOTS = `
  select slot_name as name, slot_type as type, plugin, database, database = current_database() is true as "isInThisDatabase",
    temporary, two_phase as "twoPhase", to_jsonb(s) -> 'failover' as failover, to_jsonb(s) ->> 'synced' = 'true' is true as synced,
    wal_status as status, to_jsonb(s) -> 'invalidation_reason' as invalidation, confirmed_flush_lsn as confirmed,
    restart_lsn as restart, retained as "retainedBytes", pg_size_pretty(retained) as "retainedText", safe_wal_size as "safeBytes",
    case when active_pid is not null then json_build_object(
      'pid', active_pid, 'name', (select application_name from pg_stat_activity where pid = active_pid),
      'isFunction', not exists (select from pg_stat_replication where pid = active_pid)) end as reader
  from pg_replication_slots s,
    pg_wal_lsn_diff(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_lsn() end, restart_lsn) retained
  where $1::text is null or slot_name = $1 order by slot_name`;

/** The slots of every database of the server, or only the one with this name. */
export async function readSlots(sql: pg.Client, name: string | null = null): Promise<SlotFacts[]> {
  type Lsns = 'confirmed' | 'restart';
  const rows = await selectRows<Omit<SlotFacts, Lsns> & Record<Lsns, string | null>>(sql, SLOTS, [name]);
  const lsn = (text: string | null): Lsn => parseLsn(text ?? '') ?? 0n;
  return rows.map((row) => ({ ...row, confirmed: lsn(row.confirmed), restart: lsn(row.restart) }));
}

/** The slot with this name, usable or not. */
export async function readSlot(sql: pg.Client, name: string): Promise<SlotFacts | null> {
  return (await readSlots(sql, name))[0] ?? null;
}

/** The slot, or null if there is none or it is still being created. Throws if a pipeline can never read it. */
export async function findSlot(sql: pg.Client, name: string): Promise<SlotFacts | null> {
  return usableSlot(await readSlot(sql, name));
}

/** `findSlot` for a slot that has just been read. */
export function usableSlot(slot: SlotFacts | null): SlotFacts | null {
  if (slot === null) return null;
  const { name } = slot;
  const mismatch = slotMismatch(slot);
  if (mismatch === null && isLost(slot)) throw slotLost(name, slot.invalidation);
  if (mismatch === null) return slot.confirmed === 0n ? null : slot;
  throw new PostgresSourceError(
    'PG_SLOT_MISMATCH',
    `The replication slot ${name} ${mismatch}.`,
    `Name another slot in the source's option slot${mayBeAbandoned(slot) ? ', or drop this one if nothing needs it' : ''}.`,
  );
}

/** Whether a remedy may suggest dropping the slot. One that is in use, or is not this database's, has another owner. */
export function mayBeAbandoned({ isInThisDatabase, reader }: SlotFacts): boolean {
  return isInThisDatabase && reader === null;
}

/** Whether this database has a slot of that name, usable or not. */
export async function hasSlot(sql: pg.Client, name: string): Promise<boolean> {
  return (await readSlot(sql, name))?.isInThisDatabase === true;
}

/**
 * Whether the slot has been idle since the server started, and a checkpoint follows it. pg_upgrade creates its slots
 * before the server first accepts clients, so both hold for those, and neither for a slot that was just created.
 * Needs version 17.
 */
export async function predatesServerStart(sql: pg.Client, name: string): Promise<boolean> {
  const rows = await selectRows(
    sql,
    `select from pg_replication_slots
     where slot_name = $1 and inactive_since < pg_postmaster_start_time() + interval '10 s'
       and confirmed_flush_lsn <= (select checkpoint_lsn from pg_control_checkpoint())`,
    [name],
  );
  return rows.length > 0;
}

export function isLost({ status, invalidation }: SlotFacts): boolean {
  return status === 'lost' || invalidation !== null;
}

/** Why the slot is of the wrong kind for a pipeline, as the rest of a sentence about it; null if it fits. */
export function slotMismatch({
  type,
  database,
  isInThisDatabase,
  plugin,
  temporary,
}: SlotFacts): string | null {
  if (type !== 'logical') return 'is a physical slot';
  if (!isInThisDatabase) return `belongs to the database ${database ?? '?'}`;
  if (plugin !== 'pgoutput') return `uses the plugin ${plugin ?? '?'} instead of pgoutput`;
  return temporary ? 'is temporary' : null;
}

export function slotIsTwoPhase(name: string, hasOffset = true): Error {
  return new PostgresSourceError(
    'PG_SLOT_MISMATCH',
    `The replication slot ${name} was created with two_phase, so it sends prepared transactions before they commit.`,
    advise`To replace it with an ordinary slot, ${hasOffset ? reread(name) : firstSnapshot(name)}`,
  );
}

function firstSnapshot(name: string): string {
  return `drop the slot with ${dropStatement(name)}, and start with start: 'snapshot', which delivers every row that is still in the table.`;
}

const KEEP_LONGER = 'To prevent a repeat, raise max_slot_wal_keep_size or idle_replication_slot_timeout.';

export function slotLost(name: string, reason: string | null, cause?: unknown): Error {
  return new PostgresSourceError(
    'PG_SLOT_LOST',
    `The server has invalidated the replication slot ${name}${reason === null ? '' : ` (${reason})`} ` +
      'and removed the WAL after the saved offset.',
    recover(name, { around: (steps) => joined([asSentence(steps), KEEP_LONGER]) }),
    { cause },
  );
}

export function slotMissing(name: string, detail: string, cause?: unknown): Error {
  return new PostgresSourceError(
    'PG_SLOT_MISSING',
    `The replication slot ${name} does not exist${detail}. A new slot would skip what was committed since the saved offset.`,
    recover(null),
    { cause },
  );
}

const COPIED = 'was copied from another server without its saved snapshots, as Patroni does';

export function slotCannotDecode(name: string): Error {
  return new PostgresSourceError(
    'PG_SLOT_LOST',
    `The replication slot ${name} ${COPIED}, and cannot decode the log after the saved offset.`,
    recover(name),
  );
}

export function slotOmitsWithoutOffset({ name, confirmed }: SlotFacts): Error {
  return new PostgresSourceError(
    'PG_OFFSET_MISSING',
    `The pipeline has no saved offset, and its replication slot ${name} ${COPIED}. ` +
      `It omits what was committed before ${formatLsn(confirmed)}, which may not have been delivered.`,
    asSentence({ remedy: firstSnapshot(name) }),
  );
}

export function slotAdvanced(
  { name, confirmed, omitsCommits }: Pick<SlotFacts, 'name' | 'confirmed' | 'omitsCommits'>,
  saved: string,
): Error {
  if (omitsCommits === true) {
    return new PostgresSourceError(
      'PG_SLOT_ADVANCED',
      `The replication slot ${name} ${COPIED}. It omits what was committed between the saved offset ${saved} and ${formatLsn(confirmed)}.`,
      recover(name),
      { position: saved },
    );
  }
  return new PostgresSourceError(
    'PG_SLOT_ADVANCED',
    `The replication slot ${name} is confirmed up to ${formatLsn(confirmed)}, ` +
      `past the saved offset ${saved}. Either the slot was advanced or recreated, ` +
      'or the offset store was restored from an older state. The slot no longer holds what was committed between the two.',
    recover(name, {
      withoutHistory: question(
        'Was the offset store restored from an older state?',
        ['it was restored, so that everything between the two was handled', RESUME_AT_SLOT],
        ['the slot was advanced or recreated', reread(name)],
      ),
    }),
    { position: saved },
  );
}
