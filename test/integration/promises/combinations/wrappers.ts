// Worker threads load this file too, so it imports neither vitest nor the test kit.
import type pg from 'pg';
import {
  batchInbox,
  DeferError,
  inbox,
  route,
  routeEffect,
  type HandlerContext,
  type OutboxEvent,
} from 'strandline';
import { z } from 'zod';
import type { Step } from './journal.js';
import {
  eventsOf,
  insert,
  KINDS,
  stepOf,
  type Handle,
  type Kind,
  type Setting,
  type Shape,
} from './kinds.js';

export interface Wrapper {
  /** The exports of `strandline` that it covers. */
  readonly uses: readonly string[];
  /** What the wrapped handler gets. Default: what the pipeline passes. */
  readonly gives?: Shape;
  /** Without `batch` it would be one of the other wrappers. */
  readonly needsBatch?: true;
  /** The user's code divides a batch, so only one of our handlers can know of a failure in an earlier part. */
  readonly divides?: true;
  /** It is the effect of an inbox, so it takes only handlers that are no inboxes themselves. */
  readonly isEffect?: true;
  /** The manual says that it runs its handler again for events that have succeeded. */
  readonly repeats?: true;
  /** @param other a plain function with the same destination, which defers one event once */
  readonly wrap: (handle: Handle, other: Handle, setting: Setting) => unknown;
}

const schema = z.object({ run: z.number(), key: z.string(), n: z.number() });

/** The types are A, B and C, so this has a plain route, one with a schema, and the fallback. */
function routeTo(handle: Handle, fallback = handle): Handle {
  return route({ A: handle, B: { schema, handle } }, { unknown: fallback });
}

function forEach(call: (event: OutboxEvent, ctx: HandlerContext) => unknown): Handle {
  return async (input, ctx) => {
    for (const event of eventsOf(input)) await call(event, ctx);
  };
}

export const WRAPPERS: Readonly<Record<string, Wrapper>> = {
  none: { uses: [], wrap: (handle) => handle },
  route: { uses: ['route'], gives: 'event', wrap: (handle) => routeTo(handle) },
  'route in route': { uses: ['route'], gives: 'event', wrap: (handle) => routeTo(routeTo(handle)) },
  'route beside a plain function': {
    uses: ['route'],
    gives: 'event',
    wrap: (handle, other) => routeTo(handle, other),
  },
  'route to a function that passes an array': {
    uses: ['route'],
    gives: 'array',
    wrap: (handle) => routeTo((input, ctx) => handle(eventsOf(input), ctx)),
  },
  'function that sorts by position': {
    uses: [],
    needsBatch: true,
    wrap:
      (handle): Handle =>
      (input, ctx) =>
        handle(
          eventsOf(input).toSorted((a, b) => Number(a.position) - Number(b.position)),
          ctx,
        ),
  },
  'function that passes each event': {
    uses: [],
    divides: true,
    gives: 'event',
    needsBatch: true,
    wrap: (handle) => forEach(handle),
  },
  'function that passes each event to a route': {
    uses: ['route'],
    gives: 'event',
    needsBatch: true,
    wrap: (handle) => forEach(routeTo(handle)),
  },
  'function that passes two events at a time': {
    divides: true,
    uses: [],
    gives: 'array',
    wrap:
      (handle): Handle =>
      async (input, ctx) => {
        const events = eventsOf(input);
        for (let from = 0; from < events.length; from += 2) await handle(events.slice(from, from + 2), ctx);
      },
  },
  'function that gives one type to a route': {
    divides: true,
    uses: ['route'],
    gives: 'event',
    needsBatch: true,
    wrap: (handle, other) => {
      const router = routeTo(other);
      return forEach((event, ctx) => (event.type === 'C' ? router([event], ctx) : handle(event, ctx)));
    },
  },
  'route to the effect of an inbox': {
    uses: ['route', 'inbox'],
    gives: 'event',
    isEffect: true,
    wrap: (handle, _, { pool }) =>
      routeTo(inbox(pool('postgres') as pg.Pool, (_tx, event, ctx) => handle(event, ctx)) as Handle),
  },
  'effect of a batchInbox': {
    uses: ['batchInbox'],
    gives: 'array',
    isEffect: true,
    repeats: true,
    wrap: (handle, _, { pool }) =>
      batchInbox(pool('postgres') as pg.Pool, (_tx, events, ctx) => handle(events, ctx)),
  },
  'routeEffect in a batchInbox': {
    uses: ['batchInbox', 'routeEffect'],
    gives: 'event',
    isEffect: true,
    repeats: true,
    wrap: (handle, _, { pool }) =>
      batchInbox(
        pool('postgres') as pg.Pool,
        routeEffect({}, { unknown: (_tx, event, ctx) => handle(event, ctx) }),
      ),
  },
};

export function named<Row>(table: Readonly<Record<string, Row>>, name: string): Row {
  const row = table[name];
  if (row === undefined) throw new Error(`There is no row ${name}.`);
  return row;
}

/** The nested handler, with the lifecycle hooks of its parts. It notes in the journal what it throws. */
export function handlerOf(kindName: string, wrapperName: string, setting: Setting): Handle {
  const kind = named(KINDS, kindName);
  const inner = kind.create(setting) as Handle;
  const outer = named(WRAPPERS, wrapperName).wrap(inner, plainBeside(kind, setting), setting) as Handle;
  const observed: Handle = async (input, ctx) => {
    try {
      await outer(input, ctx);
    } catch (error) {
      if (eventsOf(input).length > 1) setting.journal.batchThrew();
      if (error instanceof TypeError) setting.journal.crashed();
      throw error;
    }
  };
  return Object.assign(observed, inner, outer);
}

/** It deduplicates, like the inbox or the receiver beside it. */
function plainBeside({ destination }: Kind, { journal, pool }: Setting): Handle {
  const applied = new Set<string>();
  return async (event) => {
    const step: Step = stepOf(event as OutboxEvent);
    if (step.key === 'healthy' && journal.defers()) throw new DeferError(0);
    const isSql = destination === 'postgres' || destination === 'mysql';
    if ((isSql || destination === 'http') && applied.has(step.key)) return;
    applied.add(step.key);
    if (isSql) await insert(pool(destination), step);
    else journal.apply(step);
  };
}
