import type { IdListStore, Position } from '@strandline/core';

/** The latest automatic repair of a pipeline. */
export interface RepairRecord {
  /** Counts the automatic repairs of all processes, from 1. */
  readonly number: number;
  /** ISO 8601. */
  readonly at: string;
  /** The code of the error that triggered it. */
  readonly code: string;
  /** The rows that it delivers from the table. */
  readonly rows: number;
  /** The watermark at which the gap began. */
  readonly after: Position;
}

const NOTE = 'repairs';

export async function readRepairRecord(lists: IdListStore, pipeline: string): Promise<RepairRecord | null> {
  const note = (await lists.notes(pipeline)).get(NOTE);
  return note === undefined ? null : (JSON.parse(note) as RepairRecord);
}

/** Called before the offset moves, so that the next owner finds it. A second attempt at one gap keeps its number. */
export async function writeRepairRecord(
  lists: IdListStore,
  pipeline: string,
  repair: Omit<RepairRecord, 'number' | 'at'>,
): Promise<void> {
  const last = await readRepairRecord(lists, pipeline);
  const number = last?.after === repair.after ? last.number : (last?.number ?? 0) + 1;
  await lists.setNote(pipeline, NOTE, JSON.stringify({ number, at: new Date().toISOString(), ...repair }));
}
