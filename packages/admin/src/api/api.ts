import { OpenAPIHono } from '@hono/zod-openapi';
import type { Logger } from '@strandline/core';
import type { ErrorHandler } from 'hono';
import { AdminError } from '../errors.js';
import { addBookmarks } from './bookmarks.js';
import { addErrorGroups, addKeys } from './keys.js';
import { addKeyEvents } from './key-events.js';
import { addDeadLetters } from './dead-letters.js';
import { invalidRequest } from './invalid-request.js';
import { addLetterActions } from './letter-actions.js';
import { type Api, type ApiDependencies, jsonResponses, createRoute, z } from './route-helpers.js';
import { addPipelines } from './pipelines.js';
import { isUnexpected, problemOf, type Problem } from './problem.js';
import { addReplays } from './replays.js';
import { auditSchema } from './schemas.js';
import { addWait } from './wait.js';

/** The version of the API, not of the package. It increases with breaking changes. */
const VERSION = '1.0.0';

/** The routes below `/api/v1`, and `/api/v1/openapi.json`, which describes them. */
export function createApi(deps: ApiDependencies, readOnly: boolean): Api {
  const api = new OpenAPIHono({
    defaultHook: (result) => {
      if (!result.success) throw invalidRequest(result.error.issues);
    },
  });
  api.onError(errorHandler(deps.log));
  addPipelines(api, deps, readOnly);
  addKeys(api, deps);
  addKeyEvents(api, deps);
  addWait(api, deps);
  addErrorGroups(api, deps);
  addDeadLetters(api, deps);
  addLetterActions(api, deps);
  addBookmarks(api, deps);
  addReplays(api, deps);
  addAudit(api, deps);
  api.openAPIRegistry.registerComponent('securitySchemes', 'token', { type: 'http', scheme: 'bearer' });
  api.openAPIRegistry.registerComponent('securitySchemes', 'tokenHeader', {
    type: 'apiKey',
    in: 'header',
    name: 'Strandline-Token',
  });
  api.doc31('/openapi.json', {
    openapi: '3.1.0',
    info: {
      title: 'Strandline',
      version: VERSION,
      description: 'Inspect and control the pipelines of a running Strandline process.',
    },
    servers: [{ url: '/api/v1' }],
    security: [{ token: [] }, { tokenHeader: [] }],
  });
  return api;
}

/** Responds to an error with a `Problem`, and logs the error if it is unexpected. */
export function errorHandler(log: Logger): ErrorHandler {
  return (error, context) => {
    const { status, problem } = problemOf(error, context.req.param('pipeline'));
    if (isUnexpected(problem)) log.error({ err: error }, 'admin request failed');
    return context.json(problem, status);
  };
}

export function routeNotFound(hasApi: boolean): Problem {
  const remedy = hasApi
    ? 'See /api/v1/openapi.json.'
    : 'To enable the console and API, set STRANDLINE_ADMIN_TOKEN and restart the process.';
  return problemOf(new AdminError('ADMIN_NOT_FOUND', 'No such route.', remedy)).problem;
}

const auditRoute = createRoute({
  method: 'get',
  path: '/audit',
  tags: ['audit'],
  summary: 'List the last 1,000 changes made through this process',
  request: { query: z.object({ limit: z.coerce.number().int().min(1).max(1_000).optional() }) },
  responses: jsonResponses(z.object({ entries: z.array(auditSchema) }), 'Newest first'),
});

function addAudit(api: Api, { audit }: ApiDependencies): void {
  api.openapi(auditRoute, (context) => {
    const entries = audit
      .last(context.req.valid('query').limit ?? 100)
      .map((entry) => ({ ...entry, about: { ...entry.about } }));
    return context.json({ entries }, 200);
  });
}
