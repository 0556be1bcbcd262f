import { asSentence, joined, type SourceIdentity } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { readLogged } from '../catalog/binlog.js';
import { catchUp, type GaleraNode } from '../catalog/galera.js';
import type { ServerFacts } from '../catalog/server.js';
import { MysqlSourceError } from '../config/errors.js';
import { LOG_OTHER_NODES, recover, recoverAfter, SHARE_GTIDS } from '../config/remedies.js';
import { parseDomains } from '../position/gtids.js';
import { executedThrough, formatPosition, type LogPosition } from '../position/position.js';
import { foreign } from './identity.js';

/*
 * Galera replicates rows, and each node writes a binlog of its own. Unless wsrep_gtid_mode is on, a node also numbers the GTIDs
 * itself, and counts transactions that the others never see. If node A has logged 100 of those, its 0-1-150 is 0-1-50 on node B:
 * to continue there after 0-1-150 would skip 100 transactions, and the server would not object.
 *
 * So a position that is not in a node's own files counts only if both nodes share their numbers. Otherwise the log is lost, as if it
 * had been purged: the cluster still has every row, and a repair can take the unread ones from the table.
 */

/** Offsets of earlier releases do not name their cluster, and count as this one's. */
export function isOtherCluster({ cluster }: GaleraNode, saved: SourceIdentity): boolean {
  return cluster !== '' && (saved['galera'] ?? cluster) !== cluster;
}

/**
 * For a position that is not in this node's files: the error that says why its GTIDs mean nothing here, or null if they do.
 * In that case the node has caught up with its cluster.
 */
export async function refusalOnNode(
  { sql, facts }: { readonly sql: MysqlClient; readonly facts: ServerFacts },
  node: GaleraNode,
  position: LogPosition,
  saved: SourceIdentity,
): Promise<Error | null> {
  const watermark = formatPosition(position);
  if (isOtherCluster(node, saved))
    return foreign(`the Galera cluster ${String(saved['galera'])}, but this is ${node.cluster}`, watermark);
  if (!node.logsOthers) return withoutOtherNodes(watermark);
  await catchUp(sql);
  // Positions of one server are ordered by its files, so they cannot be continued in other files, even with shared GTIDs.
  if (position.server === facts.server)
    return nodeChanged(
      'the node has rejoined by state transfer, was reset, or has the name of another',
      watermark,
    );
  if (node.sharedDomain === null || saved['galeraGtids'] === 'own')
    return nodeChanged(
      'each node numbers its own GTIDs while wsrep_gtid_mode is OFF',
      watermark,
      SHARE_GTIDS,
    );
  const logged = parseDomains(await readLogged(sql, facts)).map(({ text }) => text);
  const local = parseDomains(executedThrough(position)).find(
    ({ domain, text }) => domain !== node.sharedDomain && !logged.includes(text),
  );
  return local === undefined
    ? null
    : nodeChanged(`${local.text} is outside the domain whose GTIDs the nodes share`, watermark);
}

function nodeChanged(detail: string, position: string, prevention = ''): Error {
  return new MysqlSourceError(
    'MYSQL_NODE_CHANGED',
    `This Galera node does not have the binlog that the position was read from (${detail}).`,
    recover({ around: (steps) => joined([asSentence(steps), prevention]) }),
    { position },
  );
}

function withoutOtherNodes(position: string): Error {
  return new MysqlSourceError(
    'MYSQL_NOT_LOGGED',
    'This Galera node does not have the binlog that the position was read from, and does not log the writes of other nodes.',
    recoverAfter(LOG_OTHER_NODES),
    { position },
  );
}
