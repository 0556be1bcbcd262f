import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import type { IdListStore, NotesOnce } from '@strandline/core';
import { chunksOf } from '../database/chunks.js';
import type { Row } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import type { FeatureGroup, GroupAccess } from '../database/group-access.js';
import { createTables, tableName, type Namespace } from '../database/table-group.js';
import { hashOf } from '../database/text.js';

const TABLE = 'id_lists';
/** The page number under which a list's note is stored. */
const NOTE = -1;

export const ID_LIST_GROUP: FeatureGroup = {
  /** With `history`, the table of id lists that `verify` needs is usable or can be created. */
  name: 'verify',
  lock: 'strandline verify',
  why: 'verify must know which outbox rows predate the history, and a repair which rows it has to deliver.',
  isRequired: true,
  tables: [{ name: TABLE }],
  migrations: (namespace) => [createTables(ID_LIST_GROUP, namespace, [ddlOf(namespace)])],
};

function ddlOf(namespace: Namespace): string {
  const isMysql = namespace.dialect.kind === 'mysql';
  return `create table if not exists ${tableName(namespace, TABLE)} (
  pipeline_hash ${isMysql ? 'binary(32)' : 'bytea'} not null,
  page integer not null,
  list_name varchar(64) not null,
  version integer not null default 1,
  data ${isMysql ? 'longblob' : 'bytea'} not null,
  primary key (pipeline_hash, page, list_name)
)${isMysql ? ' engine = InnoDB row_format = dynamic' : ''}`;
}

/** One row for each page, as compressed JSON. */
export class SqlIdLists implements IdListStore, NotesOnce {
  readonly #access: GroupAccess;
  readonly #table: string;

  constructor(access: GroupAccess) {
    this.#access = access;
    this.#table = access.table(TABLE);
  }

  async prepare(): Promise<void> {
    await this.#access.migrate({ apply: true });
  }

  async notes(pipeline: string): Promise<ReadonlyMap<string, string>> {
    const rows = await this.#access.rows(
      `select list_name, data from ${this.#table} where pipeline_hash = ? and page = ?`,
      [hashOf(pipeline), NOTE],
    );
    return new Map(rows.map((row) => [String(row['list_name']), String(row['data'])]));
  }

  setNote(pipeline: string, list: string, note: string): Promise<void> {
    return this.#set(pipeline, list, NOTE, Buffer.from(note));
  }

  async addNote(pipeline: string, list: string, note: string): Promise<void> {
    const columns = ['pipeline_hash', 'page', 'list_name', 'data'];
    const sql = this.#access.namespace.dialect.insertNew(this.#table, columns, 1);
    await this.#access.run((session) => session.run(sql, [hashOf(pipeline), NOTE, list, Buffer.from(note)]));
  }

  async setPage(pipeline: string, list: string, page: number, ids: readonly string[]): Promise<void> {
    await this.#set(pipeline, list, page, await promisify(deflateRaw)(JSON.stringify(ids)));
  }

  async page(pipeline: string, list: string, page: number): Promise<readonly string[] | null> {
    const [row] = await this.#access.rows(
      `select data from ${this.#table} where pipeline_hash = ? and page = ? and list_name = ?`,
      [hashOf(pipeline), page, list],
    );
    return row === undefined ? null : itemsOf(row);
  }

  async firstPages(
    pipeline: string,
    lists: readonly string[],
  ): Promise<ReadonlyMap<string, readonly string[]>> {
    const found = new Map<string, readonly string[]>();
    for (const some of chunksOf(lists)) {
      const sql = `select list_name, data from ${this.#table} where pipeline_hash = ? and page = 0 and list_name in (${marks(some.length)})`;
      for (const row of await this.#access.rows(sql, [hashOf(pipeline), ...some]))
        found.set(String(row['list_name']), await itemsOf(row));
    }
    return found;
  }

  async remove(pipeline: string, list: string): Promise<void> {
    const sql = `delete from ${this.#table} where pipeline_hash = ? and list_name = ?`;
    await this.#access.run((session) => session.run(sql, [hashOf(pipeline), list]));
  }

  async #set(pipeline: string, list: string, page: number, data: Buffer): Promise<void> {
    const onConflict =
      this.#access.namespace.dialect.kind === 'mysql'
        ? 'on duplicate key update data = values(data)'
        : 'on conflict (pipeline_hash, page, list_name) do update set data = excluded.data';
    const sql = `insert into ${this.#table} (pipeline_hash, page, list_name, data) values (?, ?, ?, ?) ${onConflict}`;
    await this.#access.run((session) => session.run(sql, [hashOf(pipeline), page, list, data]));
  }
}

async function itemsOf(row: Row): Promise<readonly string[]> {
  return JSON.parse(String(await promisify(inflateRaw)(row['data'] as Buffer))) as string[];
}
