import type { Step } from '@strandline/source-kit/setup';
import { printableSql, quoteName } from '@strandline/sql';
import type { Owner } from '../catalog/owners.js';
import { adviceFor } from '../config/advice.js';
import type { SetupServer } from './server.js';

/** The role that can run a step. */
export type StepRole = Pick<Step, 'by' | 'as'>;

/** The connected user. `--apply` runs the step. */
export const SESSION: StepRole = { by: null, as: null };

export function step(text: string, why: string, executor: StepRole): Step {
  return { text: printableSql(text), why, ...executor };
}

/** @param detail follows the role's name, such as `which owns the table` */
export function namedRole(login: string, detail: string | null = null): StepRole {
  return { by: `the role ${quoteName(login)}${detail === null ? '' : `, ${detail}`}`, as: login };
}

export function ownerOf(object: string, { name, login, isSession }: Owner): StepRole {
  if (isSession) return SESSION;
  const owns = `which owns the ${object}`;
  return namedRole(login, login === name ? owns : `a member of ${quoteName(name)}, ${owns}`);
}

/** A managed service keeps its superusers to itself. */
export function superuser({ isSuperuser, service, administrators }: SetupServer): StepRole {
  if (isSuperuser) return SESSION;
  const as = service === null ? administrators.superuser : null;
  return { by: as === null ? "the provider's support" : `a superuser, such as ${quoteName(as)}`, as };
}

/** For a change to a role that the connected user may not make. */
export function roleAdministrator(server: SetupServer): StepRole {
  if (server.service === null) return superuser(server);
  const as = server.administrators.roleManager;
  const { administrator } = adviceFor(server.service);
  return as === null ? { by: administrator, as } : namedRole(as, 'which manages roles');
}

/** Keeps `--apply` from running a step, because it depends on a manual one or needs a decision. */
export function deferred({ user }: SetupServer, executor: StepRole, condition: string): StepRole {
  const { by, as } = executor.by === null ? namedRole(user) : executor;
  return { by: `${String(by)}, ${condition}`, as };
}
