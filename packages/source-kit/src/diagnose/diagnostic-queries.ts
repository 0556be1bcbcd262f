import {
  advise,
  answerOf,
  findingsOf,
  strandline,
  type Asked,
  type Finding,
  type Remedy,
  type Verdict,
} from '@strandline/core';
import { within } from '@strandline/core/timing';

/** Describes a failed query, with a remedy. */
type Explain = (error: unknown) => Remedy & { readonly unasked: string };

/** Milliseconds for all diagnostic queries of one server together. */
const TOTAL_TIMEOUT = 8_000;

/** The server-side timeout of each diagnostic query, in milliseconds. */
export const DIAGNOSTIC_TIMEOUT = 2_500;

const TIMED_OUT = {
  unasked: 'the server did not answer in time',
  ...advise`Check the server's load and the network, and run ${strandline('doctor')} again.`,
};

/** A check that tries an operation on the server, instead of judging facts from its catalog. */
interface Attempt extends Pick<Finding, 'check' | 'why'> {
  /** Whether this pipeline would perform the operation. If not, it is neither tried nor reported. */
  readonly isDue: boolean;
  /** Null if there is nothing to report. If it throws, the finding is a warning that the check could not be made. */
  readonly run: () => Promise<Verdict | null>;
}

/** Runs diagnostic queries under one deadline. A query that fails or times out yields a reason instead of throwing. */
export class DiagnosticQueries {
  readonly #explain: Explain;
  readonly #endsAt = performance.now() + TOTAL_TIMEOUT;

  constructor(explain: Explain) {
    this.#explain = explain;
  }

  async ask<T>(query: () => Promise<T>): Promise<Asked<T>> {
    const left = this.#endsAt - performance.now();
    if (left <= 0) return TIMED_OUT;
    const answered = query().then(
      (answer): Asked<T> => ({ answer }),
      (error: unknown): Asked<T> => this.#explain(error),
    );
    return (await within(left, answered)) ? answered : TIMED_OUT;
  }

  /** Makes the attempts that are due one after another, because they share a session. */
  async attempt(attempts: readonly Attempt[]): Promise<readonly Finding[]> {
    const findings: Finding[] = [];
    for (const { check, why, isDue, run } of attempts) {
      if (isDue) findings.push(...findingsOf([{ check, why, judge: answerOf }], await this.ask(run)));
    }
    return findings;
  }
}

/** Runs a query that depends on an earlier result, or passes on that result's failure. */
export function ifAnswered<T, U>(
  first: Asked<T>,
  query: (answer: T) => Promise<Asked<U>>,
): Promise<Asked<U>> {
  return 'answer' in first ? query(first.answer) : Promise.resolve(first);
}
