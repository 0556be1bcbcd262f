import type { Logger, OnDoubt } from '@strandline/core';
import type { PostgresConfig } from '../config/config.js';
import type { Connector } from '../connection/connection.js';

export interface SessionRequest {
  readonly connector: Connector;
  readonly config: PostgresConfig;
  readonly slot: string;
  readonly publication: string;
  readonly log: Logger;
  readonly onDoubt?: OnDoubt | undefined;
  /** See `LogReaderRequest`. */
  readonly passesDrops?: boolean | undefined;
  /** Runs the checks of a start, and changes nothing. */
  readonly dryRun?: boolean;
}
