import { advise, givingUp, strandline } from '@strandline/core';
import type { Facts, Intent, Objection } from '../facts.js';

/**
 * A physical copy has the name of its original's offset in its SQL store. A reset deletes those rows, so the copy gets a name of its own
 * without erasing that offset. After a failover to another address this leaves an unused offset, which is the smaller harm.
 */
export function offsetOfAnotherServer(_intent: Intent, { savedElsewhere }: Facts): Objection | null {
  if (savedElsewhere?.canLeave !== true) return null;
  return {
    refuses: true,
    problem: 'another server has saved it, and may still use it.',
    ...givingUp(
      advise`Only if that server is gone, run ${strandline('offsets', 'remove', savedElsewhere.name)}.`,
      'the events that were undelivered there',
    ),
  };
}

export function offsetInUse(_intent: Intent, { nameInUse }: Facts): Objection | null {
  if (nameInUse === null) return null;
  return {
    refuses: true,
    code: 'PIPELINE_RUNNING',
    problem: `The offset ${nameInUse} is still being saved.`,
    ...advise`Check the name with ${strandline('offsets', 'list')}. If it is the right one, stop all processes of that environment first.`,
  };
}
