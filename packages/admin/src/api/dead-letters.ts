import { millisecondsOf, redactedFailure, type DeadLetter } from '@strandline/core';
import {
  letterRecord,
  payloadViewOf,
  shortKey,
  summariesOf,
  type DeadLetterClient,
  type Pipeline,
} from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import { jsonLines } from './json-lines.js';
import {
  addChange,
  keyText,
  addRead,
  createRoute,
  defined,
  pipelineNamed,
  pipelineParams,
  withFullKey,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';
import { deadLetterCountsSchema, deadLetterSchema, payloadSchema } from './schemas.js';

const STATES = ['waiting', 'handled', 'skipped', 'discarded'] as const;
/** About thirty years, in milliseconds. Databases cannot represent much older timestamps. */
const MAX_AGE = 1e12;
const ID_PATTERN = /^\d{1,18}$/;

const age = z.number('must be milliseconds or a duration such as 10m').min(0).max(MAX_AGE);
const AGE = { description: 'Minimum time since it was stored: milliseconds, or a duration such as 10m' };

const tag = 'letters';
const filter = {
  key: keyText.optional(),
  group: z.string().max(65_536).optional(),
  type: z.string().max(1_024).optional(),
  /** A substring of the error's name, code or message. */
  error: z.string().max(1_024).optional(),
  state: z.enum(STATES).optional(),
};
const queryFilter = {
  ...filter,
  olderThan: z
    .string()
    .transform((text) => (Number.isNaN(Number(text)) ? millisecondsOf(text) : Number(text)))
    .pipe(age)
    .optional()
    .openapi(AGE),
};
const letter = {
  letter: z
    .string()
    .regex(/^\d{1,20}$/)
    .openapi({ param: { name: 'letter', in: 'path' } }),
};

export function addDeadLetters(api: Api, deps: ApiDependencies): void {
  addExport(api, deps);
  addReads(api, deps);
  addChange(api, deps, {
    path: '/letters/retry',
    tag,
    summary: 'Retry the keys of the matching dead letters',
    action: 'letters.retry',
    body: {
      ...filter,
      olderThan: z
        .union([age, z.string().transform(millisecondsOf).pipe(age)])
        .optional()
        .openapi(AGE),
      all: z.literal(true).optional(),
    },
    response: z.object({ keys: z.array(z.string()) }),
    description: 'The keys that will be retried',
    run: async (pipeline, { all, ...criteria }) => {
      if (all !== true && Object.keys(criteria).length === 0)
        throw emptyFilter('Send key, group, type, error, state or olderThan, or {"all": true}.');
      return { keys: await deadLettersOf(pipeline, criteria.group).retry(criteria) };
    },
  });
  addChange(api, deps, {
    path: '/letters/skip',
    tag,
    summary: 'Skip the first dead letter of a key, and release the key',
    action: 'letters.skip',
    body: {
      key: keyText,
      letter: z.string().regex(ID_PATTERN).optional().openapi({
        description: 'The expected first dead letter. If another is first by now, nothing is skipped',
      }),
    },
    response: z.object({ skipped: deadLetterSchema.nullable() }),
    description: 'The skipped dead letter, or null if none was waiting',
    run: async (pipeline, { key, letter: expected }) => {
      const skipped = await deadLettersOf(pipeline).skip(key, expected);
      if (skipped === null && expected !== undefined) throw notFirst();
      return { skipped: skipped === null ? null : viewOf(pipeline, skipped) };
    },
  });
  addChange(api, deps, {
    path: '/letters/discard',
    tag,
    summary: 'Discard all dead letters of a key, of a group, or of a group in one key',
    action: 'letters.discard',
    body: { key: filter.key, group: filter.group },
    response: z.object({ discarded: z.number() }),
    description: 'The number discarded',
    run: async (pipeline, { key, group }) => {
      const deadLetters = deadLettersOf(pipeline, group);
      if (group !== undefined) return { discarded: (await deadLetters.discardGroup?.(group, key)) ?? 0 };
      if (key === undefined) throw emptyFilter('Send key, group or both.');
      return { discarded: await deadLetters.discard(key) };
    },
  });
}

function addExport(api: Api, deps: ApiDependencies): void {
  const route = createRoute({
    method: 'get',
    path: '/pipelines/{pipeline}/letters/export',
    tags: [tag],
    summary: 'Export whole dead letters, with their payloads; by default the waiting and skipped ones',
    request: { params: pipelineParams, query: z.object(queryFilter) },
    responses: { 200: { description: 'JSON lines, as strandline dead-letters export prints them' } },
  });
  api.openapi(route, async (context) => {
    const pipeline = pipelineNamed(deps, context.req.valid('param').pipeline);
    const criteria = await withFullKey(pipeline, defined(context.req.valid('query')));
    async function* records(): AsyncGenerator {
      for await (const one of deadLettersOf(pipeline, criteria.group).export(criteria))
        if (one.state === criteria.state || one.state === 'waiting' || one.state === 'skipped')
          yield letterRecord(one);
    }
    return jsonLines(records());
  });
}

function addReads(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/letters',
    tag,
    summary: 'List dead letters, oldest first',
    query: {
      ...queryFilter,
      after: z
        .string()
        .regex(ID_PATTERN)
        .optional()
        .openapi({ description: 'The last id of the previous page' }),
      limit: z.coerce.number().int().min(1).max(1_000).optional(),
    },
    response: z.object({ letters: z.array(deadLetterSchema), counts: deadLetterCountsSchema }),
    description: 'One page of dead letters',
    run: async (pipeline, { after = null, limit = 100, ...criteria }) => {
      const deadLetters = deadLettersOf(pipeline, criteria.group);
      const [letters, counts] = await Promise.all([
        summariesOf(
          (page) => deadLetters.list(criteria, page),
          { after, limit },
          (one) => viewOf(pipeline, one),
        ),
        deadLetters.counts(),
      ]);
      return { letters, counts };
    },
  });
  addRead(api, deps, {
    path: '/letters/{letter}',
    tag,
    summary: 'Get a dead letter',
    pathParams: letter,
    response: deadLetterSchema,
    description: 'The dead letter, without its payload',
    run: async (pipeline, { letter: id }) => viewOf(pipeline, await findDeadLetter(pipeline, id)),
  });
  addRead(api, deps, {
    path: '/letters/{letter}/payload',
    tag,
    summary: 'Get the payload of a dead letter',
    pathParams: letter,
    response: payloadSchema,
    description: 'The payload text, truncated if long',
    run: async (pipeline, { letter: id }) => payloadViewOf((await findDeadLetter(pipeline, id)).event),
  });
}

