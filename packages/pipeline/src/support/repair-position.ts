import { SNAPSHOT_PREFIX, type Offset, type Position } from '@strandline/core';

/**
 * A row of a repair, as `snapshot:["repair","<plan>","<row>","<log position>"]`. Sources and stores already know that a
 * snapshot position is not in the log, and that it holds pruning back.
 */
export interface RepairPosition {
  /** Names the stored list of ids. */
  readonly plan: string;
  /** 1-based index in that list; 0 before the first row. */
  readonly row: number;
  /** The log continues after this position. */
  readonly log: Position;
}

const PATTERN = /^snapshot:\["repair","([\da-f]{16})","(\d+)",(".*")\]$/s;

export function repairPosition({ plan, row, log }: RepairPosition): Position {
  return SNAPSHOT_PREFIX + JSON.stringify(['repair', plan, String(row), log]);
}

/** Null for any other position. */
export function parseRepairPosition(position: Position): RepairPosition | null {
  const [, plan, row, log] = PATTERN.exec(position) ?? [];
  if (plan === undefined || log === undefined) return null;
  return { plan, row: Number(row), log: JSON.parse(log) as Position };
}

/** The offset without its rows of a repair. A completed range can begin in the repair and end in the log. */
export function inLog(offset: Offset): Offset {
  const repair = parseRepairPosition(offset.watermark);
  if (repair === null) return offset;
  const completed = offset.completed
    .filter(({ last }) => parseRepairPosition(last) === null && last !== repair.log)
    .map((range) => (parseRepairPosition(range.first) === null ? range : { ...range, first: repair.log }));
  return { ...offset, watermark: repair.log, completed };
}
