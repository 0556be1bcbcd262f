import { types } from 'node:util';
import { copyEvent, isUndeliverable, parseJsonPath, type JsonPath, type OutboxEvent } from '@strandline/core';
import { ofType } from '@strandline/core/schemas';
import { z } from 'zod';
import type { CallOrigin } from '../support/call-origin.js';
import { rateLimitSchema } from './breaker.js';
import type { Mistakes } from './mistakes.js';

type GroupFunction = (event: OutboxEvent) => string | number | bigint | null | undefined;

export interface GroupsOptions {
  /**
   * Names an event's group: `{ header: 'tenant' }`, `{ column: 'tenant_id' }` for one of `outbox.columns`,
   * `{ payload: 'customer.id' }`, `'table'`, or a synchronous function. Events without a name form one group.
   */
  readonly by:
    | { readonly header: string }
    | { readonly column: string }
    | { readonly payload: string }
    | 'table'
    | GroupFunction;
  /** The most handler calls of one group at once, including those that have timed out. Default: no limit. */
  readonly concurrency?: number;
  /** The most handler calls per second of one group, including retries and dead letters. Default: no limit. */
  readonly rateLimit?: number;
}

export interface GroupsConfig {
  /** Never throws. */
  readonly nameOf: (event: OutboxEvent) => string;
  readonly concurrency: number;
  readonly rateLimit?: number | undefined;
}

/** The name of the group of all events that have none. */
const UNNAMED = '';

const name = z.string().min(1);
const path = name.refine((text) => parseJsonPath(text) !== null, 'must be a path such as customer.id');

export const groupsSchema = z.strictObject(
  {
    by: z.union(
      [
        z.strictObject({ header: name }),
        z.strictObject({ column: name }),
        z.strictObject({ payload: path }),
        z.literal('table'),
        ofType<GroupFunction>((value) => typeof value === 'function' && !types.isAsyncFunction(value)),
      ],
      "must be { header }, { column }, { payload }, 'table' or a synchronous function",
    ),
    concurrency: z.union([z.number().int().positive(), z.literal(Infinity)]).default(Infinity),
    rateLimit: rateLimitSchema,
  },
  {
    error: ({ code }) => (code === 'invalid_type' ? "must be like { by: { header: 'tenant' } }" : undefined),
  },
);

/** A group decides only when an event runs. So an event whose group cannot be read is delivered all the same, with a warning. */
export function groupsConfig(
  { by, ...limits }: z.output<typeof groupsSchema>,
  origin: CallOrigin,
  mistakes: Mistakes,
): GroupsConfig {
  const read = readerOf(by, origin);
  let hasNamedOne = false;
  const warn = (problem: string): string => {
    const message = `groups.by ${problem}. Such events share one unnamed group, with its limits.`;
    mistakes.report({ code: 'EVENT_GROUP_UNKNOWN', message });
    return UNNAMED;
  };
  const hint = typeof by === 'object' && 'column' in by ? ', and list the column in outbox.columns' : '';
  const nameOf = (event: OutboxEvent): string => {
    if (by !== 'table' && isUndeliverable(event)) return UNNAMED;
    let value: unknown;
    try {
      value = read(event);
    } catch (error) {
      // Only the name: the message may quote the event.
      return warn(`failed with ${error instanceof Error ? error.name : 'an error'}`);
    }
    if (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint') {
      hasNamedOne = true;
      return String(value);
    }
    // The promise is not awaited, so its rejection would end the process.
    if (value instanceof Promise) value.catch(() => undefined);
    if (value !== null && value !== undefined) return warn('found a value that is neither text nor a number');
    return hasNamedOne ? UNNAMED : warn(`found no group in the first event: check its spelling${hint}`);
  };
  return { ...limits, nameOf };
}

/** It reads a copy, so that the window does not retain what was parsed. */
function readerOf(by: GroupsOptions['by'], origin: CallOrigin): (event: OutboxEvent) => unknown {
  if (by === 'table') return ({ table }) => table;
  if (typeof by === 'function') return (event) => origin.run(() => by(copyEvent(event)));
  if ('column' in by) return ({ columns }) => columns[by.column];
  if ('header' in by) return (event) => copyEvent(event).headers[by.header];
  const steps = parseJsonPath(by.payload) ?? [];
  return (event) => valueAt(copyEvent(event).payload, steps);
}

function valueAt(document: unknown, steps: JsonPath): unknown {
  return steps.reduce(
    (value, step) => (value as Record<string, unknown> | null | undefined)?.[step],
    document,
  );
}
