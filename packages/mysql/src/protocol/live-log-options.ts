import type { Logger, OnDoubt, Position } from '@strandline/core';
import type { ServerFacts } from '../catalog/server.js';
import type { SourceTables } from '../catalog/source-tables.js';
import type { MysqlConfig } from '../config/config.js';
import type { Connector } from '../connection/connection.js';
import type { LogPoint, LogPosition } from '../position/position.js';
import type { MysqlPending } from './pending.js';
import type { Warn } from './warn.js';

export interface LiveLogOptions extends SourceTables {
  readonly connector: Connector;
  readonly config: MysqlConfig;
  readonly facts: ServerFacts;
  readonly serverId: number;
  readonly start: LogPoint;
  /** The position that `start` continues. */
  readonly resumes?: LogPosition;
  readonly isReplica?: boolean;
  /** MariaDB's gtid_slave_pos: the last transactions that the server has replicated. */
  readonly applied?: string;
  /** See `Coverage`. */
  readonly filters?: string;
  /**
   * The point up to which the current columns include every change of the table. Needed if the log has no column names.
   */
  readonly layouts?: LogPoint;
  readonly pending: MysqlPending;
  /** Set for an owner: receives the position of the last XA ROLLBACK that was read of prepared outbox rows. */
  readonly rollbacks?: { last: Position | null };
  readonly log: Logger;
  /** Logs a warning unless it was logged before. */
  readonly warnOnce: Warn;
  /** Completes the account in a remedy. */
  readonly onDoubt: OnDoubt;
}
