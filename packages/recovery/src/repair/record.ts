import type { IdListStore } from '@strandline/core';
import { PagedList } from '../ledger/ledger.js';
import { LAST_REPAIR, type RepairRecord } from '../ledger/records.js';

/**
 * Records an automatic repair for the status. It is called before the offset moves, so that the next owner finds the
 * record. A second attempt at the same gap keeps the number of the first.
 */
export async function writeRepairRecord(
  lists: IdListStore,
  pipeline: string,
  repair: Omit<RepairRecord, 'number' | 'at'>,
): Promise<void> {
  const record = new PagedList(lists, pipeline, LAST_REPAIR);
  const last = await record.readNote();
  const number = last?.after === repair.after ? last.number : (last?.number ?? 0) + 1;
  await record.writeNote({ number, at: new Date().toISOString(), ...repair });
}
