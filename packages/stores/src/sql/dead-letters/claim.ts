import type { CrashRecord, DeadLetterFence, ParkedKey } from '@strandline/core';
import { CHUNK } from '../database/chunks.js';
import type { SqlSession } from '../database/dialect.js';
import { damagedKey, keyOf } from './damaged.js';
import { headsOf } from './first-letters.js';
import { stateOf } from './key-row.js';
import { toProgressColumn } from './owner-progress.js';
import { fencedOwner, lockOwner, type Owner } from './owner-row.js';
import { integerOf, textOf, textOrNull } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf, toStored, toStoredOrNull } from '../database/text.js';

/** Claims the tables for an epoch. Repeating the claim changes nothing and returns the same crash record. */
export async function claim(
  session: SqlSession,
  tables: Tables,
  fence: DeadLetterFence,
  watermark: string,
): Promise<{ owner: Owner; keys: ParkedKey[]; crashes: CrashRecord } | 'fenced'> {
  const owner =
    (await lockOwner(session, tables, fence.pipeline)) ?? (await insertOwner(session, tables, fence));
  if (owner.epoch > fence.epoch) return 'fenced';
  const { keys, oldestReleased } = await parkedKeys(session, tables, owner);
  const taken = owner.epoch === fence.epoch ? owner : takenBy(owner, fence.epoch, watermark, oldestReleased);
  if (taken !== owner) {
    await session.run(
      `update ${tables.owners} set epoch = ?, running = 0, watermark = ?, crashes = ?, crash_suspect = ?,
        suspect = null where id = ?`,
      [
        taken.epoch,
        toProgressColumn(taken.progress),
        taken.crashes,
        toStoredOrNull(taken.crashSuspect),
        owner.id,
      ],
    );
    // Removes keys whose dead letters were all handled or discarded. The new owner treats them as never parked.
    await session.run(`delete from ${tables.keys} where pipeline = ? and waiting = 0`, [owner.id]);
  }
  return {
    owner: taken,
    keys,
    crashes: { unclean: taken.crashes > 0, inARow: taken.crashes, suspect: taken.crashSuspect },
  };
}

/**
 * A dead letter that crashes the process does not hold back the watermark, so such a crash is recognized by the oldest
 * released one.
 */
function takenBy(owner: Owner, epoch: number, watermark: string, oldestReleased: number | undefined): Owner {
  const stalled =
    owner.progress.claimedAt === watermark ||
    (oldestReleased !== undefined && owner.progress.oldestReleased === oldestReleased);
  const progress = { ...owner.progress, claimedAt: watermark, oldestReleased };
  return { ...owner, epoch, progress, ...crashesAfter(owner, stalled) };
}

/** The crash record once this owner has been replaced. */
function crashesAfter(owner: Owner, stalled: boolean): Pick<Owner, 'crashes' | 'crashSuspect'> {
  const { running, suspect, crashes, crashSuspect } = owner;
  if (!running) return stalled ? { crashes, crashSuspect } : { crashes: 0, crashSuspect: null };
  const continues = suspect === null ? stalled : suspect === crashSuspect;
  return { crashes: continues ? crashes + 1 : 1, crashSuspect: suspect };
}

async function insertOwner(
  session: SqlSession,
  tables: Tables,
  { pipeline }: DeadLetterFence,
): Promise<Owner> {
  const insert = tables.dialect.insertNew(tables.owners, ['pipeline_hash', 'pipeline_name'], 1);
  await session.run(insert, [hashOf(pipeline), toStored(pipeline)]);
  const owner = await lockOwner(session, tables, pipeline);
  if (owner === null) throw new Error("the pipeline's row was deleted while it was being created");
  return owner;
}

async function parkedKeys(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
): Promise<{ keys: ParkedKey[]; oldestReleased: number | undefined }> {
  const keys: ParkedKey[] = [];
  let oldestReleased: number | undefined;
  for (let after = Buffer.alloc(0); ;) {
    const { rows } = await session.run(
      `select key_hash, event_key, waiting, release_at from ${tables.keys}
        where pipeline = ? and key_hash > ? order by key_hash limit ?`,
      [owner.id, after, CHUNK],
    );
    const hashes = rows.map((row) => row['key_hash'] as Buffer<ArrayBuffer>);
    const heads = await headsOf(session, tables, hashes);
    for (const [index, row] of rows.entries()) {
      // If its dead letters were deleted manually, the key is not parked.
      const head = heads[index];
      if (head === undefined) continue;
      const key = keyOf(owner.pipeline, row);
      // Otherwise the new events of the true key would pass its dead letters.
      if (key === null) throw await damagedKey(session, tables, tables.keys, head);
      const [id, position] = [integerOf(head, 'id'), textOf(head, 'log_position')];
      const state = stateOf(textOrNull(row, 'release_at'));
      if (state === 'released') oldestReleased = Math.min(oldestReleased ?? id, id);
      keys.push({ key, state, letters: integerOf(row, 'waiting'), position });
    }
    const last = hashes.at(-1);
    if (last === undefined || hashes.length < CHUNK) return { keys, oldestReleased };
    after = last;
  }
}

/** From now on an end without `release` is a crash. Its suspect is the event that is being handled in isolation, if any. */
export async function noteSuspect(
  session: SqlSession,
  tables: Tables,
  fence: DeadLetterFence,
  fingerprint: string | null,
): Promise<'stored' | 'fenced'> {
  const owner = await fencedOwner(session, tables, fence);
  if (owner === 'fenced') return 'fenced';
  await session.run(`update ${tables.owners} set running = 1, suspect = ? where id = ?`, [
    toStoredOrNull(fingerprint),
    owner.id,
  ]);
  return 'stored';
}

/** Records a graceful shutdown. It is ignored from a former owner, and from one that has called no handler. */
export async function release(session: SqlSession, tables: Tables, fence: DeadLetterFence): Promise<void> {
  const owner = await lockOwner(session, tables, fence.pipeline);
  if (owner === null || owner.epoch > fence.epoch || !owner.running) return;
  await session.run(
    `update ${tables.owners} set running = 0, suspect = null, crashes = 0, crash_suspect = null where id = ?`,
    [owner.id],
  );
}
