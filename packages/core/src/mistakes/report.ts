import { callRecordOf } from '../handler/call-record.js';
import { PermanentError } from '../errors/errors.js';
import type { HandlerContext } from '../handler/handler-context.js';
import type { MistakeErrorCode } from '../handler/mistake.js';

export type MistakeFinding = readonly [code: MistakeErrorCode, problem: string, remedy: string];

/** Tells the pipeline of a mistake. Returns the error that fails the call, or null if the pipeline only warns. */
export function report(ctx: HandlerContext, finding: MistakeFinding): Error | null {
  const [code, problem, remedy] = finding;
  const mistakes = callRecordOf(ctx)?.mistakes;
  mistakes?.report({ code, message: `${problem} ${remedy}` });
  return mistakes?.fails === true ? errorOf(finding) : null;
}

export function errorOf([code, problem, remedy]: MistakeFinding, options?: ErrorOptions): Error {
  const Kind = code === 'HANDLER_RETURNED_FAILURE' ? Error : PermanentError;
  return Object.assign(new Kind(`${problem} ${remedy}`, options), { code, remedy });
}
