import {
  advise,
  givingUp,
  relationToOutbox,
  strandline,
  type Offset,
  type Position,
  type Relation,
  type RemedyLike,
  type SourceIdentity,
} from '@strandline/core';
import { savedPatterns } from '@strandline/source-kit';
import { parseExecuted, withGtid, type Flavour } from '../position/gtids.js';
import { PositionOrder } from '../position/position-order.js';
import {
  compareFiles,
  parseLogPosition,
  positionAt,
  WHOLE,
  type LogPoint,
  type LogPosition,
} from '../position/position.js';

/** Identifies the outbox: its server and tables. */
export interface OutboxLocation {
  readonly flavour: Flavour;
  readonly server: string;
  readonly table: string;
  /** Further tables that the same pruner works on. */
  readonly others?: readonly string[];
  readonly gtids: boolean;
}

/**
 * Table names are compared case-insensitively, as some servers do. With GTIDs, a pipeline may read the table on another
 * server of the same topology. Only its watermark shows the topology, so here it counts as a reader.
 */
export function relationOf(saved: SourceIdentity, here: OutboxLocation): Relation {
  return relationToOutbox(saved, { source: 'mysql', flavour: here.flavour }, ({ table, server }) => {
    const patterns = savedPatterns(saved, true);
    const isRead = (label: string): boolean =>
      table.toLowerCase() === label.toLowerCase() || patterns.some((pattern) => pattern.matchesLabel(label));
    return [here.table, ...(here.others ?? [])].some(isRead) && (server === here.server || here.gtids);
  });
}

/**
 * Returns why the pipeline is not proven to have settled everything before `end`, or null if it is. A pipeline of
 * another topology has nothing to settle here, unless the configuration lists it (`named`).
 */
export function notSettled(
  end: LogPoint,
  { identity, watermark }: Pick<Offset, 'identity' | 'watermark'>,
  here: OutboxLocation,
  now: LogPoint,
  named: boolean,
): RemedyLike | null {
  const position = parseLogPosition(watermark);
  if (position === null) return 'its start snapshot is not finished';
  const settled = settledBy(position);
  const isLocal = position.server === here.server;
  if (!here.gtids || (isLocal && settled === '')) return notSettledInFiles(end, position, now);
  // MariaDB's numbers can go backwards within one log.
  if (isLocal && here.flavour === 'mariadb') {
    const isAtEnd = new PositionOrder('mariadb').inLog(position, positionAt(here.server, end)) === 0;
    return isAtEnd ? null : notSettledInFiles(end, position, now);
  }
  if (identity['server'] !== here.server && isOtherTopology(settled, now.executed, here.flavour))
    return named ? FOREIGN : null;
  if (!parseExecuted(here.flavour, now.executed).covers(settled)) return AHEAD;
  if (parseExecuted(here.flavour, settled).covers(end.executed)) return null;
  return `it has not reached ${end.at.file}:${String(end.at.offset)} yet`;
}

const FOREIGN = givingUp(
  advise`its offset belongs to another replication topology: this server has executed none of its transactions. If it reads this outbox, point it at this server and run ${strandline('verify', '--repair')}. If it is retired, run ${strandline('destroy')}, with a config that defines it.`,
  'its undelivered events and dead letters',
);
const AHEAD =
  'its offset is past the end of the binlog, so it belongs to another server or predates a binlog reset';

/** Whether the position comes from a server that shares no history with this one. */
export function isUnrelated(position: LogPosition, here: OutboxLocation, now: LogPoint): boolean {
  return position.server !== here.server && isOtherTopology(settledBy(position), now.executed, here.flavour);
}

/** The GTIDs that a position has settled. A position inside a transaction does not settle that transaction. */
function settledBy({ executed, gtid, ordinal }: LogPosition): string {
  return ordinal === WHOLE && gtid !== '' ? withGtid(executed, gtid) : executed;
}

/**
 * Whether two GTID sets have no origin in common, which means that they belong to different topologies.
 *
 * MariaDB reports only the last transaction of each domain, and its server id changes with a failover. So only the
 * domain is compared, and unrelated servers that use the same domain number count as one topology.
 */
function isOtherTopology(settled: string, executed: string, flavour: Flavour): boolean {
  const there = originsOf(settled, flavour);
  const here = originsOf(executed, flavour);
  return there.size > 0 && [...there].every((origin) => !here.has(origin));
}

/** The server UUIDs in a GTID set, or on MariaDB the domains. */
function originsOf(executed: string, flavour: Flavour): ReadonlySet<string> {
  const entries = executed.split(',').filter((entry) => entry !== '');
  return new Set(
    entries.map((entry) => (entry.split(flavour === 'mysql' ? ':' : '-')[0] ?? '').toLowerCase()),
  );
}

function notSettledInFiles(end: LogPoint, { at }: LogPosition, now: LogPoint): string | null {
  if (compareFiles(at, now.at) > 0) return AHEAD;
  // A position holds the start of its transaction, so everything before that is settled.
  if (compareFiles(at, end.at) >= 0) return null;
  return `it has not reached ${end.at.file}:${String(end.at.offset)} yet`;
}

/** The binlog file of a watermark and its creation time; null if it is on another server or records no time. */
export function fileOf(watermark: Position, server: string): { file: string; begun: number } | null {
  const position = parseLogPosition(watermark);
  if (position?.server !== server || position.at.begun === undefined) return null;
  return { file: position.at.file, begun: position.at.begun };
}
