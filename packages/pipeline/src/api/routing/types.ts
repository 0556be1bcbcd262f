import type { StandardSchemaV1 } from '@standard-schema/spec';
import type { HandlerContext, OutboxEvent } from '@strandline/core';

/** An event whose type is known and whose payload is the output of that type's schema. */
export interface TypedEvent<Payload = unknown, Type extends string = string> extends OutboxEvent {
  readonly type: Type;
  readonly payload: Payload;
}

type PayloadOf<Schema> = Schema extends StandardSchemaV1 ? StandardSchemaV1.InferOutput<Schema> : unknown;

/** @typeParam Before the arguments that precede the event: none, or an inbox's transaction */
type RouteHandler<Before extends readonly unknown[], Event> = (
  ...args: [...Before, event: Event, ctx: HandlerContext]
) => unknown;

/** For each event type, a Standard Schema of its payload and a handler; or only a handler, which gets the payload unchecked. */
export type Routes<Schemas, Before extends readonly unknown[] = []> = {
  readonly [Type in keyof Schemas]:
    | {
        readonly schema: Schemas[Type] & StandardSchemaV1;
        readonly handle: RouteHandler<Before, TypedEvent<PayloadOf<Schemas[Type]>, Type & string>>;
      }
    | RouteHandler<Before, TypedEvent<unknown, Type & string>>;
};

/** For every type of a map of schemas, a handler or `'ignore'`. */
export type CompleteRoutes<Schemas, Before extends readonly unknown[] = []> = {
  readonly [Type in keyof Schemas]-?:
    | 'ignore'
    | RouteHandler<Before, TypedEvent<PayloadOf<Schemas[Type]>, Type & string>>;
};

export interface SchemaMap<Schemas, Before extends readonly unknown[] = []> extends RouteOptions<Before> {
  /** The Standard Schema of each event type, as `insertEvent` takes them. Every type then needs a route, or `'ignore'`. */
  readonly schemas: Schemas & Readonly<Record<string, StandardSchemaV1>>;
}

export interface RouteOptions<Before extends readonly unknown[] = []> {
  /**
   * The policy for an event whose type has no route, or that has no type. `fail`: it fails permanently with
   * `EVENT_TYPE`. `ignore`: it is settled. A function handles it.
   */
  readonly unknown: 'fail' | 'ignore' | RouteHandler<Before, OutboxEvent>;
}

/** A handler of single events and of batches. */
export type Router<Before extends readonly unknown[] = []> = (
  ...args: [...Before, input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext]
) => Promise<void>;
