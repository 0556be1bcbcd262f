import { backquoteName, backquoteTable } from '@strandline/sql';
import {
  optional,
  outboxTableSteps,
  PASSWORD,
  PRUNE_WHY,
  slowIndex,
  statement,
  tablesOf,
  wildcardsOf,
  type Choice,
  type Step,
  type TableName,
} from '@strandline/source-kit/setup';
import { withoutEscapes, type Scope } from '../catalog/privileges.js';
import { checksXa, locksTables, recordsStart } from '../config/requirements.js';
import type { Needs, SetupServer } from './needs.js';
import { STORE_PRIVILEGES, type Placement } from './placement.js';
import { settingSteps } from './setting-steps.js';

/** The steps that are still needed, in the order in which they must run. Makes no queries. */
export function plan(server: SetupServer, needs: Needs, choice: Choice, placement: Placement): Step[] {
  return [
    ...tableSteps(server, needs, choice),
    ...databaseSteps(server, placement),
    ...settingSteps(server, choice),
    ...userSteps(server, needs),
    ...wantedGrants(server, needs, choice, placement).flatMap((wanted) => grantSteps(server, needs, wanted)),
    ...indexSteps(server, needs, choice),
  ];
}

/** The part of the plan that a migration can run: our database and the grants. */
export function objectSteps(server: SetupServer, needs: Needs, choice: Choice, placement: Placement): Step[] {
  const grants = wantedGrants(server, needs, choice, placement).flatMap((wanted) =>
    grantSteps(server, needs, wanted),
  );
  return [...databaseSteps(server, placement), ...grants];
}

/** An online ALTER needs a brief lock. Writers queue behind it while it waits for an open transaction, so it soon gives up. */
function indexSteps({ grants, user }: SetupServer, { unindexed }: Needs, { prune }: Choice): Step[] {
  if (prune === undefined) return [];
  return unindexed.flatMap((table) => {
    const slow = slowIndex(table.bytes);
    const mayAlter = ['ALTER', 'CREATE', 'INSERT'].every((name) => grants.has(name, table));
    const who = mayAlter ? `the user '${user}'` : 'a user that may alter the table';
    const by = slow === null ? (mayAlter ? null : who) : `${who}, ${slow}`;
    return [
      'set session lock_wait_timeout = 1;',
      `alter table ${backquoteTable(table)} add index (${backquoteName(prune.createdAt)}), algorithm = inplace, lock = none;`,
    ].map((text) => optional(statement(text, PRUNE_WHY.index, by)));
  });
}

function tableSteps(
  { flavour, grants }: SetupServer,
  { hasTable }: Needs,
  { create, table }: Choice,
): Step[] {
  if (!create || hasTable) return [];
  const by = grants.has('CREATE', table) ? null : 'a user that may create tables in the database';
  return outboxTableSteps(flavour, table).map((step) => ({ ...step, by }));
}

function databaseSteps({ grants }: SetupServer, { own }: Placement): Step[] {
  if (own === null || own.exists) return [];
  return [
    statement(
      `create database if not exists ${backquoteName(own.name)};`,
      "Holds Strandline's tables, out of reach of the application's migrations. Back it up and replicate it with the application's database.",
      grants.has('CREATE', { schema: own.name, name: '*' }) ? null : 'a user that may create databases',
    ),
  ];
}

function createsUser({ grants }: SetupServer, { hasAccount }: Needs): boolean {
  return hasAccount === false && grants.has('CREATE USER');
}

function userSteps(server: SetupServer, needs: Needs): Step[] {
  const { account, hasAccount } = needs;
  if (hasAccount === true) return [];
  const text = `create user ${account} identified by '${PASSWORD}';`;
  const why = 'The pipeline connects as this user.';
  if (createsUser(server, needs)) return [statement(text, why)];
  return server.grants.has('CREATE USER')
    ? [
        statement(
          text,
          why,
          `the user '${server.user}', which cannot see whether it exists already`,
          server.user,
        ),
      ]
    : [statement(text, why, 'a user that may create users')];
}

/** The object of a grant, as `Grants` takes it and as a GRANT statement writes it. */
interface Target {
  readonly scope: Scope;
  readonly on: string;
}

interface WantedGrant {
  readonly privileges: readonly string[];
  readonly target: Target;
  readonly why: string;
  readonly isOptional?: boolean;
}

const GLOBAL: Target = { scope: 'global', on: '*.*' };

function tableTarget(table: TableName): Target {
  return { scope: table, on: backquoteTable(table) };
}

