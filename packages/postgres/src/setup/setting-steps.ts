import {
  instruction,
  optional,
  RESTART,
  RESTART_FOR_LIMITS,
  statement,
  type Step,
} from '@strandline/source-kit/setup';
import { canDecode } from '../catalog/server.js';
import { adviceFor, changeSetting, enableLogicalWal } from '../config/advice.js';
import { raisedLimit, roomFor, SPARE_SENDERS } from '../config/requirements.js';
import { deferred } from './executors.js';
import type { Needs } from './needs.js';
import type { Capacity, SetupServer } from './server.js';

export function settingSteps(server: SetupServer, needs: Needs): Step[] {
  const steps = [...walLevelSteps(server), ...capacitySteps(server, needs)];
  // One restart serves all settings, and follows them.
  const restarts = steps.filter(({ by }) => by === RESTART);
  return [...steps.filter((step) => !restarts.includes(step)), ...restarts.slice(0, 1)];
}

function walLevelSteps(server: SetupServer): Step[] {
  const { walLevel, walLevelPending, service } = server;
  if (canDecode(server)) return [];
  const why = `Logical replication needs wal_level = logical; it is ${walLevel}.`;
  if (service !== null) return [instruction(enableLogicalWal(service), why, adviceFor(service).operator)];
  const set = settingStep(server, 'wal_level', "'logical'", why);
  if (set.by !== null) return [set];
  const restart = instruction('restart Postgres', 'Postgres reads wal_level only at startup.', RESTART);
  return walLevelPending ? [restart] : [set, restart];
}

function capacitySteps(server: SetupServer, { hasSlot, slotUses }: Needs): Step[] {
  const room = roomFor(slotUses ?? [hasSlot ? 'idle' : 'missing']);
  const raise = (
    name: string,
    { used, max, pending = max }: Capacity,
    needed: number,
    spare: number,
  ): Step[] => {
    if (max - used >= needed + spare) return [];
    const why = `${String(used)} of ${String(max)} are in use. The change takes effect after a restart.`;
    const set = settingStep(server, name, String(raisedLimit(Math.max(max, used + needed - 1))), why);
    const isPending = pending - used >= needed + spare;
    // The pipeline runs without the spare, so a restart for it is the operator's decision.
    if (max - used >= needed)
      return [
        optional(isPending ? RESTART_FOR_LIMITS : { ...set, ...deferred(server, set, 'for a spare one') }),
      ];
    if (set.by !== null) return [set];
    return isPending ? [RESTART_FOR_LIMITS] : [set, RESTART_FOR_LIMITS];
  };
  return [
    ...raise('max_replication_slots', server.slots, room.slots, 0),
    ...raise('max_wal_senders', server.senders, room.senders, SPARE_SENDERS),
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
