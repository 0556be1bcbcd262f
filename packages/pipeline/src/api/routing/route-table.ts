import type { StandardSchemaV1 } from '@standard-schema/spec';
import {
  callRecordOf,
  ignoreCheckOf,
  recordOf,
  routeCheckOf,
  routerKindOf,
  type HandlerContext,
  type HandlerParts,
  type OutboxEvent,
  type RouteCheck,
} from '@strandline/core';
import { checked, markAsUsers, succeeded, notePayloadSource, unwrapped } from '@strandline/core/mistakes';
import { TypeList, validated } from '@strandline/delivery';
import { describeIssues } from '@strandline/outbox';
import { ofType } from '@strandline/core/schemas';
import { z } from 'zod';
import { invalidPayload, unknownType } from './errors.js';

/** A route's handler, whose arguments the public types have checked. */
export type Target = ((...args: readonly unknown[]) => unknown) & HandlerParts;

interface Route {
  readonly schema?: StandardSchemaV1 | undefined;
  readonly handle: Target | 'ignore';
}

const target = ofType<Target>((value) => typeof value === 'function', 'must be a function');

const standardSchema = z.custom<StandardSchemaV1>(
  (value) => typeof (value as Partial<StandardSchemaV1> | null)?.['~standard']?.validate === 'function',
  'must be a Standard Schema, such as a zod or valibot schema',
);

const schema = z
  .strictObject({
    routes: z.record(
      z.string(),
      z.union(
        [
          target.transform((handle): Route => ({ handle })),
          z.literal('ignore').transform((handle): Route => ({ handle })),
          z.strictObject({ schema: standardSchema, handle: target }),
        ],
        'must be a function, or { schema, handle } with a Standard Schema such as a zod or valibot schema',
      ),
    ),
    unknown: z.union([z.enum(['fail', 'ignore']), target], "must be 'fail', 'ignore' or a function"),
    schemas: z.record(z.string(), standardSchema).optional(),
  })
  .superRefine(({ routes, schemas }, ctx) => {
    if (schemas === undefined) return;
    const refuse = (type: string, message: string): void => {
      ctx.addIssue({ code: 'custom', path: ['routes', type], message });
    };
    for (const type of Object.keys(schemas))
      if (!Object.hasOwn(routes, type))
        refuse(type, "must be a function or 'ignore', because schemas has this type");
    for (const [type, route] of Object.entries(routes))
      if (!Object.hasOwn(schemas, type) || route.schema !== undefined)
        refuse(type, 'must have its schema in schemas');
  });

/** Finds an event's handler and validates its payload. */
export class RouteTable {
  /** A map, so that a type such as `constructor` finds nothing. */
  readonly #routes: ReadonlyMap<string | null, Route>;
  readonly #unknown: 'fail' | 'ignore' | Target;
  /** Each handler once, with the function that calls it. */
  readonly #calls = new Map<Target, Target>();
  readonly #types: TypeList;

