import {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  MOVED_HERE,
  question,
  resetting,
  strandline,
} from '@strandline/core';
import type { Facts, FormerDatabase, Intent, Objection } from '../facts.js';

/*
 * A pipeline without an offset and a checkpoint looks new, and a new pipeline skips the rows that are in the table. These rules look
 * for signs that only a name has changed: that of the SQL store, of the database or of the server.
 */

export function otherStore(_intent: Intent, facts: Facts): Objection | null {
  const { pipeline, database = '', isStoreImplied } = facts.config;
  if (!isStoreImplied || !facts.hasOtherStore) return null;
  return {
    refuses: true,
    code: 'PIPELINE_STORE_BEHIND',
    problem: `The pipeline ${pipeline} has its dead letters and progress among the application's tables, and the config does not name that SQL store.`,
    remedy: `Keep deadLetters in the config, with the options { ${database}: { url } }.`,
  };
}

export function orphanedHistory(_intent: Intent, { hasHistory, config }: Facts): Objection | null {
  if (!hasHistory) return null;
  return {
    refuses: true,
    code: 'PIPELINE_STORE_BEHIND',
    problem: `The SQL store has a history of the pipeline ${config.pipeline}, but no record of its progress.`,
    ...question(
      'Was the SQL store restored in part, or is this a copy?',
      ['it was restored in part', 'restore all its tables from one backup.'],
      [COPY, resetting(config.pipeline)],
    ),
  };
}

/** The database may have replaced one in which the pipeline has run. */
export function formerDatabase(_intent: Intent, facts: Facts): Objection | null {
  const former = facts.formerDatabases.find((one) => !isKnownEnvironment(one));
  if (former === undefined) return null;
  const { pipeline, offsetStore } = facts.config;
  const problem = `This database has no record of the pipeline ${pipeline}, but may have replaced the one whose offset is ${former.offsetName} in ${offsetStore}.`;
  const same = advise`run ${strandline('setup', '--same-environment')}, ${AS_ADMINISTRATOR}.`;
  if (facts.isConfirmedNew)
    return {
      refuses: false,
      problem: `${problem} Starting as a new environment.`,
      ...advise`Only if the pipeline's database has moved here, stop the pipeline and ${former.storeAlong ?? 'go back to the release that it ran with.'}`,
    };
  return {
    refuses: true,
    problem: `${problem} A first start would skip the undelivered rows.`,
    ...question(
      "Has the pipeline's database moved here, or is this another environment?",
      former.storeAlong === null
        ? ['this is its database, on any server and at any address', same]
        : [MOVED_HERE, former.storeAlong],
      [
        'this is another environment',
        advise`run ${strandline('setup', '--new-environment')}, ${AS_ADMINISTRATOR}. It discards nothing.`,
      ],
    ),
  };
}

/**
 * Whether another pipeline of the SQL store shows that this database has not replaced the other one. It does if it has run in both, or
 * has found the outbox empty here. Its checkpoint alone is not enough: a team may move production without the SQL store and add a
 * pipeline in the same deploy. That one starts, because it has no offset anywhere, and must not let the others skip their events.
 */
function isKnownEnvironment({ neighbours }: FormerDatabase): boolean {
  return neighbours.some(({ runsInBoth, beganEmpty }) => runsInBoth || beganEmpty);
}
