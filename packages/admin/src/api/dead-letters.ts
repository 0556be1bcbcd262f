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
import { holdsAmong } from './holds.js';
import { jsonLines } from './json-lines.js';
import {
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
export const ID_PATTERN = /^\d{1,18}$/;

export const age = z.number('must be milliseconds or a duration such as 10m').min(0).max(MAX_AGE);
export const AGE = {
  description: 'Minimum time since it was stored: milliseconds, or a duration such as 10m',
};

const tag = 'letters';
export const filter = {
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
      const [letters, counts, { held }] = await Promise.all([
        summariesOf(
          (page) => deadLetters.list(criteria, page),
          { after, limit },
          (one) => viewOf(pipeline, one),
        ),
        deadLetters.counts(),
        pipeline.control.controls(),
      ]);
      const isHeld = holdsAmong(held);
      return { letters: letters.map((one) => ({ ...one, held: isHeld(one.event.key) })), counts };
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

export function deadLettersOf(
  { deadLetters }: Pick<Pipeline, 'deadLetters'>,
  group?: string,
): DeadLetterClient {
  if (deadLetters !== null && group !== undefined && deadLetters.groupOf === undefined)
    throw new AdminError('ADMIN_REQUEST', 'The pipeline has no groups.', 'Select the dead letters by key.');
  if (deadLetters !== null) return deadLetters;
  throw new AdminError(
    'ADMIN_NOT_FOUND',
    'The pipeline has no dead-letter store.',
    'Add deadLetters to the config.',
  );
}

export function viewOf(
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
