import { SetupError } from '@strandline/source-kit/setup';
import type pg from 'pg';
import { countWalSenders } from '../catalog/activity.js';
import type { Owner } from '../catalog/owners.js';
import {
  readAdministrators,
  readCurrentRole,
  readDatabasePrivileges,
  type Administrators,
  type RoleFacts,
} from '../catalog/privileges.js';
import { OLDEST_VERSION, readServer, type ServerState } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import { readFileSettings } from '../catalog/settings.js';
import { readSlots } from '../catalog/slot.js';
import type { Service } from '../config/advice.js';

/** The server, and the privileges of the administrator who runs `init`. */
export interface SetupServer
  extends
    Pick<ServerState, 'version' | 'database' | 'walLevel'>,
    Pick<RoleFacts, 'isSuperuser' | 'mayReplicate' | 'mayCreateRoles' | 'bypassesRowSecurity'> {
  readonly user: string;
  /** The user may create schemas and publications in this database. */
  readonly mayCreateInDatabase: boolean;
  /** The configuration files set wal_level = logical. False if the user may not read them. */
  readonly walLevelPending: boolean;
  readonly slots: Capacity;
  readonly senders: Capacity;
  readonly service: Service | null;
  readonly databaseOwner: Owner;
  readonly administrators: Administrators;
}

export interface Capacity {
  readonly used: number;
  readonly max: number;
  /** The limit in the configuration files, which applies after a restart. Absent if the user may not read them. */
  readonly pending?: number;
}

/** Throws `SETUP_SERVER` for a server on which no plan can make a pipeline run. */
export function checkServer(
  { version, versionText, inRecovery }: Pick<ServerState, 'version' | 'versionText' | 'inRecovery'>,
  target: string,
): void {
  if (version < OLDEST_VERSION)
    throw new SetupError(
      'SETUP_SERVER',
      `Postgres at ${target} is version ${versionText}.`,
      'Strandline needs 14 or newer.',
    );
  if (inRecovery)
    throw new SetupError(
      'SETUP_SERVER',
      `Postgres at ${target} is a standby in recovery.`,
      'Connect to the primary.',
    );
}

export async function readSetupServer(
  sql: pg.Client,
  target: string,
  pipelineRole: string,
): Promise<SetupServer> {
  const server = await readServer(sql);
  checkServer(server, target);
  const { name: user, ...role } = await readCurrentRole(sql);
  const { mayCreate, owner } = await readDatabasePrivileges(sql);
  const files = role.isSuperuser ? await readFileSettings(sql) : null;
  const capacity = (name: string, used: number, max: number): Capacity => ({
    used,
    max,
    ...(files?.has(name) === true && { pending: Number(files.get(name)) }),
  });
  return {
    ...server,
    ...role,
    user,
    mayCreateInDatabase: mayCreate,
    databaseOwner: owner,
    administrators: await readAdministrators(sql, pipelineRole),
    walLevelPending: files?.get('wal_level') === 'logical',
    slots: capacity('max_replication_slots', (await readSlots(sql)).length, server.maxSlots),
    senders: capacity('max_wal_senders', await countWalSenders(sql), server.maxWalSenders),
    service: await readService(sql),
  };
}
