import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { revokeAdvice, schemaAdvice } from '../../src/init/schema-tools/advice.js';
import { projectIn } from '../../src/init/schema-tools/project.js';
import type { Layout } from '../../src/init/schema-tools/tool.js';

type Files = Readonly<Record<string, string>>;

const POSTGRES: Layout = { flavour: 'postgres', schema: 'public', exposedTables: [] };
const MYSQL: Layout = { flavour: 'mysql', schema: 'shop', exposedTables: [] };

const npm = (name: string, version = '^0.1.0'): Files => ({
  'package.json': JSON.stringify({ devDependencies: { [name]: version } }),
});

function adviceIn(files: Files, layout = POSTGRES, outbox: Parameters<typeof schemaAdvice>[2] = 'new') {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-schema-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
    writeFileSync(path.join(folder, name), text);
  }
  return schemaAdvice(projectIn(folder), layout, outbox);
}

const textOf = (...args: Parameters<typeof adviceIn>): string =>
  adviceIn(...args)
    .map(({ why, text }) => `${why}\n${text ?? ''}`)
    .join('\n');

describe("the project's tool", () => {
  test.each<[Files, (string | null)[]]>([
    [npm('prisma'), ['Prisma']],
    [{ 'prisma/schema.prisma': '' }, ['Prisma']],
    [{ ...npm('@prisma/orm-postgres'), 'prisma.config.ts': '' }, ['Prisma 8']],
    [
      { 'package.json': '{"dependencies": {"@prisma/orm-postgres": "8", "@prisma/client": "7"}}' },
      ['Prisma'],
    ],
    [{ 'drizzle.config.ts': '' }, ['Drizzle']],
    [{ 'package.json': '\uFEFF{"dependencies": {"drizzle-orm": "1"}}' }, ['Drizzle']],
    [npm('typeorm'), ['TypeORM']],
    [npm('@mikro-orm/postgresql'), ['MikroORM']],
    [{ 'manage.py': 'from django.core import management' }, ['Django']],
    [{ 'requirements.txt': 'requests\r\nDjango[argon2]>=5.2\r\n' }, ['Django']],
    [{ 'pyproject.toml': 'dependencies = ["fastapi", "SQLAlchemy>=2"]' }, ['SQLAlchemy']],
    [{ 'pyproject.toml': '[tool.poetry.dependencies]\nalembic = "^1.13"' }, ['SQLAlchemy']],
    [{ 'alembic.ini': '', 'manage.py': '' }, ['SQLAlchemy']],
    [{ 'alembic.ini': '', ...npm('prisma') }, ['Prisma', 'SQLAlchemy']],
    [{ 'requirements.txt': '# django\npytest-django-ish\n' }, [null]],
    [{ 'package.json': '{"name": "prisma", "dependencies": {"drizzle-zod": "1"}}' }, [null]],
    [{ 'package.json': '{', 'Pipfile/x': '' }, [null]],
    [{ 'package.json': 'null' }, [null]],
  ])('in %j is %j', (files, tools) => {
    expect([...new Set(adviceIn(files).map(({ tool }) => tool))]).toEqual(tools);
  });
});

