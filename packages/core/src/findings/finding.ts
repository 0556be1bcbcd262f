import type { StrandlineError } from '../errors/errors.js';
import { remedyOf, type Remedy, type RemedyCommand, type RemedyLike } from '../remedy/remedy.js';

/** The result of one `strandline doctor` check. */
export interface Finding {
  /** The stable name of the check, such as `redis-eviction`. */
  readonly check: string;
  /**
   * `fail`: the pipeline cannot run, or can lose events or its offset at any time. `warn`: that takes another
   * fault, or the check could not be made.
   */
  readonly result: 'pass' | 'warn' | 'fail';
  /** From a source: the name of the `LogDoubt` with which the pipeline will stop after a failover, unless it has been accepted. */
  readonly doubt?: string;
  /** The setting or state that was found. */
  readonly found: string;
  /** Why it matters. */
  readonly why: string;
  /** The command or setting that fixes it; null for `pass`. */
  readonly remedy: string | null;
  /** Present if the remedy names commands. */
  readonly commands?: readonly RemedyCommand[];
  /** Present if a start stops for this cause: the code of its error. */
  readonly causeCode?: string;
}

/** What a check says of the facts. */
export type Verdict = Pick<Finding, 'doubt' | 'result' | 'found' | 'remedy' | 'commands' | 'causeCode'>;

/** One check: a judgement of facts that were gathered before. */
export interface Check<Facts> {
  /** The stable name. A doc comment above it states the condition for a pass, which docs/reference/doctor.md lists. */
  readonly check: string;
  readonly why: string;
  /** Null where there is nothing to judge: on a server that has no such thing, or before the first start. */
  readonly judge: (facts: Facts) => Verdict | null;
}

/** An answer, or why there is none: nothing is judged by what could not be asked. */
export type Asked<T> =
  | { readonly answer: T }
  | (Remedy & {
      /** Such as `permission denied for table outbox`. The remedy is the missing grant, or what else would make it answer. */
      readonly unasked: string;
    });

class UnaskedError extends Error {
  override readonly name = 'UnaskedError';

  constructor(
    readonly unasked: string,
    readonly remedy: Remedy,
  ) {
    super(unasked);
  }
}

/** For a `judge`: the answer. Without one the check becomes a warning that says why it could not be made. */
export function answerOf<T>(asked: Asked<T>): T {
  if ('answer' in asked) return asked.answer;
  throw new UnaskedError(asked.unasked, asked);
}

/** Makes every check; those that have nothing to judge are left out. */
export function findingsOf<Facts>(checks: readonly Check<Facts>[], facts: Facts): readonly Finding[] {
  return checks.flatMap(({ check, why, judge }) => {
    const verdict = verdictOf(() => judge(facts));
    return verdict === null ? [] : [{ check, why, ...verdict }];
  });
}

function verdictOf(judge: () => Verdict | null): Verdict | null {
  try {
    return judge();
  } catch (error) {
    if (!(error instanceof UnaskedError)) throw error;
    return warn(`could not be checked: ${error.unasked}`, error.remedy);
  }
}

export function pass(found: string): Verdict {
  return { result: 'pass', found, remedy: null };
}

export function warn(found: string, remedy: RemedyLike): Verdict {
  return { result: 'warn', found, ...remedyOf(remedy) };
}

export function fail(found: string, remedy: RemedyLike): Verdict {
  return { result: 'fail', found, ...remedyOf(remedy) };
}

/** Fails with the code, the cause and the remedy of an error that would stop the pipeline. */
export function failWith(error: StrandlineError): Verdict {
  const { code, message, remedy, causeCode = code } = error;
  return { ...fail(`${code}: ${message.slice(0, message.length - remedy.length).trim()}`, error), causeCode };
}
