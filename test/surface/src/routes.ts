/** Routes that the OpenAPI document does not describe. */
const PLAIN_ROUTES = [
  '/',
  '/livez',
  '/readyz',
  '/healthz',
  '/metrics',
  '/api/v1/live',
  '/api/v1/openapi.json',
];

interface Schema {
  readonly $ref?: string;
  readonly properties?: Record<string, Schema>;
  readonly items?: Schema;
  readonly enum?: unknown[];
  readonly allOf?: Schema[];
  readonly anyOf?: Schema[];
  readonly oneOf?: Schema[];
}

interface Body {
  readonly content?: Record<string, { schema?: Schema }>;
}

interface Operation {
  readonly parameters?: { name: string; in: string; schema?: Schema }[];
  readonly requestBody?: Body;
  readonly responses: Record<string, Body>;
}

interface OpenApi {
  readonly paths: Record<string, Record<string, Operation>>;
  readonly components: { schemas: Record<string, Schema> };
}

/** The routes of a running admin server, with their query parameters, request fields and response fields. */
export async function routesOf(url: string, token: string): Promise<string[]> {
  const headers = { authorization: `Bearer ${token}` };
  const lines: string[] = [];
  for (const route of PLAIN_ROUTES) {
    const response = await fetch(new URL(route, url), { headers });
    await response.body?.cancel();
    if (response.status !== 404) lines.push(`GET ${route}`);
  }
  const api = (await (await fetch(new URL('/api/v1/openapi.json', url), { headers })).json()) as OpenApi;
  for (const [path, operations] of Object.entries(api.paths))
    for (const [method, operation] of Object.entries(operations))
      lines.push(
        ...describe(api, `${method.toUpperCase()} /api/v1${path.replaceAll(/\{\w+\}/g, '*')}`, operation),
      );
  return lines;
}

function* describe(api: OpenApi, route: string, operation: Operation): Generator<string> {
  yield route;
  for (const parameter of operation.parameters ?? [])
    if (parameter.in !== 'path')
      yield* fields(api, `${route} ${parameter.in}.${parameter.name}`, parameter.schema);
  const successes = Object.entries(operation.responses).filter(([status]) => status.startsWith('2'));
  for (const [name, body] of [['body', operation.requestBody] as const, ...successes])
    for (const { schema } of Object.values(body?.content ?? {}))
      yield* fields(api, `${route} ${name}`, schema);
}

function* fields(
  api: OpenApi,
  path: string,
  schema: Schema = {},
  ancestors: readonly Schema[] = [],
): Generator<string> {
  yield path;
  if (ancestors.includes(schema)) return;
  const below = (step: string, child?: Schema): Generator<string> =>
    fields(api, path + step, child, [...ancestors, schema]);
  if (schema.$ref) yield* below('', api.components.schemas[schema.$ref.replace(/.*\//, '')]);
  if (schema.items) yield* below('[]', schema.items);
  for (const value of schema.enum ?? []) yield `${path} = ${JSON.stringify(value)}`;
  for (const [name, child] of Object.entries(schema.properties ?? {})) yield* below(`.${name}`, child);
  for (const child of [schema.allOf, schema.anyOf, schema.oneOf].flatMap((list) => list ?? []))
    yield* below('', child);
}
