import { COUNTER, DEAD_LETTER_SCHEMA, optional, type Choice, type Step } from '@strandline/source-kit/setup';
import { doBlock, postgresLiteral, printableSql, quoteName, quoteTable } from '@strandline/sql';
import type { DumpRole } from '../catalog/dump-roles.js';
import type { StoreRole } from '../catalog/privileges.js';
import { ownerOf, SESSION, step, superuser, type StepRole } from './executors.js';
import type { Needs } from './needs.js';
import type { SetupServer } from './server.js';

/*
 * pg_dump begins by locking every table, and later reads every sequence. So whoever could dump the database must be able to read
 * what we add to it. Membership in the pipeline's role would be shorter, but would also give away replication and bypassrls.
 */

const KINDS = ['tables', 'sequences'];

/** For the outbox that `init` creates. */
export function outboxDumpSteps(needs: Needs, { table, create }: Choice): Step[] {
  const [found] = needs.tables;
  if (!create || found === undefined || found.exists) return [];
  const readers = needs.dumpRoles.filter(({ name }) => name !== found.owner.login);
  const sequence = `pg_get_serial_sequence(${postgresLiteral(quoteTable(table))}, '${COUNTER}')`;
  const onSequence = (names: string): string =>
    printableSql(
      doBlock(
        `begin execute concat('grant select on ', ${sequence}, ${postgresLiteral(` to ${names}`)}); end`,
      ),
    );
  const owner = ownerOf('schema', found.owner);
  return [
    ...grant(readers, `grant select on ${quoteTable(table)}`, owner),
    ...forReaders(readers, onSequence, owner),
  ];
}

/**
 * For the store's present and future tables. The session's user may create some too, with the script of `strandline migrate`.
 *
 * @param owner the owner of the schema
 */
export function storeDumpSteps(
  server: SetupServer,
  readers: readonly DumpRole[],
  roles: readonly StoreRole[],
  owner: StepRole,
): Step[] {
  const { user } = server;
  const schema = quoteName(DEAD_LETTER_SCHEMA);
  const by = roles.some(({ access }) => access === 'none') ? superuser(server) : SESSION;
  const users = new Set([...roles.map(({ name }) => name), ...(owner === SESSION ? [user] : [])]);
  const present = KINDS.flatMap((kind) =>
    grant(
      readers.filter(({ readsStore }) => !readsStore),
      `grant select on all ${kind} in schema ${schema}`,
      by,
    ),
  );
  const future = [...users].flatMap((creator) =>
    KINDS.flatMap((kind) =>
      grant(
        readers.filter(({ name, sharedBy }) => name !== creator && !sharedBy.includes(creator)),
        `alter default privileges for role ${quoteName(creator)} in schema ${schema} grant select on ${kind}`,
        by,
      ),
    ),
  );
  const outsiders = readers.filter(({ name, mayUseSchema }) => !mayUseSchema && !users.has(name));
  return [...grant(outsiders, `grant usage on schema ${schema}`, owner), ...present, ...future];
}

function grant(readers: readonly DumpRole[], statement: string, executor: StepRole): Step[] {
  return forReaders(readers, (names) => `${statement} to ${names}`, executor);
}

function forReaders(
  readers: readonly DumpRole[],
  statement: (names: string) => string,
  executor: StepRole,
): Step[] {
  if (readers.length === 0) return [];
  const names = readers.map(({ name }) => quoteName(name)).join(', ');
  const why = `Without this, a pg_dump by ${names} is refused.`;
  return [optional(step(`${statement(names)};`, why, executor))];
}
