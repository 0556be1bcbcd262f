import { Random } from '@strandline/test-kit/random';

/** A step at one database. With `hasOlder`, `deploy` switches the release of the processes that start afterwards. */
export interface Step {
  readonly at: number;
  readonly site: number;
  readonly kind: 'write' | 'crash' | 'failover' | 'lose log' | 'lose offsets' | 'deploy';
  readonly key: string;
}

/** Databases that run one config, and share an offset store. */
export interface EnvironmentScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  /** The databases have one name, on different servers. */
  readonly sameName: boolean;
  /** The first database's pipeline begins as one of 0.7.0 with only `deadLetters`, whose offset has the plain name. */
  readonly hasOlder: boolean;
  /** For each database, when its two processes first start. Its set-up is at 0. */
  readonly starts: readonly number[];
  readonly steps: readonly Step[];
}

/** Milliseconds. */
export const SPAN = 2_500;

export function environmentScenarioOf(seed: number): EnvironmentScenario {
  const random = new Random(seed ^ 0xe271);
  const starts = [random.between(0, 800), random.between(0, 800)];
  const steps = Array.from({ length: random.between(8, 30) }, (): Step => {
    const site = random.between(0, 1);
    const kind = random.weighted<Step['kind']>({
      write: 12,
      crash: 4,
      failover: 1,
      'lose log': 1,
      'lose offsets': 1,
      deploy: 2,
    });
    // Half of the steps meet the first start.
    const at = random.chance(0.5) ? random.between(0, SPAN) : (starts[site] ?? 0) + random.between(-30, 200);
    return { at: Math.max(0, at), site, kind, key: random.pick(['a', 'b']) };
  });
  return {
    seed,
    log: random.pick(['slot', 'binlog']),
    sameName: random.chance(0.5),
    hasOlder: random.chance(0.4),
    starts,
    steps,
  };
}
