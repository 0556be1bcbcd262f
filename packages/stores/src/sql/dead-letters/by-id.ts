import type { DeadLetterState, ResolveCheck } from '@strandline/core';
import { chunksOf, LIST } from '../database/chunks.js';
import type { Row, SqlSession } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { runForList } from '../database/multi-row.js';
import { integerOf } from '../database/row.js';
import { hashOf } from '../database/text.js';
import { damagedKey, keyOf } from './damaged.js';
import { headsOf } from './first-letters.js';
import { AT_ONCE, KeyRows, stateOf } from './key-row.js';
import { saveCounts, type Owner } from './owner-row.js';
import type { Tables } from './tables.js';

/** The chosen dead letters of one key. */
interface OfKey {
  readonly waiting: string[];
  readonly skipped: string[];
}

/** See `DeadLetterStoreClient.resolve`. */
export async function resolveById(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  ids: readonly string[],
  action: 'retry' | 'discard',
): Promise<{ readonly letters: number; readonly released: readonly string[] }> {
  const byKey = new Map<string, OfKey>();
  const ofUnknownKeys: string[] = [];
  let [lowest, highest] = [Infinity, -Infinity];
  for await (const { row, key } of unresolved(session, tables, owner, ids)) {
    if (key === null) {
      const isWaiting = row['state'] === 'waiting';
      if (action === 'retry')
        throw await damagedKey(session, tables, isWaiting ? tables.keys : tables.letters, row);
      ofUnknownKeys.push(String(row['id']));
      const sql = `update ${tables.keys} set waiting = waiting - 1 where pipeline = ? and key_hash = ?`;
      if (isWaiting) await session.run(sql, [owner.id, row['key_hash'] as Buffer]);
      continue;
    }
    const ofKey = byKey.get(key) ?? { waiting: [], skipped: [] };
    byKey.set(key, ofKey);
    ofKey[row['state'] as keyof OfKey].push(String(row['id']));
    if (row['state'] !== 'skipped') continue;
    lowest = Math.min(lowest, integerOf(row, 'place'));
    highest = Math.max(highest, integerOf(row, 'place'));
  }
  const released = await updateKeys(session, tables, owner, byKey, action);
  const skipped = [...byKey.values()].flatMap((ofKey) => ofKey.skipped);
  const all = [...byKey.values()].flatMap(({ waiting }) => waiting).concat(skipped, ofUnknownKeys);
  const update = (change: string) => (count: number) =>
    `update ${tables.letters} set ${change} where id in (${marks(count)})`;
  if (action === 'discard') {
    await runForList(session, update("state = 'discarded'"), all);
    await saveCounts(session, tables, { ...owner, held: owner.held - all.length });
  } else if (skipped.length > 0) {
    // All sequence numbers move by the same amount, which preserves their order.
    const distance = owner.nextPlace - lowest;
    await runForList(session, update("state = 'waiting', place = place + ?"), skipped, [distance]);
    await saveCounts(session, tables, { ...owner, nextPlace: highest + distance + 1 });
  }
  return { letters: all.length, released };
}

/** What a `ResolveCheck` gets for these dead letters. */
export async function presentStateOf(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  ids: readonly string[],
): Promise<Parameters<ResolveCheck>[0]> {
  const letters: { id: string; state: DeadLetterState }[] = [];
  const keys = new Set<string>();
  for await (const { row, key } of unresolved(session, tables, owner, ids)) {
    letters.push({ id: String(row['id']), state: row['state'] as DeadLetterState });
    if (row['state'] === 'waiting' && key !== null) keys.add(key);
  }
  const rows = await KeyRows.read(session, tables, owner, [...keys]);
  const released = [...keys].filter((key) => stateOf(rows.get(key)?.releaseAt ?? null) === 'released');
  return { letters, released };
}

/** See `DeadLetterStoreClient.erase`. */
export async function eraseById(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  ids: readonly string[],
): Promise<'erased' | 'released'> {
  if ((await presentStateOf(session, tables, owner, ids)).released.length > 0) return 'released';
  await resolveById(session, tables, owner, ids, 'discard');
  const sql = (count: number): string =>
    `delete from ${tables.letters} where pipeline = ? and id in (${marks(count)})`;
  await runForList(session, sql, ids, [owner.id]);
  return 'erased';
}

/** `key` is null if it is damaged, also in the key's own row. */
async function* unresolved(
  session: SqlSession,
  { letters, keys }: Tables,
  owner: Owner,
  ids: readonly string[],
): AsyncGenerator<{ readonly row: Row; readonly key: string | null }> {
  const inKeyRow = async (hash: Buffer): Promise<string | null> => {
    const sql = `select event_key, key_hash from ${keys} where pipeline = ? and key_hash = ?`;
    const [row] = (await session.run(sql, [owner.id, hash])).rows;
    return row === undefined ? null : keyOf(owner.pipeline, row);
  };
  for (const chunk of chunksOf([...new Set(ids)], LIST)) {
    // Found by id alone: without statistics, Postgres may prefer an index that begins with the pipeline.
    const { rows } = await session.run(
      `select id, pipeline, state, place, event_key, key_hash from ${letters} where id in (${marks(chunk.length)})`,
      chunk,
    );
    for (const row of rows) {
      if (
        integerOf(row, 'pipeline') !== owner.id ||
        (row['state'] !== 'waiting' && row['state'] !== 'skipped')
      )
        continue;
      yield { row, key: keyOf(owner.pipeline, row) ?? (await inKeyRow(row['key_hash'] as Buffer)) };
    }
  }
}

/** Adjusts the keys' counts, and returns those that it has released. It must run before their dead letters change. */
async function updateKeys(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  byKey: ReadonlyMap<string, OfKey>,
  action: 'retry' | 'discard',
): Promise<string[]> {
  const released: string[] = [];
  for (const chunk of chunksOf([...byKey])) {
    const keys = chunk.map(([key]) => key);
    const heads = await headsOf(
      session,
      tables,
      keys.map((key) => hashOf(owner.pipeline, key)),
    );
    const rows = await KeyRows.read(session, tables, owner, keys);
    for (const [index, [key, { waiting, skipped }]] of chunk.entries()) {
      if (action === 'discard' && waiting.length === 0) continue;
      const [row, head] = [rows.get(key), heads[index]];
      const isFirst = head === undefined || waiting.includes(String(head['id']));
      rows.set(key, {
        waiting: (row?.waiting ?? 0) + (action === 'discard' ? -waiting.length : skipped.length),
        releaseAt: isFirst ? AT_ONCE : (row?.releaseAt ?? null),
      });
      if (isFirst) released.push(key);
    }
    await rows.save();
  }
  return released;
}
