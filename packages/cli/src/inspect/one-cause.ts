import { isRefusedLogin } from '@strandline/pipeline';
import { remedyOf, type Finding, type StrandlineError } from '@strandline/core';
import type { FailedQuery } from './query.js';

/**
 * In a physical copy, the offset and the log are another server's. The checks that compare them would blame a restore, and advise a
 * repair that is refused there. So a refusal of the environment stands alone, as it does when it stops a start.
 */
export function withOneCause<Found extends Finding>(findings: readonly Found[]): readonly Found[] {
  const refusal = findings.find(({ check, result }) => check === 'pipeline-environment' && result === 'fail');
  if (refusal === undefined) return findings;
  return findings.filter(
    (one) => one === refusal || (one.causeCode === undefined && one.check !== 'pipeline-checkpoint'),
  );
}

/** A login that the source and the SQL store share fails in several checks. They all get the code with which a start stops. */
export async function withOneLogin<Found extends Finding>(
  findings: readonly Found[],
  refusal: () => Promise<StrandlineError | null>,
): Promise<readonly Found[]> {
  const logins = findings.filter(({ causeCode }) => isRefusedLogin(causeCode));
  if (new Set(logins.map(({ causeCode }) => causeCode)).size < 2) return findings;
  const code = (await refusal())?.code;
  if (code === undefined || !isRefusedLogin(code)) return findings;
  return findings.map((one) => (logins.includes(one) ? { ...one, causeCode: code } : one));
}

/** Likewise for a query of `status`, which also gets the start's remedy. */
export function withStartCause(query: FailedQuery, refusal: StrandlineError | null | undefined): FailedQuery {
  if (!refusal) return query;
  // A start that is refused leaves a new SQL store without its tables.
  if (query.code !== 'LETTERS_SCHEMA' && !(isRefusedLogin(refusal.code) && isRefusedLogin(query.code)))
    return query;
  const message = query.message.replace(query.remedy ?? '', '').trim();
  return {
    ...query,
    commands: [],
    ...remedyOf(refusal),
    message: `${message} ${refusal.remedy}`,
    causeCode: refusal.code,
  };
}