describe("Prisma's model", () => {
  const datasource = (line: string): string => `datasource db {\n  provider = "postgresql"\n  ${line}\n}\n`;
  const LISTS = datasource('schemas = ["public", "auth"]');

  test.each<Files>([
    { 'prisma/schema.prisma': LISTS },
    { 'schema.prisma': LISTS },
    { ...npm('prisma'), 'prisma/schema/main.prisma': LISTS, 'prisma/schema/orders.prisma': '' },
    { 'prisma.config.ts': "export default { schema: 'db/models' };", 'db/models/base/source.prisma': LISTS },
    {
      'package.json': '{"devDependencies": {"prisma": "6"}, "prisma": {"schema": "./db/app.prisma"}}',
      'db/app.prisma': LISTS,
    },
  ])('names its schema if the datasource lists some, in %j', (files) => {
    expect(textOf(files)).toMatch(/schema\.prisma:\n[^]*outbox"\)\n {2}@@schema\("public"\)\n\}/);
  });

  test('asks for a schema that the list lacks', () => {
    expect(textOf({ 'schema.prisma': LISTS }, { ...POSTGRES, schema: 'shop' })).toMatch(
      /"shop" to the datasource's schemas[^]*@@schema\("shop"\)/,
    );
  });

  test.each(['', '// schemas = ["public"]'])('names none beside the line %j', (line) => {
    expect(textOf({ 'schema.prisma': datasource(line) })).not.toContain('@@schema');
  });
});

describe('the advice', () => {
  test('without a known tool is one sentence, and only for a new table', () => {
    expect(adviceIn({})).toMatchObject([
      { why: expect.stringContaining('migrations') as unknown, text: null },
    ]);
    expect(adviceIn({}, POSTGRES, 'standard')).toEqual([]);
  });

  test("has a migration only for a new table, and only the store's setting beside the user's own outbox", () => {
    const drizzle = npm('drizzle-orm');
    expect(textOf(drizzle)).toMatch(
      /pgTable[^]*create table if not exists "strandline_outbox"[^]*schemaFilter/,
    );
    expect(textOf(drizzle, POSTGRES, 'standard')).not.toContain('create table');
    expect(adviceIn(drizzle, POSTGRES, 'other').map(({ text }) => text)).toEqual([
      "schemaFilter: ['public'],",
    ]);
  });

  test('names no database in a migration, but does name another schema', () => {
    expect(textOf(npm('typeorm'), MYSQL)).toContain('create table if not exists `strandline_outbox` (');
    expect(textOf(npm('drizzle-orm'), { ...POSTGRES, schema: 'sales' })).toMatch(
      /pgSchema\("sales"\)\.table[^]*"sales"\."strandline_outbox"[^]*schemaFilter: \['public', "sales"\]/,
    );
  });

  test.each([
    npm('prisma'),
    npm('@prisma/orm-postgres'),
    npm('drizzle-orm'),
    { 'requirements.txt': 'django' },
    { 'alembic.ini': '' },
  ])('follows the model for %j with the statement that closes the table, on Postgres', (files) => {
    expect(adviceIn(files, POSTGRES, 'standard')[1]?.text).toMatch(
      /revoke all on .*strandline_outbox.*'anon'/,
    );
    expect(textOf(files, MYSQL)).not.toContain('revoke');
  });

  test("Prisma's migration closes the table, and can be split at each semicolon", () => {
    const { text } =
      adviceIn(npm('prisma'), POSTGRES, 'new').find(({ why }) => why.includes('keep migrations')) ?? {};
    expect(text).toMatch(/^create table [^;]*;\screate index [^;]*;\sdo E'[^;]*revoke all [^;]*';$/);
  });

  test("keeps a schema's name inside Alembic's string", () => {
    expect(textOf({ 'alembic.ini': '' }, { ...POSTGRES, schema: '\\ :a"' }, 'new')).toContain(
      String.raw`create table if not exists "\\ \\:a\"\""."strandline_outbox"`,
    );
  });

  test('follows the installed release of Drizzle', () => {
    const installed = {
      ...npm('drizzle-orm', 'rc'),
      'node_modules/drizzle-orm/package.json': '{"version": "1.0.0-rc.6"}',
    };
    expect(textOf(installed, MYSQL)).toContain('.collate(');
    expect(textOf(npm('drizzle-orm', '^0.45.1'), MYSQL)).not.toContain('.collate(');
  });

  test('extends a tablesFilter that exists', () => {
    expect(textOf({ 'drizzle.config.ts': "tablesFilter: ['shop_*']" })).toContain(
      "add 'strandline_outbox' to it",
    );
  });

  test("lists the store's tables for Prisma only if they are among the application's", () => {
    expect(textOf(npm('prisma'), MYSQL)).not.toContain('external');
    expect(textOf(npm('prisma'), { ...MYSQL, exposedTables: ['strandline_a'] })).toContain(
      "external: ['strandline_a']",
    );
  });
});

const root = path.resolve(import.meta.dirname, '../../../..');

test('the reference has every model and setting', async () => {
  const both = { Postgres: POSTGRES, 'MySQL and MariaDB': MYSQL };
  const sections: [string, string, Files, Readonly<Record<string, Layout>>][] = [
    ['Prisma 6 and 7', 'prisma', npm('prisma'), both],
    ['Prisma 8', 'prisma', npm('@prisma/orm-postgres'), { Postgres: POSTGRES }],
    ['Drizzle', 'js', npm('drizzle-orm'), both],
    ['Drizzle 1', 'js', npm('drizzle-orm', '1.0.0'), { MySQL: MYSQL }],
    ['Django', 'python', { 'requirements.txt': 'django' }, both],
    ['SQLAlchemy', 'python', { 'alembic.ini': '' }, both],
    ['TypeORM', 'js', npm('typeorm'), { 'either database': POSTGRES }],
    ['MikroORM', 'js', npm('@mikro-orm/core'), both],
  ];
  const revoke = revokeAdvice(null);
  const page = [
    '# Models of the outbox',
    '<!-- Generated by `npm run docs`. Do not edit. -->',
    '`init` prints these models of the [standard outbox](../guides/producers.md#the-standard-table), and these settings. [The guide](../guides/schema-tools.md) says when you need them.',
    '## Every model on Postgres',
    `${revoke.why}\n\n\`\`\`sql\n${revoke.text ?? ''}\n\`\`\``,
    ...sections.flatMap(([tool, language, files, layouts]) =>
      Object.entries(layouts).flatMap(([database, layout]) => [
        `## ${tool} on ${database}`,
        ...adviceIn(files, layout, 'standard')
          .filter(({ why }) => why !== revoke.why)
          .map(({ why, text }) => `${why}\n\n\`\`\`${language}\n${text ?? ''}\n\`\`\``),
      ]),
    ),
  ];
  await expect(`${page.join('\n\n')}\n`).toMatchFileSnapshot(
    path.join(root, 'docs/reference/outbox-models.md'),
  );
});
