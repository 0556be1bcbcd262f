import type { Position } from '@strandline/core';
import { tableLabel, unreadTables } from '@strandline/source-kit';
import { readLogEnd } from '../catalog/binlog.js';
import { SqlTokens, type QualifiedName } from '../catalog/sql-tokens.js';
import { effectsOf } from '../catalog/statement-effects.js';
import { withSession } from '../connection/connection.js';
import type { LogPoint } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { scanStatements } from '../protocol/statement-scan.js';

/** Sorts after the name of every table. */
const LAST_TABLE = '\uFFFF';

/**
 * Raises a doubt for each table of `outboxes` that has gone since a start snapshot began, unless the snapshot has passed it. The catalog
 * no longer lists such a table, and the log has none of its earlier rows.
 *
 * @param start where the snapshot began
 */
export async function doubtDroppedTables(
  live: Omit<LiveLogOptions, 'start'>,
  start: LogPoint,
  watermark: Position,
  signal: AbortSignal,
): Promise<void> {
  const { outboxes, facts } = live;
  if (outboxes === null) return;
  const present = new Set(outboxes.present.map(({ table }) => table.label));
  // The log has every row of a table or database that was created later.
  const [created, gone] = [new Set<string>(), new Set<string>()];
  const note = (label: string, last: QualifiedName): void => {
    const isUnread = unreadTables([{ outbox: { idPrefix: `${tableLabel(last)}:` } }], watermark).length > 0;
    if (isUnread && !created.has(label) && !created.has(last.schema)) gone.add(label);
  };
  const statement = (text: string, database: string): void => {
    const tokens = new SqlTokens(text, database);
    if (tokens.accept('CREATE') && tokens.accept('DATABASE', 'SCHEMA') && !tokens.accept('IF'))
      created.add(tokens.name().name);
    for (const effect of effectsOf(text, database)) {
      if (effect.kind === 'dropDatabase' && outboxes.hasSchema(effect.schema))
        note(effect.schema, { schema: effect.schema, name: LAST_TABLE });
      if (!('target' in effect) || !outboxes.has(effect.target)) continue;
      const label = tableLabel(effect.target);
      if (effect.kind === 'create' && !effect.ifMissing) created.add(label);
      // An online schema change puts a copy in the table's place.
      if (effect.kind === 'drop' || (effect.kind === 'rename' && !present.has(label)))
        note(label, effect.target);
    }
  };
  const end = await withSession(live.connector, (sql) => readLogEnd(sql, facts));
  await scanStatements(live, { start: facts.gtids ? start : start.at, end: end.at, statement }, signal);
  for (const label of gone)
    live.onDoubt({
      name: `${label} dropped after ${start.executed || `${start.at.file}:${String(start.at.offset)}`}`,
      problem: `The start snapshot has not fully read ${label}, which was dropped or renamed. Its remaining rows will not be delivered.`,
      remedy: '',
    });
}
