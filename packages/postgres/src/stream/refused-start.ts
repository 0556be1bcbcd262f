import {
  advise,
  AS_ADMINISTRATOR,
  gapRemedy,
  gapWaysOf,
  droppedOrCopied,
  remedyOf,
  strandline,
  type OpenRequest,
  type Remedy,
} from '@strandline/core';
import { findRecreated } from '../catalog/dropped-outbox.js';
import { PostgresSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import type { SessionRequest } from '../continuity/session-request.js';

const RESTORED = advise`run ${strandline('setup')}, ${AS_ADMINISTRATOR}, which brings back the grants and the publication. Then run ${strandline('verify', '--repair')}, which delivers the missing rows.`;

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
  const around = (steps: Remedy): Remedy => droppedOrCopied(open.pipeline, steps);
  const own = { ...remedyOf(error), remedy: remedy.charAt(0).toLowerCase() + remedy.slice(1) };
  return new PostgresSourceError(
    code,
    `${message.replace(remedy, '')}The outbox's ${recreated} was dropped and created again.`,
    ways === undefined
      ? around(recreated === 'schema' ? RESTORED : own)
      : gapRemedy({ reread: ways.reread, around }),
    { position, cause },
  );
}
