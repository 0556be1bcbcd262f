import type { LogState, Position } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { PURGE_VARIABLES, purgeAge, readGtidVariable, readLogEnd, readLogStart } from '../catalog/binlog.js';
import { LogFiles } from '../catalog/log-files.js';
import { readVariables, type ServerFacts } from '../catalog/server.js';
import { transactionStarts } from '../catalog/transaction-starts.js';
import { parseDomains } from '../position/gtids.js';
import { PositionOrder } from '../position/position-order.js';
import { formatPoint, formatPosition, parseLogPosition, type LogPoint } from '../position/position.js';
import type { MysqlIdentity } from './identity.js';
import type { CurrentServer } from './lineage.js';

/**
 * The extent of the binlog. The server retains nothing for a particular reader, so `retainedBytes` is its total size.
 * `bytesBehind` is known only for positions in this server's files.
 */
export async function readLogState(
  { sql, facts, creationTimeOf }: Required<CurrentServer>,
  identity: MysqlIdentity,
): Promise<LogState> {
  const start = await readLogStart(sql, facts);
  const earliest = formatPoint(facts.server, start);
  const head = formatPoint(facts.server, await readLogEnd(sql, facts));
  const files = await LogFiles.read(sql, facts.server);
  const order = new PositionOrder(facts.flavour);
  const compare = (a: Position, b: Position): number => order.compare(a, b);
  const end = parseLogPosition(head);
  const seconds = purgeAge(await readVariables(sql, PURGE_VARIABLES));
  return {
    ...(seconds !== null && { retention: seconds * 1_000 }),
    ...((await isWhole(sql, facts, start, files)) && { isWhole: true }),
    identity,
    head,
    earliest,
    retainedBytes: files.bytes,
    compare,
    async stamp(position) {
      const point = parseLogPosition(position);
      if (point?.server !== facts.server || point.at.begun !== undefined) return position;
      // The file may have been purged, and a user who only manages offsets may not be allowed to open a dump.
      const begun = await creationTimeOf(point.at.file).catch(() => null);
      return begun === null ? position : formatPosition({ ...point, at: { ...point.at, begun } });
    },
    bytesBehind(position) {
      const point = parseLogPosition(position);
      if (point === null || end === null) return null;
      // The file offset of a whole transaction is that of its start, even if it is the last one in the log.
      return order.inLog(point, end) >= 0 ? 0 : files.bytesBetween(point, end);
    },
  };
}

/** Whether the binlog was never purged, and the server was not seeded from a backup. A reset leaves no trace. */
async function isWhole(
  sql: MysqlClient,
  facts: ServerFacts,
  start: LogPoint,
  files: LogFiles,
): Promise<boolean> {
  if (start.executed !== '' || !/\.0*1$/.test(start.at.file)) return false;
  if (facts.flavour === 'mysql') return true;
  // MariaDB records a restored backup only in gtid_slave_pos, which replication then advances. With a single domain,
  // the first logged transaction shows whether there was one.
  const applied = parseDomains(await readGtidVariable(sql, 'gtid_slave_pos'));
  if (applied.length !== 1) return applied.length === 0;
  for (const file of files.names) {
    const first = await transactionStarts(sql, { file, offset: 4 }).next();
    if (first.done === true) continue;
    return parseDomains(first.value.gtid).some(
      ({ origin, sequence }) => origin !== facts.serverId && sequence === 1n,
    );
  }
  return false;
}
