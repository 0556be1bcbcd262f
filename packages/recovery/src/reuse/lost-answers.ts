import { recordsOf } from '@strandline/delivery';
import { GAP, REUSE, REUSED_UP_TO } from '../ledger/records.js';
import { integerOf } from '../support/id-runs.js';
import type { ReuseCheckParts } from './reuse-check.js';

/**
 * Restores the answers to reused ids that were lost with the SQL store, from the offset.
 *
 * Suppose that the ids 1 to 8 were delivered, the table was truncated, and the new rows 1 to 3 got new keys. Without the store, the new
 * row 4 would look like the first with its id. So every id up to 8 gets a new key again. Those of the rows 1 to 3 differ from the lost
 * ones, which repeats their effects, but no receiver drops an event.
 */
export async function restoreAnswers({ notes, stream, seen }: ReuseCheckParts): Promise<void> {
  const saved = recordsOf(stream.offset.identity).reusedUpTo;
  if (saved === undefined || !notes.all.has(GAP, 'lost store')) return;
  const tables = REUSED_UP_TO.note.decode(saved);
  for (const [table, upTo] of tables) seen.cover(table, integerOf(upTo) ?? -Infinity);
  if (notes.all.has(REUSED_UP_TO)) return;
  const answer = { is: 'new', at: Date.now() } as const;
  for (const [index, [table, upTo]] of tables.entries())
    if (integerOf(upTo) !== null)
      await notes.all.set(
        REUSE,
        { table, id: '0', committedAt: 0, upTo, likeness: 'none', answer },
        `lost ${String(index)}`,
      );
  await notes.all.set(REUSED_UP_TO, tables);
}
