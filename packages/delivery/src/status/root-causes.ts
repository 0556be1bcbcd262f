import type { ShortError } from '@strandline/core';
import { errorText } from './error-text.js';
import type { InstanceDetails } from './instance-details.js';
import {
  bySeverity,
  RESUMES_AFTER_OUTAGE,
  SQL_STORE,
  type Problem,
  type ProblemCode,
} from '../support/problem-codes.js';
import { awaitsBroker, outageOf } from './problems.js';

/** A problem as a person reads it. Unlike a `Problem` it may quote a handler's error, so it is not for health output. */
export interface RootCause extends Problem {
  /** The error behind it, with its causes. */
  readonly error: string | null;
  /** The problems that only follow from it. It has the worst of their severities. */
  readonly consequences: readonly ProblemCode[];
  /** The pipeline waits for a server or a service, and resumes by itself. */
  readonly isOutage: boolean;
}

const OUTAGES: readonly ProblemCode[] = [
  'BREAKER_OPEN',
  'GROUPS_FAILING',
  'GROUPS_THROTTLED',
  'INBOX_UNAVAILABLE',
  'THROTTLED',
];

/** Folds each problem into the one that causes it. */
export function rootCausesOf(problems: readonly Problem[], details: InstanceDetails | null): RootCause[] {
  return problems
    .filter(({ causedBy }) => causedBy === undefined)
    .map((problem) => {
      const consequences = problems.filter(({ causedBy }) => causedBy === problem.code);
      const [worst = problem] = [problem, ...consequences].sort(bySeverity);
      const errors = details === null ? [] : errorsBehind(problem.code, details);
      const query = consequences.find(({ code }) => code === 'QUERY_FAILED');
      const codes = consequences.map(({ code }) => code);
      const isOutage = OUTAGES.includes(problem.code) || problem.action.endsWith(RESUMES_AFTER_OUTAGE);
      return {
        ...(isOutage ? problem : withRemedyOf(query, problem)),
        message: `${problem.message}${otherServers(codes)}`,
        severity: worst.severity,
        error: errors.length === 0 ? (query?.message ?? null) : errors.join('; '),
        consequences: codes,
        isOutage,
      };
    })
    .sort(bySeverity);
}

/** The owner reports only that a store fails. The reader's own query of that store has met the error, which has the remedy. */
function withRemedyOf(query: Problem | undefined, problem: Problem): Problem {
  if (query?.causeCode === undefined || problem.causeCode !== undefined) return problem;
  const { commands: _, ...fields } = problem;
  const { action, commands, causeCode } = query;
  return { ...fields, action, causeCode, ...(commands && { commands }) };
}

/** These may be on servers of their own, so their outage must not go unmentioned. */
function otherServers(consequences: readonly ProblemCode[]): string {
  const names = [
    ...(consequences.some((code) => SQL_STORE.includes(code)) ? ['the SQL store'] : []),
    ...(consequences.includes('INBOX_UNAVAILABLE') ? ['an inbox'] : []),
  ];
  return names.length === 0 ? '' : `; ${names.join(' and ')} cannot be used either`;
}

/** Groups can fail for different reasons. */
function errorsBehind(code: ProblemCode, details: InstanceDetails): readonly string[] {
  const errors =
    code === 'GROUPS_FAILING'
      ? details.groups?.listed.map(({ error }) => error)
      : [errorBehind(code, details)];
  return [...new Set(errors?.flatMap((error) => (error === null ? [] : errorText(error))))];
}

function errorBehind(code: ProblemCode, details: InstanceDetails): ShortError | null {
  const { error, fault } = details;
  // The short form ends with the beginning of the remedy.
  if (code === 'FAILED') return error && { ...error, message: fault?.message ?? error.message };
  const outage = outageOf(details);
  if (code === outage?.code) return outage.error;
  if (code !== 'NOTHING_SUCCEEDS' && !(code === 'KEYS_FAILING' && awaitsBroker(details))) return null;
  // The keys of an outage that is too small to open the breaker have the same error, apart from their own names.
  const [first, ...others] = details.failing.map(({ error }) => error);
  return first !== undefined && others.every(({ name, code }) => name === first.name && code === first.code)
    ? first
    : null;
}
