import {
  advise,
  databaseOf,
  givingUp,
  schemaOf,
  strandline,
  StrandlineError,
  type PipelineResource,
  type RemedyLike,
  type Source,
  type SourceDatabase,
} from '@strandline/core';
import { PipelineError, type PipelineInternals } from '@strandline/pipeline';
import { SILENT_LOG } from './context.js';

const PUBLICATION = 'publication ';

/** A source that reads the user's outbox under a throwaway name. */
export interface ThrowawaySource {
  readonly source: Source;
  /** Drops its slot, and the publication if it has created one. */
  remove(): Promise<void>;
}

/**
 * Throws `PIPELINE_IDENTITY` if the real pipeline has run in the database. A test there would handle each new event a second time.
 *
 * @param url in place of the source's own
 */
export async function throwawaySource(
  options: PipelineInternals['options'],
  configured: SourceDatabase,
  name: string,
  url: string | undefined,
): Promise<ThrowawaySource> {
  const real = url === undefined ? (options.source as Source) : configured.at(url);
  const database = databaseOf(real) ?? configured;
  const foreign = database.settings().foreignTable ?? null;
  if (foreign !== null)
    throw inUse(
      `The config reads ${foreign}, whichever database its URL names.`,
      'Name the table without its database.',
    );
  const found = await resourcesOf(real, options.name).catch((error: unknown) => {
    const isRunning =
      error instanceof StrandlineError && /_(SLOT_IN_USE|LOCK_HELD)$/.test(String(error.code));
    throw isRunning
      ? inUse(
          `The pipeline ${options.name} is running in this database.`,
          'If this is the test database, stop that pipeline.',
        )
      : error;
  });
  const publication = found.find((one) => one.name.startsWith(PUBLICATION));
  if (found.some((one) => one !== publication) || (await hasCheckpoint(options, database)))
    throw inUse(
      `The pipeline ${options.name} has run in this database.`,
      givingUp(
        advise`If this is the test database, clear it with ${strandline('setup', '--reset', '--pipeline', options.name)}.`,
        'the undelivered events and dead letters that the pipeline has there',
      ),
    );
  // The role of `setup` may not create a publication.
  const source = database.throwaway(publication?.name.slice(PUBLICATION.length) ?? null);
  return {
    source,
    async remove() {
      for (const one of await resourcesOf(source, name))
        if (one.name !== publication?.name) await one.remove();
    },
  };
}

async function resourcesOf(source: Source, pipeline: string): Promise<readonly PipelineResource[]> {
  const request = {
    pipeline,
    identities: [],
    others: [],
    signal: new AbortController().signal,
    log: SILENT_LOG,
  };
  return (await source.resources?.(request))?.resources ?? [];
}

/** A copy of production has no slot, but it has this. */
async function hasCheckpoint(
  { name, deadLetters }: PipelineInternals['options'],
  database: SourceDatabase,
): Promise<boolean> {
  const store = database.store(deadLetters && schemaOf(deadLetters) === null ? 'application' : 'own');
  try {
    return ((await store.checkpoints?.load(name)) ?? null) !== null;
  } finally {
    await store.close();
  }
}

function inUse(problem: string, advice: RemedyLike): Error {
  return new PipelineError(
    'PIPELINE_IDENTITY',
    `${problem} testPipeline needs a database that only tests use.`,
    advise`Pass that database's URL as the option url. ${advice}`,
  );
}
