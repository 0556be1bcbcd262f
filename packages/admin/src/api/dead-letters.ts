import { millisecondsOf, redactedFailure, type DeadLetter } from '@strandline/core';
import { summariesOf, type DeadLetterClient, type Pipeline } from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import { addChange, keyText, addRead, z, type Api, type ApiDependencies } from './route-helpers.js';
import { deadLetterCountsSchema, deadLetterSchema, payloadSchema } from './schemas.js';

const STATES = ['waiting', 'handled', 'skipped', 'discarded'] as const;
/** Payloads are truncated to this many characters. */
const MAX_PAYLOAD_LENGTH = 16 * 1_024;
/** About thirty years, in milliseconds. Databases cannot represent much older timestamps. */
const MAX_AGE = 1e12;
const ID_PATTERN = /^\d{1,18}$/;

const age = z.number('must be milliseconds or a duration such as 10m').min(0).max(MAX_AGE);
const AGE = { description: 'Minimum time since it was stored: milliseconds, or a duration such as 10m' };

const tag = 'letters';
const filter = {
  key: keyText.optional(),
  type: z.string().max(1_024).optional(),
  /** A substring of the error's name, code or message. */
  error: z.string().max(1_024).optional(),
  state: z.enum(STATES).optional(),
};
const letter = {
  letter: z
    .string()
    .regex(/^\d{1,20}$/)
    .openapi({ param: { name: 'letter', in: 'path' } }),
};

export function addDeadLetters(api: Api, deps: ApiDependencies): void {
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
      if (all !== true && Object.keys(criteria).length === 0) throw emptyFilter();
      return { keys: await deadLettersOf(pipeline).retry(criteria) };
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
      return { skipped: skipped === null ? null : viewOf(skipped) };
    },
  });
  addChange(api, deps, {
    path: '/letters/discard',
    tag,
    summary: 'Discard all dead letters of a key, and release the key',
    action: 'letters.discard',
    body: { key: keyText },
    response: z.object({ discarded: z.number() }),
    description: 'The number discarded',
    run: async (pipeline, { key }) => ({ discarded: await deadLettersOf(pipeline).discard(key) }),
  });
}

function addReads(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/letters',
    tag,
    summary: 'List dead letters, oldest first',
    query: {
      ...filter,
      olderThan: z
        .string()
        .transform((text) => (Number.isNaN(Number(text)) ? millisecondsOf(text) : Number(text)))
        .pipe(age)
        .optional()
        .openapi(AGE),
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
      const deadLetters = deadLettersOf(pipeline);
      const [letters, counts] = await Promise.all([
        summariesOf((page) => deadLetters.list(criteria, page), { after, limit }, viewOf),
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
    run: async (pipeline, { letter: id }) => viewOf(await findDeadLetter(pipeline, id)),
  });
  addRead(api, deps, {
    path: '/letters/{letter}/payload',
    tag,
    summary: 'Get the payload of a dead letter',
    pathParams: letter,
    response: payloadSchema,
    description: 'The payload text, truncated if long',
    run: async (pipeline, { letter: id }) => {
      const { payloadText } = (await findDeadLetter(pipeline, id)).event;
      const text = payloadText?.slice(0, MAX_PAYLOAD_LENGTH) ?? null;
      const length = payloadText?.length ?? 0;
      return { text, length, cut: (text?.length ?? 0) < length };
    },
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

function deadLettersOf({ deadLetters }: Pick<Pipeline, 'deadLetters'>): DeadLetterClient {
  if (deadLetters !== null) return deadLetters;
  throw new AdminError(
    'ADMIN_NOT_FOUND',
    'The pipeline has no dead-letter store.',
    'Add deadLetters to definePipeline({ … }).',
  );
}

function emptyFilter(): Error {
  return new AdminError(
    'ADMIN_REQUEST',
    'The request does not select any dead letters.',
    'Send key, type, error, state or olderThan, or {"all": true}.',
  );
}

function viewOf({ event, failure, ...rest }: DeadLetter): z.infer<typeof deadLetterSchema> {
  const { id, key, type, position, table, transaction } = event;
  return {
    ...rest,
    event: { id, key, type, position, table, committedAt: transaction.commitTime },
    failure: failure === null ? null : redactedFailure(failure),
  };
}
