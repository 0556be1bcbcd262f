import { createRoute, z, type OpenAPIHono } from '@hono/zod-openapi';
import type { Finding, Logger } from '@strandline/core';
import { firstResolved, type Pipeline, shortKey } from '@strandline/pipeline';
import type { Context } from 'hono';
import { withDeadline } from '@strandline/core/timing';
import { audited } from './audited.js';
import type { AuditLog } from '../audit/audit-log.js';
import { AdminError } from '../errors.js';
import type { PipelineHealth } from '../health/verdict.js';
import type { SampleHistory } from '../live/history.js';
import type { Reports } from '../live/reports.js';
import { problemSchema } from './problem.js';

/** Milliseconds. Longer than the timeouts of the stores and sources, so that their more specific errors come first. */
const READ_TIMEOUT = 15_000;
/** Milliseconds. A change may also have to wait for a handler and for the dead-letter table. */
const CHANGE_TIMEOUT = 30_000;

export interface ApiDependencies {
  readonly pipelines: readonly Pipeline[];
  readonly health: (pipeline: Pipeline) => PipelineHealth;
  readonly history: Pick<SampleHistory, 'of'>;
  readonly reports: Reports;
  readonly audit: AuditLog;
  readonly log: Logger;
  /** Runs the checks of `strandline doctor`. Null if the server was started without them. */
  readonly examine: ((pipeline: Pipeline) => Promise<readonly Finding[]>) | null;
}

export type Api = OpenAPIHono;

/** The operator's name, which is recorded with the action. It is not verified. */
const by = z.string().min(1).max(100).optional();
export const note = z.string().max(500).optional();
export const since = z
  .string()
  .max(100)
  .optional()
  .describe('The at of the pause or hold that is meant. Another one stays');
export const keyText = z.string().min(1).max(65_536);
export const positionText = z.string().min(1).max(65_536);
const NO_FIELDS = {};
export const pipelineParams = z.object({
  pipeline: z.string().openapi({ param: { name: 'pipeline', in: 'path' } }),
});

type PipelineParams = z.infer<typeof pipelineParams>;
type Defined<T> = { [K in keyof T]: Exclude<T[K], undefined> };
type Input<Shape extends z.ZodRawShape> = Defined<z.infer<z.ZodObject<Shape>>>;
/** Lets a route return read-only data. */
type DeepReadonly<T> = T extends readonly (infer E)[]
  ? readonly DeepReadonly<E>[]
  : T extends object
    ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
    : T;

interface RouteBase<T extends z.ZodType> {
  /** Relative to `/pipelines/{pipeline}`. */
  readonly path: string;
  readonly tag: string;
  readonly summary: string;
  readonly response: T;
  readonly description: string;
}

interface ReadRoute<
  Query extends z.ZodRawShape,
  Params extends z.ZodRawShape,
  T extends z.ZodType,
> extends RouteBase<T> {
  readonly query?: Query;
  /** Path parameters other than the pipeline's name. */
  readonly pathParams?: Params;
  /** In milliseconds. */
  readonly timeout?: number;
  readonly run: (
    pipeline: Pipeline,
    input: Input<Query> & Input<Params>,
  ) => Promise<DeepReadonly<z.infer<T>>> | DeepReadonly<z.infer<T>>;
}

/** A POST route of one pipeline. Its operator, arguments and outcome are audited. */
interface ChangeRoute<Body extends z.ZodRawShape, T extends z.ZodType> extends RouteBase<T> {
  /** The name in the audit log, such as `key.park` or `letters.discard`. */
  readonly action: string;
  /** The fields of the request body, other than `by`. */
  readonly body: Body;
  /** `run` understands an abbreviated key itself, even one that this process cannot resolve. */
  readonly takesAbbreviation?: true;
  /** With `dryRun`, the route only returns a plan. */
  readonly isPlanned?: true;
  /** What the audit log records of the request. By default, all of it. */
  readonly about?: (input: Input<Body>) => Readonly<Record<string, unknown>>;
  /** @param by the operator's name */
  readonly run: (pipeline: Pipeline, input: Input<Body>, by: string) => Promise<DeepReadonly<z.infer<T>>>;
}

/** Registers a GET route, with pipeline lookup and a timeout. */
export function addRead<
  T extends z.ZodType,
  Query extends z.ZodRawShape = typeof NO_FIELDS,
  Params extends z.ZodRawShape = typeof NO_FIELDS,
>(
  api: Api,
  deps: ApiDependencies,
  { query, pathParams, timeout, run, ...route }: ReadRoute<Query, Params, T>,
): void {
  const params =
    pathParams === undefined ? pipelineParams : z.object({ ...pipelineParams.shape, ...pathParams });
  const request = query === undefined ? { params } : { params, query: z.object(query) };
  add(api, createRoute({ ...common(route), method: 'get', request }), async (context) => {
    const { pipeline: name, ...otherParams } = validated(context, 'param') as PipelineParams;
    const pipeline = pipelineNamed(deps, name);
    const input = { ...(query === undefined ? {} : validated(context, 'query')), ...otherParams };
    const read = async (): Promise<unknown> =>
      run(pipeline, (await withFullKey(pipeline, defined(input))) as Input<Query> & Input<Params>);
    return withShortKeys(await withTimeout(timeout ?? READ_TIMEOUT, read()), input);
  });
}

