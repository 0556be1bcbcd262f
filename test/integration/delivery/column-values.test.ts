import type { OutboxEvent } from '@strandline/core';
import { testDatabase, testMysqlDatabase, type TestMysqlDatabase } from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import { afterAll, describe, expect, test } from 'vitest';
import { drawn, names, someValues, type Selected } from './column-values/columns.js';
import { create, inSession, insertDrawn, selected, typesOf } from './column-values/mysql-table.js';
import {
  MYSQL_TABLES,
  STOPS_THE_STREAM,
  TESTED_CHARSETS,
  type MysqlColumn,
} from './column-values/mysql-types.js';
import { fieldsOf, mismatches, Paths, type Mapping } from './column-values/paths.js';
import * as postgres from './column-values/postgres-table.js';
import { POSTGRES_TABLES, POSTGRES_TYPES, UNWRITABLE } from './column-values/postgres-types.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

/**
 * For every type, each path delivers the text that SELECT prints in the test's own session. Wide tables check many values
 * as extra columns, before and after DDL. A narrow table for each type checks it as the id, the key and the payload.
 *
 * COLUMN_ROWS=5000 draws more rows for each table.
 */
const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** These charsets stand for the others, whose tables take long to read from the server. */
function hasCommonCharset({ type }: MysqlColumn): boolean {
  return !/character set (?!latin1|utf|ucs2|cp1251|binary)/.test(type);
}

const MINIMAL = { 'binlog-row-metadata': 'MINIMAL' };
const NARROW = { id: 'c0', key: 'c0', payload: 'c0', snapshotOrder: ['id'] };

type View = (event: OutboxEvent) => readonly (readonly unknown[])[];

async function misread(
  paths: Paths,
  count: number,
  expected: readonly (readonly unknown[])[],
  view: View,
): Promise<string[]> {
  const events = {
    live: await paths.live(count),
    replayOfLog: await paths.replayOfLog(),
    ...(await paths.snapshot(count)),
    repair: await paths.repair(),
  };
  const rows = Object.entries(events).map(([path, all]) => [path, all.flatMap(view)] as const);
  return mismatches(expected, Object.fromEntries(rows)).slice(0, 60);
}

/** Each table is mapped with its own columns. */
function wideMapping(schema: string, tables: readonly (readonly unknown[])[]): Mapping {
  const mapping = { id: 'id', key: 'id' };
  return {
    outboxes: tables.map(({ length }, index) => ({
      ...mapping,
      table: `${schema}.t${String(index)}`,
      columns: names(length),
    })),
  };
}

function misreadWide(
  paths: Paths,
  tables: readonly (readonly { type: string }[])[],
  rows: readonly Selected[],
): Promise<string[]> {
  const cells = (table: number, id: string, text: (column: number) => unknown): unknown[][] =>
    (tables[table] ?? []).map(({ type }, column) => [type.slice(0, 60), id, text(column)]);
  const expected = rows.flatMap((all, table) =>
    [...all].flatMap(([id, row]) => cells(table, id, (column) => row[column])),
  );
  const count = rows.reduce((sum, { size }) => sum + size, 0);
  return misread(paths, count, expected, ({ table, key, columns }) =>
    cells(numberOf(table), key, (column) => columns[`c${String(column)}`]),
  );
}

/** One row for each text. Different values can be stored alike, and an id that comes again stops the pipeline. */
function distinct(rows: Selected): Set<number> {
  return new Set(new Map([...rows].map(([id, [text]]) => [text, Number(id)])).values());
}

function numberOf(table: string): number {
  return Number(/\d+$/.exec(table)?.[0]);
}

