import type { Facts, Intent, Objection } from '../facts.js';

export const RETIRE = 'or retire it with strandline destroy';

/** Refuses while a pipeline that may need the rows has no position in this outbox's log. The texts continue the pipeline's name. */
export function unprovenReader(_intent: Intent, { reader, pruning }: Facts): Objection | null {
  const waits = (problem: string, remedy = ''): Objection => ({ refuses: true, problem, remedy });
  if (reader === null)
    return waits('it has no offset in this store: it never ran, was reset, or lost its offset');
  if (reader.relation === 'other')
    return pruning.isNamed
      ? waits(
          `its offset does not belong to ${pruning.outbox}`,
          `If the outbox has moved, run strandline verify --repair for it, ${RETIRE}`,
        )
      : null;
  return reader.hasOffset
    ? null
    : waits(
        'it has no offset in this store, and no checkpoint in the SQL store',
        `Start it with this release, ${RETIRE}`,
      );
}
