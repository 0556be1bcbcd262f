import { advise, remedyOf, strandline, type Remedy, type RemedyLike } from './remedy.js';

/*
 * A source finds a gap, but does not know whether the pipeline's history can repair it. Its error advises the repair, which changes
 * nothing if it is impossible, and carries the other ways with it. The pipeline replaces the remedy if it knows better.
 *
 * For example, the error for a lost slot says "Run `strandline verify --repair`". A pipeline without a history stops with the same
 * error, which then says how to read the table again.
 */

/** Steps begin in lower case, so that they can follow a condition. */
export interface GapWays {
  /** The steps that deliver the whole table again. */
  readonly reread: Remedy;
  /** Those steps for a pipeline that has no progress yet, and so nothing to reset. */
  readonly firstRead?: Remedy | undefined;
  /** The steps for a source that has only messages. */
  readonly withoutTable?: Remedy | undefined;
  /** Makes the remedy from the steps. By default they are all of it. */
  readonly around?: ((steps: Remedy) => RemedyLike) | undefined;
  /** For a foreign offset, an answer that comes before "moved or copied". */
  readonly orElse?: readonly [answer: string, steps: RemedyLike] | undefined;
  /** The whole remedy for a pipeline without a history, if it has a better way than `reread`. */
  readonly withoutHistory?: RemedyLike | undefined;
}

/** Registered, because a config and a command may load different copies of this package. */
const GAP_WAYS: unique symbol = Symbol.for('strandline.gapWays');

export const REPAIR_STEPS: Remedy = advise`run ${strandline('verify', '--repair')}, which delivers the missing rows that the table still has, and start the pipeline.`;

/** The remedy of an error about a gap. */
export function gapRemedy(ways: GapWays): Remedy {
  return keepGapWays(remedyOf((ways.around ?? asSentence)(REPAIR_STEPS)), { [GAP_WAYS]: ways });
}

export function gapWaysOf(holder: unknown): GapWays | undefined {
  return (holder as { readonly [GAP_WAYS]?: GapWays } | null | undefined)?.[GAP_WAYS];
}

/** An error keeps the ways of the remedy, or of the other error, that it is made from. */
export function keepGapWays<Holder extends object>(holder: Holder, from: unknown): Holder {
  const value = gapWaysOf(from);
  return value === undefined ? holder : Object.defineProperty(holder, GAP_WAYS, { value });
}

/** Steps that stand by themselves. */
export function asSentence(steps: Remedy): Remedy {
  return remedyOf({ ...steps, remedy: steps.remedy.charAt(0).toUpperCase() + steps.remedy.slice(1) });
}
