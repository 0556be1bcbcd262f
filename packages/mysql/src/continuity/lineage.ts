import type { LogRelation, OffsetSeed, SourceIdentity } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { mariadbPosition } from '../catalog/binlog.js';
import { catchUp } from '../catalog/galera.js';
import { LogFiles } from '../catalog/log-files.js';
import { channelSource, hasRunningChannel, isRunning, readChannels } from '../catalog/replication.js';
import { readWritable, type ServerFacts } from '../catalog/server.js';
import { MysqlSourceError } from '../config/errors.js';
import { parseDomains, parseExecuted } from '../position/gtids.js';
import {
  executedThrough,
  formatPosition,
  parseLogPosition,
  positionAt,
  type LogPosition,
} from '../position/position.js';
import { checkFile } from './continuity.js';
import { refusalOnNode } from './galera.js';
import { savedMark, type ReadMark } from './read-mark.js';
import { sharedGtids, type SharedGtids } from './shared-gtids.js';
import { otherLog } from './stream-errors.js';
import { PositionOrder } from '../position/position-order.js';
import { snapshotOrigin } from '../position/snapshot-origin.js';
import { sharesHistory } from './whose-offset.js';

/** `LogRelation` with a parsed position, and the transactions that the fork discarded. */
export type Lineage =
  | { readonly kind: 'same' }
  /** `refusal` is set where the continuity check could mistake the position for one of this log. */
  | { readonly kind: 'unrelated'; readonly refusal?: Error }
  | { readonly kind: 'forked'; readonly at: LogPosition; readonly missing: string };

/** The server that saved positions are compared with. */
export interface CurrentServer {
  readonly sql: MysqlClient;
  readonly facts: ServerFacts;
  /** When a binlog file was created, in Unix seconds. Without it, a reset log that has grown again goes unnoticed. */
  readonly creationTimeOf?: (file: string) => Promise<number | null>;
}

/** The identity and read mark that were saved with a position. */
interface Provenance {
  readonly identity: SourceIdentity;
  readonly mark: ReadMark | null;
}

/**
 * The server and file name of a fork's position. With a real server's name it would be ordered by its file offset, which
 * is unknown.
 */
const FORK = 'fork';

/**
 * Whether the server has executed everything up to a position, retained or not. Throws a transient `MYSQL_POSITION_AHEAD`
 * for a replica that may still catch up.
 */
export async function lineageOf(
  server: CurrentServer,
  position: LogPosition,
  { identity, mark }: Provenance,
): Promise<Lineage> {
  const { sql, facts } = server;
  if (await predatesFile(server, position, identity))
    return { kind: 'unrelated', refusal: otherLog(formatPosition(position)) };
  if (facts.galera !== null) {
    if (await isOnNode(server, position)) return { kind: 'same' };
    const refusal = await refusalOnNode(server, facts.galera, position, identity);
    if (refusal !== null) return { kind: 'unrelated', refusal };
  } else if (isOwnLog(facts, position, identity)) {
    return { kind: (await isIntact(server, position)) ? 'same' : 'unrelated' };
  } else if (facts.inGalera) await catchUp(sql);
  if (!facts.gtids) return { kind: 'unrelated' };
  const earlier = mark?.readTo.server === position.server ? [executedThrough(mark.lastEvent)] : [];
  const shared = await sharedGtids(sql, facts, executedThrough(position), [position.executed, ...earlier]);
  const { common, missing } = shared;
  if (common === '') return { kind: 'unrelated' };
  if (missing === '') return { kind: 'same' };
  if (await mayCatchUp(sql, facts, shared)) throw replicaBehind(missing, formatPosition(position));
  return {
    kind: 'forked',
    at: positionAt(FORK, { at: { file: FORK, offset: 0 }, executed: common }),
    missing,
  };
}

/** The bookmarks of earlier releases lack the creation time of their file, but cannot be in one that was created after them. */
async function predatesFile(
  { sql, facts, creationTimeOf }: CurrentServer,
  { server, at }: LogPosition,
  { takenAt }: SourceIdentity,
): Promise<boolean> {
  if (takenAt === undefined || at.begun !== undefined || server !== facts.server) return false;
  if ((await LogFiles.read(sql, server)).sizeOf(at.file) === null) return false;
  return ((await creationTimeOf?.(at.file)) ?? 0) * 1_000 > Date.parse(takenAt);
}

/**
 * MariaDB's server_uid changes with the host, and unrelated servers have the same default server id. So if the GTIDs are
 * all under this server's id, and were not read from a replica, only the files can decide.
 */
function isOwnLog(facts: ServerFacts, position: LogPosition, identity: SourceIdentity): boolean {
  if (position.server === facts.server) return true;
  if (facts.flavour === 'mysql' || identity['server'] === facts.server) return false;
  const origins = parseDomains(executedThrough(position)).map(({ origin }) => origin);
  return [identity['serverId'] ?? facts.serverId, ...origins].every((id) => id === facts.serverId);
}