describe('postgres', () => {
  const tables = Object.values(POSTGRES_TABLES);

  test('every type has one text, whatever the settings of the database', async () => {
    await using db = await testDatabase();
    await using paths = new Paths('postgres', db, wideMapping('public', tables));
    const rows = await postgres.inSession(db.pool, async (sql) => {
      await sql.query(POSTGRES_TYPES);
      await postgres.changeDefaults(sql, db.name);
      for (const [index, columns] of tables.entries())
        await sql.query(
          `CREATE TABLE t${String(index)} (gone int, id bigint, ${postgres.declared(columns)})`,
        );
      await paths.begin();
      const found: Selected[] = [];
      for (const [index, columns] of tables.entries()) {
        const table = `t${String(index)}`;
        await postgres.insertDrawn(sql, columns, undefined, table);
        await sql.query(
          `ALTER TABLE ${table} DROP gone, ADD added float DEFAULT random(), ALTER id TYPE int`,
        );
        await postgres.insertDrawn(sql, columns, await drawn(columns, 0), table);
        found.push(await postgres.selected(sql, columns.length, table));
      }
      return found;
    });
    expect(await misreadWide(paths, tables, rows)).toEqual([]);
  });

  test('every type is the same as id, key and payload', async () => {
    await using db = await testDatabase();
    // An oid in the payload refers to a large object. Arrays are looked up alike, so a few stand for all.
    const columns = tables
      .flat()
      .filter(({ type }) => type !== 'oid' && /^(int8|text|box|order_line)\[\]$|[^\]]$/.test(type));
    const formats: Record<string, string> = {
      json: 'json',
      jsonb: 'json',
      document: 'json',
      checked_document: 'json',
      bytea: 'bytes',
      blob: 'bytes',
    };
    await using paths = new Paths('postgres', db, {
      // An id must have an order for a snapshot.
      outboxes: [
        { table: 'public.t*', ...NARROW },
        { table: 'public.unordered*', ...NARROW, id: 'id' },
      ],
    });
    const expected = await postgres.inSession(db.pool, async (sql) => {
      await sql.query(POSTGRES_TYPES);
      await postgres.changeDefaults(sql, db.name);
      await sql.query(
        columns
          .map(({ type }, index) => `CREATE TABLE t${String(index)} (id int PRIMARY KEY, c0 ${type})`)
          .join(';'),
      );
      const named: string[] = [];
      for (const index of columns.keys()) {
        const [table, other] = [`t${String(index)}`, `unordered${String(index)}`];
        const hasOrder = await sql.query(`SELECT FROM ${table} ORDER BY c0`).then(
          () => true,
          () => false,
        );
        if (!hasOrder) await sql.query(`ALTER TABLE ${table} RENAME TO ${other}`);
        named.push(hasOrder ? table : other);
      }
      await paths.begin();
      const rows: unknown[][] = [];
      for (const [index, column] of columns.entries()) {
        const table = named[index] ?? '';
        const values = await someValues(column);
        await sql.query('BEGIN');
        await postgres.insertDrawn(sql, [column], [values], table);
        const ids = distinct(await postgres.selected(sql, 1, table));
        await sql.query('ROLLBACK');
        await postgres.insertDrawn(sql, [column], [values.filter((_, row) => ids.has(row + 1))], table);
        for (const [id, [text]] of await postgres.selected(sql, 1, table))
          rows.push([
            column.type,
            table.startsWith('t') ? text : id,
            text,
            text,
            formats[column.type] ?? 'text',
          ]);
      }
      return rows;
    });
    const view: View = (event) => [[columns[numberOf(event.table)]?.type, ...fieldsOf(event)]];
    expect(await misread(paths, expected.length, expected, view)).toEqual([]);
  });

  test('the tables above cover every type that accepts values', async () => {
    await using db = await testDatabase();
    await db.pool.query(POSTGRES_TYPES);
    for (const [index, columns] of Object.values(POSTGRES_TABLES).entries())
      await db.pool.query(`CREATE TABLE outbox_${String(index)} (${postgres.declared(columns)})`);
    const { rows } = await db.pool.query<{ missing: string }>(
      `SELECT typname AS missing FROM pg_type
        WHERE typtype IN ('b', 'r', 'm') AND typcategory <> 'A' AND typnamespace = 'pg_catalog'::regnamespace
          AND oid NOT IN (SELECT atttypid FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
            WHERE relnamespace = 'public'::regnamespace AND attnum > 0)
        ORDER BY 1`,
    );
    expect(rows.map(({ missing }) => missing)).toEqual([...UNWRITABLE].sort());
    for (const type of UNWRITABLE) {
      // feature_not_supported
      await expect(db.pool.query(`SELECT ''::${type}`), type).rejects.toMatchObject({ code: '0A000' });
    }
  });
});

