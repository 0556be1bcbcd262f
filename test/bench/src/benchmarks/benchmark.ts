import type { Commits } from '../databases/start.js';
import type { Figure } from '../report/figure.js';
import type { Stage } from './stage.js';

export interface Benchmark {
  /** What it measures, in a line of --help. */
  readonly about: string;
  readonly commits: Commits;
  /** The default of `--rounds`, chosen to keep a whole run short. Without it the part always runs once. */
  readonly rounds?: number;
  /** It only counts, and mostly waits, so it runs on all databases at the same time. */
  readonly isUntimed?: boolean;
  /** The time after which the part counts as stalled, if it needs longer than the others. */
  readonly seconds?: number;
  run(stage: Stage): Promise<Figure[]>;
}
