import type { DatabaseName } from '../databases/names.js';

export const ORMS = { prisma: 'Prisma', drizzle: 'Drizzle' } as const;
export type Orm = keyof typeof ORMS;

export type BacklogKind = 'many-keys' | 'hot-keys' | 'hot-rows';
export type Workload = BacklogKind | 'rebuild' | 'latency' | 'distant';

/**
 * The workloads of each contestant, in the order in which it runs them. Hot rows come last, because an inbox that has fallen
 * back to smaller transactions would carry that into the next workload.
 */
const WORKLOADS = {
  inbox: ['many-keys', 'latency', 'hot-keys', 'hot-rows', 'distant'],
  unchained: ['many-keys', 'latency', 'hot-keys'],
  shared: ['many-keys', 'rebuild', 'latency', 'hot-keys', 'hot-rows'],
  bare: ['many-keys'],
  loop: ['many-keys'],
  'skip-locked': ['many-keys', 'latency', 'distant'],
  'graphile-worker': ['latency'],
} as const satisfies Record<string, readonly Workload[]>;

export type ContestantName = keyof typeof WORKLOADS;

/** The work of one measuring process. */
export interface Entry {
  readonly orm: Orm;
  readonly contestant: ContestantName;
  readonly workloads: readonly Workload[];
}

const ORM_NAMES = Object.keys(ORMS) as Orm[];
const CONTESTANT_NAMES = Object.keys(WORKLOADS) as ContestantName[];
const WORKLOAD_NAMES: readonly Workload[] = [...WORKLOADS.shared, 'distant'];

/** The words of `--lane`. */
export const LANE_WORDS: readonly (readonly string[])[] = [ORM_NAMES, CONTESTANT_NAMES, WORKLOAD_NAMES];

/** If `words` name no ORM, all are chosen. The same goes for the contestants and the workloads. */
export function entriesOf(database: DatabaseName, words: readonly string[]): Entry[] {
  const chosen = <T extends string>(all: readonly T[]): readonly T[] => {
    const named = all.filter((name) => words.includes(name));
    return named.length > 0 ? named : all;
  };
  const wanted = chosen(WORKLOAD_NAMES).filter((name) => name !== 'distant' || database === 'postgres');
  return chosen(ORM_NAMES).flatMap((orm) =>
    chosen(CONTESTANT_NAMES)
      .filter((contestant) => contestant !== 'graphile-worker' || database === 'postgres')
      .flatMap((contestant) => {
        const own: readonly Workload[] = WORKLOADS[contestant].filter((name) => wanted.includes(name));
        // All connections of a process go through the proxy or none, so `distant` has a process of its own.
        return [own.filter((name) => name !== 'distant'), own.filter((name) => name === 'distant')].map(
          (workloads) => ({ orm, contestant, workloads }),
        );
      })
      .filter(({ workloads }) => workloads.length > 0),
  );
}
