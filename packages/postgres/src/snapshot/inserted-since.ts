import { IdSet, type Ids } from '@strandline/source-kit';
import { postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { pickRows, withoutTimeout } from '../connection/connection.js';
import { Decoder, type DecoderOptions } from '../protocol/decoder.js';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn } from '../position/lsn.js';
import { flushedEnd } from '../catalog/wal.js';
import { snapshotRemedy } from '../config/remedies.js';

/** Messages in one fetch. Large ones too must arrive within the query timeout. */
const FETCH = 200;

/**
 * Returns the ids of the committed outbox rows that the slot will deliver. It peeks at the slot and consumes nothing. A
 * resumed snapshot needs them: a row version that the original snapshot did not see was either inserted since, and the
 * log delivers it, or updated since, and the log does not.
 *
 * The session must already be in the new snapshot. Throws `PG_SNAPSHOT_STALE` if there are too many ids to keep.
 */
export async function insertedSince(
  sql: pg.Client,
  slot: string,
  publication: string,
  options: DecoderOptions,
  ids = new IdSet(),
): Promise<Ids> {
  const decoder = new Decoder(
    options,
    {
      event: (event) => {
        if (!ids.add(event.id)) throw tooMany(slot);
      },
      passed: () => undefined,
    },
    { lsn: 0n, ordinal: 0 },
  );
  const upTo = await flushedEnd(sql);
  const peek =
    `pg_logical_slot_peek_binary_changes(${postgresLiteral(slot)}, ${postgresLiteral(formatLsn(upTo))}, null, ` +
    `'proto_version', '1', 'publication_names', ${postgresLiteral(quoteName(publication))})`;
  await sql.query(`declare strandline_peek no scroll cursor for select encode(data, 'hex') from ${peek}`);
  const fetch = `fetch ${String(FETCH)} from strandline_peek`;
  const decode = ([hex]: (string | null)[]): void => {
    decoder.decode(Buffer.from(hex ?? '', 'hex'));
  };
  // The first fetch decodes the whole range of WAL.
  let { count } = await pickRows(sql, withoutTimeout(fetch), decode);
  while (count > 0) ({ count } = await pickRows(sql, { text: fetch }, decode));
  await sql.query('close strandline_peek');
  return ids;
}

function tooMany(slot: string): Error {
  return new PostgresSourceError(
    'PG_SNAPSHOT_STALE',
    `Cannot resume the start snapshot of the slot ${slot}: too many rows were inserted since it began.`,
    snapshotRemedy(slot),
  );
}
