import { z } from '@hono/zod-openapi';

/**
 * The API's response schemas. Times are ISO 8601 UTC. Durations are in milliseconds for strands and keys, and in
 * seconds in the `look` field. Unknown values are null. Only `Payload` contains payloads.
 */
const text = z.string();
const number = z.number();
const time = text.nullable();

const errorSchema = z.object({ name: text, code: text.nullable(), message: text });

/** The errors of an event's attempts. Consecutive attempts with the same error form one entry. */
const historySchema = z
  .array(
    z.object({ first: number, last: number, firstFailedAt: text, lastFailedAt: text, error: errorSchema }),
  )
  .readonly();

export const controlSchema = z.object({ by: text, at: text, note: text }).openapi('Order');
export const heldKeySchema = controlSchema.extend({ key: text }).openapi('HeldKey');

/** What a remedy, or a problem's action, has beside its text. */
export const remedyFields = {
  commands: z
    .array(
      z
        .object({
          args: z.array(text).readonly().describe('The arguments after `strandline`'),
          when: text.nullable().describe("The answer to the remedy's question that the command is for"),
          givesUp: z
            .union([number, z.literal('unknown')])
            .describe('How many events will never be delivered if it is run'),
        })
        .openapi('Command'),
    )
    .readonly()
    .optional()
    .describe('The commands that do what the text says. Those of one answer are run in their order'),
  causeCode: text.optional().describe('The code with which a start stops for the same cause'),
};

const reportedProblemSchema = z.object({
  code: text,
  severity: z.enum(['critical', 'warning', 'info']),
  message: text,
  action: text,
  ...remedyFields,
  causedBy: text
    .optional()
    .openapi({ description: 'The code of the problem that this one only follows from' }),
});

const healthSchema = z
  .object({
    pipeline: text,
    state: text,
    ready: z.boolean(),
    advancing: z.boolean(),
    problems: z.array(reportedProblemSchema).readonly(),
    reasons: z.array(text).readonly(),
    delivering: z.boolean().optional(),
    succeeded: number.optional(),
    parkedKeys: number.optional(),
    hungHandlers: number.optional(),
    breaker: text.nullable().optional(),
    warnings: z.array(text).readonly().optional(),
  })
  .openapi('Health');

/** The owner's status report: counts, and up to ten example keys for each kind of problem. */
export const detailsSchema = z.looseObject({
  paused: text.nullable(),
  watermark: text.nullable(),
  watermarkAge: number.nullable(),
  unsettled: number,
  storedEvents: number.optional(),
  bytes: number,
  strands: number,
  running: number,
  settled: number,
  oldest: z.looseObject({ key: text, id: text, age: number }).nullable(),
});

const quantilesSchema = z.object({ p50: number, p99: number }).nullable();

/** A pipeline's metrics for one second. Latencies and ages are in seconds. */
export const sampleSchema = z
  .object({
    at: number.openapi({ description: 'Milliseconds since 1970' }),
    admitted: number,
    settled: number,
    succeeded: number,
    parked: number,
    retries: number,
    unsettled: number,
    storedEvents: number.optional(),
    window: number,
    lagBytes: number.nullable(),
    oldestAge: number.nullable(),
    sinceCommit: quantilesSchema,
    handler: quantilesSchema,
  })
  .openapi('Sample');

export const pipelineSchema = z
  .object({
    name: text,
    source: text,
    offsets: text,
    deadLetters: z.boolean(),
    history: z.boolean(),
    groups: z.boolean().optional().describe('Dead letters can be selected by group'),
    state: text,
    owned: z.boolean().optional().describe('This process owns the pipeline, or some of its partitions'),
    report: z
      .object({
        owners: z.array(text).readonly(),
        parkedKeys: number,
        look: detailsSchema
          .optional()
          .describe(
            "The owners' report. Absent if this process is the only owner, whose own look covers the whole pipeline",
          ),
      })
      .nullable()
      .optional()
      .describe(
        'What the owners report. The list of owners is empty if this process is the only one. Null if no report is available',
      ),
    epoch: number.nullable(),
    savedWatermark: text.nullable(),
    window: z.object({ events: number, bytes: number }),
    look: detailsSchema,
    sample: sampleSchema.nullable().openapi({ description: 'The latest sample' }),
    health: healthSchema,
    rootCauses: z
      .array(
        reportedProblemSchema.extend({
          error: text.nullable(),
          consequences: z.array(text).readonly(),
          isOutage: z.boolean(),
        }),
      )
      .readonly()
      .openapi({ description: 'The problems without their consequences, and with the errors behind them' }),
  })
  .openapi('Pipeline');

export const instanceSchema = z
  .object({
    id: text,
    host: text,
    pid: number,
    state: text,
    epoch: number.nullable(),
    startedAt: text,
    reportedAt: text,
  })
  .openapi('Instance');

/** Why a key waits, whether it resumes by itself, and what to do in the console. */
export const keyWaitSchema = z.object({
  state: text,
  why: text,
  resumesByItself: z.boolean(),
  resumes: text,
  action: text,
  ...remedyFields,
});

