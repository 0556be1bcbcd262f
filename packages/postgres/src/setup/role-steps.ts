import { instruction, PASSWORD, type Choice, type Step } from '@strandline/source-kit/setup';
import { quoteName } from '@strandline/sql';
import { bypassStatement, readPolicyStatement } from '../catalog/row-security.js';
import { adviceFor, grantReplication, replicationStatement } from '../config/advice.js';
import {
  deferred,
  ownerOf,
  roleAdministrator,
  SESSION,
  step,
  superuser,
  type StepRole,
} from './executors.js';
import type { Needs } from './needs.js';
import type { SetupServer } from './server.js';

const CONNECTS = 'The pipeline connects as this role.';
const REPLICATES = 'Lets the role use logical replication.';

/**
 * Creates or completes the pipeline's role. If the replication privilege may be refused, it has a statement of its own,
 * so that the role and its other grants do not depend on it.
 */
export function roleSteps(server: SetupServer, needs: Needs, { role }: Choice): Step[] {
  const found = needs.role;
  const name = quoteName(role);
  const { replication, operator } = adviceFor(server.service);
  const manager = mayManage(server, needs) ? SESSION : roleAdministrator(server);
  const create = (options: string): Step =>
    step(`create role ${name} with ${options} password '${PASSWORD}';`, CONNECTS, manager);
  const mayGiveAttribute = mayGive(server, needs, server.mayReplicate);

  if (found === null && replication !== 'membership' && mayGiveAttribute)
    return [create('login replication')];
  if (found === null && replication === 'console') {
    const text = `Create the role ${name} in the Neon console, CLI or API, and put its password in the pipeline's URL.`;
    return [instruction(text, `${CONNECTS} A role that is created there can replicate.`, operator)];
  }
  const steps = found === null ? [create('login')] : [];
  if (found?.mayLogIn === false) steps.push(step(`alter role ${name} with login;`, CONNECTS, manager));
  if (found !== null && (found.mayReplicate || (replication === 'membership' && found.hasRdsReplication)))
    return steps;
  if (replication === 'console' && !mayGiveAttribute)
    return [...steps, instruction(grantReplication(server.service, name), REPLICATES, operator)];
  const executor = {
    attribute: mayGiveAttribute ? SESSION : superuser(server),
    console: SESSION,
    delegated: manager,
    membership: server.mayCreateRoles ? SESSION : roleAdministrator(server),
  }[replication];
  return [...steps, step(replicationStatement(server.service, name), REPLICATES, executor)];
}

function mayManage({ mayCreateRoles }: SetupServer, { role }: Needs): boolean {
  return mayCreateRoles && (role?.isAdministered ?? true);
}

/** From version 16, a role with CREATEROLE can give REPLICATION or BYPASSRLS if it has it. Before, only a superuser can. */
function mayGive(server: SetupServer, needs: Needs, hasAttribute: boolean): boolean {
  return server.isSuperuser || (server.version >= 160_000 && hasAttribute && mayManage(server, needs));
}

/** `--apply` lifts row-level security only for a role that it has just created. The policies may exist to confine another. */
export function ifOnlyPipeline(
  server: SetupServer,
  needs: Needs,
  role: string,
  executor: StepRole,
): StepRole {
  if (needs.role === null) return executor;
  return deferred(server, executor, `if only the pipeline logs in as ${quoteName(role)}`);
}

/** Whether the plan exempts the role from all policies, instead of adding some. */
export function bypassesPolicies(server: SetupServer, needs: Needs): boolean {
  const isGiven = needs.role === null && mayGive(server, needs, server.bypassesRowSecurity);
  return needs.tables.some(({ hidesRows, isRestricted }) => hidesRows && (isGiven || isRestricted));
}

/** Lets the role see the rows that row-level security hides. */
export function rowSecuritySteps(server: SetupServer, needs: Needs, { role }: Choice): Step[] {
  const hidden = needs.tables.filter(({ hidesRows }) => hidesRows);
  if (hidden.length === 0) return [];
  const checked = (executor: StepRole): StepRole => ifOnlyPipeline(server, needs, role, executor);
  const problem = 'Row-level security hides outbox rows from snapshots, replay, verify and repair.';
  const mayBypass = mayGive(server, needs, server.bypassesRowSecurity);
  if (bypassesPolicies(server, needs))
    return [
      step(
        bypassStatement(role),
        `${problem} This exempts the role from the policies of every table that it may read.`,
        checked(mayBypass ? SESSION : superuser(server)),
      ),
    ];
  return hidden.map((table) =>
    step(
      readPolicyStatement(table, role),
      `${problem} This policy shows them to the pipeline's role only, which then needs no bypassrls.`,
      checked(ownerOf('table', table.owner)),
    ),
  );
}
