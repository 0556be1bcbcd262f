import type { DeadLetter, Failure, LetterResult, LetterState } from '@strandline/core';
import { chunksOf } from './chunks.js';
import { firstPositions } from './claim.js';
import type { Row, Session } from './dialect.js';
import { marks } from './insert.js';
import { countDown, releaseKey } from './key-row.js';
import { FAILURE, failureOf, toFailureColumns } from './letter-rows.js';
import { saveCounts, type Owner } from './owner-row.js';
import { integerOf } from './row.js';
import type { Tables } from './tables.js';
import { hashOf } from './text.js';

/** Marks dead letters of any keys as handled, including those that an operator has skipped meanwhile. */
export async function handled(
  session: Session,
  tables: Tables,
  owner: Owner,
  letters: readonly DeadLetter[],
): Promise<LetterResult> {
  const keyOf = new Map(letters.map(({ id, event }) => [id, event.key]));
  const waited = new Map<string, number>();
  let count = 0;
  for (const chunk of chunksOf([...keyOf.keys()])) {
    // Found by id alone: without statistics, Postgres may prefer an index that begins with the pipeline.
    const { rows } = await session.run(
      `select id, pipeline, state from ${tables.letters} where id in (${marks(chunk.length)})`,
      chunk,
    );
    const ids: string[] = [];
    for (const row of rows) {
      const [id, state] = [String(row['id']), row['state']];
      const key = keyOf.get(id) ?? '';
      if (integerOf(row, 'pipeline') !== owner.id || (state !== 'waiting' && state !== 'skipped')) continue;
      ids.push(id);
      if (state === 'waiting') waited.set(key, (waited.get(key) ?? 0) + 1);
    }
    if (ids.length === 0) continue;
    await session.run(
      `update ${tables.letters} set state = 'handled', handled_in = ? where id in (${marks(ids.length)})`,
      [owner.epoch, ...ids],
    );
    count += ids.length;
  }
  if (count > 0) await saveCounts(session, tables, { ...owner, held: owner.held - count });
  await countDownAll(session, tables, owner, waited);
  return 'stored';
}

/** One statement for all keys whose count falls by the same number. */
async function countDownAll(
  session: Session,
  { keys }: Tables,
  owner: Owner,
  counts: ReadonlyMap<string, number>,
): Promise<void> {
  for (const fewer of new Set(counts.values())) {
    const hashes = [...counts].flatMap(([key, count]) =>
      count === fewer ? hashOf(owner.pipeline, key) : [],
    );
    await session.run(
      `update ${keys} set waiting = waiting - ? where pipeline = ? and key_hash in (${marks(hashes.length)})`,
      [fewer, owner.id, ...hashes],
    );
  }
}

/** A released letter failed again. Said twice it does not take back a release that came in between. */
export async function failed(
  session: Session,
  tables: Tables,
  owner: Owner,
  letter: DeadLetter,
  failure: Failure,
  retryAt: string | null,
): Promise<LetterResult> {
  const found = await readLetter(session, tables, owner, letter);
  if (found?.['state'] !== 'waiting' || isSame(failureOf(found), failure)) return 'stored';
  await saveFailure(session, tables, letter, failure, 'waiting');
  await releaseKey(session, tables, owner, letter.event.key, retryAt);
  return 'stored';
}

/** A released dead letter failed and is skipped. Its key stays released. */
export async function skipFailed(
  session: Session,
  tables: Tables,
  owner: Owner,
  letter: DeadLetter,
  failure: Failure,
): Promise<LetterResult> {
  const found = await readLetter(session, tables, owner, letter);
  if (found?.['state'] !== 'waiting' || isSame(failureOf(found), failure)) return 'stored';
  await saveFailure(session, tables, letter, failure, 'skipped');
  await countDown(session, tables, owner, letter.event.key, 1);
  return 'stored';
}

async function saveFailure(
  session: Session,
  { letters }: Tables,
  { id }: DeadLetter,
  failure: Failure,
  state: LetterState,
): Promise<void> {
  const columns = FAILURE.map((column) => `${column} = ?`).join(', ');
  await session.run(`update ${letters} set ${columns}, state = ? where id = ?`, [
    ...toFailureColumns(failure),
    state,
    id,
  ]);
}

function isSame(known: Failure | null, failure: Failure): boolean {
  return (
    known !== null &&
    known.attempts === failure.attempts &&
    known.lastFailedAt === failure.lastFailedAt &&
    known.error.message === failure.error.message
  );
}

/** Returns the keys that are live now. It checks the dead letters and not the counts: some may have been deleted by hand. */
export async function unpark(
  session: Session,
  tables: Tables,
  owner: Owner,
  keys: readonly string[],
): Promise<Set<string>> {
  const hashes = keys.map((key) => hashOf(owner.pipeline, key));
  const waiting = await firstPositions(session, tables, hashes);
  const empty = hashes.filter((_, index) => !waiting.has(index));
  if (empty.length > 0) {
    const rowsOfKeys = `${tables.keys} where pipeline = ? and key_hash in (${marks(empty.length)})`;
    const { rows } = await session.run(`select waiting from ${rowsOfKeys}`, [owner.id, ...empty]);
    await session.run(`delete from ${rowsOfKeys}`, [owner.id, ...empty]);
    const missing = rows.reduce((sum, row) => sum + integerOf(row, 'waiting'), 0);
    if (missing !== 0) await saveCounts(session, tables, { ...owner, held: owner.held - missing });
  }
  return new Set(keys.filter((_, index) => !waiting.has(index)));
}

async function readLetter(
  session: Session,
  { letters }: Tables,
  owner: Owner,
  { id }: DeadLetter,
): Promise<Row | undefined> {
  const { rows } = await session.run(
    `select state, ${FAILURE.join(', ')} from ${letters} where pipeline = ? and id = ?`,
    [owner.id, id],
  );
  return rows[0];
}
