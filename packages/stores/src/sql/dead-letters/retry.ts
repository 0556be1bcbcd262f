import type { DeadLetterFilter } from '@strandline/core';
import { updateMatching } from './update-matching.js';
import { chunksOf, LIST } from '../database/chunks.js';
import type { SqlSession } from '../database/dialect.js';
import { damagedKey, keyOf } from './damaged.js';
import { conditionsOf } from './filter.js';
import { marks } from '../database/insert.js';
import { AT_ONCE } from './key-row.js';
import { saveCounts, type Owner } from './owner-row.js';
import { integerOf, textOf } from '../database/row.js';
import type { Tables } from './tables.js';
import { toStored } from '../database/text.js';

interface MatchedKey {
  readonly key: string;
  readonly hash: Buffer;
}

/** Releases the keys of matching dead letters. Skipped ones become waiting again, at the back of their key's queue. */
export async function retry(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  filter: DeadLetterFilter,
): Promise<string[]> {
  const { state } = filter;
  const waiting =
    state === undefined || state === 'waiting' ? await keysWithWaiting(session, tables, owner, filter) : [];
  const skipped =
    state === undefined || state === 'skipped' ? await requeueSkipped(session, tables, owner, filter) : [];
  // A key that had only skipped dead letters has no row.
  for (const chunk of chunksOf(skipped)) {
    await session.run(
      tables.dialect.insertNew(tables.keys, ['pipeline', 'key_hash', 'event_key', 'waiting'], chunk.length),
      chunk.flatMap(({ key, hash }) => [owner.id, hash, toStored(key), 0]),
    );
  }
  const found = [...waiting, ...skipped];
  for (const chunk of chunksOf(found, LIST)) await release(session, tables, owner, chunk);
  return [...new Set(found.map(({ key }) => key))];
}

async function keysWithWaiting(
  session: SqlSession,
  { keys, letters, dialect }: Tables,
  owner: Owner,
  filter: DeadLetterFilter,
): Promise<MatchedKey[]> {
  const conditions = conditionsOf(owner.pipeline, { ...filter, state: 'waiting' }, dialect);
  const { rows } = await session.run(
    `select k.event_key, k.key_hash from ${keys} k where k.pipeline = ? and exists
      (select 1 from ${letters} l where l.key_hash = k.key_hash${conditions.sql})`,
    [owner.id, ...conditions.values],
  );
  return rows.map((row) => ({ key: textOf(row, 'event_key'), hash: row['key_hash'] as Buffer }));
}

/** Requeues skipped dead letters. All sequence numbers move by the same amount, which preserves their order. */
async function requeueSkipped(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  filter: DeadLetterFilter,
): Promise<MatchedKey[]> {
  const { letters, dialect } = tables;
  const conditions = conditionsOf(owner.pipeline, { ...filter, state: 'skipped' }, dialect);
  const { rows } = await session.run(
    `select min(l.id) as one, min(l.place) as lowest, max(l.place) as highest from ${letters} l
      where l.pipeline = ?${conditions.sql} group by l.key_hash`,
    [owner.id, ...conditions.values],
  );
  if (rows.length === 0) return [];
  const lowest = rows.reduce((least, row) => Math.min(least, integerOf(row, 'lowest')), Infinity);
  const highest = rows.reduce((most, row) => Math.max(most, integerOf(row, 'highest')), -Infinity);
  const distance = owner.nextPlace - lowest;
  const change = "state = 'waiting', place = place + ?";
  await updateMatching(session, tables, owner.id, conditions, change, [distance]);
  await saveCounts(session, tables, { ...owner, nextPlace: highest + distance + 1 });
  const found: MatchedKey[] = [];
  for (const chunk of chunksOf(rows.map((row) => String(row['one'])))) {
    const texts = await session.run(
      `select id, event_key, key_hash from ${letters} where id in (${marks(chunk.length)})`,
      chunk,
    );
    for (const row of texts.rows) {
      const key = keyOf(owner.pipeline, row);
      if (key === null) throw await damagedKey(session, tables, letters, row);
      found.push({ key, hash: row['key_hash'] as Buffer });
    }
  }
  return found;
}

/** Counts the waiting dead letters of the keys, and releases them. */
async function release(
  session: SqlSession,
  { keys, letters, dialect }: Tables,
  owner: Owner,
  found: readonly MatchedKey[],
): Promise<void> {
  await session.run(
    `update ${keys} k set release_at = ?, waiting = (select count(*) from ${letters} l
      where l.key_hash = k.key_hash and l.state = 'waiting')
     where k.pipeline = ? and k.${dialect.keyHashIn(found.length)}`,
    [AT_ONCE, owner.id, ...found.map(({ hash }) => hash)],
  );
}
