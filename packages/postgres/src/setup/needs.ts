import { DEAD_LETTER_SCHEMA, tablesOf, type Choice, type TableName } from '@strandline/source-kit/setup';
import { quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { readDumpRoles, type DumpRole } from '../catalog/dump-roles.js';
import {
  readDatabasePrivileges,
  readRole,
  readStorePrivileges,
  readTablePrivileges,
  type DatabasePrivileges,
  type RoleFacts,
  type StorePrivileges,
  type TablePrivileges,
} from '../catalog/privileges.js';
import { readPublication, readPublishedTables, type Publication } from '../catalog/publication.js';
import { readSlot } from '../catalog/slot.js';
import { readLeaves, type Leaf } from '../catalog/statistics.js';
import { logName } from '../catalog/table.js';
import { serverNameOf } from '../config/config.js';
import type { SlotUse } from '../config/requirements.js';

/** Which of the objects and privileges that a choice needs already exist. Null stands for a missing object. */
export interface Needs extends Pick<DatabasePrivileges, 'mayConnect' | 'mayReadLargeObjects'> {
  /** The pipeline's role. */
  readonly role: Pick<
    RoleFacts,
    'mayLogIn' | 'mayReplicate' | 'hasRdsReplication' | 'isAdministered' | 'seesActivity'
  > | null;
  /** `Choice.table`, followed by the other outbox tables. */
  readonly tables: readonly TableNeeds[];
  readonly publication: Omit<Publication, 'oid' | 'name'> | null;
  readonly hasSlot: boolean;
  /** The slots of this pipeline and of `Choice.others`. By default, this pipeline's alone, which nobody reads. */
  readonly slotUses?: readonly SlotUse[];
  /** The schema of the SQL store. */
  readonly store: StorePrivileges | null;
  readonly dumpRoles: readonly DumpRole[];
  /** With pruning: the tables and partitions that lack its index. */
  readonly unindexed: readonly (Leaf & Pick<TablePrivileges, 'owner'>)[];
}

/** The role's access to one table, and whether the table is published. */
export interface TableNeeds extends TableName, TablePrivileges {
  readonly isPublished: boolean;
}

export function publicationOf({ name, publication }: Choice): string {
  return publication ?? serverNameOf(name);
}

export function slotOf({ name, slot }: Choice): string {
  return slot ?? serverNameOf(name);
}

export async function readNeeds(sql: pg.Client, choice: Choice): Promise<Needs> {
  const name = publicationOf(choice);
  const role = await readRole(sql, choice.role);
  const grantee = role === null ? 'public' : choice.role;
  const { mayConnect, mayReadLargeObjects } = await readDatabasePrivileges(sql, grantee);
  const others = tablesOf(choice).filter((table) => quoteTable(table) !== quoteTable(choice.table));
  const names = tablesOf(choice).length === 0 ? [] : [choice.table, ...others];
  const tables = await readTablePrivileges(sql, names, grantee);
  const published = await readPublishedTables(sql, name, tables.map(logName));
  return {
    role,
    mayConnect,
    mayReadLargeObjects,
    tables: tables.map((table) => ({ ...table, isPublished: published.has(logName(table)) })),
    publication: await readPublication(sql, name),
    hasSlot: (await readSlot(sql, slotOf(choice))) !== null,
    store: await readStorePrivileges(sql, DEAD_LETTER_SCHEMA, grantee),
    dumpRoles: await readDumpRoles(sql, DEAD_LETTER_SCHEMA, choice.role),
    unindexed: choice.prune === undefined ? [] : await readUnindexed(sql, tables, choice.prune.createdAt),
  };
}

async function readUnindexed(
  sql: pg.Client,
  tables: readonly TableName[],
  column: string,
): Promise<Needs['unindexed']> {
  const leaves = (await readLeaves(sql, tables)).filter(({ indexed }) => !indexed.includes(column));
  const privileges = await readTablePrivileges(sql, leaves);
  return leaves.flatMap((leaf, index) => {
    const owner = privileges[index]?.owner;
    return owner === undefined ? [] : { ...leaf, owner };
  });
}
