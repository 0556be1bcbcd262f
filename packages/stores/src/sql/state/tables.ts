import type { Migration } from '@strandline/sql';
import type { FeatureGroup } from '../database/group-access.js';
import { createTables, tableName, type Namespace } from '../database/table-group.js';

export const STATE_GROUP: FeatureGroup = {
  /** The tables for the pause, holds and status reports exist or can be created. */
  name: 'state',
  lock: 'strandline state',
  why: 'These tables keep the pause, the holds and the status of each process. The pipeline does not start without them.',
  isRequired: true,
  tables: [{ name: 'instances' }, { name: 'controls' }],
  migrations: (namespace: Namespace): readonly Migration[] => [
    createTables(STATE_GROUP, namespace, ddlOf(namespace)),
  ],
};

function ddlOf(namespace: Namespace): readonly string[] {
  const { kind, textType } = namespace.dialect;
  const isPostgres = kind === 'postgres';
  const hash = isPostgres ? 'bytea' : 'binary(32)';
  const engine = isPostgres ? '' : ' engine = InnoDB row_format = dynamic';
  return [
    // Unlogged: a report is rewritten often, and is worthless after a crash.
    `create ${isPostgres ? 'unlogged ' : ''}table if not exists ${tableName(namespace, 'instances')} (
  pipeline_hash ${hash} not null,
  instance_hash ${hash} not null,
  expires_at bigint not null,
  report ${textType} not null,
  primary key (pipeline_hash, instance_hash)
)${engine}`,
    `create table if not exists ${tableName(namespace, 'controls')} (
  pipeline_hash ${hash} not null primary key,
  pipeline_name ${textType} not null,
  version integer not null default 1,
  revision bigint not null,
  controls ${textType} not null
)${engine}`,
  ];
}
