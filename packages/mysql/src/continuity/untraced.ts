import type { LogDoubt } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { readExecutedBefore, readGtidVariable } from '../catalog/binlog.js';
import type { LogFiles } from '../catalog/log-files.js';
import { HIDDEN_CHANNELS } from '../catalog/replication.js';
import type { ServerFacts } from '../catalog/server.js';
import { REPAIR_ROWS } from '../config/remedies.js';
import { parseDomains, parseExecuted } from '../position/gtids.js';
import { pointAfter, type LogPosition } from '../position/position.js';
import { startsAnonymous } from './gtid-mode.js';
import type { Coverage } from './log-coverage.js';

/*
 * Doubts about transactions that a dump by GTID would pass, although the GTIDs continue the position.
 */

interface Subject {
  readonly sql: MysqlClient;
  readonly facts: ServerFacts;
  readonly files: LogFiles;
  readonly position: LogPosition;
}

/** The name of the doubt of `unreadFiles`. */
export const UNREAD_FILES = 'unread files';

/**
 * A file from a time with gtid_mode = OFF adds no GTID, and MariaDB can delete a domain once its files are purged. Such files look like
 * those of an idle server, so only the table can tell.
 */
export async function unreadFiles(subject: Subject): Promise<LogDoubt[]> {
  const { facts, files, position } = subject;
  const isOwn = position.server === facts.server;
  // Any other MariaDB server is compared with the table: see `isUnproven`.
  if (!facts.gtids || (!isOwn && facts.flavour === 'mariadb')) return [];
  const { at, executed } = pointAfter(position);
  const [oldest = ''] = files.names;
  // The rest of the position's own file has the same gtid_mode, and the next file lists its domains.
  const isUnread = isOwn
    ? fileNumber(oldest) > fileNumber(at.file) + 1
    : await passesFiles(subject, executed);
  if (!isUnread) return [];
  const cause = facts.flavour === 'mysql' ? 'from a time with gtid_mode = OFF' : 'of a deleted GTID domain';
  return [
    {
      name: UNREAD_FILES,
      occurrence: `${facts.server} ${oldest} ${at.file} ${executed}`,
      problem: `Binlog files that follow the position cannot be read, and may have had transactions ${cause}.`,
      remedy: REPAIR_ROWS,
    },
  ];
}

function fileNumber(file: string): number {
  return Number(file.slice(file.lastIndexOf('.') + 1));
}

/**
 * Whether another MySQL server lacks the file that the position is in, or continues without GTIDs after that file. A clone lacks it too,
 * although it has purged nothing: its donor may have written rows without GTIDs.
 */
async function passesFiles({ sql, facts, files: { names } }: Subject, executed: string): Promise<boolean> {
  let [low, high] = [0, names.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const before = await readExecutedBefore(sql, facts, names[middle] ?? '');
    if (parseExecuted('mysql', before).covers(executed)) high = middle;
    else low = middle + 1;
  }
  const later = names.slice(low).map((file) => ({ file, offset: 4 }));
  return low === 0 || startsAnonymous(sql, later);
}

/**
 * The transactions after the position that a MariaDB server has applied or skipped, and not logged. `DomainSequences` finds them only
 * at the next replicated transaction of their domain, which may never come while other domains go on.
 */
export async function unloggedDomains(
  { sql, facts, position }: Subject,
  { isReplica, filters, doubts }: Coverage,
): Promise<LogDoubt[]> {
  // Hidden channels are a doubt of their own.
  if (facts.flavour === 'mysql' || position.server !== facts.server || doubts.includes(HIDDEN_CHANNELS))
    return [];
  // A replica logs a transaction before it counts it as applied, so the order of these queries matters.
  const applied = parseDomains(await readGtidVariable(sql, 'gtid_slave_pos'));
  if (applied.length === 0) return [];
  const logged = parseDomains(await readGtidVariable(sql, 'gtid_binlog_state'));
  if (isReplica && new Set([...applied, ...logged].map(({ domain }) => domain)).size === 1) return [];
  const read = parseDomains(pointAfter(position).executed);
  const unlogged = applied.filter(({ domain, origin, sequence }) => {
    const own = read.find((gtid) => gtid.domain === domain);
    // A promoted server keeps the domains of the backup that it was seeded from, and a repair's position lacks them.
    if (own === undefined ? !isReplica : own.sequence >= sequence) return false;
    return !logged.some(
      (gtid) => gtid.domain === domain && gtid.origin === origin && gtid.sequence >= sequence,
    );
  });
  if (unlogged.length === 0) return [];
  const gtids = unlogged.map(({ text }) => text).join();
  const problem = `This server has replicated transactions up to ${gtids} without logging them, and they may have inserted outbox rows.`;
  if (!isReplica) return [{ name: 'unlogged transactions', occurrence: gtids, problem, remedy: REPAIR_ROWS }];
  // A replica's table lacks the rows that it has skipped, so it proves nothing. A filter is accepted as in the dump.
  const name = `skipped transactions of ${facts.server} ${filters === '' ? gtids : filters}`;
  return [{ name, problem, remedy: 'Connect the pipeline to the primary.' }];
}
