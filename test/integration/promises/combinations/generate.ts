import { testRandom } from '@strandline/test-kit';
import { ENDLESS_WAYS, KINDS, PERMANENT_WAYS } from './kinds.js';
import type { Policy } from './oracle.js';
import type { Combination } from './run.js';
import { MODES, type Mode } from './stage.js';
import { named, WRAPPERS } from './wrappers.js';

const POLICIES: Readonly<Record<Combination['host'], readonly Policy[]>> = {
  pipeline: ['retry', 'park', 'skip', 'halt'],
  threads: ['retry', 'park', 'skip', 'halt'],
  // A replay has no dead letters.
  replay: ['retry', 'halt'],
};

type Nesting = Pick<Combination, 'host' | 'kind' | 'wrapper' | 'mode' | 'refusal'>;

/** Every kind in every wrapper and batch mode, except a user's function that would get a shape that it does not take. */
function nestings(host: Combination['host']): Nesting[] {
  return Object.entries(KINDS).flatMap(([kind, { uses, takes, refusal, destination }]) =>
    Object.entries(WRAPPERS).flatMap(([wrapper, { gives, needsBatch, divides, isEffect }]) =>
      (Object.keys(MODES) as Mode[]).flatMap((mode): Nesting[] => {
        if (needsBatch && mode === 'no batch') return [];
        if (divides && uses.length === 0) return [];
        if (isEffect && (destination === 'postgres' || destination === 'mysql')) return [];
        const shape = gives ?? (mode === 'no batch' ? 'event' : 'array');
        if (takes === undefined || takes === shape) return [{ host, kind, wrapper, mode }];
        return refusal === undefined || host !== 'pipeline' ? [] : [{ host, kind, wrapper, mode, refusal }];
      }),
    ),
  );
}

/** The nesting under each way of failing, and each policy that can follow that way. */
function combinationsOf(nesting: Nesting): Combination[] {
  if (nesting.refusal !== undefined) return [{ ...nesting, way: 'throw', policy: 'halt' }];
  return named(KINDS, nesting.kind).ways.flatMap((way) =>
    POLICIES[nesting.host]
      .filter((policy) => !(policy === 'retry' ? PERMANENT_WAYS : ENDLESS_WAYS).includes(way))
      .map((policy) => ({ ...nesting, way, policy })),
  );
}

export function everyCombination(host: Combination['host']): Combination[] {
  return nestings(host).flatMap(combinationsOf);
}

/** The groups of which a sample has at least one combination each. Threads and replays only carry a call, and need fewer. */
function groupsOf({ host, kind, wrapper, mode, policy, way }: Combination): string[] {
  // A handler that reports a failure returns as if it had succeeded, which each wrapper must allow for.
  const isReported = mode !== 'no batch' && /^ctx\.fail$|report$|^too large$/.test(way);
  const groups =
    host === 'pipeline'
      ? [
          [kind, wrapper, mode, isReported],
          [kind, mode, way],
          [kind, way, policy],
          [wrapper, mode, policy, isReported],
        ]
      : [
          [kind, mode, isReported],
          [wrapper, mode, isReported],
          [mode, way],
          [way, policy],
        ];
  return groups.map((group) => group.join());
}

/** A seeded sample that covers every group. Combinations that add the most groups are taken first. */
export function sampleOf(combinations: readonly Combination[]): Combination[] {
  const shuffled = combinations
    // Each policy needs threads of its own, which are slow to start.
    .filter(({ host, policy }) => host !== 'threads' || policy === 'retry' || policy === 'park')
    .map((combination) => ({ combination, groups: groupsOf(combination), rank: testRandom() }))
    .toSorted((a, b) => a.rank - b.rank);
  const covered = new Set<string>();
  const sample: Combination[] = [];
  for (const least of [4, 3, 2, 1])
    for (const { combination, groups } of shuffled) {
      if (groups.filter((group) => !covered.has(group)).length < least) continue;
      for (const group of groups) covered.add(group);
      sample.push(combination);
    }
  return sample;
}
