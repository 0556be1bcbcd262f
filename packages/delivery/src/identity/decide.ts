import type { Facts, Intent, Objection, Rule } from './facts.js';
import { formerDatabase, orphanedHistory, otherStore } from './rules/first-start.js';
import { foreignOffset, replacedOffset } from './rules/offset.js';
import { copiedVolume, physicalCopy } from './rules/physical-copy.js';
import { unprovenReader } from './rules/pruning.js';
import { offsetInUse, offsetOfAnotherServer } from './rules/removal.js';
import { sharedEnvironment } from './rules/shared-environment.js';
import { awaitedReader, changedTable, copiedRows, otherTables } from './rules/starting-line.js';

/** The checks of each intent, in their order. */
const RULES: Readonly<Record<Intent, readonly Rule[]>> = {
  read: [sharedEnvironment],
  start: [sharedEnvironment, physicalCopy],
  repair: [sharedEnvironment, physicalCopy],
  stop: [sharedEnvironment, physicalCopy, foreignOffset],
  change: [sharedEnvironment, physicalCopy, foreignOffset],
  replace: [physicalCopy, replacedOffset],
  force: [physicalCopy, replacedOffset],
  'take over': [physicalCopy],
  claim: [physicalCopy],
  'carry over': [copiedVolume],
  'first claim': [otherStore],
  'first start': [orphanedHistory, formerDatabase],
  'starting line': [otherTables, changedTable, copiedRows],
  prune: [awaitedReader, unprovenReader],
  erase: [offsetOfAnotherServer],
  remove: [offsetInUse],
};

/**
 * Decides whether the caller may use a pipeline's saved state. It returns the warnings, and then the first refusal if there is one. It
 * throws the error of an unavailable fact without which it cannot decide.
 *
 * It is pure. `judge` reads a fact when a rule first looks at it, so a rule must not look at one that it does not need.
 */
export function decide(intent: Intent, facts: Facts): readonly Objection[] {
  const objections: Objection[] = [];
  for (const rule of RULES[intent]) {
    const objection = rule(intent, facts);
    if (objection !== null) objections.push(objection);
    if (objection?.refuses === true) break;
  }
  return objections;
}
