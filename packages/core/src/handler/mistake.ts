/** A mistake in the user's code, by which an event would settle without its work. */
export interface Mistake {
  readonly code: MistakeErrorCode;
  /** What the code did, and then its correction. */
  readonly message: string;
}

export type MistakeErrorCode =
  /** A handler or effect of single events was given a batch. Loop over the array, or remove `batch`. */
  | 'HANDLER_GOT_BATCH'
  /** A handler or effect of batches was given a single event. Take one event, or add `batch` and use `batchInbox`. */
  | 'HANDLER_GOT_EVENT'
  /** A function took another argument for its event. A handler takes `(event, ctx)`, and an effect `(tx, event, ctx)`. */
  | 'HANDLER_PARAMETERS'
  /** A handler returned an error, or an HTTP response with a status of 400 or more. Retried. Throw to report a failure. */
  | 'HANDLER_RETURNED_FAILURE'
  /** A handler returned work that has not begun, such as an Observable or a query builder. Start it, and await it. */
  | 'HANDLER_NOT_STARTED'
  /** A handler ended before a route, inbox, webhook or relay that it had called, or returned an array of promises. Await them. */
  | 'HANDLER_NOT_AWAITED'
  /** A route, inbox, webhook or relay was called without its `ctx`, or with a spread event. Pass both on as they are. */
  | 'HANDLER_ARGUMENTS'
  /** A handler wrote an event during a replay, which would double it. Put the call under `if (!ctx.replay)`. */
  | 'HANDLER_FOLLOW_UP'
  /** A handler called `ctx.retryAfter` and then returned. Retried after that delay. Throw after the call, and make it only for a failure. */
  | 'HANDLER_RETRY_AFTER'
  /** A handler returned `{ data: null, error }`, as some clients do instead of throwing. Retried. Throw the error. */
  | 'HANDLER_ERROR_RESULT'
  /** A filter or route misses the event's type only by letter case or a wildcard, or the source maps no type. Name the exact type, or map it. */
  | 'EVENT_TYPE_UNMATCHED'
  /** A warning: `groups.by` failed, or finds no group in the events. They are delivered as one unnamed group. Correct the option. */
  | 'EVENT_GROUP_UNKNOWN';
