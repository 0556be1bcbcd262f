import {
  advise,
  AS_ADMINISTRATOR,
  gapRemedy,
  gapWaysOf,
  droppedOrCopied,
  strandline,
  type OpenRequest,
  type Remedy,
} from '@strandline/core';
import { findRecreated } from '../catalog/dropped-outbox.js';
import { PostgresSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import type { SessionRequest } from '../continuity/session-request.js';

const SET_UP = advise`run ${strandline('setup')}, ${AS_ADMINISTRATOR}, which brings back the grants and the publication. Then`;
const REPAIR = advise`run ${strandline('verify', '--repair')}, which delivers the missing rows.`;

/**
 * Finds the cause behind the error of a start or a stream. A schema that was dropped and created again, for example, first shows as a missing
 * privilege or an empty publication, whose own remedies would lead the user from one error to the next.
 */
export async function explainRefusal(
  error: unknown,
  { connector }: SessionRequest,
  open: Pick<OpenRequest, 'pipeline' | 'load' | 'signal'>,
): Promise<unknown> {
  if (!(error instanceof PostgresSourceError) || error.transient || open.signal.aborted) return error;
  const { code, message, remedy, position, cause } = error;
  if (!/^PG_(PRIVILEGE|TABLE_MISSING|PUBLICATION_|SLOT_MISSING)/.test(code)) return error;
  const recreated = await open
    .load()
    .then((saved) => saved && withSession(connector, (sql) => findRecreated(sql, saved.identity)))
    .catch(() => null);
  if (recreated === null) return error;
  const ways = gapWaysOf(error);
  // A migration may have published the new table without granting it.
  const isSetUp = ways !== undefined && recreated.isReadable;
  const around = (steps: Remedy): Remedy =>
    droppedOrCopied(open.pipeline, isSetUp ? steps : advise`${SET_UP} ${steps}`);
  return new PostgresSourceError(
    code,
    `${message.replace(remedy, '')}The outbox's ${recreated.what} was dropped and created again.`,
    ways === undefined ? around(REPAIR) : gapRemedy({ reread: ways.reread, around }),
    { position, cause },
  );
}
