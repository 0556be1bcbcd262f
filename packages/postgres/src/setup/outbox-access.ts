/*
 * Only its owner can alter a table, so a schema tool fails with "must be owner" on an outbox that the administrator has kept. A
 * new outbox therefore goes to the role that owns the application's other tables, or else to the user in the application's URL.
 * If `migrator` owns the tables and the URL names `app`, `migrator` gets the outbox, and `app` may write to it.
 *
 * An outbox that exists keeps its owner and its grants. The statements are then only printed.
 */
import {
  optional,
  statement,
  UNKNOWN_USER,
  type Choice,
  type OutboxAccess,
} from '@strandline/source-kit/setup';
import { quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { readOutboxUsers, type OutboxUser } from '../catalog/outbox-users.js';
import { readCurrentRole, readTablePrivileges } from '../catalog/privileges.js';

interface Roles {
  /** The role that the outbox belongs to, or will belong to when it is created. */
  readonly creator: string;
  /** The owner of the other tables, if they have just one. */
  readonly migrator: OutboxUser | undefined;
  /** The user in the application's URL, if it is known. */
  readonly writer: OutboxUser | undefined;
}

/** Implements `Database.outboxAccess`. */
export async function readOutboxAccess(
  sql: pg.Client,
  { table, create }: Choice,
  application: string | null,
): Promise<OutboxAccess> {
  const [found] = await readTablePrivileges(sql, [table]);
  if (found === undefined || !(found.exists || create)) return { steps: [], notes: [] };
  const users = await readOutboxUsers(sql, table, application);
  const roles = {
    creator: found.owner.name,
    migrator: users.find(({ ownsOthers }) => ownsOthers),
    writer: users.find(({ name }) => name === application),
  };
  const name = quoteTable(table);
  if (found.exists) return { steps: [], notes: notesOnExisting(name, roles) };
  return (await readCurrentRole(sql)).name === roles.creator
    ? handOver(name, roles)
    : { steps: [], notes: notesOnManual(name, roles) };
}

const giving = (table: string, role: string): string => `alter table ${table} owner to ${role};`;

/** An ORM reads the row that it has inserted. */
const granting = (table: string, role: string): string => `grant select, insert on ${table} to ${role};`;

/** For a table that the session creates. */
function handOver(table: string, { creator, migrator, writer }: Roles): OutboxAccess {
  const heir = [migrator, writer].find((one) => one?.mayAlter === false);
  const owner = heir?.takesTable === 'never' ? undefined : heir;
  const steps = [];
  if (writer !== undefined && writer !== owner && (!writer.mayAlter || owner !== undefined))
    steps.push(statement(granting(table, quoteName(writer.name)), 'Lets the application write events.'));
  if (owner?.takesTable === 'as member')
    steps.push(
      statement(
        `grant ${quoteName(owner.name)} to ${quoteName(creator)};`,
        'Only a member of a role can give it a table, and publish that table afterwards.',
      ),
    );
  if (owner !== undefined)
    steps.push(
      statement(giving(table, quoteName(owner.name)), "Lets the application's migrations alter the outbox."),
    );
  const notes = [];
  if (heir !== owner && heir !== undefined)
    notes.push(
      `${creator} cannot give the outbox to ${heir.name}. If that role runs your migrations, have a member of both run: ${giving(table, quoteName(heir.name))}`,
    );
  if (writer === undefined) notes.push(noteOnUnknown(table, heir?.name ?? creator, heir === undefined));
  return { steps: steps.map(optional), notes };
}

/** For a table that another role has to create. */
function notesOnManual(table: string, { creator, migrator, writer }: Roles): string[] {
  if (writer === undefined) return [noteOnUnknown(table, creator, migrator === undefined)];
  if (writer.name === creator) return [];
  const text = migrator?.name === creator ? granting : giving;
  return [`Once the outbox exists, let the application use it: ${text(table, quoteName(writer.name))}`];
}

function noteOnUnknown(table: string, owner: string, mayMigrate: boolean): string {
  const [aim, text] = mayMigrate ? ['write to it and migrate it', giving] : ['write to it', granting];
  return `The outbox is created for ${owner}. If the application logs in as another user, let that user ${aim}: ${text(table, UNKNOWN_USER)}`;
}

function notesOnExisting(table: string, { creator, migrator, writer }: Roles): string[] {
  const heir = migrator?.mayAlter === false ? migrator : undefined;
  const notes = [];
  if (heir !== undefined)
    notes.push(
      `The outbox belongs to ${creator}, and the other tables to ${heir.name}. To let your migrations alter it, run: ${giving(table, quoteName(heir.name))}`,
    );
  if (writer?.mayInsert === false && writer !== heir)
    notes.push(
      `${writer.name} cannot write to the outbox. To let it, run: ${granting(table, quoteName(writer.name))}`,
    );
  return notes;
}
