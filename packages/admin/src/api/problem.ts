import { isDeepStrictEqual } from 'node:util';
import { z } from '@hono/zod-openapi';
import { pasteable, type RemedyCommand } from '@strandline/core';
import { HTTPException } from 'hono/http-exception';
import { remedyFields } from './schemas.js';

/** The body of every error response. */
export const problemSchema = z
  .object({
    code: z.string().openapi({ description: 'A stable error code' }),
    problem: z.string(),
    remedy: z.string(),
    ...remedyFields,
  })
  .openapi('Problem');

export type Problem = z.infer<typeof problemSchema>;
type ProblemStatus = 400 | 404 | 409 | 413 | 429 | 500 | 503;

const NOT_FOUND = new Set([
  'PIPELINE_KEY_UNKNOWN',
  'REPLAY_BOOKMARK',
  'ADMIN_NOT_FOUND',
  'PIPELINE_NO_OFFSET',
]);
const BAD_REQUEST = new Set([
  'PIPELINE_CONTROL',
  'PIPELINE_BOOKMARK',
  'PIPELINE_POSITION',
  'PIPELINE_CONFIG',
  'REPLAY_CONFIG',
  'REPLAY_RANGE',
  'ADMIN_REQUEST',
  'LETTERS_CONFIG',
]);
/**
 * Codes of requests that conflict with the current state. `_CLOSED` means that the pipeline has stopped in this
 * process.
 */
const CONFLICT =
  /^(?:PLAN_CHANGED|[A-Z]+_(?:HISTORY_GONE|PURGED|CLOSED)|PIPELINE_(?:KEY_STATE|KEY_BUSY|NOT_OWNER|NO_LETTERS|LETTERS_FULL|CONTROLS_MOVED|OFFSET_MOVED|RUNNING|STATE|IDENTITY)|REPLAY_(?:UNFINISHED|NAME|TAKEN|BUSY|HOOK|INCOMPLETE|REFUSED))$/;

/**
 * Converts an error to a response. Strandline's errors are recognised by shape, because a config may import its own
 * copy of the packages. Other errors may contain secrets, so their text is withheld.
 *
 * @param pipeline the one that the remedy's commands are for
 */
export function problemOf(
  error: unknown,
  pipeline?: string,
): { readonly status: ProblemStatus; readonly problem: Problem } {
  if (error instanceof HTTPException && error.status === 400) return { status: 400, problem: INVALID_JSON };
  const { code, message, remedy, commands, causeCode, transient } = (error ?? {}) as Partial<
    Record<string, unknown>
  >;
  if (typeof code !== 'string' || typeof remedy !== 'string' || typeof message !== 'string')
    return { status: 500, problem: UNEXPECTED };
  const problem = message.endsWith(remedy) ? message.slice(0, -remedy.length).trimEnd() : message;
  const body = {
    code,
    problem,
    remedy,
    ...(Array.isArray(commands) && { commands: commands as readonly RemedyCommand[] }),
    ...(typeof causeCode === 'string' && { causeCode }),
  };
  return { status: statusOf(code, transient === true), problem: pasteable(body, pipeline) };
}

function statusOf(code: string, transient: boolean): ProblemStatus {
  if (NOT_FOUND.has(code)) return 404;
  if (BAD_REQUEST.has(code) || code.endsWith('_POSITION')) return 400;
  if (code === 'ADMIN_TOO_LARGE') return 413;
  if (code === 'PIPELINE_WAITERS') return 429;
  if (CONFLICT.test(code)) return 409;
  return transient || code.endsWith('_UNAVAILABLE') ? 503 : 500;
}

/** Hono rejects malformed JSON before schema validation runs. */
const INVALID_JSON: Problem = {
  code: 'ADMIN_REQUEST',
  problem: 'The request body is not valid JSON.',
  remedy: 'Send the body that /api/v1/openapi.json describes, or {} if the route has no fields.',
};

const UNEXPECTED: Problem = {
  /** The request failed with an unexpected error. See the log of that process. */
  code: 'ADMIN_UNEXPECTED',
  problem: 'The request failed with an unexpected error.',
  remedy: 'See the log of this process for details.',
};

export function isUnexpected(problem: Problem): boolean {
  return isDeepStrictEqual(problem, UNEXPECTED);
}
