import { advise, givingUp, remedyOf, strandline, type Remedy, type RemedyLike } from '@strandline/core';
import type { Facts, Intent, Objection } from '../facts.js';

/** The caller names the pipeline in these commands, with `forPipeline`: it is not the one that prunes. */
export const RETIRE: Remedy = givingUp(
  advise`If it is retired, run ${strandline('destroy')}, with a config that defines it.`,
  'its undelivered events and dead letters',
);

/** Refuses while a pipeline that may need the rows has no position in this outbox's log. The texts continue the pipeline's name. */
export function unprovenReader(_intent: Intent, { reader, pruning }: Facts): Objection | null {
  const waits = (problem: string, remedy: RemedyLike = ''): Objection => ({
    refuses: true,
    problem,
    ...remedyOf(remedy),
  });
  if (reader === null)
    return waits('it has no offset in this store: it never ran, was reset, or lost its offset');
  if (reader.relation === 'other')
    return pruning.isNamed
      ? waits(
          `its offset does not belong to ${pruning.outbox}`,
          advise`If the outbox has moved, run ${strandline('verify', '--repair')}. ${RETIRE}`,
        )
      : null;
  return reader.hasOffset
    ? null
    : waits(
        'it has no offset in this store, and no checkpoint in the SQL store',
        advise`Start it with this release. ${RETIRE}`,
      );
}
