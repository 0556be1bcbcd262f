import {
  advise,
  databaseOf,
  strandline,
  StrandlineError,
  type LogReaderRequest,
  type Source,
  type SourceDatabase,
} from '@strandline/core';
import { derivedPartOf, derivedScope, PipelineError, splitName } from '@strandline/delivery';
import type { StoredOffset, StoredOffsets } from './stored-offsets.js';

/*
 * The name of an offset is kept in its database, so after `drop database` only the offsets themselves can say which one was meant.
 * The database's name is not enough: with a URL of staging's server and production's database, that server also answers that there is
 * no such database. The offset must have been saved through this address or, if it is too old to record one, from this server.
 */

type Request = Omit<LogReaderRequest, 'from'>;

/** Every login may connect to these. */
const ALWAYS_THERE = { postgres: 'postgres', mysql: 'information_schema' } as const;

/**
 * The stored name of the pipeline's offset, if the server answers that its database does not exist. Null after any other answer or
 * none. Throws `PIPELINE_NO_OFFSET` unless exactly one offset can be meant.
 */
export async function offsetOfDroppedDatabase(
  source: Source,
  offsets: StoredOffsets,
  request: Request,
): Promise<string | null> {
  const database = databaseOf(source);
  const name = database?.settings().database ?? null;
  if (database === undefined || name === null || !(await isDropped(database, request))) return null;
  const namesakes = (await offsets.list()).filter(
    (one) => splitName(one.name).bare === request.pipeline && one.database === name,
  );
  const server = namesakes.some(({ address }) => address === null) ? await serverOf(database, request) : null;
  const isOfServer = (one: StoredOffset): boolean => {
    if (server === null) return false;
    const { scope } = splitName(one.name);
    return scope === ''
      ? `${server} `.startsWith(`${one.server ?? ''} `)
      : derivedPartOf(scope) === derivedScope({ server, name });
  };
  const [only, second] = namesakes.filter((one) =>
    one.address === null ? isOfServer(one) : one.address === database.address,
  );
  if (only !== undefined && second === undefined) return only.name;
  throw new PipelineError(
    'PIPELINE_NO_OFFSET',
    `The database ${name} does not exist, and the pipeline ${request.pipeline} has ${only === undefined ? 'no offset that was' : 'several offsets that were'} saved for it on this server. Nothing was changed.`,
    advise`Check the URL. To remove an offset by its name, find it with ${strandline('offsets', 'list')}, and give it to the command offsets remove.`,
  );
}

/** A MySQL user without a grant in the database is refused whether it exists or not, which is no such answer. */
function isDropped(database: SourceDatabase, request: Request): Promise<boolean> {
  return database.identify(request).then(
    () => false,
    (error: unknown) => error instanceof StrandlineError && String(error.code).endsWith('_DATABASE_MISSING'),
  );
}

/** `IdentifiedDatabase.server`, through another database. Null if that fails. */
async function serverOf(database: SourceDatabase, request: Request): Promise<string | null> {
  try {
    const url = database
      .settings()
      .url?.replace(/^([^/]*\/\/[^/]*\/)[^?]*/, `$1${ALWAYS_THERE[database.kind]}`);
    return url === undefined
      ? null
      : ((await databaseOf(database.at(url))?.identify(request))?.server ?? null);
  } catch (error) {
    if (error instanceof StrandlineError) return null;
    throw error;
  }
}
