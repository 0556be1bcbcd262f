import type { Logger } from '@strandline/core';
import { GroupingLog } from '../telemetry/grouping-log.js';
import { decodeThrown } from './wire/thrown.js';
import { LEVELS, type LogMessage } from './messages.js';

/** A bit for each enabled level. All are set if the logger has no `isLevelEnabled`. */
export function wantedLevels(log: Logger): number {
  let wanted = 0;
  for (const [bit, level] of LEVELS.entries()) if (log.isLevelEnabled?.(level) !== false) wanted |= 1 << bit;
  return wanted;
}

export function writeLine(log: Logger, { level, fields, errors, message }: LogMessage): void {
  const restored = Object.entries(errors).map(([name, text]) => [name, decodeThrown(text)] as const);
  const target = log instanceof GroupingLog ? log.ungrouped : log;
  target[level]({ ...fields, ...Object.fromEntries(restored) }, message);
}