/** One step for each user that is needed: a global privilege that the administrator lacks does not hold back the others. */
function grantSteps(server: SetupServer, needs: Needs, wanted: WantedGrant): Step[] {
  const { privileges, target, why, isOptional = false } = wanted;
  const { user, grants } = server;
  const missing = privileges.filter((name) => needs.grants?.has(name, target.scope, 'literal') !== true);
  const refused = missing.filter((name) => !grants.mayGrant(name, target.scope));
  // A grant on a table that does not exist yet must include CREATE, so it cannot be divided.
  const left = target === GLOBAL || refused.length === 0 ? refused : missing;
  const given = missing.filter((name) => !left.includes(name));
  const grant = (names: readonly string[], by: string | null, as: string | null): Step[] =>
    names.length === 0
      ? []
      : [statement(`grant ${names.join(', ')} on ${target.on} to ${needs.account};`, why, by, as)];
  const provider = server.service === null ? '' : "; if the service has none, the provider's support";
  const steps = [
    ...(needs.hasAccount === true || createsUser(server, needs)
      ? grant(given, null, null)
      : grant(given, `the user '${user}', once the new user exists`, user)),
    ...grant(left, `a user that has ${left.join(', ')} with grant option${provider}`, null),
  ];
  return isOptional ? steps.map(optional) : steps;
}

function wantedGrants(
  server: SetupServer,
  needs: Needs,
  choice: Choice,
  { own, starts }: Placement,
): WantedGrant[] {
  const { start, deadLetters, demands = {} } = choice;
  // The privileges of a first start also serve later commands, such as `offsets set now`, so they are still given where that is possible.
  const hasRun = choice.hasRun === true;
  // A wildcard could reach another database's store. A grant on a table has none, so it serves a name that is too long to escape.
  const whole = own !== null && server.grants.isExact(own.name) ? own.name : null;
  const store =
    whole === null
      ? DEAD_LETTER_TABLES.map((name) => tableTarget({ schema: own?.name ?? server.database, name }))
      : [databaseTarget(server, whole)];
  const isMysql = server.flavour === 'mysql';
  const want = (isWanted: boolean, grant: WantedGrant): WantedGrant[] => (isWanted ? [grant] : []);
  const wildcards = wildcardsOf(choice);
  const listed = tablesOf(choice).filter((one) => !wildcards.some((pattern) => pattern.matches(one)));
  const matched = matchedDatabases(server, choice);
  const locked = [...matched, ...listed.map(({ schema }) => databaseTarget(server, schema))];
  const mayLogIn =
    server.database === '' || [...tablesOf(choice), starts].some(({ schema }) => schema === server.database);
  const missesNewTenants =
    server.grants.hasLiteralNames && wildcards.some(({ like }) => literalOf(like.schema) === null);
  const matchedWhy = missesNewTenants
    ? 'Lets the user read the outboxes. With partial_revokes, a grant cannot name a pattern, so each tenant that is ' +
      `created later needs: grant select on <database>.* to ${needs.account}; or another set-up.`
    : 'Lets the user read every table of these databases, including outboxes that are created later.';
  return [
    {
      privileges: ['replication slave', 'replication client'],
      target: GLOBAL,
      why: 'Lets the user read the binlog and its current position.',
    },
    ...listed.map((one) => ({
      privileges: ['select'],
      target: tableTarget(one),
      why: 'Lets the user check the columns and read rows for snapshots, replay and verify.',
    })),
    ...matched.map((target) => ({
      privileges: ['select'],
      target,
      why: matchedWhy + caveatOf(server, target),
    })),
    // Not on the databases of a pattern, which would cover the application's tables too.
    ...(choice.prune === undefined ? [] : tablesOf(choice)).map((one) => ({
      privileges: ['delete'],
      target: tableTarget(one),
      why: PRUNE_WHY.grant,
    })),
    ...want(missesNewTenants, {
      privileges: ['show databases'],
      target: GLOBAL,
      why: "Lets the user notice a tenant's database that it may not read.",
    }),
    // A login to a database needs some privilege in it. This is the narrowest one that needs no existing table.
    ...want(!mayLogIn, {
      privileges: ['create'],
      target: tableTarget({ schema: server.database, name: starts.name }),
      why: 'Lets the user connect to this database, which has none of its tables.',
    }),
    // The grant on our own database covers this table.
    ...want(!deadLetters || starts.schema !== whole, {
      privileges: ['create', 'select', 'insert'],
      target: tableTarget(starts),
      why: 'Records the first start, so that a lost offset is not mistaken for a new pipeline.',
      isOptional: hasRun || !recordsStart({ ...demands, firstStart: start }),
    }),
    ...want(!isMysql, {
      privileges: ['replica monitor'],
      target: GLOBAL,
      why: 'Lets the user check that no replication filter excludes the outbox. If the host withholds it, accept that once with verify --accept.',
      isOptional: true,
    }),
    ...want(isMysql && checksXa(start, demands), {
      privileges: ['xa_recover_admin'],
      target: GLOBAL,
      why: server.grants.mayGrant('xa_recover_admin')
        ? 'The first start checks for prepared XA transactions. You can revoke this afterwards.'
        : "The first start checks for prepared XA transactions. If no application uses XA, set undecidedXa: 'ignore' in the config instead.",
      isOptional: hasRun,
    }),
    ...want(isMysql && !checksXa(start, demands) && choice.prune !== undefined, {
      privileges: ['xa_recover_admin'],
      target: GLOBAL,
      why: 'Optional: lets pruning drop whole partitions, which it does only while no XA transaction is prepared.',
      isOptional: true,
    }),
    ...(locksTables(start, server.flavour) ? distinct(locked) : []).map((target) => ({
      privileges: ['lock tables'],
      target,
      why: `The start snapshot locks the table briefly.${caveatOf(server, target)}`,
      isOptional: hasRun,
    })),
    ...want((server.variables.get('group_replication_group_name') ?? '') !== '', {
      privileges: ['process'],
      target: GLOBAL,
      why: 'Optional: lets the user notice a primary that has lost the majority of its replication group.',
      isOptional: true,
    }),
    ...want(server.keptHours !== 'unknown', {
      privileges: ['select'],
      target: tableTarget({ schema: 'mysql', name: 'rds_configuration' }),
      why: 'Optional: lets doctor check for how long the binlog is kept.',
      isOptional: true,
    }),
    ...(deadLetters ? store : []).map((target) => ({
      privileges: STORE_PRIVILEGES,
      target,
      why: 'For dead letters, history and pipeline state. The pipeline creates these tables itself.',
    })),
  ];
}

