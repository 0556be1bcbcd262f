import { KEEP_HISTORY } from '@strandline/core';
import { EVENT_STATES, storyOf, type Pipeline } from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import { problemOf, problemSchema } from './problem.js';
import {
  keyText,
  addRead,
  addReadOfAll,
  positionText,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';
import { payloadSchema } from './schemas.js';

const description = {
  id: z.string(),
  position: z.string(),
  committedAt: z.string(),
  fromTable: z.literal(true).optional().describe('The row was read from the table, and committedAt is when'),
  transaction: z.string(),
  type: z.string().nullable().optional(),
  group: z.string().optional(),
  row: z
    .enum(['deleted', 'changed', 'unreadable'])
    .optional()
    .describe('Why the type, group and payload are unknown'),
};

const outcome = {
  state: z.enum(EVENT_STATES),
  deliveredAt: z.string().optional().describe('Absent if the delivery was not recorded when it happened'),
  trouble: z
    .object({
      attempts: z.number().describe('The handler calls, including one that has succeeded'),
      firstFailedAt: z.string().optional(),
      lastFailedAt: z.string().optional(),
      error: z.object({ name: z.string(), code: z.string().nullable(), message: z.string() }).optional(),
      storedAt: z.string().optional().describe('When it was moved to the dead-letter table'),
      reason: z.string().optional(),
      actions: z.array(z.object({ at: z.string(), action: z.string() })),
    })
    .optional(),
  discarded: z.literal(true).optional().describe('The state is discarded'),
  wasDelivered: z.literal(true).optional().describe('An erased event is known to have been delivered before'),
};

const more = z.boolean().openapi({ description: 'The history has older events of the key' });
const query = { key: keyText, limit: z.coerce.number().int().min(1).max(1_000).optional() };

export const keyEventsSchema = z
  .object({ key: z.string(), events: z.array(z.object({ ...description, ...outcome })), more })
  .openapi('KeyEvents');

const consumer = z.object({
  pipeline: z.string(),
  ...outcome,
  state: outcome.state.nullable().describe('Null if the event lies outside the history of this pipeline'),
  key: z.string().optional().describe('Set if the pipeline gives the event another key'),
});

export const storySchema = z
  .object({
    key: z.string(),
    pipelines: z.array(z.string()).describe('The pipelines whose histories were read'),
    events: z.array(z.object({ ...description, consumers: z.array(consumer) })),
    more,
    failures: z
      .array(z.object({ pipeline: z.string(), error: problemSchema }))
      .describe('The pipelines whose histories could not be read'),
  })
  .openapi('KeyStory');

export function addKeyEvents(api: Api, deps: ApiDependencies): void {
  addReadOfAll(api, deps, {
    path: '/history',
    tag: 'keys',
    summary: "A key's events, and what each pipeline of the process has done with them",
    query,
    response: storySchema,
    description: 'The newest events (100 by default), in commit order',
    async run(pipelines, { key, limit }) {
      const story = await storyOf(pipelines, key, limit);
      const failures = story.failures.map(({ pipeline, error }) => ({
        pipeline,
        error: problemOf(error, pipeline).problem,
      }));
      return { ...story, failures };
    },
  });
  addRead(api, deps, {
    path: '/key/events',
    tag: 'keys',
    summary: "A key's events in the history table, without payloads",
    query,
    response: keyEventsSchema,
    description: 'The newest events (100 by default), oldest first',
    run: (pipeline, { key, limit }) => historyOf(pipeline).ofKey(key, { limit, describe: true }),
  });
  addRead(api, deps, {
    path: '/key/events/payload',
    tag: 'keys',
    summary: 'Get the payload of a recorded event',
    query: { key: keyText, id: keyText, position: positionText },
    response: payloadSchema,
    description: 'The payload text, truncated if long',
    run: (pipeline, { key, ...event }) => historyOf(pipeline).payload(key, event),
  });
}

function historyOf({ history }: Pipeline): NonNullable<Pipeline['history']> {
  if (history !== null) return history;
  throw new AdminError('ADMIN_NOT_FOUND', 'The pipeline records no history.', KEEP_HISTORY);
}
