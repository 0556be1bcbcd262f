import { quoteName, quoteTable } from '@strandline/sql';
import { DEAD_LETTER_SCHEMA, outboxTableSteps, type Choice, type Step } from '@strandline/source-kit/setup';
import { distinctOwners } from '../catalog/owners.js';
import type { StoreRole } from '../catalog/privileges.js';
import { outboxDumpSteps, storeDumpSteps } from './dump-steps.js';
import { deferred, ownerOf, roleAdministrator, SESSION, step, superuser } from './executors.js';
import type { Needs } from './needs.js';
import { pruneGrantSteps, pruneIndexSteps } from './prune-steps.js';
import { publicationSteps } from './publication-steps.js';
import { roleSteps, rowSecuritySteps } from './role-steps.js';
import type { SetupServer } from './server.js';
import { settingSteps } from './setting-steps.js';
import { joinSteps, sharingSteps } from './shared-store.js';

/**
 * The statements that create the missing objects and privileges, in the order in which they must run. A step that
 * `--apply` runs never depends on a manual one.
 */
export function plan(server: SetupServer, needs: Needs, choice: Choice): Step[] {
  const forRole = roleSteps(server, needs, choice);
  const hasRole = needs.role !== null || forRole[0]?.by === null;
  const afterRole = (one: Step): Step =>
    hasRole || one.by !== null ? one : { ...one, ...deferred(server, one, 'once the new role exists') };
  return [
    ...tableSteps(needs, choice),
    ...outboxDumpSteps(needs, choice),
    ...settingSteps(server, needs),
    ...forRole,
    ...[
      ...grantSteps(server, needs, choice),
      ...largeObjectSteps(server, needs, choice),
      ...rowSecuritySteps(server, needs, choice),
      ...pruneGrantSteps(server, needs, choice),
    ].map(afterRole),
    ...schemaSteps(server, needs, choice),
    ...storeSteps(server, needs, choice).map(afterRole),
    ...publicationSteps(server, needs, choice),
    // Last, because an index can take long, or wait for an open transaction.
    ...pruneIndexSteps(server, needs, choice),
  ];
}

function tableSteps({ tables: [table] }: Needs, { table: name, create }: Choice): Step[] {
  if (!create || table === undefined || table.exists) return [];
  return outboxTableSteps('postgres', name).map((one) => ({ ...one, ...ownerOf('schema', table.owner) }));
}

function grantSteps(server: SetupServer, { mayConnect, tables }: Needs, choice: Choice): Step[] {
  const name = quoteName(choice.role);
  const schemas = new Map(tables.filter((one) => !one.mayUseSchema).map((one) => [one.schema, one]));
  return [
    ...(mayConnect
      ? []
      : [
          step(
            `grant connect on database ${quoteName(server.database)} to ${name};`,
            'Lets the role connect to this database.',
            ownerOf('database', server.databaseOwner),
          ),
        ]),
    ...[...schemas].map(([schema, one]) =>
      step(
        `grant usage on schema ${quoteName(schema)} to ${name};`,
        'Lets the role find the outbox.',
        one.mayGrantUsage ? SESSION : ownerOf('schema', one.schemaOwner),
      ),
    ),
    ...tables
      .filter((one) => !one.maySelect)
      .map((one) =>
        step(
          `grant select on ${quoteTable(one)} to ${name};`,
          'Lets the role read rows for snapshots, replay and verify.',
          one.mayGrantSelect ? SESSION : ownerOf('table', one.owner),
        ),
      ),
  ];
}

/** A managed service has no superuser to grant pg_largeobject. The objects' owner can read them, and so can its members. */
function largeObjectSteps(server: SetupServer, needs: Needs, { role, reads }: Choice): Step[] {
  if (reads?.largeObjects !== true || needs.mayReadLargeObjects) return [];
  const problem = 'A mapped column refers to large objects.';
  if (server.service === null || server.isSuperuser)
    return [
      step(
        `grant select on pg_catalog.pg_largeobject to ${quoteName(role)};`,
        `${problem} This lets the role read every large object of the database.`,
        superuser(server),
      ),
    ];
  const owners = needs.tables.filter(({ isOwnedByGrantee }) => !isOwnedByGrantee).map(({ owner }) => owner);
  return distinctOwners(owners).map(({ name, isGrantable }) =>
    step(
      `grant ${quoteName(name)} to ${quoteName(role)};`,
      `${problem} Only members of the role that writes them can read them. This gives the pipeline all privileges of that role.`,
      deferred(server, isGrantable ? SESSION : roleAdministrator(server), 'if that is acceptable'),
    ),
  );
}

function schemaSteps(server: SetupServer, { store }: Needs, { deadLetters }: Choice): Step[] {
  if (!deadLetters || store !== null) return [];
  return [
    step(
      `create schema ${quoteName(DEAD_LETTER_SCHEMA)};`,
      'Holds dead letters, history and pipeline state.',
      server.mayCreateInDatabase ? SESSION : ownerOf('database', server.databaseOwner),
    ),
  ];
}

function storeSteps(server: SetupServer, needs: Needs, { role, deadLetters }: Choice): Step[] {
  if (!deadLetters) return [];
  const { store, dumpRoles } = needs;
  const creator = server.mayCreateInDatabase ? SESSION : ownerOf('database', server.databaseOwner);
  const owner = store === null ? creator : ownerOf('schema', store.owner);
  const roles = storeRoles(server, needs, role);
  const sharing = sharingSteps(server, roles, owner);
  const dumping = storeDumpSteps(server, dumpRoles, roles, owner);
  const afterSchema = (one: Step): Step =>
    store !== null || creator.by === null || one.by !== null
      ? one
      : { ...one, ...deferred(server, one, 'once the schema exists') };
  const needsMembership = dumping.length > 0 || (roles.length > 1 && sharing.length > 0);
  return [
    ...(store?.mayCreate === true
      ? []
      : [
          step(
            `grant usage, create on schema ${quoteName(DEAD_LETTER_SCHEMA)} to ${quoteName(role)};`,
            'The pipeline creates its tables there on the first start.',
            owner,
          ),
        ]),
    ...(needsMembership ? joinSteps(server, roles) : []),
    ...[...sharing, ...dumping].map(afterSchema),
  ];
}

/** The store's roles, once the pipeline's role exists. */
function storeRoles(server: SetupServer, { store, role: found }: Needs, role: string): readonly StoreRole[] {
  const { roles = [], usesTables = true } = store ?? {};
  if (roles.some(({ name }) => name === role)) return roles;
  const isGrantable = found?.isAdministered ?? server.mayCreateRoles;
  const access = server.isSuperuser || server.user === role ? 'member' : isGrantable ? 'grantable' : 'none';
  return [...roles, { name: role, access, usesTables, sharedBy: [] }];
}
