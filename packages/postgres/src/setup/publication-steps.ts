import { optional, wildcardsOf, type Choice, type Step } from '@strandline/source-kit/setup';
import { quoteName, quoteTable } from '@strandline/sql';
import { distinctOwners, lendCreate, type Owner } from '../catalog/owners.js';
import { createSlotStatement } from '../catalog/create-slot.js';
import { publishStatement, publishWithInserts } from '../catalog/publication.js';
import { logName } from '../catalog/table.js';
import { deferred, namedRole, ownerOf, SESSION, step, superuser, type StepRole } from './executors.js';
import { publicationOf, slotOf, type Needs } from './needs.js';
import type { SetupServer } from './server.js';

const VIA_ROOT = 'publish_via_partition_root = true';

/** The publication must exist before the pipeline creates its slot, or the slot cannot decode the WAL that it has retained. */
export function publicationSteps(server: SetupServer, needs: Needs, choice: Choice): Step[] {
  const name = publicationOf(choice);
  const publication = quoteName(name);
  const tables = needs.tables.filter(({ isPublished }) => !isPublished);
  const unpublished = tables.map((table) => quoteTable(table)).join(', ');
  const owners = tables.map(({ owner }) => owner);
  const found = needs.publication;
  const options = [
    ...(found?.inserts === true ? [] : [publishWithInserts(found)]),
    ...(found?.viaRoot === true ? [] : [VIA_ROOT]),
    ...(choice.reads?.generatedColumns === true && found?.hasGeneratedColumns !== true
      ? ['publish_generated_columns = stored']
      : []),
  ].join(', ');
  if (found !== null) {
    const alter = `alter publication ${publication}`;
    const set = step(
      `${alter} set (${options});`,
      'The existing publication lacks these options.',
      ownerOf('publication', found.owner),
    );
    const names = tables.map((table) => ({ name: logName(table), sqlName: quoteTable(table) }));
    const publish = tables.length === 0 ? null : publishStatement({ ...found, name }, names);
    const add = (executor: StepRole): Step[] =>
      publish === null ? [] : [step(publish, 'The existing publication lacks the outbox.', executor)];
    // Without that option a partitioned table is not listed under its own name, so tables that are listed can do without it.
    const isNeeded = options !== VIA_ROOT || tables.length > 0;
    return [
      ...(options === '' ? [] : [isNeeded ? set : optional(set)]),
      ...(found.allTables || publish === null
        ? add(superuser(server))
        : asOwnerOfAll(server, [found.owner, ...owners], add)),
    ];
  }
  const drop = step(
    `select pg_drop_replication_slot('${slotOf(choice)}');`,
    'A slot with this name exists without its publication and cannot be read. If the pipeline has run, its next start says how to deliver the missing rows.',
    namedRole(server.mayReplicate ? server.user : choice.role, 'if nothing else uses the slot'),
  );
  const first = needs.hasSlot ? [drop] : [];
  if (needs.tables.length === 0)
    return [
      ...first,
      step(
        `create publication ${publication} with (${options});`,
        'The stream needs a publication, although logical messages belong to no table.',
        server.mayCreateInDatabase ? SESSION : ownerOf('database', server.databaseOwner),
      ),
    ];
  const hasWildcard = wildcardsOf(choice).length > 0;
  const later = hasWildcard
    ? ' Add each new table to it before its first insert, and grant the role select on the table and usage on its schema.'
    : '';
  const [scope, why] =
    hasWildcard && server.isSuperuser
      ? ['all tables', 'Publishes all inserts, including those into new tables that match the pattern.']
      : [`table ${unpublished}`, `Publishes the inserts into the outbox.${later}`];
  const create = (executor: StepRole, owner: Owner | null): Step[] =>
    withCreate(
      server,
      owner,
      step(`create publication ${publication} for ${scope} with (${options});`, why, executor),
    );
  return [...first, ...asOwnerOfAll(server, owners, create)];
}

/**
 * With `create: false` a start does not create its slot. Nor does a set-up: that option turns a lost slot into an error, and a new slot
 * would hide the loss.
 */
export function slotSteps(server: SetupServer, { hasSlot }: Needs, choice: Choice): Step[] {
  if (hasSlot || choice.demands?.create !== false || choice.hasRun === true) return [];
  const create = step(
    createSlotStatement(slotOf(choice), server.version),
    'The source has create: false, so it does not start without its slot.',
    namedRole(choice.role, 'after the publication, and only if the pipeline has never run'),
  );
  return [create];
}

/**
 * The steps for a statement that one role must run with the privileges of all these owners.
 *
 * @param stepsOf receives that role, as an `Owner` too unless it is a superuser
 */
function asOwnerOfAll(
  server: SetupServer,
  owners: readonly Owner[],
  stepsOf: (executor: StepRole, owner: Owner | null) => Step[],
): Step[] {
  const [first, second] = distinctOwners(owners);
  if (first !== undefined && second === undefined) return stepsOf(ownerOf('table', first), first);
  const others = owners.filter(({ isSession }) => !isSession);
  if (first === undefined || others.some(({ isGrantable }) => !isGrantable))
    return stepsOf(superuser(server), null);
  const { user, mayCreateInDatabase: mayCreate } = server;
  const roles = [...new Set(others.map(({ name }) => quoteName(name)))].join(', ');
  const executor = namedRole(user);
  return [
    step(
      `grant ${roles} to ${quoteName(user)};`,
      'One role must own the publication and all of its tables.',
      executor,
    ),
    ...stepsOf(executor, { ...first, login: user, mayCreate }),
    step(`revoke ${roles} from ${quoteName(user)};`, 'The membership is no longer needed.', executor),
  ];
}

/** Lends CREATE on the database to the role that creates the publication, if it lacks that. */
function withCreate(server: SetupServer, owner: Owner | null, create: Step): Step[] {
  if (owner === null || owner.mayCreate) return [create];
  const { database, databaseOwner, user } = server;
  const { grant, revoke } = lendCreate(database, owner);
  const lender = databaseOwner.isSession ? namedRole(user) : ownerOf('database', databaseOwner);
  // For the wrong role, a plain GRANT does nothing and only warns. GRANTED BY makes that an error.
  const grantor = databaseOwner.isSession ? ` granted by ${quoteName(user)}` : '';
  return [
    step(
      `${grant}${grantor};`,
      "Only the table's owner can publish it, and needs this privilege for the next statement.",
      lender,
    ),
    create.by === null ? { ...create, ...deferred(server, SESSION, 'after the grant above') } : create,
    step(`${revoke};`, 'The privilege is no longer needed.', lender),
  ];
}
