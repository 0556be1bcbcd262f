import type { InstanceDetails } from './instance-details.js';
import { FIX_IN_TIME, type Problem } from '../support/problem-codes.js';
import { count, problem } from './problem-text.js';
import { STARVES_AFTER } from './starving-groups.js';

type Groups = NonNullable<InstanceDetails['groups']>;

/**
 * @param withNames false for health output, which needs no token
 * @param givesUp a limit in the config gives the events of the failing groups up
 */
export function* groupProblems(groups: Groups, withNames: boolean, givesUp: boolean): Generator<Problem> {
  const { failing, throttled, hanging = 0, starving = 0, blocksLog, listed } = groups;
  const some = (number: number, matches: (group: Groups['listed'][number]) => boolean): string => {
    const names = listed.filter(matches).map(({ group }) => group || '(no group)');
    const more = names.length < number ? ', …' : '';
    return count(number, 'group') + (withNames && names.length > 0 ? ` (${names.join(', ')}${more})` : '');
  };
  if (starving > 0)
    yield problem(
      'GROUPS_STARVING',
      `${count(starving, 'group has', 'groups have')} waited over ${String(STARVES_AFTER)} s for a handler slot or an inbox's connection: slow or failing calls of other groups hold them`,
    );
  else if (blocksLog === true)
    yield problem(
      'GROUPS_STARVING',
      'waiting groups fill the window and cannot overflow: no event of another group is read',
      {
        action: 'Let them overflow: that needs deadLetters, room within parking.limits, and no maxPerKey',
      },
    );
  if (throttled > 0)
    yield problem(
      'GROUPS_THROTTLED',
      `the destination asked ${some(throttled, ({ state }) => state === 'throttled')} to wait`,
    );
  if (failing + hanging > 0) {
    const which = some(failing + hanging, ({ state, error }) => state === 'outage' || error !== null);
    yield problem(
      'GROUPS_FAILING',
      `handler calls keep failing for ${which}`,
      givesUp ? { action: FIX_IN_TIME } : {},
    );
  }
}
