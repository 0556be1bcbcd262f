import { instruction, statement, type Step } from '@strandline/source-kit/setup';
import { canDecode } from '../catalog/server.js';
import { adviceFor, changeSetting, enableLogicalWal } from '../config/advice.js';
import type { Needs } from './needs.js';
import type { Capacity, SetupServer } from './server.js';

export function settingSteps(server: SetupServer, needs: Needs): Step[] {
  return [...walLevelSteps(server), ...capacitySteps(server, needs)];
}

function walLevelSteps(server: SetupServer): Step[] {
  const { walLevel, walLevelPending, service } = server;
  if (canDecode(server)) return [];
  const why = `Logical replication needs wal_level = logical; it is ${walLevel}.`;
  if (service !== null) return [instruction(enableLogicalWal(service), why, adviceFor(service).operator)];
  const set = settingStep(server, 'wal_level', "'logical'", why);
  if (set.by !== null) return [set];
  const restart = instruction(
    'restart Postgres',
    'Postgres reads wal_level only at startup.',
    'a restart of the server',
  );
  return walLevelPending ? [restart] : [set, restart];
}

/** The pipeline needs one slot and one WAL sender, and briefly a second sender when it starts. */
function capacitySteps(server: SetupServer, { hasSlot }: Needs): Step[] {
  const raise = (setting: string, { used, max }: Capacity, needed: number): Step[] => {
    if (max - used >= needed) return [];
    const why = `${String(used)} of ${String(max)} are in use. The change takes effect after a restart.`;
    return [settingStep(server, setting, String(Math.max(used + needed, 10)), why)];
  };
  return [
    ...raise('max_replication_slots', server.slots, hasSlot ? 0 : 1),
    ...raise('max_wal_senders', server.senders, 2),
  ];
}

/** An administrator who is no superuser may be on an unknown service, where nobody can run ALTER SYSTEM. */
function settingStep({ service, isSuperuser }: SetupServer, name: string, value: string, why: string): Step {
  if (service === null && isSuperuser) return statement(`alter system set ${name} = ${value};`, why);
  const text =
    service === null
      ? `Set ${name} = ${value} in the server's configuration, and restart the server.`
      : changeSetting(service, name, value, true);
  return instruction(text, why, adviceFor(service).operator);
}
