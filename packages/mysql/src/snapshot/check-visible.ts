import { warning } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { findHiddenTables } from '../catalog/hidden-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';

/**
 * Throws `MYSQL_PRIVILEGE` if the snapshot would probably skip tables that are hidden from the user. A user with a grant
 * for each tenant cannot know whether there are others, and gets a warning.
 */
export async function checkTablesVisible(
  sql: MysqlClient,
  { outboxes, facts, warnOnce }: Pick<LiveLogOptions, 'outboxes' | 'facts' | 'warnOnce'>,
): Promise<void> {
  const hidden = outboxes && (await findHiddenTables(sql, facts, outboxes));
  if (hidden === null) return;
  const problem = `The start snapshot may miss tables. ${hidden.problem}`;
  if (hidden.isLikely) throw new MysqlSourceError('MYSQL_PRIVILEGE', problem, `Run: ${hidden.remedy}`);
  warnOnce(problem, warning('MYSQL_PRIVILEGE', `Run: ${hidden.remedy}`));
}
