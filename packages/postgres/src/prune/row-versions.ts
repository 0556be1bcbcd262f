import type { OutboxEvent, RemainingCopy, RowKey } from '@strandline/core';
import type { RowVersions, VersionedRow } from '@strandline/source-kit';
import { postgresErrorKind, quoteName } from '@strandline/sql';
import type pg from 'pg';
import type { MappedTable, TableFacts } from '../catalog/table.js';
import { pickRows, textRows, withoutTimeout } from '../connection/connection.js';
import { LargeObjectMapper } from '../protocol/large-objects.js';
import { findOrphans, objectColumns, removeObjects } from './large-objects.js';
import type { KeyColumn } from './row-key.js';

type Cells = (string | null)[];

/** Rows in one fetch. */
const PAGE = 1_000;

/** 8 is the bit of a delete trigger, and 4 the event of a delete rule. */
const COPYING = String.raw`
  select 'the trigger ' || t.tgname from pg_trigger t join pg_proc p on p.oid = t.tgfoid
  where t.tgrelid in (select $1::oid union select relid from pg_partition_tree($1::oid::regclass))
    and t.tgtype & 8 > 0 and t.tgenabled in ('O', 'A') and p.prosrc ~* '\m(insert|merge)\s+into\M'
  union select 'the rule ' || rulename from pg_rewrite
  where ev_class = $1::oid and ev_type = '4' and ev_enabled in ('O', 'A') and pg_get_ruledef(oid) ~* '\minsert\s+into\M'`;

/** A row's version is the transaction that wrote it. A vacuum keeps that, also one that freezes the row. */
export class PostgresRowVersions implements RowVersions {
  readonly #sql: pg.Client;
  readonly #facts: TableFacts;
  readonly #table: string;
  readonly #columns: readonly string[];
  readonly #mapper: LargeObjectMapper;
  readonly #idIndex: number;

  constructor(
    sql: pg.Client,
    { table, outbox }: MappedTable,
    key: readonly KeyColumn[],
    nullKey: 'reject' | 'unordered',
  ) {
    this.#sql = sql;
    this.#facts = table;
    this.#table = table.sqlName;
    this.#columns = key.map(({ name }) => quoteName(name));
    this.#mapper = new LargeObjectMapper(outbox, table.name, table.columns, nullKey);
    this.#idIndex = table.columns.findIndex(({ name }) => name === outbox.id);
  }

  async scan(visit: (event: OutboxEvent | null, row: () => VersionedRow) => void): Promise<void> {
    const [sql, mapper, { columns }] = [this.#sql, this.#mapper, this.#facts];
    const context = { xid: 0, commitMicros: 0n, commitTime: new Date().toISOString() };
    const onRow = (cells: Cells, loaded = cells): null => {
      const hasId = mapper.fields.idOf(cells[this.#idIndex] ?? null) !== null;
      const values = loaded.slice(0, columns.length);
      visit(hasId ? mapper.fromValues(values, { position: '', context, ordinal: 0 }) : null, () => ({
        key: cells.slice(columns.length, -1).map(String),
        version: String(cells.at(-1)),
        objects: objectColumns(this.#facts).flatMap((index) => cells[index] ?? []),
      }));
      return null;
    };
    const selected = [
      ...columns.map(({ name }) => quoteName(name)),
      ...[...this.#columns, 'xmin'].map((column) => `${column}::text`),
    ];
    // Read committed takes the cursor's snapshot after the table's lock, so a rewritten table does not look empty.
    await sql.query('begin isolation level read committed read only');
    await sql.query(
      withoutTimeout(
        `declare strandline_erasure no scroll cursor for select ${selected.join(', ')} from ${this.#table}`,
      ),
    );
    const fetch = withoutTimeout(`fetch ${String(PAGE)} from strandline_erasure`);
    // Only rows whose large objects must be read are held, because a page of payloads can be large.
    const pick = (cells: Cells): Cells | null => (mapper.indexes.length === 0 ? onRow(cells) : cells);
    for (let count = PAGE; count === PAGE;) {
      const page = await pickRows(sql, fetch, pick);
      let index = 0;
      for await (const some of mapper.load(sql, page.rows))
        for (const loaded of some) onRow(page.rows[index++] ?? [], loaded);
      ({ count } = page);
    }
    await sql.query('commit');
  }

  async copyingTriggers(): Promise<string[]> {
    return (await textRows(this.#sql, { text: COPYING, values: [this.#facts.oid] })).map(String);
  }

  async removeObjects(objects: readonly string[], lacksRows: boolean): Promise<RemainingCopy[]> {
    const remaining = await removeObjects(this.#sql, this.#facts, objects);
    const mayHaveOrphans = lacksRows && this.#mapper.indexes.length > 0;
    return [...remaining, ...(mayHaveOrphans ? await findOrphans(this.#sql, this.#facts) : [])];
  }

  deletion(rows: readonly VersionedRow[]): string {
    const versions = [...new Set(rows.map(({ version }) => literalOf(version)))].join(', ');
    return `delete from ${this.#table} where ${this.#among(rows.map(({ key }) => key))} and xmin::text in (${versions})`;
  }

  async run(deletion: string): Promise<void> {
    await this.#sql.query(deletion).catch((error: unknown) => {
      if (postgresErrorKind(error) !== 'privilege') throw error;
    });
  }

  #among(keys: readonly RowKey[]): string {
    const tuple = (items: readonly string[]): string =>
      items.length === 1 ? items.join() : `(${items.join(', ')})`;
    return `${tuple(this.#columns)} in (${keys.map((key) => tuple(key.map(literalOf))).join(', ')})`;
  }
}

/** Only printable ASCII, so that neither a terminal nor a client's encoding changes it. */
function literalOf(text: string): string {
  const escaped = text.replaceAll(
    /[^ -[\]-~]/gu,
    (one) => `\\U${(one.codePointAt(0) ?? 0).toString(16).padStart(8, '0')}`,
  );
  return `${escaped === text ? '' : 'E'}'${escaped.replaceAll("'", "''")}'`;
}