/** Registers a GET route about a key in all pipelines. Its path is relative to the API. */
export function addReadOfAll<T extends z.ZodType, Query extends z.ZodRawShape>(
  api: Api,
  { pipelines }: ApiDependencies,
  {
    query,
    run,
    ...route
  }: RouteBase<T> & {
    readonly query: Query;
    readonly run: (pipelines: readonly Pipeline[], input: Input<Query>) => Promise<DeepReadonly<z.infer<T>>>;
  },
): void {
  const request = { query: z.object(query) };
  add(api, createRoute({ ...common(route), path: route.path, method: 'get', request }), async (context) => {
    const input = defined(validated(context, 'query'));
    const read = async (): Promise<unknown> =>
      run(pipelines, (await firstResolved(pipelines.map((one) => withFullKey(one, input)))) as Input<Query>);
    return withShortKeys(await withTimeout(READ_TIMEOUT, read()), input);
  });
}

/** Registers a POST route, with pipeline lookup, auditing and a timeout. */
export function addChange<T extends z.ZodType, Body extends z.ZodRawShape>(
  api: Api,
  deps: ApiDependencies,
  { action, body, run, takesAbbreviation, ...route }: ChangeRoute<Body, T>,
): void {
  const content = { 'application/json': { schema: z.strictObject({ ...body, by }) } };
  const request = { params: pipelineParams, body: { required: true, content } };
  add(api, createRoute({ ...common(route), method: 'post', request }), async (context) => {
    const pipeline = pipelineNamed(deps, (validated(context, 'param') as PipelineParams).pipeline);
    const { by: operator, ...input } = defined(validated(context, 'json') as { by?: string });
    const act = async (name: string): Promise<unknown> =>
      run(pipeline, (takesAbbreviation ? input : await withFullKey(pipeline, input)) as Input<Body>, name);
    // The audit log lists changes, and would show a plan as if it had been carried out.
    const done =
      route.isPlanned === true && 'dryRun' in input && input.dryRun === true
        ? act(operator ?? '')
        : audited(
            deps,
            context,
            { action, pipeline, by: operator, about: route.about?.(input as Input<Body>) ?? input },
            act,
          );
    return withShortKeys(await withTimeout(CHANGE_TIMEOUT, done), input);
  });
}

/** The OpenAPI responses of a route: 200 with a JSON body, or a `Problem`. */
export function jsonResponses<T extends z.ZodType>(
  schema: T,
  description: string,
): {
  readonly 200: {
    readonly description: string;
    readonly content: { readonly 'application/json': { readonly schema: T } };
  };
  readonly default: {
    readonly description: string;
    readonly content: { readonly 'application/json': { readonly schema: typeof problemSchema } };
  };
} {
  return {
    200: { description, content: { 'application/json': { schema } } },
    default: { description: 'An error', content: { 'application/json': { schema: problemSchema } } },
  };
}

export { createRoute, z };

function common<T extends z.ZodType>({ path, tag, summary, response, description }: RouteBase<T>) {
  return {
    path: `/pipelines/{pipeline}${path}`,
    tags: [tag],
    summary,
    responses: jsonResponses(response, description),
  };
}

/**
 * The compiler cannot infer the types of a route that is assembled at run time. `addRead` and `addChange` check them
 * instead.
 */
function add(
  api: Api,
  route: Parameters<Api['openapi']>[0],
  respond: (context: Context) => Promise<unknown>,
): void {
  const handler = async (context: Context): Promise<Response> =>
    context.json((await respond(context)) as object, 200);
  api.openapi(route, handler as never);
}

/** Returns the parameters, query or body, as validated by the route's schema. */
function validated(context: Context, where: 'param' | 'query' | 'json'): object {
  return context.req.valid(where as never);
}

/** Throws `ADMIN_NOT_FOUND`. */
export function pipelineNamed({ pipelines }: Pick<ApiDependencies, 'pipelines'>, name: string): Pipeline {
  const found = pipelines.find((pipeline) => pipeline.name === name);
  if (found !== undefined) return found;
  throw new AdminError(
    'ADMIN_NOT_FOUND',
    'This process has no pipeline with that name.',
    `Use one of: ${pipelines.map((pipeline) => pipeline.name).join(', ')}.`,
  );
}

export function defined<T extends object>(input: T): Defined<T> {
  return Object.fromEntries(Object.entries(input).filter(([, value]) => value !== undefined)) as Defined<T>;
}

/** Throws `ADMIN_LATE` after `timeout`, so that an operator is not left waiting. The work is not cancelled. */
function withTimeout<T>(timeout: number, response: Promise<T>): Promise<T> {
  return withDeadline(timeout, response, () => timedOut(timeout));
}

function timedOut(timeout: number): Error {
  return new AdminError(
    'ADMIN_LATE',
    `The request timed out after ${String(timeout / 1_000)} s. A requested change may still take effect.`,
    'Check /healthz for unreachable servers. Before repeating a change, check its outcome in /api/v1/audit.',
    { transient: true },
  );
}

/**
 * Abbreviates very long keys in every field named `key` or `keys`. The key that the request names is echoed in full.
 */
function withShortKeys(response: unknown, input: object): unknown {
  const given = 'key' in input ? input.key : null;
  const shorten = (value: unknown, isKey: boolean): unknown => {
    if (typeof value === 'string') return isKey && value !== given ? shortKey(value) : value;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item: unknown) => shorten(item, isKey));
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [name, shorten(field, name === 'key' || name === 'keys')]),
    );
  };
  return shorten(response, false);
}

/** Expands an abbreviated `key` in a request. Throws `PIPELINE_KEY_UNKNOWN`. */
export async function withFullKey<T extends object>(pipeline: Pipeline, input: T): Promise<T> {
  if (!('key' in input) || typeof input.key !== 'string') return input;
  return { ...input, key: await pipeline.resolveKey(input.key) };
}