/** The databases of the patterns. A grant has wildcards for databases only, and with partial_revokes none at all. */
function matchedDatabases(server: SetupServer, choice: Choice): Target[] {
  const targets = wildcardsOf(choice).flatMap((pattern): Target[] => {
    const literal = literalOf(pattern.like.schema);
    if (literal !== null) return [databaseTarget(server, literal)];
    if (server.grants.hasLiteralNames)
      return tablesOf(choice)
        .filter((one) => pattern.matches(one))
        .map(({ schema }) => databaseTarget(server, schema));
    // A grant writes the pattern as LIKE does, but with a backslash as the escape.
    const like = pattern.like.schema.replaceAll(/!(.)/g, (_, next: string) =>
      next === '!' ? next : `\\${next}`,
    );
    return [{ scope: { schema: withoutEscapes(like), name: '*' }, on: `${backquoteName(like)}.*` }];
  });
  return distinct(targets);
}

/** The one name that a LIKE pattern with `!` as the escape matches; null if it has a wildcard. */
function literalOf(like: string): string | null {
  return like.replaceAll(/!./g, '').includes('%') ? null : like.replaceAll(/!(.)/g, '$1');
}

function databaseTarget({ grants }: SetupServer, schema: string): Target {
  return { scope: { schema, name: '*' }, on: grants.databaseTarget(schema) };
}

function caveatOf({ grants }: SetupServer, { scope }: Target): string {
  if (scope === 'global' || grants.isExact(scope.schema)) return '';
  return ' The name is too long to escape, so each _ without a backslash matches any character.';
}

function distinct(targets: readonly Target[]): Target[] {
  return [...new Map(targets.map((target) => [target.on, target])).values()];
}

/** The tables that `deadLetters` creates, with its default prefix. Without a grant on their whole database, each needs its own. */
export const DEAD_LETTER_TABLES = [
  'strandline_dead_letters',
  'strandline_parked_keys',
  'strandline_letter_owners',
  'strandline_key_mappings',
  'strandline_history',
  'strandline_history_segments',
  'strandline_history_spans',
  'strandline_history_ids',
  'strandline_history_holds',
  'strandline_history_owners',
  'strandline_id_lists',
  'strandline_instances',
  'strandline_controls',
] as const;
