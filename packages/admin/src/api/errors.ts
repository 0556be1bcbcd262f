import { change, look, z, type Api, type ApiParts } from './parts.js';
import { errorGroupsSchema } from './schemas.js';

const tag = 'keys';

export function addErrors(api: Api, parts: ApiParts): void {
  look(api, parts, {
    path: '/errors',
    tag,
    summary: 'Failing and parked keys, grouped by error',
    answer: errorGroupsSchema,
    described: 'The largest groups first',
    run: (pipeline) => pipeline.errors(),
  });
  change(api, parts, {
    path: '/retry-all',
    tag,
    summary: 'Retry all parked, halted and backing-off keys',
    action: 'pipeline.retry-all',
    body: {},
    answer: z.object({ parked: z.number(), live: z.number(), complete: z.boolean() }),
    described: 'The number of keys retried',
    run: (pipeline) => pipeline.retryAll(),
  });
}
