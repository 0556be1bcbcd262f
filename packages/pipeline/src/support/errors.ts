import { PermanentError, readThrown, StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type PipelineErrorCode =
  | 'PIPELINE_CONFIG'
  /** The call is not valid in the pipeline's state, such as a second `start()`. */
  | 'PIPELINE_STATE'
  /** The offset cannot be changed while the pipeline is running. */
  | 'PIPELINE_RUNNING'
  /** `destroy` could not remove something. It can be repeated. */
  | 'PIPELINE_DESTROY'
  /** There is no offset, or no change to undo. */
  | 'PIPELINE_NO_OFFSET'
  /** Another process changed the offset during the command. */
  | 'PIPELINE_OFFSET_MOVED'
  /** The position is invalid or outside the log. */
  | 'PIPELINE_POSITION'
  /** The text is not an offset export of this pipeline. */
  | 'PIPELINE_IMPORT'
  /** The key or event is not pending in this process. */
  | 'PIPELINE_KEY_UNKNOWN'
  /** The key's state does not allow the command. */
  | 'PIPELINE_KEY_STATE'
  /** The key's handler did not finish in time. Nothing was changed. */
  | 'PIPELINE_KEY_BUSY'
  /** This process does not own the pipeline, so it has no live keys. */
  | 'PIPELINE_NOT_OWNER'
  /** Parking and skipping need `deadLetters`. */
  | 'PIPELINE_NO_LETTERS'
  /** The dead-letter table is full, or rejected the event. */
  | 'PIPELINE_LETTERS_FULL'
  /** The key mapping has changed while dead letters wait under the old keys. */
  | 'PIPELINE_KEY_MAPPING'
  /** A key, name or note is too long, too many keys are held, or a query is invalid. */
  | 'PIPELINE_CONTROL'
  /** Concurrent changes kept the pause or a hold from being saved. */
  | 'PIPELINE_CONTROLS_MOVED'
  /** The pipeline's offset belongs to another source than the config's. */
  | 'PIPELINE_IDENTITY'
  /** The SQL store lacks the checkpoint that the offset depends on, and the pipeline cannot resume at an earlier one. */
  | 'PIPELINE_STORE_BEHIND'
  /** After a change of server, the table has rows that the log omits, or the log has other events at the same positions. */
  | 'PIPELINE_LOG_INCOMPLETE'
  /** Too many calls of `waitFor` are waiting. Transient. */
  | 'PIPELINE_WAITERS'
  /** The pipeline cannot start from the history that `startFrom` names. */
  | 'PIPELINE_START_FROM'
  /** The bookmark name is invalid or taken. */
  | 'PIPELINE_BOOKMARK'
  /** A batch handler read a property that only a single event has. */
  | 'PIPELINE_BATCH'
  /** The pipeline's `filter` returned something other than a boolean. */
  | 'PIPELINE_FILTER'
  | 'PIPELINE_UNDELIVERABLE'
  /** The abort reason when a handler exceeds `handlerTimeout`. */
  | 'HANDLER_TIMEOUT'
  /** The process crashed repeatedly while handling this event. */
  | 'HANDLER_CRASH'
  /** The handler module cannot be loaded in a thread, or exports no function. */
  | 'THREAD_MODULE'
  /** The thread exited while handling this event. */
  | 'THREAD_DIED'
  /** The handler blocked its thread's event loop. */
  | 'THREAD_HUNG'
  /** The handler ignored its abort signal, and its thread was terminated. */
  | 'THREAD_UNHEEDING'
  /** A write to the history was committed after it had timed out. Transient. */
  | 'HISTORY_CHANGED'
  /** Neither the log nor the history has all events of the range. */
  | 'REPLAY_INCOMPLETE'
  /** The pipeline lacks an input of `verify`: the history, an outbox table, or an offset in the log. */
  | 'VERIFY_UNAVAILABLE'
  /** A repair would discard a log, or deliver rows out of order or twice, and was not confirmed. */
  | 'VERIFY_CONFIRMATION'
  /** The offset is in a repair whose list of rows is gone. */
  | 'VERIFY_PLAN_LOST'
  | 'VERIFY_TEMPORARY_FILES'
  /** The options of a replay or tail are invalid. */
  | 'REPLAY_CONFIG'
  /** The bookmark does not exist. */
  | 'REPLAY_BOOKMARK'
  /** The replay ends before its start, or past the end of the log. */
  | 'REPLAY_RANGE'
  /** An interrupted replay with this name has other options. */
  | 'REPLAY_UNFINISHED'
  /** The name belongs to a pipeline's offset. */
  | 'REPLAY_NAME'
  /** A replay with this name is already running, or another process took it over. */
  | 'REPLAY_TAKEN'
  /** Live handlers of the replayed keys did not end in time. */
  | 'REPLAY_BUSY'
  /** `onReplayStart` has failed: nothing was replayed. */
  | 'REPLAY_HOOK'
  /** The database of an inbox failed over or restarted during the replay, which has to be restarted. */
  | 'REPLAY_EFFECTS_LOST'
  /** A handler failed permanently, which stopped the replay. */
  | 'REPLAY_FAILED';

export class PipelineError extends StrandlineError<PipelineErrorCode> {
  override readonly name = 'PipelineError';
}

/** The reason with which `ctx.signal` aborts after `handlerTimeout`. */
export class HandlerTimeoutError extends StrandlineError<'HANDLER_TIMEOUT'> {
  override readonly name = 'HandlerTimeoutError';
  constructor(milliseconds: number) {
    super(
      'HANDLER_TIMEOUT',
      `The handler did not finish within ${String(milliseconds)} ms.`,
      'Pass ctx.signal to the operations that the handler awaits, ' +
        'or raise handlerTimeout. The key waits until the call ends.',
    );
  }
}

/** The error with which an event is parked after its handler has crashed the process. */
export class HandlerCrashError extends PermanentError {
  readonly code = 'HANDLER_CRASH';
  constructor(times: number) {
    super(
      `The process crashed ${times > 1 ? `${String(times)} times in a row, the last time ` : ''}while only this event was running.`,
    );
  }
}

/** The error of a start whose threads cannot load the handler module. */
export function threadModuleError(
  module: string,
  { error, exitCode }: { readonly error: unknown; readonly exitCode: number },
): PipelineError {
  const { message } = readThrown(error);
  const why = message === '' ? `its thread exited with code ${String(exitCode)}` : message;
  return new PipelineError(
    'THREAD_MODULE',
    `Cannot load the handler module ${module} in a thread: ${why}.`,
    'Make the handler the default export of a JavaScript or TypeScript module, and install what it imports.',
    { cause: error ?? undefined },
  );
}

/** The error for the call that ended its thread. It is transient, so the retry policy applies. */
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
    return new PipelineError(
      'THREAD_HUNG',
      "The handler blocked its thread's event loop for longer than threads.hangTimeout.",
      'The thread was replaced. Look for an infinite loop, or raise the limit.',
      details,
    );
  }
  if (why === 'unheeding') {
    return new PipelineError(
      'THREAD_UNHEEDING',
      'The handler kept running for longer than threads.abortTimeout after its signal was aborted.',
      'The thread was replaced. Pass ctx.signal to the operations that the handler awaits.',
      details,
    );
  }
  return new PipelineError(
    'THREAD_DIED',
    `The handler's thread exited with code ${String(exitCode)} during the call.`,
    'The thread was replaced. Look for an uncaught exception, an unhandled rejection, process.exit() or an exhausted heap.',
    details,
  );
}