/**
 * Whether a position is in the binlog of this Galera node. The nodes have the same origins in their GTIDs, and a node's name changes
 * with its host, so under another name only the position's file can show that.
 */
async function isOnNode(server: CurrentServer, position: LogPosition): Promise<boolean> {
  const { sql, facts } = server;
  if (position.server === facts.server) return isIntact(server, position);
  const { at, executed } = position;
  if ((await LogFiles.read(sql, facts.server)).sizeOf(at.file) === null) return false;
  // Nodes that start together create their files in the same second.
  const found = parseExecuted('mariadb', await mariadbPosition(sql, at));
  return found.text === parseExecuted('mariadb', executed).text && isIntact(server, position);
}

/** False after a reset or a restore, which reuse file names and GTIDs, so that no common point is known. */
async function isIntact(
  { sql, facts, creationTimeOf }: CurrentServer,
  position: LogPosition,
): Promise<boolean> {
  const files = await LogFiles.read(sql, facts.server);
  try {
    const own = { ...position, server: facts.server };
    const check = { sql, facts, files, position: own, watermark: formatPosition(position) };
    const hasFile = await checkFile({ ...check, ...(creationTimeOf && { creationTimeOf }) });
    // The domains of an intact MariaDB log may have been deleted since.
    if (hasFile && facts.flavour === 'mariadb') return true;
  } catch (error) {
    if (error instanceof MysqlSourceError && error.code === 'MYSQL_POSITION_AHEAD') return false;
    throw error;
  }
  return (await sharedGtids(sql, facts, executedThrough(position), [])).missing === '';
}

/**
 * Whether the server may still receive the transactions that it lacks. It will not once it is promoted, which makes it
 * writable and ends its replication, or once it has applied the writes of another server that was promoted.
 */
async function mayCatchUp(
  sql: MysqlClient,
  facts: ServerFacts,
  { missingOrigins, newOrigins }: SharedGtids,
): Promise<boolean> {
  const channels = await readChannels(sql, facts);
  if ((await readWritable(sql)) && !(channels?.some(isRunning) ?? (await hasRunningChannel(sql))))
    return false;
  if (channels?.some((channel) => missingOrigins.includes(channelSource(channel))) === true) return true;
  const own = facts.flavour === 'mysql' ? facts.server : facts.serverId;
  return newOrigins.every((origin) => origin === own || missingOrigins.includes(origin));
}

/** The error is transient, because a failover in progress looks the same. */
function replicaBehind(missing: string, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_POSITION_AHEAD',
    `The position is ahead of the server's binlog: it is a replica that has not executed ${missing} yet.`,
    'Let it catch up, or connect to the primary. If it has replaced the primary, stop its replication and set read_only = OFF.',
    { position, transient: true },
  );
}

/** Relates the server's log to the watermark, or to the last event that was handed over if that is later. */
export async function relate(server: CurrentServer, saved: OffsetSeed): Promise<LogRelation> {
  const { sql, facts } = server;
  const { identity, watermark } = saved;
  if (identity['source'] !== 'mysql' || identity['flavour'] !== facts.flavour) return { kind: 'unrelated' };
  const order = new PositionOrder(facts.flavour);
  const mark = savedMark(identity, watermark, order);
  const settled = parseLogPosition(watermark) ?? snapshotOrigin(identity) ?? mark?.lastEvent;
  if (settled === undefined) return { kind: (await sharesHistory(sql, facts, saved)) ? 'same' : 'unrelated' };
  const read = order.later(settled, mark?.lastEvent ?? settled);
  const lineage = await lineageOf(server, read, { identity, mark });
  return lineage.kind === 'forked'
    ? { kind: 'forked', at: formatPosition(lineage.at) }
    : { kind: lineage.kind };
}

/**
 * A MySQL GTID names one transaction on every server, so a set that contains the offset's is a guarantee. A MariaDB position only
 * counts: another server can have the same number in another place, or lack transactions before it.
 */
export async function isUnproven(server: CurrentServer, saved: OffsetSeed): Promise<boolean> {
  const { sql, facts } = server;
  const { server: savedOn, serverId = facts.serverId, readTo = saved.watermark } = saved.identity;
  if (savedOn !== facts.server || serverId !== facts.serverId)
    return facts.flavour === 'mariadb' || (await relate(server, saved)).kind !== 'same';
  if (facts.galera === null) return false;
  // A node that has restarted, and so begun a new file, may have rejoined by a state transfer, which is not logged.
  return parseLogPosition(readTo)?.at.file !== (await LogFiles.read(sql, facts.server)).names.at(-1);
}
