import type { KeyMappingStore, DeadLetterFence } from '@strandline/core';
import type { FeatureGroup, GroupAccess } from '../database/group-access.js';
import { textOf } from '../database/row.js';
import { createTables, tableName, type Namespace } from '../database/table-group.js';
import { hashOf, toStored } from '../database/text.js';

const TABLE = 'key_mappings';

export const KEY_MAPPING_GROUP: FeatureGroup = {
  /** The table that records the key mapping exists or can be created. */
  name: 'key-mapping',
  lock: 'strandline key mappings',
  why: 'Without this table, a changed key mapping is detected reliably only while the outbox still has the rows of the dead letters.',
  isRequired: false,
  tables: [{ name: TABLE }],
  migrations: (namespace) => [createTables(KEY_MAPPING_GROUP, namespace, [ddlOf(namespace)])],
};

function ddlOf(namespace: Namespace): string {
  const isMysql = namespace.dialect.kind === 'mysql';
  return `create table if not exists ${tableName(namespace, TABLE)} (
  pipeline_hash ${isMysql ? 'binary(32)' : 'bytea'} not null primary key,
  version integer not null default 1,
  epoch bigint not null,
  mapping ${namespace.dialect.textType} not null
)${isMysql ? ' engine = InnoDB row_format = dynamic' : ''}`;
}

/** One row for each pipeline, with the key mapping under which its dead letters were stored. */
export class SqlKeyMappings implements KeyMappingStore {
  readonly #access: GroupAccess;
  readonly #table: string;

  constructor(access: GroupAccess) {
    this.#access = access;
    this.#table = access.table(TABLE);
  }

  async load(pipeline: string, { readOnly } = { readOnly: false }): Promise<string | null> {
    const { from } = await this.#access.migrate({ apply: !readOnly });
    if (readOnly && from === null) return null;
    const [row] = await this.#access.rows(`select mapping from ${this.#table} where pipeline_hash = ?`, [
      hashOf(pipeline),
    ]);
    return row === undefined ? null : textOf(row, 'mapping');
  }

  save({ pipeline, epoch }: DeadLetterFence, description: string): Promise<void> {
    const [hash, mapping] = [hashOf(pipeline), toStored(description)];
    const insert = this.#access.namespace.dialect.insertNew(
      this.#table,
      ['pipeline_hash', 'epoch', 'mapping'],
      1,
    );
    return this.#access.run(async (session) => {
      await session.run(insert, [hash, epoch, mapping]);
      await session.run(
        `update ${this.#table} set epoch = ?, mapping = ? where pipeline_hash = ? and epoch <= ?`,
        [epoch, mapping, hash, epoch],
      );
    });
  }
}
