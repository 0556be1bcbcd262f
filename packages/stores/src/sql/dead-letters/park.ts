import {
  isOtherRow,
  SNAPSHOT_PREFIX,
  type DeadLetterLimits,
  type DeadLetterReason,
  type DeadLetterResult,
  type NewDeadLetter,
} from '@strandline/core';
import type { SqlSession, Value } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { AT_ONCE, KeyRows, type KeyRow } from './key-row.js';
import { fromRow, fingerprintHash, INSERTED, SELECTED, toRow, unmatchedHash } from './letter-rows.js';
import { insertRows, runForList, updateRows } from '../database/multi-row.js';
import { saveCounts, type Owner } from './owner-row.js';
import { integerOf } from '../database/row.js';
import type { Tables } from './tables.js';

interface Fingerprinted extends NewDeadLetter {
  readonly fingerprint: Buffer;
}

export interface ParkRequest {
  readonly key: string;
  readonly letters: readonly NewDeadLetter[];
  /** Skipped dead letters do not block their key. */
  readonly where: 'behind' | 'front' | 'skipped';
  readonly limits: DeadLetterLimits;
  readonly retryAt: string | null;
}

/**
 * Stores the dead letters that are not stored yet. Each request gets the same result as if the requests had run one by
 * one.
 */
export async function park(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  requests: readonly ParkRequest[],
): Promise<DeadLetterResult[]> {
  const fingerprinted = requests.map(({ letters }) =>
    letters.map((letter) => ({ ...letter, fingerprint: fingerprintHash(owner.pipeline, letter.event) })),
  );
  await dropReusedFingerprints(session, tables, fingerprinted.flat());
  const stored = await storedAmong(session, tables, owner, fingerprinted.flat());
  const blocked = requests.filter(({ where }) => where !== 'skipped').map(({ key }) => key);
  const keys = await KeyRows.read(session, tables, owner, blocked);
  const parkedAt = new Date().toISOString();
  const rows: Value[][] = [];
  let { held, nextPlace, firstPlace } = owner;

  const results = requests.map(({ key, where, limits, retryAt }, index): DeadLetterResult => {
    const fresh = unseen(fingerprinted[index] ?? [], stored);
    const count = fresh.size;
    const state = where === 'skipped' ? where : 'waiting';
    if (count > 0 && held + count > limits.inAll) return 'full';
    if (state === 'waiting') {
      const row = keys.get(key);
      const waiting = (row?.waiting ?? 0) + count;
      if (count > 0 && waiting > limits.perKey) return 'full';
      const isFirst = where === 'front' || waiting === count;
      keys.set(key, { waiting, releaseAt: releaseAfter(row, [...fresh.values()], retryAt, isFirst) });
    }
    let place = where === 'front' ? firstPlace - count : nextPlace;
    if (where === 'front') firstPlace -= count;
    else nextPlace += count;
    held += count;
    for (const [fingerprint, letter] of fresh) {
      stored.add(fingerprint);
      rows.push(toRow({ ...letter, owner, state, parkedAt, place }));
      place += 1;
    }
    return 'stored';
  });

  await insertRows(session, tables.letters, INSERTED, rows);
  await keys.save();
  if (rows.length > 0) await saveCounts(session, tables, { ...owner, held, nextPlace, firstPlace });
  return results;
}

/**
 * A key's release time after it has received dead letters. A failure, a crash or an operator parks the key until
 * `retryAt`, and so does an undeliverable event that comes first. Other dead letters leave a parked key's time unchanged. A live key is released at once if all of them were
 * handled before or have only overflowed.
 */
function releaseAfter(
  row: KeyRow | null,
  fresh: readonly NewDeadLetter[],
  retryAt: string | null,
  isFirst: boolean,
): string | null {
  const has = (...reasons: DeadLetterReason[]): boolean =>
    fresh.some(({ reason }) => reasons.includes(reason));
  if (has('failed', 'crash', 'operator') || (isFirst && fresh[0]?.reason === 'undeliverable')) return retryAt;
  if (row !== null) return row.releaseAt;
  return has('behind') ? retryAt : AT_ONCE;
}

/** The first occurrence of each event that is not stored, by its fingerprint in hexadecimal. */
function unseen(letters: readonly Fingerprinted[], stored: ReadonlySet<string>): Map<string, Fingerprinted> {
  const fresh = new Map<string, Fingerprinted>();
  for (const letter of letters) {
    const fingerprint = letter.fingerprint.toString('hex');
    if (!stored.has(fingerprint) && !fresh.has(fingerprint)) fresh.set(fingerprint, letter);
  }
  return fresh;
}

/** A dead letter gives up its fingerprint to a new row that has taken its id. */
async function dropReusedFingerprints(
  session: SqlSession,
  { letters: table }: Tables,
  letters: readonly Fingerprinted[],
): Promise<void> {
  const ofTable = letters.filter(({ event }) => event.position.startsWith(SNAPSHOT_PREFIX));
  const byFingerprint = new Map(ofTable.map((letter) => [letter.fingerprint.toString('hex'), letter]));
  const rows = await runForList(
    session,
    (count) => `select identity_hash, ${SELECTED} from ${table} where identity_hash in (${marks(count)})`,
    ofTable.map(({ fingerprint }) => fingerprint),
  );
  const reused = rows.flatMap((row): Value[][] => {
    const [stored, letter] = [
      fromRow(row),
      byFingerprint.get((row['identity_hash'] as Buffer).toString('hex')),
    ];
    return letter !== undefined && isOtherRow(stored, letter) ? [[stored.id, unmatchedHash(stored.id)]] : [];
  });
  await updateRows(session, table, ['id', 'identity_hash'], reused);
}

/**
 * The fingerprints that are stored, in any state: a redelivered event keeps its sequence number. One that an earlier owner has
 * handled is deleted instead, so that it is handled again in order with the events that are redelivered with it.
 */
async function storedAmong(
  session: SqlSession,
  { letters: table }: Tables,
  { epoch }: Owner,
  letters: readonly Fingerprinted[],
): Promise<Set<string>> {
  const rows = await runForList(
    session,
    (count) =>
      `select id, identity_hash, state, handled_in from ${table} where identity_hash in (${marks(count)})`,
    letters.map(({ fingerprint }) => fingerprint),
  );
  const stored = new Set<string>();
  const outdated: string[] = [];
  for (const row of rows) {
    if (row['state'] === 'handled' && integerOf(row, 'handled_in') < epoch) outdated.push(String(row['id']));
    else stored.add((row['identity_hash'] as Buffer).toString('hex'));
  }
  await runForList(session, (count) => `delete from ${table} where id in (${marks(count)})`, outdated);
  return stored;
}
