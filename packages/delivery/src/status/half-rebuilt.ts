import { advise } from '@strandline/core';
import type { HalfRebuilt } from '../state/half-rebuilt.js';
import { rebuildCommand, releaseCommand } from '../support/key-commands.js';
import { shortKey } from '../support/short-key.js';
import type { InstanceDetails } from './instance-details.js';
import { count, problem, type Found } from './problem-text.js';

/** The most keys that one command names. The problem then stays, and names the next ones. */
const NAMED = 20;

/** @param marks undefined if only a report is known, which has no keys */
export function* halfRebuiltProblems(
  marks: readonly HalfRebuilt[] | undefined,
  details: InstanceDetails | null,
): Generator<Found> {
  if (marks === undefined && details?.halfRebuilt === true)
    yield problem('KEYS_HALF_REBUILT', 'an unfinished rebuild may have left keys half rebuilt');
  for (const handler of new Set(marks?.map((mark) => mark.handler))) {
    const own = marks?.filter((mark) => mark.handler === handler) ?? [];
    const all = own.find(({ key }) => key === null);
    const keys = all === undefined ? own.flatMap(({ key }) => key ?? []) : [];
    const [first = ''] = keys;
    const which = all ? 'all keys' : keys.length === 1 ? `key ${shortKey(first)}` : count(keys.length, 'key');
    const rebuild = rebuildCommand(keys.slice(0, NAMED), handler);
    const dismiss = releaseCommand((all ?? own[0])?.entry ?? '');
    yield problem(
      'KEYS_HALF_REBUILT',
      `an unfinished rebuild may have left ${which} half rebuilt${handler === null ? '' : ` for the handler ${handler}`}`,
      {
        action: advise`Run ${rebuild}. For a key that you have corrected by hand, remove its mark instead, as with ${dismiss}`,
      },
    );
  }
}
