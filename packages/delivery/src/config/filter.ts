import { types } from 'node:util';
import {
  callRecordOf,
  copyEvent,
  isUndeliverable,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { ofType } from '@strandline/core/schemas';
import { z } from 'zod';
import type { CallOrigin } from '../support/call-origin.js';
import { PipelineError } from '../support/errors.js';
import type { Mistakes } from './mistakes.js';
import { TypeList } from './type-list.js';

/** Selects the events that a pipeline handles: a synchronous function, or a list of event types. */
export type FilterOption = ((event: OutboxEvent) => boolean) | { readonly types: readonly string[] };

/** Limits what a filter can read of an event. */
type View = (event: OutboxEvent) => OutboxEvent;
type Predicate = (event: OutboxEvent, view: View, origin: CallOrigin, mistakes: Mistakes) => unknown;
type Handle = (input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext) => unknown;

export const filterSchema: z.ZodType<Predicate> = z
  .union(
    [
      ofType<(event: OutboxEvent) => unknown>(
        (value) => typeof value === 'function' && !types.isAsyncFunction(value),
      ),
      z.strictObject({ types: z.array(z.string()).min(1, 'must name at least one event type') }),
    ],
    'must be a synchronous function or { types: [ … ] }',
  )
  .transform((given): Predicate => {
    if (typeof given === 'function')
      return (event, view, origin) => origin.run(() => given(view(copyEvent(event))));
    const wanted = new Set<string | null>(given.types);
    const list = new TypeList('filter.types', given.types);
    return (event, view, _, mistakes) => {
      const { type } = view(event);
      if (wanted.has(type)) return true;
      const error = list.errorFor(type, mistakes);
      if (error !== null) throw error;
      return false;
    };
  });

/**
 * Applies `filter` at two points. `rejects` runs as the log is read, so a filtered event does not occupy the window and
 * never counts as a successful call. `guard` runs before the handler, for the events that are undecided: dead letters,
 * and events for which the filter threw. A throw there is an ordinary handler failure, which is retried and stops only
 * its own key.
 */
export class PipelineFilter {
  readonly #predicate: Predicate;
  readonly #origin: CallOrigin;
  readonly #mistakes: Mistakes;
  readonly #accepted = new WeakSet<OutboxEvent>();

  constructor(predicate: Predicate, origin: CallOrigin, mistakes: Mistakes) {
    this.#mistakes = mistakes;
    this.#origin = origin;
    this.#predicate = predicate;
  }

  /** Never throws. An undeliverable event is rejected only on account of its table, or of a type that could be read. */
  rejects(event: OutboxEvent): boolean {
    try {
      return !this.#accepts(event);
    } catch {
      return false;
    }
  }

  hasAccepted(event: OutboxEvent): boolean {
    return this.#accepted.has(event);
  }

  /** Wraps a handler of single events or of batches, so that it sees only accepted events. */
  guard<Handler>(handler: Handler): Handler {
    const handle = handler as Handle;
    const guarded: Handle = (input, ctx) => {
      if ('key' in input) return this.#passes(input, ctx) ? handle(input, ctx) : undefined;
      const events = input.filter((event) => this.#passes(event, ctx));
      return events.length > 0 ? handle(events, ctx) : undefined;
    };
    return guarded as Handler;
  }

  #passes(event: OutboxEvent, ctx: HandlerContext): boolean {
    const isAccepted = this.#accepts(event);
    if (!isAccepted) callRecordOf(ctx)?.markIgnored(event);
    return isAccepted;
  }

  #accepts(event: OutboxEvent): boolean {
    if (this.#accepted.has(event)) return true;
    const view = isUndeliverable(event) ? reliablePartOf : whole;
    const result = this.#predicate(event, view, this.#origin, this.#mistakes);
    if (result === true) this.#accepted.add(event);
    if (typeof result === 'boolean') return result;
    // The promise is not awaited, so its rejection would end the process.
    if (result instanceof Promise) result.catch(() => undefined);
    // A forgotten `return` must not discard every event.
    throw new PipelineError(
      'PIPELINE_FILTER',
      `The filter returned ${result instanceof Promise ? 'a promise' : `a value of type ${typeof result}`} instead of a boolean.`,
      'Make the filter return true or false, then retry the event.',
    );
  }
}

function whole(event: OutboxEvent): OutboxEvent {
  return event;
}

/** A view that throws for each field that may be wrong or incomplete. */
function reliablePartOf(event: OutboxEvent): OutboxEvent {
  return new Proxy(event, {
    get(_, name): unknown {
      if (name === 'table' || (name === 'type' && event.type !== null)) return event[name];
      throw new Error('the row is undeliverable');
    },
  });
}
