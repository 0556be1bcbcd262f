import { ChunkRows } from './chunk-rows.js';
import { HashIndex } from './hash-index.js';
import { entriesIn, ordinalsOf } from './rows.js';
import type { Scope } from './scope.js';
import { lastWhere } from './segments.js';

/**
 * Turns the newest segment that has a row for each entry into chunks. Those that are left are then always the oldest, which may expire
 * before their turn. False if there is none.
 */
export async function convertSegment(scope: Scope): Promise<boolean> {
  const segment = await lastWhere(scope, undefined, async ({ id }) => (await ordinalsOf(scope, id))[0] === 0);
  if (segment === undefined) return false;
  const chunks = new ChunkRows(scope, segment.base, 0);
  for (const entry of await entriesIn(scope, segment, true, true)) chunks.add(entry);
  await scope.session.run(`delete from ${scope.entries} where segment = ?`, [segment.id]);
  await chunks.insert(segment.id);
  await new HashIndex(scope).add(segment.id, chunks.hashes, false);
  return true;
}