/** Whether an offset store error is worth retrying. Credentials can be corrected while the pipeline runs; corruption cannot. */
export function isRetryable(error: unknown): boolean {
  return error instanceof StrandlineError && (error.transient || error.code === 'OFFSETS_AUTH');
}

/**
 * Runs a command that the pipeline's `stop` may interrupt. A source then rejects with the signal's reason or with its
 * driver's error, which becomes `PIPELINE_STATE`.
 */
export async function unlessStopped<T>(
  { name, signal }: { readonly name: string; readonly signal: AbortSignal },
  command: () => Promise<T>,
): Promise<T> {
  try {
    return await command();
  } catch (cause) {
    if (!signal.aborted || cause instanceof StrandlineError) throw cause;
    throw new PipelineError(
      'PIPELINE_STATE',
      `The pipeline ${name} was stopped in this process during the command. Nothing was changed.`,
      'Send the command to another process, or call definePipeline() again.',
      { cause },
    );
  }
}

export function problemOf({ message, remedy }: Pick<StrandlineError, 'message' | 'remedy'>): string {
  return message.replace(remedy, '').trim();
}

/** Modifies the error in place, so that it keeps the class and code that programs and runbooks rely on. */
export function addToProblem(error: StrandlineError, sentences: string): StrandlineError {
  if (sentences !== '') error.message = `${problemOf(error)} ${sentences} ${error.remedy}`;
  return error;
}
