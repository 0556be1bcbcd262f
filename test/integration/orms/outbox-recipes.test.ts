import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { outboxDdl, type Dialect } from '@strandline/outbox';
import { pythonOrmsTool } from '@strandline/servers';
import { testDatabase, testMysqlDatabase, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { readPage } from '../../docs/pages.js';

const { blocks } = readPage('examples/producers/README.md');

const HEAD = /insert into strandline_outbox \(([^)]*)\)\s+values \(/g;

interface Recipe {
  readonly language: string;
  readonly sql: string;
  readonly columns: readonly string[];
  readonly isMysql: boolean;
}

/** The statement from its beginning to the bracket that ends its values. */
function statementAt(text: string, from: number, valuesAt: number): string {
  let depth = 1;
  let at = valuesAt;
  for (; depth > 0; at += 1) {
    if (text[at] === '(') depth += 1;
    if (text[at] === ')') depth -= 1;
  }
  return text.slice(from, at);
}

const recipes: readonly Recipe[] = blocks.flatMap(({ language, text }) =>
  [...text.matchAll(HEAD)].map((found) => ({
    language,
    sql: statementAt(text, found.index, found.index + found[0].length),
    columns: (found[1] ?? '').split(',').map((name) => name.trim().replaceAll('`', '')),
    isMysql: found[0].includes('`'),
  })),
);

/** `%s`, `:name`, `@name`, `$1` and `?` as one kind: what each library makes of its own. */
function placed(sql: string, place: (n: number) => string): string {
  let n = 0;
  return sql.replaceAll(/%s|(?<!:):[a-z]+|@[a-z]+|\$\d+|\?/g, () => place((n += 1)));
}

const VALUES: Readonly<Record<string, string>> = {
  id: '01939d5f-7c00-7000-8000-000000000001',
  key: '42',
  type: 'order.paid',
  payload: '{"total": "ü\\"\'"}',
  headers: '{"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}',
};

/** These declare their texts as text, which Postgres then takes for nothing else. */
const TYPED = new Set(['java', 'csharp']);

function expectWritten(row: Record<string, unknown> | undefined, { columns }: Recipe): void {
  const json = (value: unknown): unknown => JSON.parse(String(value));
  expect(row?.['key']).toBe('42');
  expect(row?.['type']).toBe('order.paid');
  expect(json(row?.['payload'])).toEqual(json(VALUES['payload']));
  expect(json(row?.['headers'])).toEqual(json(VALUES['headers']));
  if (columns.includes('id')) expect(row?.['id']).toBe(VALUES['id']);
  else expect(String(row?.['id'])).toMatch(/^[\da-f]{8}-/);
}

test('there are recipes in each language', () => {
  const languages = ['csharp', 'go', 'java', 'php', 'python', 'ruby'];
  expect([...new Set(recipes.map(({ language }) => language))].toSorted()).toEqual(languages);
  expect(recipes).toHaveLength(12);
});

test('the recipes of the documentation run on Postgres', async () => {
  await using db = await testDatabase();
  for (const sql of outboxDdl({ dialect: 'postgres' })) await db.pool.query(sql);
  for (const recipe of recipes.filter(({ isMysql }) => !isMysql)) {
    const values = recipe.columns.map((column) => VALUES[column] ?? '');
    if (TYPED.has(recipe.language)) {
      const types = values.map(() => 'text').join(', ');
      const literals = values.map((value) => `'${value.replaceAll("'", "''")}'`).join(', ');
      const sql = placed(recipe.sql, (n) => `$${String(n)}`);
      await db.pool.query(
        `prepare recipe (${types}) as ${sql}; execute recipe(${literals}); deallocate recipe`,
      );
    } else
      await db.pool.query(
        placed(recipe.sql, (n) => `$${String(n)}`),
        values,
      );
    const { rows } = await db.pool.query<Record<string, unknown>>(
      'delete from strandline_outbox returning id, key, type, payload::text, headers::text',
    );
    expect(rows, recipe.sql).toHaveLength(1);
    expectWritten(rows[0], recipe);
  }
});

test.each(['mysql', 'mariadb'] as const)('the recipes of the documentation run on %s', async (kind) => {
  await using db = await testMysqlDatabase(kind);
  for (const sql of outboxDdl({ dialect: kind })) await db.pool.query(sql);
  for (const recipe of recipes.filter(({ isMysql }) => isMysql)) {
    const values = recipe.columns.map((column) => VALUES[column] ?? '');
    await db.pool.execute(
      placed(recipe.sql, () => '?'),
      values,
    );
    const [rows] = await db.pool.query(
      'select id, `key`, type, cast(payload as char) as payload, cast(headers as char) as headers from strandline_outbox',
    );
    expect(rows, recipe.sql).toHaveLength(1);
    expectWritten((rows as Record<string, unknown>[])[0], recipe);
    await db.pool.query('delete from strandline_outbox');
  }
});

const SQLALCHEMY_APP = `
import json, sys
from sqlalchemy import create_engine, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

class Base(DeclarativeBase):
    pass

class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    paid: Mapped[bool]

engine = create_engine(sys.argv[1])
order_id, payload = 42, {}
`;

// An order that is paid already gets no UPDATE, so a flush alone would not lock it.
test.each([false, true])(
  'the SQLAlchemy recipe inserts its event only when it has locked the order (paid before: %s)',
  { timeout: 600_000 },
  async (isPaid) => {
    const python = await pythonOrmsTool();
    const recipe = blocks.find(({ text }) => text.includes('Session(engine)'))?.text ?? expect.fail();
    await using db = await testDatabase();
    for (const sql of outboxDdl({ dialect: 'postgres' })) await db.pool.query(sql);
    await db.pool.query('create table orders (id integer primary key, paid boolean not null)');
    await db.pool.query('insert into orders values (42, $1)', [isPaid]);
    const url = db.url.replace(/^\w+:/, 'postgresql+psycopg:');
    const { file, args } = python.program(['-c', SQLALCHEMY_APP + recipe, url]);
    const first = await db.pool.connect();
    let second: Promise<unknown>;
    try {
      await first.query('begin; select from orders for update');
      let hasEnded = false;
      second = promisify(execFile)(file, args).finally(() => (hasEnded = true));
      second.catch(() => undefined);
      const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
      await waitUntil(
        'the recipe waits',
        async () => hasEnded || (await db.pool.query(waiting)).rowCount === 1,
      );
      await first.query("insert into strandline_outbox (key, type) values ('42', 'first'); commit");
    } finally {
      first.release(true);
    }
    await second;
    const { rows } = await db.pool.query('select type from strandline_outbox order by created_at');
    expect(rows).toEqual([{ type: 'first' }, { type: 'order.paid' }]);
  },
);

describe('the table of the documentation is the one that outboxDdl makes', () => {
  const tables = readPage('docs/guides/producers.md')
    .blocks.map(({ text }) => text)
    .filter((text) => text.startsWith('create table strandline_outbox'));
  const plain = (sql: string): string =>
    sql
      .replaceAll(/if not exists |\s*;\s*/g, '')
      .replaceAll(/\s+/g, ' ')
      .replaceAll(/\( | \)/g, (bracket) => bracket.trim())
      .replaceAll(/["`]/g, '');

  test.each<[Dialect, number]>([
    ['postgres', 0],
    ['mysql', 1],
    ['mariadb', 1],
  ])('%s', (dialect, n) => {
    expect(plain(tables[n] ?? '')).toBe(plain(outboxDdl({ dialect }).join(';')));
  });
});
