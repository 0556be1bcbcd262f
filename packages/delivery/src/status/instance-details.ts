import { z } from 'zod';

/**
 * The schema of `InstanceReport.details`. A report is validated when it is read, because another version may have
 * written it. Ages and durations are in seconds, by the reporting process's clock. Strings are truncated, payloads are
 * never included, and unknown values are null.
 */
const number = z.number();
const text = z.string();

const errorSchema = z.object({ name: text, code: text.nullable(), message: text });

const commandsSchema = z
  .array(
    z.object({
      args: z.array(text).readonly(),
      when: text.nullable(),
      givesUp: z.union([number, z.literal('unknown')]),
    }),
  )
  .readonly();

/** Never truncated; see reported-error.ts. */
const remedyFields = { remedy: text.exactOptional(), commands: commandsSchema.exactOptional() };

const hazardSchema = z.object({ problem: text, remedy: text, commands: commandsSchema.exactOptional() });

const pruneSchema = z.object({
  /** Null until the pruner has found its table. */
  outbox: text.nullable(),
  state: text,
  rowsDeleted: number,
  partitionsDropped: number,
  /** Old rows that are not yet known to be settled by every reader. */
  candidates: number,
  /** The time of the oldest row, and when the last round completed, in ISO 8601 UTC. */
  oldest: text.nullable(),
  finishedAt: text.nullable(),
  /** Up to ten of the readers that block deletion. */
  heldBack: z.array(z.object({ who: text, why: text, commands: commandsSchema.exactOptional() })),
  /** Describes the rows that the pruner has tried to delete, and that remain. */
  remaining: text.exactOptional(),
  /** Why pruning is paused. */
  paused: text.nullable(),
  /** The error of the last round. */
  error: z
    .object({ code: text.nullable(), message: text, causeCode: text.exactOptional(), ...remedyFields })
    .nullable(),
});

/** For how long each condition has held, or 0. The process measures them once, for all readers. */
const trendsSchema = z.object({
  /** The duration from which a condition is a problem. */
  stalledAfter: number,
  /** Work is waiting, and none of it settles. */
  stalledFor: number,
  breakerOpenFor: number,
  /** Events keep failing or becoming dead letters, and none succeeds. */
  failingFor: number,
  logGrowingFor: number,
  /** Events in the window, and dead letters of released and overflowing keys. */
  pendingGrowingFor: number,
});

export type Trends = Readonly<z.infer<typeof trendsSchema>>;

export const NO_TRENDS: Trends = {
  // Longer than a retry's delay or a handler call usually takes.
  stalledAfter: 60,
  stalledFor: 0,
  breakerOpenFor: 0,
  failingFor: 0,
  logGrowingFor: 0,
  pendingGrowingFor: 0,
};

