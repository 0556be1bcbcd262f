import { StrandlineError } from '@strandline/core';
import { decide } from '../../src/identity/decide.js';
import type { ConfigFacts, Facts, Intent } from '../../src/identity/facts.js';

export const CONFIG: ConfigFacts = {
  pipeline: 'orders',
  offsetStore: 'redis',
  offsetsVariable: null,
  isVolatile: false,
  hasOwnStore: false,
  isStoreImplied: false,
  database: 'mysql',
};

/** The facts of a pipeline that has nothing to do with another. A story changes some. */
export const OWN: Facts = {
  config: CONFIG,
  urlDatabase: undefined,
  inUrlDatabase: { hasOwnTable: false },
  seemsShared: false,
  stored: { saved: null, owner: null },
  checkpointElsewhere: null,
  offsetElsewhere: null,
  replaced: 'never',
  seesFormerOutbox: false,

  comparison: { kind: 'none' },
  isSourceReached: false,
  isBeingSaved: false,

  address: 'db:3306',
  runningServer: 'first',
  lastOwner: { address: 'db:3306', server: 'first', isCommitted: true, isRecent: true },
  nextOwner: null,
  mayWatch: false,
  wasRefused: false,
  seenHere: [],
  log: { isOwned: false, isUnrelated: false },
  formerOwner: null,
  isFormerBeingSaved: false,

  hasOtherStore: false,
  hasHistory: false,
  formerDatabases: [],
  isConfirmedNew: false,

  startingLine: { wasEmpty: false, isNew: false, unseen: [] },
  tableChange: null,
  rowBeforeSetup: null,
  isAwaited: false,

  reader: { relation: 'reads', hasOffset: true },
  pruning: { outbox: 'shop.outbox', isNamed: false },

  savedElsewhere: null,
  nameInUse: null,
};

export type Story = [story: string, facts: Partial<Facts>, answers: string];

/** `go`, `warn` or `refuse` for each intent, and `fail` if the decision needs a fact that is unavailable. */
export function answersTo(intents: readonly Intent[], facts: Partial<Facts>): string[] {
  return intents.map((intent) => {
    try {
      const last = decide(intent, { ...OWN, ...facts }).at(-1);
      return last === undefined ? 'go' : last.refuses ? 'refuse' : 'warn';
    } catch (error) {
      if (error instanceof StrandlineError) return 'fail';
      throw error;
    }
  });
}
