import type { Migration } from '@strandline/sql';
import { ddlOf } from './ddl.js';
import {
  createTables,
  tableName,
  withoutPublicAccess,
  type BaseGroup,
  type Namespace,
} from '../database/table-group.js';
import { tablesOf, type Tables } from './tables.js';

export const DEAD_LETTER_GROUP: BaseGroup = {
  name: 'dead-letter',
  lock: 'strandline dead letters',
  tables: [
    { name: 'dead_letters', ofPipeline: ofOwner },
    { name: 'parked_keys', ofPipeline: ofOwner },
    { name: 'letter_owners' },
  ],
  hasEvents: true,
  ddl: (namespace) => ddlOf(tablesOf(namespace)).map(withoutPublicAccess),
  migrations: (namespace) => migrationsOf(tablesOf(namespace)),
};

function ofOwner(namespace: Namespace): string {
  return `pipeline = (select id from ${tableName(namespace, 'letter_owners')} where pipeline_hash = ?)`;
}

/** The last migration's number is `VERSION`. docs/reference/upgrading.md lists it among the stored formats. */
function migrationsOf(tables: Tables): readonly Migration[] {
  const { dialect, prefix, letters } = tables;
  return [
    createTables(DEAD_LETTER_GROUP, tables, ddlOf(tables)),
    {
      version: 2,
      description: 'record the failure history of dead letters',
      pending: ({ catalog, version }) => [
        // Version 1 tables exist both with and without handled_in.
        ...Object.entries({ handled_in: 'bigint', failure_history: dialect.textType })
          .filter(([column]) => catalog.get(`${prefix}dead_letters`)?.has(column) === false)
          .map(([column, type]) => `alter table ${letters} add column ${column} ${type}`),
        ...raiseVersion(tables, version, 2),
      ],
    },
  ];
}

/** The default changes first, so that no row of the old version can be inserted after the update. */
function raiseVersion({ owners }: Tables, from: number | null, to: number): readonly string[] {
  if (from === null || from >= to) return [];
  const version = String(to);
  return [
    `alter table ${owners} alter column version set default ${version}`,
    `update ${owners} set version = ${version} where version < ${version}`,
  ];
}
