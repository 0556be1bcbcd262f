import { createApi } from '../../../packages/admin/src/api/api.js';
import type { ApiDependencies } from '../../../packages/admin/src/api/route-helpers.js';
import { code, page, requireNone, table } from './markdown.js';

const INTRODUCTION = `
\`strandline run --admin ADDRESS\` serves this API under \`/api/v1\`, beside the console, \`/metrics\`, \`/livez\`, \`/readyz\` and \`/healthz\`.
\`/api/v1/openapi.json\` describes every field. \`/api/v1/live\` sends the list of pipelines once a second as server-sent events, to at most
50 clients.

## Access

- The API and console need the token in \`STRANDLINE_ADMIN_TOKEN\`, on loopback too. If it is not set, \`run\` generates one on a terminal, and otherwise does
  not serve them. It must be printable ASCII without spaces. Send it as \`Authorization: Bearer <token>\`, or as
  \`Strandline-Token: <token>\` if your own login uses that header.
- \`STRANDLINE_WAIT_TOKEN\` sets a second token, valid only for \`GET /wait\`.
- There is no TLS: use a proxy on untrusted networks.
- Cross-site browser requests are rejected, even with a token, and changes must be sent as JSON. \`--admin-read-only\` rejects every change.
- Health checks and \`/metrics\` are exempt. They contain no keys or payloads. Metrics name groups, unless \`logKeys\` hides names.

## Several processes

A pipeline's \`state\`, \`health\` and \`look\` are those of the process that answers. Unless that is the only owner, \`report.look\` has the figures of the whole
pipeline. \`report\` and \`rootCauses\` come from the owners' reports, and \`report\` is null if there is none.

To reach the owner through a load balancer, send \`Strandline-If-Owner: <pipeline>\`, and repeat the request
while the status is 204: any other process does nothing. It also closes the connection, so that a balancer that chooses by connection
chooses again.

## Audit log

Every requested change goes to \`/audit\` and the log, with the unverified name in \`by\`, the client address and the outcome. Rejected
requests go only to the log, at most once per error code every ten seconds. The dry run of a retry, skip or discard is not recorded.

## Errors and limits

An error has [\`code\`](errors.md), \`problem\` and \`remedy\`, and may have [\`commands\` and \`causeCode\`](problems.md), as may a problem, a key's advice, a finding and a replay's error. Status 409 means that the current state prevents the request, as when another
process owns the pipeline. Try again after 429 or 503.

A body may have 1 MiB, and that of a replay or rebuild 32 MiB. A read times out after 15 seconds, a change after 30, and \`/doctor\` after 60. A change that timed out may still
take effect, so check \`/audit\` before repeating it.

Only the payload routes and the export return payloads. Responses abbreviate keys above 256 characters, and requests accept the abbreviation. A replay's
\`state\` says whether it ran to its end. If it did, also check \`complete\`, \`omissions\`, \`warnings\`, \`passedOver\` and \`heldKeys\`.
`;

const PIPELINE = '/pipelines/{pipeline}';

interface Schema {
  readonly properties?: Record<string, Schema>;
  readonly required?: string[];
  readonly enum?: string[];
}

interface Operation {
  readonly summary?: string;
  readonly parameters?: { name: string; in: string; required?: boolean; schema?: Schema }[];
  readonly requestBody?: { content: Record<string, { schema: Schema }> };
  readonly responses: Record<string, { description: string } | undefined>;
}

export async function adminApiPage(): Promise<string> {
  // Describing the routes calls none of them.
  const response = await createApi({} as ApiDependencies, false).request('/openapi.json');
  const { paths } = (await response.json()) as { paths: Record<string, Record<string, Operation>> };
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => ({ path, method, operation })),
  );
  requireNone(
    'Write a summary for',
    routes.filter(({ operation }) => !operation.summary).map(({ path }) => path),
  );
  const rows = routes.map(({ path, method, operation }) => [
    code(`${method.toUpperCase()} ${path.replace(`${PIPELINE}/`, '…/')}`),
    operation.summary ?? '',
    inputsOf(operation),
    operation.responses['200']?.description ?? '',
  ]);
  return page(
    'The admin API',
    INTRODUCTION,
    '## Routes',
    `\`…\` stands for ${code(PIPELINE)}. Required inputs are bold. Every \`POST\` also takes \`by\`.`,
    table(['Route', 'Purpose', 'Query or body', 'Response'], rows),
  );
}

function inputsOf({ parameters = [], requestBody }: Operation): string {
  const body = requestBody?.content['application/json']?.schema;
  const fields = Object.entries(body?.properties ?? {})
    .filter(([name]) => name !== 'by')
    .map(([name, schema]) => ({ name, schema, required: body?.required?.includes(name) }));
  return [...parameters.filter((parameter) => parameter.in === 'query'), ...fields]
    .map(({ name, required, schema }) => {
      const values = schema?.enum === undefined ? '' : ` (${schema.enum.join(', ')})`;
      return (required ? `**${code(name)}**` : code(name)) + values;
    })
    .join(', ');
}
