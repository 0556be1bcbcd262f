import { median } from './statistics.js';

export type Unit = 'events/s' | 'µs/event' | 'ms' | 'MiB' | 'bytes' | 'ratio' | 'count';

/** What is asked of a figure's median. */
export interface Goal {
  readonly rule: '>=' | '<=';
  readonly bound: number;
  /** It only guards against a regression, and is reported as a limit. */
  readonly isLimit?: boolean;
}

/** One measured quantity: a value per round. */
export interface Figure {
  /** Indented if the figure belongs to the one above it. */
  readonly name: string;
  readonly unit: Unit;
  readonly rounds: readonly number[];
  readonly goal?: Goal | undefined;
  /** It helps with tuning, and is left out of Markdown. */
  readonly isDetail?: boolean;
}

export function isMet({ rounds, goal }: Figure): boolean | null {
  if (goal === undefined) return null;
  const value = median(rounds);
  return goal.rule === '>=' ? value >= goal.bound : value <= goal.bound;
}

/** For a figure that has a goal or a limit. */
export function verdictOf(figure: Figure): string {
  const [good, bad] =
    figure.goal?.isLimit === true ? ['within the limit', 'beyond the limit'] : ['met', 'missed'];
  return isMet(figure) === true ? good : bad;
}