  /** Throws `PIPELINE_CONFIG`. */
  constructor(subject: 'route' | 'routeEffect', routes: unknown, options: object) {
    const remedy = `Correct the arguments of ${subject}(routes, { unknown }).`;
    const parsed = validated(schema, { ...options, routes }, subject, 'PIPELINE_CONFIG', remedy);
    this.#routes = new Map(
      Object.entries(parsed.routes).map(([type, route]) => [
        type,
        { schema: parsed.schemas?.[type], ...route },
      ]),
    );
    this.#unknown = parsed.unknown;
    const handled = Object.entries(parsed.routes).filter(([, { handle }]) => handle !== 'ignore');
    this.#types = new TypeList(
      `${subject}()`,
      handled.map(([type]) => type),
    );
    for (const handle of [...Object.values(parsed.routes).map((route) => route.handle), parsed.unknown])
      if (typeof handle === 'function') this.#calls.set(handle, checked(handle, subject === 'route' ? 0 : 1));
  }

  get targets(): readonly Target[] {
    return [...this.#calls.keys()];
  }

  /** Where the event's type leads. */
  targetOf({ type }: OutboxEvent): Target | 'ignore' | 'fail' {
    return this.#routes.get(type)?.handle ?? this.#unknown;
  }

  /** Also follows the event into a route that is a router or an inbox. */
  readonly ignores = (event: OutboxEvent): boolean => {
    const handle = this.targetOf(event);
    return typeof handle === 'function' ? ignoreCheckOf(handle)?.(event) === true : handle === 'ignore';
  };

  /** Null if it refuses no event, so that a rebuild need not read its events twice. */
  get check(): RouteCheck | null {
    const hasSchema = [...this.#routes.values()].some((route) => route.schema !== undefined);
    return hasSchema || this.#unknown === 'fail' || this.targets.some(routeCheckOf) ? this.#check : null;
  }

  /** Follows `dispatch`, also into a route that is a router or an inbox. */
  readonly #check: RouteCheck = async (event) => {
    const route = this.#routes.get(event.type);
    const handle = route?.handle ?? this.#unknown;
    if (typeof handle !== 'function') return handle === 'fail' ? 'it has no route' : null;
    const result = route?.schema && (await route.schema['~standard'].validate(event.payload));
    if (result?.issues !== undefined) return describeIssues(event.payload, result.issues);
    return routeCheckOf(handle)?.(result === undefined ? event : withPayload(event, result.value)) ?? null;
  };

  /** False for an event that is ignored, which is recorded on the context. */
  accepts(event: OutboxEvent, ctx: HandlerContext): boolean {
    if (this.targetOf(event) !== 'ignore') return true;
    // It fails in `dispatch`, where that stops only its own key of a batch.
    if (this.#missOf(event, ctx) !== null) return true;
    callRecordOf(ctx)?.markIgnored(event);
    return false;
  }

  /**
   * Calls the handler of an accepted event. Rejects with an `InvalidEventError`, and with whatever the validator or the
   * handler throws.
   */
  async dispatch(
    event: OutboxEvent,
    ctx: HandlerContext,
    call: (target: Target, event: OutboxEvent) => unknown,
  ): Promise<void> {
    const route = this.#routes.get(event.type);
    const handle = route?.handle ?? this.#unknown;
    const miss = this.#missOf(event, ctx);
    if (miss !== null) throw miss;
    if (typeof handle !== 'function') throw unknownType(event);
    try {
      const result = route?.schema && (await route.schema['~standard'].validate(event.payload));
      if (result?.issues !== undefined) throw invalidPayload(event, result.issues);
      const typed = result === undefined ? event : withPayload(event, result.value);
      const checkedHandle = this.#calls.get(handle) ?? handle;
      await succeeded(() => call(checkedHandle, typed), ctx, { input: event, endsCall: false });
    } catch (error) {
      throw unwrapped(handle) === undefined ? markAsUsers(error) : error;
    }
    // A router reports for itself whether it has handled the event.
    if (routerKindOf(handle) === undefined) callRecordOf(ctx)?.markHandled(event);
  }

  /** The error for an event that a route was meant to match. With `unknown: 'fail'` it fails anyway. A function may ignore it too. */
  #missOf({ type }: OutboxEvent, ctx: HandlerContext): Error | null {
    if (this.#unknown === 'fail' || this.#routes.has(type)) return null;
    return this.#types.errorFor(type, callRecordOf(ctx)?.mistakes);
  }
}

/** A copy, so that a retry validates the original payload and not the result of a transformation. */
function withPayload(event: OutboxEvent, payload: unknown): OutboxEvent {
  const typed = {
    ...recordOf(event),
    payload,
    get headers(): OutboxEvent['headers'] {
      return event.headers;
    },
  };
  notePayloadSource(typed, event);
  return typed;
}
