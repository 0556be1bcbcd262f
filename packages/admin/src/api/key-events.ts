import { KEEP_HISTORY } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import { keyText, addRead, positionText, z, type Api, type ApiDependencies } from './route-helpers.js';
import { payloadSchema } from './schemas.js';

export const keyEventsSchema = z
  .object({
    key: z.string(),
    events: z.array(
      z.object({
        id: z.string(),
        position: z.string(),
        committedAt: z.string(),
        transaction: z.string(),
        state: z.enum(['delivered', 'pending', 'parked', 'skipped', 'filtered', 'erased']),
        discarded: z.literal(true).optional().describe('A skipped event that can no longer be retried'),
        wasDelivered: z
          .literal(true)
          .optional()
          .describe('An erased event is known to have been delivered before'),
        type: z.string().nullable().optional(),
        group: z.string().optional(),
        row: z
          .enum(['deleted', 'changed', 'unreadable'])
          .optional()
          .describe('Why the type, group and payload are unknown'),
      }),
    ),
    more: z.boolean().openapi({ description: 'The history has older events of the key' }),
  })
  .openapi('KeyEvents');

export function addKeyEvents(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/key/events',
    tag: 'keys',
    summary: "A key's events in the history table, without payloads",
    query: { key: keyText, limit: z.coerce.number().int().min(1).max(1_000).optional() },
    response: keyEventsSchema,
    description:
      'The newest events (100 by default), oldest first: delivered, pending, parked, skipped, filtered or erased',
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
