/**
 * Decoding starts at a slot's restart_lsn, and needs a snapshot of the transactions that were running there. The server
 * saves such snapshots beside its slots. Patroni copies a slot's state file to a standby, but not the snapshots. After a
 * promotion that slot looks intact, yet the server silently omits every commit until it has built a snapshot anew: at the
 * next record of running transactions that lists none, or else two generations of transactions later.
 *
 * No catalog shows that consistent point. The server only logs it, so a peek at the slot asks for those messages.
 */
import { codeOf, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { temporarySlotName } from '../catalog/create-slot.js';
import type { ConnectedServer } from '../catalog/server.js';
import { findSlot, isLost, readSlot, slotCannotDecode, type SlotFacts } from '../catalog/slot.js';
import { walFacts } from '../catalog/wal.js';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn, parseLsn, type Lsn } from '../position/lsn.js';
import type { SessionRequest } from './session-request.js';

/** Bytes of WAL that the first peek decodes. An intact slot is consistent at its first record. */
const FIRST_PEEK = 65_536n;
const PEEK_GROWTH = 16n;

const NO_FREE_SLOT = '53400';
const NO_PRIVILEGE = '42501';
const LOCK_TIMEOUT = '55P03';
const UNDEFINED_OBJECT = '42704';
const UNDEFINED_FILE = '58P01';

interface Notice {
  readonly routine: string | undefined;
  readonly message: string | undefined;
  readonly detail: string | undefined;
}

/**
 * Like `findSlot`, but `confirmed` is the LSN from which the slot really sends every transaction. Throws `PG_SLOT_LOST` if
 * there is none. It decodes only while the slot still begins before this server's promotion.
 */
export async function findReadableSlot(
  { sql, server }: ConnectedServer,
  request: SessionRequest,
): Promise<SlotFacts | null> {
  const slot = await findSlot(sql, request.slot);
  // Postgres completes its own synchronization of a slot only once the standby can decode it.
  if (slot === null || slot.synced || slot.restart >= server.promotedAt) return slot;
  const begins = await findBeginning({ sql, server }, slot, request);
  if (begins === null) throw slotCannotDecode(slot.name);
  return begins > slot.confirmed ? { ...slot, confirmed: begins, omitsCommits: true } : slot;
}

/** Null if there is no slot that a pipeline can read. */
export function findUsableSlot(
  connected: ConnectedServer,
  request: SessionRequest,
): Promise<SlotFacts | null> {
  return findReadableSlot(connected, request).catch((error: unknown) => {
    if (error instanceof PostgresSourceError && ['PG_SLOT_LOST', 'PG_SLOT_MISMATCH'].includes(error.code))
      return null;
    throw error;
  });
}

/**
 * Whether the slot can never be read again. The catalog shows an invalidated slot. It does not show one whose WAL is missing,
 * as that of a copy can be, so the slot is also decoded up to its first change.
 */
export async function hasLostItsLog(sql: pg.Client, request: SessionRequest): Promise<boolean> {
  const slot = await readSlot(sql, request.slot);
  if (slot === null || isLost(slot)) return slot !== null;
  const { walEnd } = await walFacts(sql, slot.name);
  return peek(sql, slot, request.publication, walEnd).then(
    () => false,
    (error: unknown) => codeOf(error) === UNDEFINED_FILE,
  );
}

/** The slot's consistent point. Null if it lies in the future, or if transactions after it would be incomplete. */
async function findBeginning(
  { sql, server }: ConnectedServer,
  slot: SlotFacts,
  request: SessionRequest,
): Promise<Lsn | null> {
  const notices: Notice[] = [];
  const collect = (notice: Notice): void => {
    notices.push(notice);
  };
  sql.on('notice', collect);
  try {
    for (let bytes = FIRST_PEEK; !notices.some(isConsistent); bytes *= PEEK_GROWTH) {
      const hasPeeked = await peek(sql, slot, request.publication, slot.restart + bytes);
      // Every peek reports its start, so a server or proxy without any message withholds them. That is no sign of a copy.
      if (!hasPeeked || notices.length === 0) return slot.confirmed;
      if (slot.restart + bytes > server.walEnd) break;
    }
  } catch (error) {
    if (codeOf(error) === UNDEFINED_FILE && (await hasLostItsLog(sql, request))) return null;
    // The server waits for a transaction that is still open. It looks for the publication only once it is consistent.
    if (!notices.some(isStep) || ![LOCK_TIMEOUT, UNDEFINED_OBJECT].includes(codeOf(error))) throw error;
  } finally {
    sql.off('notice', collect);
  }
  const found = notices.find(isConsistent);
  const point = parseLsn(/[\dA-F]+\/[\dA-F]+/.exec(found?.message ?? '')?.[0] ?? '');
  // A later snapshot was saved by another slot. Transactions that were running there would lack their earlier rows.
  return found?.routine === 'SnapBuildRestore' && point !== slot.restart ? null : point;
}

function isStep({ routine }: Notice): boolean {
  return routine === 'SnapBuildFindSnapshot' || routine === 'SnapBuildRestore';
}

/**
 * The text depends on lc_messages. Of the steps that snapbuild.c reports, the unfinished ones count transactions in their
 * detail: "Waiting for transactions (approximately 2) older than 741 to end."
 */
function isConsistent(notice: Notice): boolean {
  return isStep(notice) && /^\D+$/.test(notice.detail ?? '');
}

/**
 * Decodes a copy of the slot, which does not disturb an owner, or the slot itself if none can be made. Returns false if an
 * owner holds it then. That owner has made this check, and has confirmed the slot up to the result.
 */
async function peek(sql: pg.Client, slot: SlotFacts, publication: string, upTo: Lsn): Promise<boolean> {
  const [original, copy] = [postgresLiteral(slot.name), postgresLiteral(temporarySlotName(slot.name))];
  // Versions 14 to 18 report at the level LOG, and later ones at DEBUG1.
  const decode = (name: string): string => `
    set local client_min_messages = debug1; set local lock_timeout = '1s';
    select count(*) from pg_logical_slot_peek_binary_changes(${name}, '${formatLsn(upTo)}', 1,
      'proto_version', '1', 'publication_names', ${postgresLiteral(quoteName(publication))})`;
  try {
    // After an error the server drops the copy by itself.
    await sql.query(`select pg_copy_logical_replication_slot(${original}, ${copy}, true); ${decode(copy)};
      select pg_drop_replication_slot(${copy})`);
  } catch (error) {
    if (![NO_FREE_SLOT, NO_PRIVILEGE].includes(codeOf(error))) throw error;
    if (slot.reader !== null) return false;
    await sql.query(decode(original));
  }
  return true;
}
