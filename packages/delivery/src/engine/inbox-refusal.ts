import {
  causesOf,
  inboxAccessOf,
  readThrown,
  StrandlineError,
  type HandlerEnvironment,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

const CODE = 'INBOX_ENVIRONMENT';

/**
 * The error with which an inbox has refused its database or driver, if this is one or was caused by one. It is made anew, because an error
 * from a thread is a copy without a class.
 */
export function inboxRefusalIn(
  error: unknown,
  codes: readonly unknown[] = [CODE, 'INBOX_DRIVER'],
): StrandlineError | undefined {
  if (error === undefined) return undefined;
  const found = [error, ...causesOf(error)].find((one) => codes.includes(readThrown(one).code));
  if (found === undefined) return undefined;
  const { code = CODE, message = '', remedy = '', commands = [] } = found as Partial<StrandlineError>;
  return new StrandlineError(code, message.replace(` ${remedy}`, ''), { remedy, commands });
}

/**
 * The error that an inbox among these handlers would throw at its first event. Changes nothing.
 *
 * @param environment null if the pipeline has none yet
 * @param onError by default, an inbox that cannot be asked is passed over, because it makes the check itself before any effect
 */
export async function findInboxRefusal(
  { name: pipeline, origin }: PipelineConfig,
  handlers: readonly (object | undefined)[],
  environment: HandlerEnvironment | null,
  onError: (cause: unknown) => null = () => null,
): Promise<StrandlineError | null> {
  for (const handler of handlers) {
    const ask = async () => inboxAccessOf(handler)?.refusal?.({ pipeline, environment });
    const refusal = await origin.orCurrent().run(ask).catch(onError);
    if (refusal) return new StrandlineError(CODE, refusal.problem, refusal);
  }
  return null;
}
