import type { Asked, ClockReading, Offset } from '@strandline/core';
import type { StartOutcome } from '@strandline/source-kit';
import type { TransactionsState } from '../catalog/activity.js';
import type { ConnectionLimit } from '../catalog/connection-limit.js';
import type { TableKeys } from '../catalog/keys.js';
import type { RoleFacts, TablePrivileges } from '../catalog/privileges.js';
import type { Publication, PublishedTable } from '../catalog/publication.js';
import type { ReplicationFacts, ServerState } from '../catalog/server.js';
import type { Service } from '../config/advice.js';
import type { Owner } from '../catalog/owners.js';
import type { SlotFacts } from '../catalog/slot.js';
import type { ListedSlot, StandbysState } from '../catalog/standbys.js';
import type { VacuumState } from '../catalog/statistics.js';
import type { TableDescription } from '../catalog/table.js';
import type { PostgresConfig } from '../config/config.js';

/** The input of the checks, which run no queries themselves. An `Asked` fact holds an answer, or why its query failed. */
export interface PostgresFacts {
  readonly config: PostgresConfig;
  /** The names that the pipeline's slot and publication have, or will have. */
  readonly slotName: string;
  readonly publicationName: string;
  /** The prefix of application_name in this pipeline's sessions. */
  readonly namePrefix: string;
  readonly offset: Offset | null;
  /** The dry run of a start. */
  readonly start: StartOutcome;
  readonly repairsGaps: boolean;
  readonly service: Service | null;
  readonly server: DiagnosedServer;
  /** `host:port/database`, and what new connections to it have shown. */
  readonly address: string;
  readonly isPooled: boolean;
  readonly isBalanced: boolean;
  /** See `findMissingStandby`. */
  readonly missingStandby: Asked<string | undefined>;
  /** The result of opening a replication session as the pipeline does. */
  readonly replication: ReplicationFacts | RefusedReplication;
  /** Null if the config has no outbox table. */
  readonly table: Asked<TableState | 'missing'> | null;
  /** The pipeline's publication; null if it does not exist. */
  readonly publication: Asked<PublicationState | null>;
  /** Every publication that contains the table. */
  readonly publications: Asked<readonly Publication[]>;
  /** The lower of the role's and the database's limits; null if neither applies. */
  readonly connectionLimit: Asked<ConnectionLimit | null>;
  readonly slots: Asked<SlotsState>;
  readonly transactions: Asked<TransactionsState>;
  readonly standbys: Asked<StandbysState>;
  /** The other hosts in the URL, except those that are not standbys. */
  readonly otherHosts: readonly OtherHost[];
  /** Null without a table. */
  readonly vacuum: Asked<VacuumState | null>;
}

/** The server, and the role of the session. */
export interface DiagnosedServer extends ServerState, Pick<RoleFacts, 'isSuperuser' | 'seesActivity'> {
  readonly host: string;
  readonly port: number;
  /** Quoted for SQL. */
  readonly role: string;
  readonly roleName: string;
  readonly databaseOwner: Owner;
  /** The role has CREATE on the database, which creating a publication needs. */
  readonly mayCreate: boolean;
  /** The settings that only `doctor` needs. Those that this version lacks are left out. */
  readonly settings: ReadonlyMap<string, string>;
  readonly clock: ClockReading;
}

interface RefusedReplication {
  readonly code: string;
  readonly problem: string;
  readonly remedy: string;
}

export type TableState = TableDescription & TableKeys & TablePrivileges;

export interface PublicationState extends Publication {
  /** Null if the publication does not contain the outbox table. */
  readonly entry: PublishedTable | null;
}

export interface SlotsState {
  /** The numbers of slots and of WAL senders on the whole server. */
  readonly used: number;
  readonly senders: number;
  readonly ours: SlotFacts | null;
}

export interface OtherHost {
  /** `host:port`. */
  readonly address: string;
  /** The slot with the pipeline's name on that standby; null if it has none. */
  readonly slot: Asked<StandbySlot | null>;
  /** Its own synchronized_standby_slots, which takes effect when it is promoted. */
  readonly listed?: readonly ListedSlot[];
}

export interface StandbySlot {
  /**
   * - `synced`: the server copies it from the primary.
   * - `abandoned`: it is left from the time when the standby was the primary.
   * - `unsynced`: the server does not maintain it, but a tool such as Patroni may.
   */
  readonly state: 'synced' | 'abandoned' | 'unsynced';
  /** False for a copy that a promotion would discard, or that no longer advances. */
  readonly isReady: boolean;
  readonly retainedBytes: number;
}
