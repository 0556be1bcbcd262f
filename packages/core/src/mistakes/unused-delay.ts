import { callRecordOf } from '../handler/call-record.js';
import type { HandlerContext } from '../handler/handler-context.js';
import type { MistakeFinding } from './report.js';

export const UNUSED_DELAY: MistakeFinding = [
  'HANDLER_RETRY_AFTER',
  'A handler called ctx.retryAfter and then returned.',
  'Write ctx.retryAfter(delay); throw error. Do not call it in an attempt that succeeds.',
];

/** `ctx.retryAfter` for Strandline's own code. A user's wrapper may catch a webhook's error and send the event elsewhere, which is no mistake. */
export function delayRetry(ctx: HandlerContext, ...delay: Parameters<HandlerContext['retryAfter']>): void {
  const record = callRecordOf(ctx);
  const before = record?.unusedDelays ?? 0;
  ctx.retryAfter(...delay);
  if (record !== undefined) record.unusedDelays = before;
}
