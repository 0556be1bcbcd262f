import { PermanentError, readThrown, StrandlineError, type ErrorDetails } from '@strandline/core';

/** Every code that this package raises. */
export type PipelineErrorCode =
  | 'PIPELINE_CONFIG'
  /** `start()` on a pipeline that was started or stopped before, or asking for dead letters after `stop()`. */
  | 'PIPELINE_STATE'
  /** The offset can't be changed while the pipeline runs somewhere. */
  | 'PIPELINE_RUNNING'
  /** `destroy` could not remove something. It can be repeated. */
  | 'PIPELINE_DESTROY'
  /** There is no offset, or none that was replaced. */
  | 'PIPELINE_NO_OFFSET'
  /** The offset was changed by somebody else between looking and doing. */
  | 'PIPELINE_OFFSET_MOVED'
  /** A position that the log no longer reaches, or not yet. */
  | 'PIPELINE_POSITION'
  /** A text that is no exported offset of this pipeline. */
  | 'PIPELINE_IMPORT'
  /** The key has no events here, or the event that is meant is not here (any more). */
  | 'PIPELINE_KEY_UNKNOWN'
  /** What the key is doing does not allow it. */
  | 'PIPELINE_KEY_STATE'
  /** The key's handler runs, and has not ended in time: nothing was changed. */
  | 'PIPELINE_KEY_BUSY'
  /** Another process works on the pipeline, or none does: live keys are there. */
  | 'PIPELINE_NOT_OWNER'
  /** Without `deadLetters` there is no place for what is parked or skipped. */
  | 'PIPELINE_NO_LETTERS'
  /** The dead-letter table has no room, or does not take the event. */
  | 'PIPELINE_LETTERS_FULL'
  /** The key mapping has changed while dead letters wait under the old keys. */
  | 'PIPELINE_KEY_MAPPING'
  /** A key, a name or a note is too long, or too many keys are held; or wrong options of a look. */
  | 'PIPELINE_CONTROL'
  /** Others have changed the controls again and again meanwhile. */
  | 'PIPELINE_CONTROLS_MOVED'
  /** The pipeline's offset belongs to another source than the config's. */
  | 'PIPELINE_IDENTITY'
  /** A bookmark's name can't be, or is in use. */
  | 'PIPELINE_BOOKMARK'
  /** Asked of a batch what only an event has. */
  | 'PIPELINE_BATCH'
  /** The pipeline's `filter` returned something other than a boolean. */
  | 'PIPELINE_FILTER'
  /** The reason of a signal: the handler takes longer than `handlerTimeout`. */
  | 'HANDLER_TIMEOUT'
  /** The process ended while the handler of this event ran, again and again. */
  | 'HANDLER_CRASH'
  /** A module of handlers can't be loaded in a thread, or exports no function. */
  | 'THREAD_MODULE'
  /** The handler of this event has ended its thread. */
  | 'THREAD_DIED'
  /** The handler of this event has kept its thread's event loop from turning. */
  | 'THREAD_HUNG'
  /** The handler of this event went on after its signal had aborted, and its thread was ended. */
  | 'THREAD_UNHEEDING'
  /** A write to the history was committed after it had timed out. Transient. */
  | 'HISTORY_CHANGED'
  /** Neither the log nor the history has all events of the range. */
  | 'REPLAY_INCOMPLETE'
  /** The pipeline lacks what `verify` compares: history, an outbox table, or an offset in the log. */
  | 'VERIFY_UNAVAILABLE'
  /** A repair would give up a log that still exists, and nobody confirmed it. */
  | 'VERIFY_CONFIRMATION'
  /** The offset is in a repair whose list of rows is gone. */
  | 'VERIFY_PLAN_LOST'
  | 'VERIFY_TEMPORARY_FILES'
  /** Wrong options of a replay or a tail. */
  | 'REPLAY_CONFIG'
  /** There is no bookmark by that name. */
  | 'REPLAY_BOOKMARK'
  /** The end of a replay lies before its start, or ahead of the log. */
  | 'REPLAY_RANGE'
  /** An interrupted replay of that name is about something else. */
  | 'REPLAY_UNFINISHED'
  /** The offset by that name is a pipeline's, not a replay's. */
  | 'REPLAY_NAME'
  /** A replay of that name runs already, or another process has gone on with it. */
  | 'REPLAY_TAKEN'
  /** Live handlers of the replayed keys did not end in time. */
  | 'REPLAY_BUSY'
  /** `onReplayStart` has failed: nothing was replayed. */
  | 'REPLAY_HOOK'
  /** A handler failed for good: the replay has stopped there. */
  | 'REPLAY_FAILED';

export class PipelineError extends StrandlineError<PipelineErrorCode> {
  override readonly name = 'PipelineError';
}

export function pipelineError(
  code: PipelineErrorCode,
  problem: string,
  remedy: string,
  details?: ErrorDetails,
): PipelineError {
  return new PipelineError(code, problem, remedy, details);
}

/** The reason with which `ctx.signal` aborts after `handlerTimeout`. */
export class HandlerTimeoutError extends StrandlineError<'HANDLER_TIMEOUT'> {
  override readonly name = 'HandlerTimeoutError';
  constructor(milliseconds: number) {
    super(
      'HANDLER_TIMEOUT',
      `The handler has not ended within ${String(milliseconds)} ms.`,
      'Pass ctx.signal on to what it waits for. Its key waits until it has ended.',
    );
  }
}

/** Why an event is parked whose handler ends the process. */
export class HandlerCrashError extends PermanentError {
  readonly code = 'HANDLER_CRASH';
  constructor(times: number) {
    super(
      `The process has ended ${String(times)} times in a row at the same place of the log, the last time while this event ran alone.`,
    );
  }
}

/** Why a pipeline with `threads` does not start. */
export function threadModuleError(
  module: string,
  { error, exitCode }: { readonly error: unknown; readonly exitCode: number },
): PipelineError {
  const { message } = readThrown(error);
  const why = message === '' ? `its thread has ended with code ${String(exitCode)}` : message;
  return pipelineError(
    'THREAD_MODULE',
    `The handlers' module ${module} can't be used in a thread: ${why}.`,
    'Export the handler by default from a module that this Node can load.',
    { cause: error ?? undefined },
  );
}

/** What the turn failed with that has ended its thread. It may come right, so the retry policy says what follows. */
export function threadEndedError({
  why,
  error,
  exitCode,
}: {
  readonly why: string;
  readonly error: unknown;
  readonly exitCode: number;
}): PipelineError {
  const details = { cause: error ?? undefined, transient: true };
  if (why === 'hung') {
    return pipelineError(
      'THREAD_HUNG',
      "The handler has kept its thread's event loop from turning for longer than threads.hangTimeout.",
      'Its thread was replaced. Look for a loop that does not end, or raise the limit.',
      details,
    );
  }
  if (why === 'unheeding') {
    return pipelineError(
      'THREAD_UNHEEDING',
      'The handler went on after its signal had aborted for longer than threads.abortTimeout.',
      'Its thread was replaced. Pass ctx.signal on to what the handler waits for.',
      details,
    );
  }
  return pipelineError(
    'THREAD_DIED',
    `The handler's thread has ended while it ran, with code ${String(exitCode)}.`,
    'Its thread was replaced. Look for what is thrown outside of a promise that somebody awaits, for process.exit, and for memory.',
    details,
  );
}

/** Whether an offset store error is worth retrying. Credentials can be corrected while the pipeline runs; corruption cannot. */
export function isRetryable(error: unknown): boolean {
  return error instanceof StrandlineError && (error.transient || error.code === 'OFFSETS_AUTH');
}
