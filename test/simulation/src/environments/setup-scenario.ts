import { Random } from '@strandline/test-kit/random';

/**
 * - `late write` takes its id at once, and commits later.
 * - `set up` runs beside all else, and `killed set-up` dies after `duration`.
 * - `copy` writes a row that is dated long ago, and `truncate` lets the ids start over.
 */
export interface SetupStep {
  readonly at: number;
  readonly kind:
    | 'write'
    | 'late write'
    | 'copy'
    | 'set up'
    | 'killed set-up'
    | 'truncate'
    | 'crash'
    | 'lose offsets';
  readonly duration: number;
  readonly key: string;
}

/** A pipeline is set up in a database that is in use, and then started. */
export interface SetupScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  /** Rows before any step. */
  readonly existing: number;
  /** The pipeline has run on another server, in a database of this name or of another. */
  readonly former: 'same name' | 'other name' | null;
  readonly steps: readonly SetupStep[];
}

/** Milliseconds. The set-ups begin before `LAST_SETUP`, and the processes start at `START`. */
export const [LAST_SETUP, START, END] = [300, 700, 1_000];

export function setupScenarioOf(seed: number): SetupScenario {
  const random = new Random(seed ^ 0x5e70);
  const steps = Array.from({ length: random.between(4, 20) }, (): SetupStep => {
    const kind = random.weighted<SetupStep['kind']>({
      write: 12,
      'late write': 4,
      copy: 1,
      'set up': 2,
      'killed set-up': 3,
      truncate: 0.5,
      crash: 3,
      'lose offsets': 1,
    });
    const at = ['crash', 'lose offsets'].includes(kind)
      ? random.between(START, END)
      : random.between(
          0,
          kind === 'write' ? END : kind === 'truncate' || kind === 'copy' ? START - 1 : LAST_SETUP,
        );
    return {
      at,
      kind,
      duration: random.between(0, kind === 'late write' ? 500 : 90),
      key: random.pick(['a', 'b']),
    };
  });
  return {
    seed,
    log: random.pick(['slot', 'binlog']),
    existing: random.pick([0, 0, 3, 20]),
    former: random.pick([null, null, 'same name', 'other name']),
    steps,
  };
}