export const strandSchema = z
  .object({
    key: text,
    state: text,
    held: z.boolean(),
    depth: number,
    stored: number.optional().describe('Those of its events that are in the dead-letter table'),
    head: z.object({ id: text, type: text.nullable(), position: text, committedAt: text }),
    age: number,
    attempts: number,
    firstFailedAt: time,
    lastFailedAt: time,
    lastError: errorSchema.nullable(),
    history: historySchema,
    nextTryAt: time,
    turn: z.object({ events: number, runningFor: number, stuck: z.boolean() }).nullable(),
    holdsUp: z.object({
      behind: number,
      watermark: z.object({ spans: number, unsettled: number }).nullable(),
    }),
    wait: keyWaitSchema.nullable().optional(),
  })
  .openapi('Strand');

export const strandListSchema = z
  .object({ strands: z.array(strandSchema), next: text.nullable(), live: number, looked: number })
  .openapi('StrandList');

export const stuckKeysSchema = z
  .object({
    keys: z.array(
      keyWaitSchema.extend({
        key: text,
        strand: strandSchema.nullable(),
        cause: text.optional().describe('Equal for keys that wait for the same reason'),
      }),
    ),
    more: z.boolean(),
  })
  .openapi('StuckKeys');

export const keySchema = z
  .object({
    key: text,
    owned: z.boolean(),
    wait: keyWaitSchema.nullable(),
    strand: strandSchema.nullable(),
    waiting: z.array(
      z.object({
        id: text,
        type: text.nullable(),
        position: text,
        committedAt: text,
        group: text.optional(),
        inFlight: z.boolean(),
      }),
    ),
    parked: z
      .object({
        notStored: number,
        releasing: z.boolean(),
        overflowing: z.boolean().optional(),
        full: z.boolean(),
      })
      .nullable(),
    held: heldKeySchema.nullable(),
    paused: controlSchema.nullable(),
    letters: z
      .array(
        z.object({
          id: text,
          state: text,
          reason: text,
          parkedAt: text,
          event: z.object({ id: text, type: text.nullable(), position: text }),
          place: number.optional(),
          committedAt: text.optional(),
          group: text.optional(),
          attempts: number,
          lastFailedAt: time,
          error: errorSchema.nullable(),
          history: historySchema,
        }),
      )
      .nullable(),
    waitingLetters: number.nullable().optional().describe('All of them, of which letters may list only some'),
    lettersError: errorSchema.nullable(),
    happenings: z.array(
      z.object({
        at: text,
        what: text,
        position: text.optional(),
        attempt: number.optional(),
        error: errorSchema.optional(),
        by: text.optional(),
        note: text.optional(),
      }),
    ),
  })
  .openapi('Key');

export const errorGroupsSchema = z
  .object({
    groups: z.array(
      z.object({
        error: errorSchema,
        retrying: number,
        halted: number,
        parked: number,
        keys: z.array(text),
        firstSeenAt: text.optional(),
        lastSeenAt: text.optional(),
      }),
    ),
    partial: z.boolean(),
    owned: z
      .boolean()
      .optional()
      .describe('If false, only keys with dead letters are counted, all as parked'),
  })
  .openapi('ErrorGroups');

export const payloadSchema = z
  .object({ text: text.nullable(), length: number, cut: z.boolean() })
  .openapi('Payload');

export const deadLetterSchema = z
  .object({
    id: text,
    place: number,
    state: text,
    reason: text,
    parkedAt: text,
    held: z.boolean().optional().describe('In a list: its key is held'),
    event: z.object({
      id: text,
      key: text,
      type: text.nullable(),
      position: text,
      table: text,
      group: text.optional(),
      committedAt: text,
    }),
    failure: z
      .object({
        attempts: number,
        firstFailedAt: text,
        lastFailedAt: text,
        error: errorSchema.extend({ stack: text, causes: text.optional() }),
        history: historySchema,
      })
      .nullable(),
  })
  .openapi('Letter');

export const deadLetterCountsSchema = z
  .object({ keys: number, waiting: number, skipped: number })
  .openapi('LetterCounts');

export const bookmarkSchema = z
  .object({
    name: text,
    position: text,
    committedAt: time,
    createdAt: text,
    bytes: number.nullable(),
    reachable: z.boolean().nullable(),
  })
  .openapi('Bookmark');

export const findingSchema = z
  .object({
    check: text,
    result: z.enum(['pass', 'warn', 'fail']),
    found: text,
    why: text,
    remedy: text.nullable(),
    ...remedyFields,
  })
  .openapi('Finding');

export const offsetSchema = z
  .object({
    watermark: text,
    completed: number,
    epoch: number,
    revision: number,
    savedAt: text,
    log: z
      .object({
        head: text,
        earliest: text.nullable(),
        bytesBehind: number.nullable(),
        reachable: z.boolean().nullable(),
      })
      .nullable(),
  })
  .openapi('Offset');

export const auditSchema = z
  .object({
    at: text,
    action: text,
    pipeline: text,
    by: text,
    from: text,
    about: z.record(z.string(), z.unknown()),
    outcome: text,
  })
  .openapi('AuditEntry');
