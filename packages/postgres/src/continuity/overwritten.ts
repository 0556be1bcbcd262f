import type { Position } from '@strandline/core';
import { postgresLiteral, quoteName } from '@strandline/sql';
import { readSlot } from '../catalog/slot.js';
import { readListedSlots, withheldBy } from '../catalog/standbys.js';
import { withoutTimeout } from '../connection/connection.js';
import { formatLsn, maxLsn, type Lsn } from '../position/lsn.js';
import { parsePosition } from '../position/position.js';
import type { SlotAccess } from './checkpoint.js';
import type { SessionRequest } from './session-request.js';
import { withSlotCopies } from './slot-copies.js';

/** The slot through which the log was read, and its confirmed LSN. */
export interface SlotProbe extends SlotAccess {
  readonly confirmed: Lsn;
}

/**
 * A restored server writes new transactions at LSNs that were already read, and may have passed the offset by now. Its
 * slot was restored too, so it shows them: one committed after the read, or the last event's transaction is gone.
 */
export async function wasOverwritten(
  { connector, publication, dryRun = false }: SessionRequest,
  { confirmed, ...access }: SlotProbe,
  { read, lastEvent, latest }: { readonly read: Lsn; readonly lastEvent: Position; readonly latest: bigint },
): Promise<boolean> {
  if (confirmed >= read) return false;
  const last = parsePosition(lastEvent);
  const expected = last.kind === 'log' && last.ordinal > 0 ? last.lsn : 0n;
  return withSlotCopies(connector, access.signal, async (sql, copy) => {
    // Decoding the slot itself locks it, and waits for the standbys. A copy does neither, but needs a free slot.
    const inPlace =
      access.role === 'owner' && !dryRun && withheldBy(await readListedSlots(sql)) === undefined;
    const name = inPlace ? access.slot : await copy(access.slot, 'pgoutput');
    // A Begin message is 'B', the commit LSN and the commit time, both big-endian.
    // A message outside a transaction is 'M', a zero flag and its end, which is one byte after its position.
    const { rows } = await sql.query<{ newer: boolean | null; found: boolean | null }>(
      withoutTimeout(`
        select bool_or(get_byte(data, 0) = ascii('B') and substr(data, 2, 8) < int8send(${String(read)})
                       and substr(data, 10, 8) > int8send(${String(latest)})) as newer,
               bool_or(substr(data, 1, 9) = 'B' || int8send(${String(expected)})
                       or substr(data, 1, 10) = 'M' || decode('00', 'hex') || int8send(${String(expected + 1n)})) as found
        from pg_logical_slot_peek_binary_changes(${postgresLiteral(name)}, '${formatLsn(read)}', null, 'proto_version', '1',
          'publication_names', ${postgresLiteral(quoteName(publication))}, 'messages', 'true')`),
    );
    if (rows[0]?.newer === true) return true;
    if (rows[0]?.found === true) return false;
    const slot = await readSlot(sql, name);
    return slot !== null && maxLsn(slot.confirmed, confirmed) <= expected;
  });
}
