/*
 * What the options of a source require of the server. A start enforces these rules, `doctor` checks them, and `init` and `setup` plan
 * by them, so that none of them demands what another waives.
 */
import type { SourceDemands } from '@strandline/core';

type Start = 'now' | 'earliest' | 'snapshot';

/** With `metadata: 'minimal'` the column names come from the catalog instead of the binlog. */
export function needsSetting(name: string, { metadata = 'full' }: SourceDemands): boolean {
  return name !== 'binlog_row_metadata' || metadata === 'full';
}

/** Whether a start without an offset lists the prepared XA transactions. `earliest` reads their rows from the binlog anyway. */
export function checksXa(start: Start, { undecidedXa = 'refuse' }: SourceDemands): boolean {
  return start !== 'earliest' && undecidedXa === 'refuse';
}

/** Whether a start without an offset locks the outbox. MariaDB reports the binlog position of a snapshot without a lock. */
export function locksTables(start: Start, flavour: 'mysql' | 'mariadb'): boolean {
  return start === 'snapshot' && flavour === 'mysql';
}

/** Whether a start without an offset must write its record to `strandline_starts`. `start` overrides `firstStart`. */
export function recordsStart({
  start = null,
  firstStart,
}: Pick<SourceDemands, 'start'> & { readonly firstStart?: Start | undefined }): boolean {
  return start === null && firstStart !== undefined;
}
