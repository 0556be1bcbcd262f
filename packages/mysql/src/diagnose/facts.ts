import { StrandlineError, type Asked, type ClockReading, type Offset } from '@strandline/core';
import type { StartOutcome } from '@strandline/source-kit';
import type { BinlogFilters } from '../catalog/binlog.js';
import type { Grants } from '../catalog/privileges.js';
import type { Replication } from '../catalog/replication.js';
import type { ServerFacts, Settings } from '../catalog/server.js';
import type { Service } from '../config/advice.js';
import type { MappedTable, TableFacts } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import { checkColumns } from '../protocol/row-mapper.js';

/** The input of the checks, which make no queries themselves. */
export interface MysqlFacts {
  readonly config: MysqlConfig;
  readonly offset: Offset | null;
  /** Seconds by which the pipeline is behind; null if that is unknown. */
  readonly lag: number | null;
  readonly service: Service | null;
  readonly server: ServerState;
  readonly grants: Asked<Grants>;
  readonly table: Asked<TableState> | Refusal;
  /** Null if the binlog is off. */
  readonly log: Asked<BinlogFilters | null>;
  readonly replication: Asked<Omit<Replication, 'isWritable'>>;
  readonly receivesWrites: Asked<boolean>;
  /** `host:port`, and whether new connections to it keep reaching different servers. */
  readonly address: string;
  readonly isBalanced: boolean;
  /** The server ids of registered replicas; null if this user cannot list them. */
  readonly replicas: Asked<readonly number[] | null>;
  /** The number of prepared XA transactions. */
  readonly prepared: Asked<number>;
  /** Hours for which RDS keeps a binlog file; null if that is not set, and on other servers. */
  readonly keptHours: Asked<number | null>;
  readonly owner: Asked<LockOwner | null>;
  /** The result of a dry run of the start. */
  readonly start: StartOutcome;
}

/** An error with which the pipeline would stop. */
export interface Refusal {
  readonly code: string;
  readonly problem: string;
  readonly remedy: string;
}

export interface ServerState extends ServerFacts {
  readonly host: string;
  /** The account as GRANT writes it: `'strandline'@'%'`. */
  readonly user: string;
  readonly variables: Settings;
  /** The timeouts and the connection limit of the pipeline's sessions. */
  readonly session: Settings;
  readonly clock: ClockReading;
}

export interface TableState extends Pick<
  TableFacts,
  'schema' | 'name' | 'label' | 'nullable' | 'uniqueKeys' | 'autoIncrementColumn'
> {
  /** Null if every mapped column exists and can be read. */
  readonly columns: Refusal | null;
  /** The server id under which the pipeline reads the binlog. */
  readonly serverId: number;
  readonly isPartitioned?: boolean;
  readonly columnTypes?: TableFacts['columns'];
}

export interface LockOwner {
  readonly connection: number;
  /** Null if this user may not see the connection. */
  readonly user: string | null;
}

/** Rethrows any error that is not one of ours. */
export function refusalOf(error: unknown): Refusal {
  if (!(error instanceof StrandlineError)) throw error;
  const { code, message, remedy } = error as StrandlineError;
  return { code, remedy, problem: message.slice(0, message.length - remedy.length).trim() };
}

export function columnsProblem(mapped: MappedTable, { nullKey }: MysqlConfig): Refusal | null {
  try {
    checkColumns(mapped, nullKey);
    return null;
  } catch (error) {
    return refusalOf(error);
  }
}
