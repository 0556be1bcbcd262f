import { quoteName } from '@strandline/sql';
import { DEAD_LETTER_SCHEMA, type Step } from '@strandline/source-kit/setup';
import type { StoreRole } from '../catalog/privileges.js';
import { SESSION, step, superuser, type StepRole } from './executors.js';
import type { SetupServer } from './server.js';

/*
 * Pipelines share the store's tables, so that pruning sees all of them. A table belongs to the role that happens to create
 * it, so each role must grant the others its present and future tables.
 */

const PRIVILEGES = 'select, insert, update, delete';

/**
 * The statements that give each role the tables of the others. The future tables of the session's user are shared too,
 * because it may run the script of `strandline migrate`.
 *
 * @param owner the owner of the schema, which has created any tables that no pipeline's role has
 */
export function sharingSteps(server: SetupServer, roles: readonly StoreRole[], owner: StepRole): Step[] {
  const { user } = server;
  const schema = quoteName(DEAD_LETTER_SCHEMA);
  const by = roles.some(({ access }) => access === 'none') ? superuser(server) : SESSION;
  const creators = roles.length > 1 ? [...new Set([...roles.map(({ name }) => name), user])] : [];
  const lacking = roles.filter(({ usesTables }) => !usesTables);
  const steps: Step[] = [];
  if (lacking.length > 0)
    steps.push(
      step(
        `grant ${PRIVILEGES} on all tables in schema ${schema} to ${listOf(lacking)};`,
        'The dead-letter tables exist and belong to another role.',
        roles.length > 1 ? by : owner,
      ),
    );
  for (const creator of creators) {
    const others = roles.filter(({ name, sharedBy }) => name !== creator && !sharedBy.includes(creator));
    if (others.length > 0)
      steps.push(
        step(
          `alter default privileges for role ${quoteName(creator)} in schema ${schema} grant ${PRIVILEGES} on tables to ${listOf(others)};`,
          'The pipelines share the tables of this schema, whichever role creates them.',
          by,
        ),
      );
  }
  return steps;
}

/** Makes the session's user a member of the store's roles, if it can then share the tables of all. */
export function joinSteps({ user }: SetupServer, roles: readonly StoreRole[]): Step[] {
  const toJoin = roles.filter(({ access }) => access === 'grantable');
  if (toJoin.length === 0 || roles.some(({ access }) => access === 'none')) return [];
  const why = 'Only a member of a role can share its tables. You can revoke this afterwards.';
  return [step(`grant ${listOf(toJoin)} to ${quoteName(user)};`, why, SESSION)];
}

function listOf(roles: readonly StoreRole[]): string {
  return roles.map(({ name }) => quoteName(name)).join(', ');
}