const detailsSchema = z.object({
  /** Why reading is paused. */
  paused: text.nullable(),
  /** Everything up to here is settled. It may be truncated; the offset has the full value. */
  watermark: text.nullable(),
  /** Events committed before this time are settled. ISO 8601 UTC by the source's clock; null before the first event. */
  settledBefore: text.nullable(),
  /**
   * The age of `settledBefore`. It also grows while the outbox is idle: `unsettled` and `source.lagBytes` distinguish
   * that from a stall.
   */
  watermarkAge: number.nullable(),
  source: z
    .object({
      state: text,
      lagBytes: number.nullable(),
      /** Only for logs that count records. */
      lagEvents: number.nullable(),
      reconnects: number,
      readOnly: z.literal(true).optional(),
      /** See `SourceStatus`. */
      withheld: text.optional(),
      failure: text.optional(),
      failureRemedy: z.object({ remedy: text, commands: commandsSchema.exactOptional() }).optional(),
      hazard: hazardSchema.optional(),
    })
    .nullable(),
  offsetsAvailable: z.boolean(),
  lettersAvailable: z.boolean(),
  /** The process cannot write its reports or its checkpoint to the SQL store. */
  sqlStoreUnwritable: z.literal(true).optional(),
  /** See `DeadLetterStore.hazard`. */
  storeHazard: hazardSchema.optional(),
  /** The source or the SQL store refuses new connections, with this error. */
  loginRefused: z
    .object({ causeCode: text, remedy: text, commands: commandsSchema.exactOptional() })
    .optional(),
  /** Some keys may be half rebuilt, although no rebuild holds them. */
  halfRebuilt: z.literal(true).optional(),
  /** An inbox defers its events, because it cannot use its database. */
  inboxUnavailable: z.literal(true).optional(),
  /** No call has had another outcome since the destination asked all keys to wait. */
  throttled: z.literal(true).optional(),
  /** The latest error of an open breaker, a rate limit or an unavailable inbox. */
  outageError: errorSchema.optional(),
  /** The config makes the last retry final, `always` or only `outside outages`. */
  givesUp: text.optional(),
  /** See `PipelineStatus.notOpened` and `Restarts.count`. */
  notOpened: text.nullable().optional(),
  restarts: number.optional(),
  /** Events run one at a time, to find the one whose handler ends the process. */
  suspecting: z.boolean(),
  /** Events that are settled but not saved yet. */
  unsaved: number,
  /** The unsettled events, their bytes, and their number of keys. */
  unsettled: number,
  bytes: number,
  strands: number,
  /** The number of keys in each state. */
  running: number,
  stuck: number,
  backoff: number,
  exhausted: number,
  halted: number,
  held: number,
  parked: number,
  full: number,
  releasing: number,
  overflowing: number,
  heldReleased: number,
  /** Events settled by this owner. */
  settled: number,
  /** The outcomes of those events; see `Outcomes`. */
  succeeded: number,
  parkedEvents: number,
  skippedEvents: number,
  filtered: number,
  ignored: number,
  /** Those outcomes by event type, the most frequent first. `(other)` has the types beyond the first 32. */
  types: z
    .array(z.object({ type: text.nullable(), handled: number, filtered: number, ignored: number }))
    .optional(),
  /** The first mistake of each kind that this process has found in its handlers and filters. */
  mistakes: z.array(z.object({ code: text, message: text })).optional(),
  /** Hung handler calls, and the age of the oldest. */
  hung: number,
  hungFor: number,
  /** See `BreakerStatus`. */
  breaker: z
    .object({
      state: text,
      since: text.nullable(),
      nextProbeAt: text.nullable(),
      throttledUntil: text.nullable(),
    })
    .nullable(),
  /** See `GroupsStatus`. */
  groups: z
    .object({
      active: number,
      failing: number,
      throttled: number,
      hanging: number.optional(),
      starving: number.optional(),
      blocksLog: z.literal(true).optional(),
      listed: z
        .array(
          z.object({
            group: text,
            state: text,
            events: number,
            storedEvents: number,
            running: number,
            oldestCommit: text,
            error: errorSchema.nullable(),
            throttledUntil: text.nullable(),
          }),
        )
        .readonly(),
    })
    .optional(),
  trends: trendsSchema.optional(),
  /** Events per second over the last ten seconds. */
  rates: z.object({ admitted: number, settled: number }).nullable(),
  /** See `PipelineStatus`. */
  storedEvents: number.optional(),
  /** The oldest event that is unsettled or among those, and the time since its commit. */
  oldest: z.object({ key: text, id: text, position: text, age: number }).nullable(),
  /** A waiting key that has had the oldest unsettled event for over a minute. */
  holdsLog: z.object({ key: text, age: number }).optional(),
  /** The longest-running handler calls. `age` is a lower bound, and `stuck` means beyond `handlerTimeout`. */
  turns: z.array(z.object({ key: text, id: text, attempt: number, age: number, stuck: z.boolean() })),
  /**
   * Keys whose head has failed, longest-failing first, with the time since the first failure and until the next
   * attempt.
   */
  failing: z.array(
    z.object({
      key: text,
      state: text,
      events: number,
      attempt: number,
      age: number,
      nextTryIn: number.nullable(),
      error: errorSchema,
      /** It kept failing while other keys succeeded, so an outage does not explain it. */
      alone: z.literal(true).optional(),
      /** A relay knows that its error is the broker's outage. */
      outage: z.literal(true).optional(),
    }),
  ),
  /** How many keys are failing, and neither halted nor held. */
  retrying: number.optional(),
  /** Those of them that spend their backoff in the dead-letter table, and so are not among `strands`. */
  retryingStored: number.optional(),
  /** Keys whose handler has deferred an event that has not failed. */
  deferred: z.array(z.object({ key: text, nextTryIn: number })).optional(),
  /** The keys with the most events in this process. */
  hot: z.array(z.object({ key: text, events: number })),
  /** Keys that wait for an operator or a scheduled retry. */
  parkedKeys: z.array(text),
  /** Parked keys that hold back the log, because the dead-letter table is full. */
  fullKeys: z.array(text),
  /** There were too many keys to scan, so these lists cover only the oldest strands. */
  partial: z.boolean(),
  /** The status of this owner's pruner; null without one. */
  prune: pruneSchema.nullable(),
  /** The partitions that this process owns; null for a source without partitions. */
  partitions: z.array(number).nullable(),
  /** See `PipelineStatus`. */
  repairing: z.boolean(),
  compared: number.optional(),
  undelivered: number.optional(),
  /** The open transaction for which a start or a repair waits. */
  waitsFor: z.object({ name: text, remedy: text }).optional(),
  repairs: number,
  lastRepair: z.object({ at: text, code: text, rows: number }).nullable(),
  /** See `StartFromStatus`. */
  startFrom: z
    .object({
      pipeline: text,
      caughtUp: z.boolean(),
      caughtUpAt: text.nullable(),
      events: number.nullable(),
      remaining: number.nullable(),
      complete: z.boolean(),
      omissions: z.array(text),
    })
    .optional(),
  /** The error that stopped the pipeline. */
  error: errorSchema.nullable(),
  /** That error or, without one, the error behind `notOpened`, if it is one of Strandline's. `message` does not include the remedy. */
  fault: z.object({ code: text, causeCode: text, message: text, ...remedyFields }).optional(),
});

export type InstanceDetails = Readonly<z.infer<typeof detailsSchema>>;

export function readInstanceDetails(details: unknown): InstanceDetails | null {
  return detailsSchema.safeParse(details).data ?? null;
}

/** Limits on the strings in a report, in characters. A report has about 80 such strings and must fit in 64 KiB. */
export const MAX_KEY_LENGTH = 64;
export const MAX_ID_LENGTH = 64;
export const MAX_POSITION_LENGTH = 512;
export const MAX_REASON_LENGTH = 200;