async function findDeadLetter(pipeline: Pipeline, id: string): Promise<DeadLetter> {
  const found = await deadLettersOf(pipeline).show(id);
  if (found !== null) return found;
  throw new AdminError(
    'ADMIN_NOT_FOUND',
    'No dead letter has that id.',
    'It may have been handled and deleted. List the dead letters again.',
  );
}

function notFirst(): Error {
  return new AdminError(
    'ADMIN_NOT_FOUND',
    'That dead letter is no longer the first one waiting for its key. Nothing was skipped.',
    'List the dead letters of the key again, without other filters.',
  );
}

function deadLettersOf({ deadLetters }: Pick<Pipeline, 'deadLetters'>, group?: string): DeadLetterClient {
  if (deadLetters !== null && group !== undefined && deadLetters.groupOf === undefined)
    throw new AdminError('ADMIN_REQUEST', 'The pipeline has no groups.', 'Select the dead letters by key.');
  if (deadLetters !== null) return deadLetters;
  throw new AdminError(
    'ADMIN_NOT_FOUND',
    'The pipeline has no dead-letter store.',
    'Add deadLetters to the config.',
  );
}

function emptyFilter(remedy: string): Error {
  return new AdminError('ADMIN_REQUEST', 'The request does not select any dead letters.', remedy);
}

function viewOf(
  { deadLetters }: Pipeline,
  { event, failure, ...rest }: DeadLetter,
): z.infer<typeof deadLetterSchema> {
  const { id, key, type, position, table, transaction } = event;
  const group = deadLetters?.groupOf?.(event);
  return {
    ...rest,
    event: {
      id,
      key,
      type,
      position,
      table,
      committedAt: transaction.commitTime,
      ...(group !== undefined && { group: shortKey(group) }),
    },
    failure: failure === null ? null : redactedFailure(failure),
  };
}
