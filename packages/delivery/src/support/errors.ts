import { PermanentError, readThrown, StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type PipelineErrorCode =
  /**
   * An option is invalid, an environment variable is not set, or the config lacks the SQL store in which events wait. Correct the
   * option that the message names.
   */
  | 'PIPELINE_CONFIG'
  /** The call is not valid in the pipeline's state, such as a second `start()`. Call `definePipeline()` again. */
  | 'PIPELINE_STATE'
  /** The command needs a stopped pipeline, or its owner does not use this SQL store. Stop every process, standbys included. After a crash, wait a few seconds. */
  | 'PIPELINE_RUNNING'
  /** `strandline destroy` could not remove a resource. Fix the cause and run it again. It continues with what is left. */
  | 'PIPELINE_DESTROY'
  /**
   * `strandline erase` cannot check a pipeline of the outbox, an event of the key is still on its way to a handler or a replay, or a
   * step has failed. Follow the message, and run it again. It continues with what is left.
   */
  | 'PIPELINE_ERASE'
  /** There is no offset to reset or export, or no change to undo. Check the pipeline name with `strandline offsets show`. */
  | 'PIPELINE_NO_OFFSET'
  /** Another process changed the offset during the command. Stop all processes, check the offset, and run the command again. */
  | 'PIPELINE_OFFSET_MOVED'
  /**
   * The position or time is invalid or outside the log, or has no undeliverable event to skip. `strandline offsets show` gives
   * the log's range.
   */
  | 'PIPELINE_POSITION'
  /** The input is not an offset export of this pipeline. Import the output of `strandline offsets export`. */
  | 'PIPELINE_IMPORT'
  /** The key or event is not pending in this process. Refresh the list. With Kafka, ask the process that owns the partition. */
  | 'PIPELINE_KEY_UNKNOWN'
  /** The key's state does not allow the command. The message names the state and the command to use instead. */
  | 'PIPELINE_KEY_STATE'
  /** The key's handler did not finish in time, and nothing was changed. Hold the key, and try again when the call has ended. */
  | 'PIPELINE_KEY_BUSY'
  /** What an action would do has changed since its plan was shown, so nothing was changed. Make a new plan, and check it again. */
  | 'PLAN_CHANGED'
  /** The request needs live events, and this process is not the owner. Send it to the owner, which `strandline status` names. */
  | 'PIPELINE_NOT_OWNER'
  /** Parking and skipping need a dead-letter table. Hold the key instead, or configure `deadLetters`. */
  | 'PIPELINE_NO_LETTERS'
  /** The dead-letter table is full or rejected the event. Retry or discard dead letters, or raise `parking.limits`. */
  | 'PIPELINE_LETTERS_FULL'
  /** The key mapping changed while dead letters wait or keys are held under the old keys. Resolve them with the old mapping first. */
  | 'PIPELINE_KEY_MAPPING'
  /** A key, name, note or query is invalid, or a limit on held keys or dead letters is reached. The message gives the limit. */
  | 'PIPELINE_CONTROL'
  /** Concurrent changes kept the pause or hold from being saved. Run the command again. */
  | 'PIPELINE_CONTROLS_MOVED'
  /**
   * The database is not the place of the pipeline's environment, as in a copy or after a move, or the pipeline may not be as new as it
   * looks. The error asks, and has a command for each answer. Also: the saved offset belongs to another source than the config's, or that
   * cannot be checked. Also: `testPipeline` was given a database in which the pipeline has run. Also: the pipeline has run without
   * `defaults` before an upgrade, and needs `strandline setup`.
   */
  | 'PIPELINE_IDENTITY'
  /**
   * A store was restored or emptied, or a schema tool has dropped the SQL store, and the pipeline cannot resume. Correct `deadLetters`,
   * or restore a newer backup. Otherwise run the command in the message.
   */
  | 'PIPELINE_STORE_BEHIND'
  /** After a change of server, the log omits rows or has them at other positions. Run `strandline verify --repair`. */
  | 'PIPELINE_LOG_INCOMPLETE'
  /** The log may lack events, and the pipeline cannot find out. Remove the cause, or accept the doubt once with `strandline verify --accept`. */
  | 'PIPELINE_LOG_DOUBT'
  /** Delivery waits until the log can be compared with the table, as for a free replication slot. Transient. Remove the cause in the message. */
  | 'PIPELINE_LOG_UNCHECKED'
  /** 10,000 calls of `waitFor` are already waiting. Transient. Try again later, or use a shorter timeout. */
  | 'PIPELINE_WAITERS'
  /** The pipeline in `startFrom` has lost its history, is unknown here or has another mapping, or the range lacks events. Follow the message. */
  | 'PIPELINE_START_FROM'
  /** Two existing rows of one key have no known order. Set `outbox.snapshotOrder`, or accept their order as the message says. */
  | 'PIPELINE_ORDER_UNKNOWN'
  /** The bookmark name is invalid or taken. Choose another name, or delete the existing bookmark. */
  | 'PIPELINE_BOOKMARK'
  /**
   * A batch handler read `ctx.idempotencyKey`, or passed `ctx.fail` an event from outside its batch. Use
   * `ctx.idempotencyKeyOf(event)`, and report only the batch's own events.
   */
  | 'PIPELINE_BATCH'
  /** `filter` returned something other than a boolean. Make it synchronous and return true or false, then retry the event. */
  | 'PIPELINE_FILTER'
  /** The function `load` threw or rejected. Correct the cause, such as a missing variable of the application. */
  | 'PIPELINE_LOAD'
  /** An event was undeliverable, and its row cannot be read again. Skip its dead letter. */
  | 'PIPELINE_UNDELIVERABLE'
  /**
   * The call exceeded `handlerTimeout`. This is the abort reason of `ctx.signal`. Pass `ctx.signal` to what the handler
   * awaits, or raise the timeout.
   */
  | 'HANDLER_TIMEOUT'
  /** The process crashed repeatedly on this event, which was then parked. Fix the crash, then run `strandline dead-letters retry`. */
  | 'HANDLER_CRASH'
  /**
   * A thread cannot load the handler module, or Strandline is bundled. Make the handler the module's default export, and keep
   * `strandline` out of the bundle.
   */
  | 'THREAD_MODULE'
  /** The thread exited during the call. Look for an uncaught exception, `process.exit()` or an exhausted heap. */
  | 'THREAD_DIED'
  /** The handler blocked its thread for longer than `threads.hangTimeout`. Look for an infinite loop, or raise the limit. */
  | 'THREAD_HUNG'
  /** The handler ignored its abort signal for longer than `threads.abortTimeout`. Pass `ctx.signal` to what the handler awaits. */
  | 'THREAD_UNHEEDING'
  /** A write to the history was committed after it had timed out. It is retried automatically. */
  | 'HISTORY_CHANGED'
  /** A record in `strandline_id_lists` is damaged, or is from a newer release. Run that release, or restore the record from a backup. */
  | 'HISTORY_CORRUPT'
  /**
   * A row has the id of an earlier event, as after `TRUNCATE`. Run `strandline verify --accept-reused` to deliver such rows under new
   * idempotency keys, or follow the message for a moved row or a development database.
   */
  | 'HISTORY_IDS_REUSED'
  /**
   * The range lacks events, has some that the route refuses, or would not restore what `onReplayStart` clears. Repair the gap, correct
   * the route, choose another range, or use `strandline rebuild`, as the message says.
   */
  | 'REPLAY_INCOMPLETE'
  /** A replay clears nothing, so this one would apply events twice, out of order, or not at all. Run the rebuild that the message names. */
  | 'REPLAY_REFUSED'
  /** The pipeline lacks the history, an outbox table or a usable offset. The message says what to add. */
  | 'VERIFY_UNAVAILABLE'
  /** A repair would discard a log, or may deliver rows twice or out of order. Read the `risks`, and pass a `review` function. */
  | 'VERIFY_CONFIRMATION'
  /**
   * The list of a repair's rows is gone from the SQL store. Check that `deadLetters` names the same database. Otherwise run
   * the commands in the message.
   */
  | 'VERIFY_PLAN_LOST'
  /** A temporary file cannot be written. Set `TMPDIR` to a directory with about 150 bytes free per outbox row. */
  | 'VERIFY_TEMPORARY_FILES'
  /** An option of the rebuild, replay or tail is invalid, or the config lacks what it needs. Correct the option that the message names. */
  | 'REPLAY_CONFIG'
  /** The bookmark does not exist. Check the name with `strandline bookmark list`. */
  | 'REPLAY_BOOKMARK'
  /** The range ends before it begins, past the end of the log, or inside a snapshot. Correct `--from` and `--to`. */
  | 'REPLAY_RANGE'
  /**
   * An unfinished replay or rebuild has this name and other options, or its keys were released. Finish it, abandon it, or use another
   * `--as`, as the message says.
   */
  | 'REPLAY_UNFINISHED'
  /** The name belongs to a pipeline's offset. Choose another name with `--as`. */
  | 'REPLAY_NAME'
  /** A replay with this name is running, or its keys were taken over or released. Wait for it, or choose another name. */
  | 'REPLAY_TAKEN'
  /**
   * Handlers of the replayed keys did not end in time, or an operator holds keys. Wait for the slow calls that
   * `strandline status` lists, or release the keys.
   */
  | 'REPLAY_BUSY'
  /**
   * `onReplayStart` threw, so the keys that it was called for were not replayed, and lack anything that it had already deleted. Fix the
   * hook, and start the replay again.
   */
  | 'REPLAY_HOOK'
  /**
   * The inbox's database or the SQL store failed over or restarted during the replay. Start the replay again with `--restart`. If the message says that
   * other keys may have lost effects, rebuild all keys instead.
   */
  | 'REPLAY_EFFECTS_LOST'
  /** The handler failed permanently, or its inbox's table cannot be used. Fix the cause and repeat the command. The replay resumes at that event. */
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
      'Raise handlerTimeout if the work needs longer. The key waits until the call ends, ' +
        'so in a handler of your own, pass ctx.signal to the operations that it awaits.',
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
