import type { MysqlClient } from '@strandline/sql';
import { findHiddenTables } from '../catalog/hidden-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';

/**
 * Throws `MYSQL_PRIVILEGE` if the snapshot would probably skip tables that are hidden from the user. A user with a grant
 * for each tenant cannot know whether there are others, which is a doubt.
 */
export async function checkTablesVisible(
  sql: MysqlClient,
  { outboxes, facts, onDoubt }: Pick<LiveLogOptions, 'outboxes' | 'facts' | 'onDoubt'>,
): Promise<void> {
  const hidden = outboxes && (await findHiddenTables(sql, facts, outboxes));
  if (hidden === null) return;
  const problem = `The start snapshot may miss tables. ${hidden.problem}`;
  if (hidden.isLikely) throw new MysqlSourceError('MYSQL_PRIVILEGE', problem, `Run: ${hidden.remedy}`);
  // The name is the text that `verify` reports, so that one acceptance covers both.
  onDoubt({ name: `${hidden.problem} Run: ${hidden.remedy}`, problem, remedy: `Run: ${hidden.remedy}` });
}