describe.each(['mysql', 'mariadb'] as const)('%s', (kind) => {
  const tables = Object.entries(MYSQL_TABLES)
    .map(([name, columns]) => [name, columns.filter(({ server = kind }) => server === kind)] as const)
    .filter(([, columns]) => columns.length > 0);
  const wide = tables.map(([, columns]) => columns.filter(hasCommonCharset));

  test('every type has one text', async () => {
    await using db = await testMysqlDatabase(kind);
    expect(await misreadTables(db, wide)).toEqual([]);
  });

  test('every type is the same as id, key and payload', async () => {
    await using db = await testMysqlDatabase(kind);
    // Of the lengths and precisions of a type, the wide tables have all, and the narrow ones the first and the last.
    const all = wide.flat();
    const kinds = all.map(({ type }) => type.replace(/\(\d+\)|tiny|small|medium/g, ''));
    const columns = all.filter((_, at) =>
      [kinds.indexOf(kinds[at] ?? ''), kinds.lastIndexOf(kinds[at] ?? '')].includes(at),
    );
    await using paths = new Paths(kind, db, { outboxes: { table: `${db.name}.t*`, ...NARROW } });
    const expected = await inSession(db, async (sql) => {
      for (const [index, column] of columns.entries()) {
        // The server turns an invalid UUID into NULL, which is not an id.
        const type = column.type.replace(/^uuid$/, 'uuid not null');
        await create(sql, [{ ...column, type }], `t${String(index)}`);
      }
      await paths.begin();
      const rows: unknown[][] = [];
      for (const [index, column] of columns.entries()) {
        const { type, print } = column;
        const values = (await someValues(column)).map((value, row) => `(${String(row)}, ${value})`);
        const table = `t${String(index)}`;
        await sql.query('begin');
        await sql.query(`insert into ${table} values ${values.join(', ')}`);
        const ids = distinct(await selected(sql, [column], table));
        await sql.query('rollback');
        await sql.query(`insert into ${table} values ${values.filter((_, row) => ids.has(row)).join(', ')}`);
        const format = type === 'json' ? 'json' : print === 'bytes' ? 'bytes' : 'text';
        for (const [text] of (await selected(sql, [column], table)).values())
          rows.push([type.slice(0, 60), text, text, text, format]);
      }
      return rows;
    });
    const view: View = (event) => [[columns[numberOf(event.table)]?.type.slice(0, 60), ...fieldsOf(event)]];
    expect(await misread(paths, expected.length, expected, view)).toEqual([]);
  });

  test('every charset has one text', async () => {
    await using db = await testMysqlDatabase(kind);
    const columns = tables.flatMap(([, all]) => all).filter((column) => !hasCommonCharset(column));
    expect(await misreadLive(db, columns, {})).toEqual([]);
  });

  test('every type has one text if the log has no column names', async () => {
    const server = await servers.fresh(kind, MINIMAL);
    for (const columns of wide) {
      await using db = await testMysqlDatabase(kind, server.url);
      // The catalog, which then supplies the labels, cannot show characters of four bytes.
      const readable = columns.filter(({ type }) => !type.includes('🌊'));
      expect(await misreadLive(db, readable, { metadata: 'minimal' })).toEqual([]);
    }
  });

  test('the tables above cover every type and charset', async () => {
    await using db = await testMysqlDatabase(kind);
    await inSession(db, async (sql) => {
      for (const [index, [, columns]] of tables.entries()) await create(sql, columns, `t${String(index)}`);
      const [tested] = await sql.query<RowDataPacket[]>(
        'select distinct data_type as type from information_schema.columns where table_schema = database()',
      );
      const known = new Set([...tested.map(({ type }) => String(type)), ...STOPS_THE_STREAM[kind]]);
      const found = await typesOf(sql);
      expect(found.size).toBeGreaterThan(25);
      expect([...found].filter((type) => !known.has(type))).toEqual([]);
      const [charsets] = await sql.query<RowDataPacket[]>(
        'select character_set_name as name from information_schema.character_sets',
      );
      const untested = charsets
        .map(({ name }) => String(name))
        .filter((name) => !TESTED_CHARSETS.includes(name));
      expect(untested).toEqual([]);
    });
  });
});

test('the temporal types of MariaDB 5.3 have one text', async () => {
  const server = await servers.fresh('mariadb', MINIMAL);
  await using db = await testMysqlDatabase('mariadb', server.url);
  await db.pool.query("set global mysql56_temporal_format = off, global binlog_row_metadata = 'FULL'");
  expect(await misreadTables(db, [MYSQL_TABLES['dates and times'] ?? []])).toEqual([]);
});

async function misreadTables(
  db: TestMysqlDatabase,
  tables: readonly (readonly MysqlColumn[])[],
): Promise<string[]> {
  await using paths = new Paths(db.kind, db, wideMapping(db.name, tables));
  const rows = await inSession(db, async (sql) => {
    for (const [index, columns] of tables.entries()) await create(sql, columns, `t${String(index)}`);
    await paths.begin();
    const found: Selected[] = [];
    for (const [index, columns] of tables.entries()) {
      const table = `t${String(index)}`;
      const count = await insertDrawn(sql, columns, table);
      await sql.query(
        `alter table ${table} add added text invisible first, modify c0 ${columns[0]?.type ?? ''} first`,
      );
      await insertDrawn(sql, columns, table, 0, count + 1);
      found.push(await selected(sql, columns, table));
    }
    return found;
  });
  return await misreadWide(paths, tables, rows);
}

/** Checks one table in the stream and in a repair only. */
async function misreadLive(
  db: TestMysqlDatabase,
  columns: readonly MysqlColumn[],
  options: Mapping,
): Promise<string[]> {
  const outbox = { table: 'outbox', id: 'id', key: 'id', columns: names(columns.length) };
  await using paths = new Paths(db.kind, db, { outbox, ...options });
  const rows = await inSession(db, async (sql) => {
    await create(sql, columns);
    await paths.begin({ backlog: false });
    await insertDrawn(sql, columns, 'outbox');
    return selected(sql, columns);
  });
  const cells = (id: string, texts: readonly unknown[]): unknown[][] =>
    texts.map((text, index) => [columns[index]?.type.slice(0, 60), id, text]);
  const view = (event: OutboxEvent): unknown[][] => cells(event.id, Object.values(event.columns));
  const found = {
    live: (await paths.live(rows.size)).flatMap(view),
    repair: (await paths.repair()).flatMap(view),
  };
  return mismatches(
    [...rows].flatMap(([id, texts]) => cells(id, texts)),
    found,
  );
}
