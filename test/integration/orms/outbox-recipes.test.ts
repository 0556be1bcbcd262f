import { outboxDdl, type Dialect } from '@strandline/outbox';
import { runSql, testDatabase, testMysqlDatabase } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { readPage } from '../../docs/pages.js';
import { readSnippets, statementOf } from './producers/snippets.js';

const VALUES: Readonly<Record<string, string>> = {
  id: '01939d5f-7c00-7000-8000-000000000001',
  key: '42',
  type: 'order.paid',
  payload: '{"total": "ü"}',
  headers: '{"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}',
};

// The tests have no .NET. `producers.test.ts` runs the snippets of the other languages whole.
test.each(
  readSnippets()
    .filter(({ language }) => language === 'csharp')
    .flatMap(({ library, databases, code }) => databases.map((kind) => [library, kind, code] as const)),
)('the statement of the snippet for %s runs on %s', async (_, kind, code) => {
  await using db = kind === 'postgres' ? await testDatabase() : await testMysqlDatabase(kind);
  // Npgsql declares a string as text, which Postgres does not convert by itself.
  const type = kind === 'postgres' ? '::text' : '';
  const statement = (statementOf(code) ?? expect.fail('The snippet has no statement.')).replaceAll(
    /@(\w+)/g,
    (_placeholder, name: string) => `'${VALUES[name] ?? expect.fail(name)}'${type}`,
  );
  const rows = await runSql(
    db.url,
    ...outboxDdl({ dialect: kind }),
    statement,
    `select id, o.key, type, concat(payload, '') as payload, concat(headers, '') as headers from strandline_outbox o`,
  );
  expect(rows).toEqual([VALUES]);
});

describe('the table of the documentation is the one that outboxDdl makes', () => {
  const tables = readPage('docs/guides/producers.md')
    .blocks.map(({ text }) => text)
    .filter((text) => text.startsWith('create table strandline_outbox'));
  const plain = (sql: string): string =>
    sql
      .replace(/^do .*? begin (.*?); if former .*\$\$/, '$1')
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
