import type { Logger, SourceIdentity } from '@strandline/core';
import { savedPatterns } from '@strandline/source-kit';
import type { MatchedTables } from '../catalog/matched-tables.js';
import type { MysqlConfig } from '../config/config.js';
import { mysqlError } from '../config/errors.js';
import { RowMapper } from '../protocol/row-mapper.js';

/**
 * Checks the entries that were added to `outboxes` since the offset was saved, so that a typing error is refused. The
 * tables of the other entries may have been dropped, or be in the middle of a migration.
 */
export function checkNewEntries(
  { set, present }: MatchedTables,
  saved: SourceIdentity,
  { config, log }: { readonly config: MysqlConfig; readonly log: Logger },
): void {
  const known = new Set(savedPatterns(saved).map(({ text }) => text));
  for (const { text, table } of set.unmatched(present.map((one) => one.table))) {
    if (table !== null && !known.has(text)) {
      throw mysqlError(
        'MYSQL_TABLE_MISSING',
        `There is no table ${text}, or this user may not see it.`,
        'Create it, grant select on it, or correct its name in outboxes.',
      );
    }
    log.warn({ table: text }, 'no table matches this entry of outboxes');
  }
  for (const { table, outbox } of present) {
    const isNew = !known.has(set.entryOf(table)?.pattern.text ?? '');
    if (isNew) new RowMapper(outbox, table.label, table.columns, config.nullKey, table.charsets);
  }
}
