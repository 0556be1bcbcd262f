import { callRecordOf, type CallRecord } from '../handler/call-record.js';
import { PermanentError } from '../errors/errors.js';
import type { HandlerContext } from '../handler/handler-context.js';
import type { MistakeErrorCode } from '../handler/mistake.js';

export type MistakeFinding = readonly [code: MistakeErrorCode, problem: string, remedy: string];

/** The mistakes that hide a failure of the destination, which may pass. */
const RETRIED: ReadonlySet<MistakeErrorCode> = new Set([
  'HANDLER_RETURNED_FAILURE',
  'HANDLER_ERROR_RESULT',
  'HANDLER_RETRY_AFTER',
]);

/** Tells the pipeline of a mistake. Returns the error that fails the call, or null if the pipeline only warns. */
export function report(ctx: HandlerContext, finding: MistakeFinding): Error | null {
  return reportTo(callRecordOf(ctx)?.mistakes, finding);
}

/** `report` outside a call. */
export function reportTo(mistakes: CallRecord['mistakes'], finding: MistakeFinding): Error | null {
  const [code, problem, remedy] = finding;
  mistakes?.report({ code, message: `${problem} ${remedy}` });
  return mistakes?.fails === true ? errorOf(finding) : null;
}

export function errorOf([code, problem, remedy]: MistakeFinding, options?: ErrorOptions): Error {
  const Kind = RETRIED.has(code) ? Error : PermanentError;
  return Object.assign(new Kind(`${problem} ${remedy}`, options), { code, remedy });
}
