import type { QualifiedTable } from '@strandline/source-kit';
import { quoteName, quoteTable } from '@strandline/sql';
import { asOwner, distinctOwners, lendCreate, type Owner } from '../catalog/owners.js';
import type { TablePrivileges } from '../catalog/privileges.js';
import { ALTER_OR_RENAME, publishStatement, type Publication } from '../catalog/publication.js';
import type { TableFacts } from '../catalog/table.js';
import type { DiagnosedServer } from './facts.js';

// Remedies that may need several roles. Each line is one statement, and ends with the role that can run it.

/** @param role quoted for SQL */
export function readRemedy(tables: readonly (QualifiedTable & TablePrivileges)[], role: string): string {
  const grants = (privilege: string, objects: readonly (readonly [string, Owner])[]): string[] =>
    distinctOwners(objects.map(([, owner]) => owner)).map((owner) => {
      const names = new Set(objects.filter(([, { login }]) => login === owner.login).map(([name]) => name));
      return asOwner(`grant ${privilege} ${[...names].join(', ')} to ${role};`, owner);
    });
  return [
    ...grants(
      'usage on schema',
      tables.filter((one) => !one.mayUseSchema).map((one) => [quoteName(one.schema), one.schemaOwner]),
    ),
    ...grants(
      'select on',
      tables.filter((one) => !one.maySelect).map((one) => [quoteTable(one), one.owner]),
    ),
  ].join('\n');
}

/** @param owner the owner of the published table */
export function createPublicationRemedy(
  statement: string,
  owner: Owner,
  { database, databaseOwner }: DiagnosedServer,
): string {
  const create = asOwner(`${statement};`, owner);
  if (owner.mayCreate) return create;
  const { grant, revoke } = lendCreate(database, owner);
  return [asOwner(`${grant};`, databaseOwner), create, asOwner(`${revoke};`, databaseOwner)].join('\n');
}

/** The statement that publishes the tables, with the role that can run it. */
export function publishTablesRemedy(
  publication: Publication,
  tables: readonly Pick<TableFacts, 'name' | 'sqlName'>[],
  owners: readonly Owner[],
): string {
  const statement = publishStatement(publication, tables);
  if (statement === null) return ALTER_OR_RENAME;
  return publication.allTables
    ? `${statement} -- as a superuser`
    : asOwner(statement, publication.owner, ...owners);
}
