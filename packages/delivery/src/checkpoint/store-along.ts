import {
  advise,
  AS_ADMINISTRATOR,
  databaseOf,
  parseIdentity,
  strandline,
  type Remedy,
  type SourceIdentity,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { recordsOf } from '../support/progress.js';

/**
 * The steps for a database that has moved or was renamed without its SQL store. They name both places, because the operator has to
 * copy the store with the database's own tools.
 *
 * @param former the identity of the pipeline's offset for the former database
 * @param neighbours the pipelines that have already run with this database's store. Two stores cannot be merged: their ids overlap.
 */
export function bringStoreAlong(
  { source, environment }: Pick<PipelineConfig, 'source'> & Partial<Pick<PipelineConfig, 'environment'>>,
  former: SourceIdentity,
  neighbours: readonly string[] = [],
): Remedy {
  const repair = strandline('verify', '--repair');
  const database = databaseOf(source);
  const here = database?.settings().database ?? null;
  if (environment?.isStoreImplied !== true || database?.storeSchema === undefined || here === null)
    return advise`bring the SQL store along: copy its tables to where deadLetters leads, or correct that option. Then run ${strandline('setup')} for the grants, ${AS_ADMINISTRATOR}, and ${repair}.`;
  const { urlDatabase, ownerAddress } = recordsOf(former);
  const name = urlDatabase ?? parseIdentity(former).database ?? here;
  const at = ownerAddress === undefined ? 'on the former server' : `at ${ownerAddress}`;
  const copy =
    database.kind === 'postgres'
      ? `the schema ${database.storeSchema(here)} here with a dump of that schema from the database ${name} ${at}, including its owners and grants`
      : `the database ${database.storeSchema(here)} here with a dump of the database ${database.storeSchema(name)} ${at}`;
  const before =
    neighbours.length === 0
      ? ''
      : `stop ${neighbours.join(' and ')} once no dead letter waits, because all that is stored here will be discarded. The next start says how to go on. Then `;
  // No set-up follows: the role has just logged in here, and MySQL keeps the grants on a database that is dropped and created again.
  return advise`${before}bring the SQL store along: replace ${copy}. Then run ${repair}. docs/runbooks/major-upgrade.md has the commands for the dump.`;
}
