import { StrandlineError } from '@strandline/core';
import { codeOf } from '@strandline/sql';
import { PostgresSourceError } from '../config/errors.js';
import { slotLost, slotMissing } from '../catalog/slot.js';
import { REPAIR, snapshotRemedy } from '../config/remedies.js';

export const RECONNECTING = 'lost the connection to Postgres; reconnecting';

/** Explains a permanent error with which the server refused the stream. */
export function streamError(error: unknown, slot: string, publication: string): Error {
  if (error instanceof StrandlineError) return error;
  const message = error instanceof Error ? error.message : String(error);
  switch (codeOf(error)) {
    // undefined_object: the slot is missing, or the publication did not exist at that LSN
    case '42704':
      if (message.includes('publication')) {
        return new PostgresSourceError(
          'PG_PUBLICATION_MISSING',
          `The publication ${publication} did not exist yet at the slot's position in the WAL (${message}).`,
          `The server cannot decode log from a time when the publication did not exist. ${REPAIR} ${snapshotRemedy(slot)}`,
          { cause: error },
        );
      }
      return slotMissing(slot, ` (${message})`, error);
    // object_not_in_prerequisite_state and undefined_file: invalidated, or its log was removed
    case '55000':
    case '58P01':
      return slotLost(slot, message, error);
    case '42501':
      return new PostgresSourceError(
        'PG_PRIVILEGE',
        `Postgres denied read access (${message}).`,
        "Grant the privilege named above. start: 'snapshot' needs select on the " +
          'outbox table, and bypassrls or a policy if it has row-level security. `strandline doctor` prints the statements.',
        { cause: error },
      );
    default:
      return new PostgresSourceError(
        'PG_STREAM',
        `The server refused to stream from the slot ${slot} (${message}).`,
        "Check the server's log at this time for the cause.",
        { cause: error },
      );
  }
}
