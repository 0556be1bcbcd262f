import { parseConfig } from '@strandline/core/schemas';
import type { z } from 'zod';
import { PipelineError, type PipelineErrorCode } from '../support/errors.js';

/** The longest delay that setTimeout accepts. */
export const MAX_TIMEOUT = 2_147_483_647;

/** Parses a value, or throws an error that names the field, the value and the rule. */
export function validated<T>(
  schema: z.ZodType<T>,
  value: unknown,
  subject: string,
  code: PipelineErrorCode,
  remedy: string,
): T {
  return parseConfig(subject, schema, value, (problem) => new PipelineError(code, problem, remedy));
}
