import { ormPackages, ormReleases } from '@strandline/test-kit';
import { expect } from 'vitest';
import { Folder, pasted, type OpenProject } from './project.js';

/**
 * Prisma downloads its native schema engine from a host of its own. Release 6.17 also has the same engine as WebAssembly, for
 * Postgres only, and runs it through a driver adapter. That adapter cannot read the catalog's types `name` and `"char"`, so this
 * config presents them as text and as Prisma's type of a character.
 */
const WASM_CONFIG = `import { PrismaPg } from '@prisma/adapter-pg';
import pg from 'pg';
const [CHAR, CHARACTER, AS_TEXT] = [18, 6, { 18: 25, 19: 25, 1003: 1009 }];
const characters = new Set();
const { handleRowDescription } = pg.Query.prototype;
pg.Query.prototype.handleRowDescription = function (message) {
  for (const field of message.fields) {
    if (field.dataTypeID === CHAR) characters.add(field.name);
    field.dataTypeID = AS_TEXT[field.dataTypeID] ?? field.dataTypeID;
  }
  handleRowDescription.call(this, message);
};
async function adapter() {
  // With a connection string, the adapter would take this database for the shadow database too.
  const { hostname: host, port, username: user, password, pathname } = new URL(process.env.DATABASE_URL);
  const factory = new PrismaPg({ host, port: Number(port), user, password, database: pathname.slice(1), allowExitOnIdle: true,
    // It drops the shadow database before it closes its connections to that.
    idleTimeoutMillis: 500 });
  const connected = Object.getPrototypeOf(await factory.connect());
  const { queryRaw } = connected;
  connected.queryRaw = async function (query) {
    const result = await queryRaw.call(this, query);
    for (const [at, name] of result.columnNames.entries()) if (characters.has(name)) result.columnTypes[at] = CHARACTER;
    return result;
  };
  return factory;
}
export default { experimental: { adapter: true }, schema: 'prisma/schema.prisma', adapter };`;

const schemaOf = (provider: string, url: string): string => `generator client {
  provider   = "prisma-client-js"
  output     = "../client"
  engineType = "client"
}
datasource db {
  provider = "${provider}"
  ${url}
}
model orders {
  id Int @id
}
`;

/** With the client of the installed release, which needs no engine. */
async function writeWithClient(folder: Folder, url: string): Promise<void> {
  await folder.bin(url, 'prisma', 'generate');
  const { hostname, port, username, password, pathname } = new URL(url);
  const adapter = url.startsWith('postgres')
    ? "new (await import('@prisma/adapter-pg')).PrismaPg({ connectionString: process.env.DATABASE_URL })"
    : `new (await import('@prisma/adapter-mariadb')).PrismaMariaDb({ host: '${hostname}', port: ${port}, user: '${username}',
        password: '${password}', database: '${pathname.slice(1)}', allowPublicKeyRetrieval: true })`;
  await folder.script(
    url,
    `import { createRequire } from 'node:module';
    const { PrismaClient } = createRequire(import.meta.url)('./client');
    const prisma = new PrismaClient({ adapter: ${adapter} });
    for (const n of [1, 2]) await prisma.strandlineOutbox.create({ data: { key: 'a', type: 'paid', payload: { n } } });
    await prisma.strandlineOutbox.findMany();`,
  );
}

export const prisma6: OpenProject = async (_kind, first) => {
  const folder = await Folder.create(ormReleases.oldest, ['prisma', '@prisma/client']);
  const schema = schemaOf('postgresql', 'url = env("DATABASE_URL")');
  const prisma = (url: string, ...args: string[]) => folder.bin(url, 'prisma', ...args);
  folder.write('prisma.config.ts', WASM_CONFIG);
  folder.write('prisma/schema.prisma', schema);
  await prisma(first, 'migrate', 'dev', '--name', 'orders', '--skip-generate');
  return {
    folder,
    migrate: (url) => prisma(url, 'migrate', 'deploy'),
    push: (url) => prisma(url, 'db', 'push', '--skip-generate'),
    async follow(advice, url) {
      folder.write('prisma/schema.prisma', schema + pasted(advice, /has no model/));
      const [file = ''] = /prisma\/migrations\/\S+\.sql/.exec(advice.map(({ why }) => why).join()) ?? [];
      folder.write(file, pasted(advice, /keep migrations/));
      await prisma(url, 'migrate', 'deploy');
    },
    async expectNoChange(url) {
      expect(await prisma(url, 'migrate', 'dev', '--name', 'next', '--skip-generate')).toContain(
        'Already in sync',
      );
      expect(await prisma(url, 'db', 'push', '--skip-generate')).toContain('already in sync');
    },
    write: (url) => writeWithClient(folder, url),
  };
};

/** Prisma 7 without its schema engine: the migration's SQL is run as it is, and nothing can ask for the next one. */
export const prisma7Client =
  (runSql: (url: string, sql: string) => Promise<unknown>): OpenProject =>
  async (kind) => {
    const folder = await Folder.create(ormPackages, ['prisma', '@prisma/client']);
    const schema = schemaOf(kind === 'postgres' ? 'postgresql' : 'mysql', '');
    const migrations = ['create table if not exists orders (id int primary key)'];
    const migrate = async (url: string): Promise<void> => {
      for (const sql of migrations) await runSql(url, sql);
    };
    return {
      folder,
      migrate,
      follow(advice, url) {
        folder.write('prisma/schema.prisma', schema + pasted(advice, /has no model/));
        migrations.push(pasted(advice, /keep migrations/));
        return migrate(url);
      },
      async expectNoChange(url) {
        expect(await folder.bin(url, 'prisma', 'validate')).toContain('is valid');
      },
      write: (url) => writeWithClient(folder, url),
    };
  };

export const prisma8: OpenProject = async (_kind, first) => {
  const folder = await Folder.create(ormPackages, ['@prisma/orm-postgres']);
  const contract =
    '// use prisma-8\ncapabilities {\n  +postgres15\n  +postgresDriver\n}\nmodel orders {\n  id Int @id\n}\n';
  // The package `prisma` only mounts these commands.
  folder.write('bin.mjs', "import { runOrmBin } from '@prisma/orm-toolchain/cli';\nawait runOrmBin();");
  const prisma = (url: string, ...args: string[]) =>
    folder.run(url, { file: process.execPath, args: ['bin.mjs', ...args, '--format', 'human'] });
  const plan = async (url: string, text: string, name: string): Promise<void> => {
    folder.write('contract.prisma', text);
    await prisma(url, 'contract', 'emit');
    await prisma(url, 'migration', 'plan', '--name', name);
  };
  const migrate = (url: string) => prisma(url, 'db', 'migrate', '--advance-ref', 'db');
  folder.write(
    'prisma.config.ts',
    `import { definePrismaConfig } from '@prisma/cli-engine';
    import { defineConfig } from '@prisma/orm-postgres/config';
    export default definePrismaConfig({ orm: defineConfig({ contract: './contract.prisma', db: { connection: process.env.DATABASE_URL } }) });`,
  );
  await plan(first, contract, 'orders');
  return {
    folder,
    migrate,
    async follow(advice, url) {
      await plan(url, contract + pasted(advice, /has no model/), 'outbox');
      await migrate(url);
    },
    async expectNoChange(url) {
      expect(await prisma(url, 'db', 'update', '--dry-run')).toContain('Planned 0 operation');
    },
    write: (url) =>
      folder.script(
        url,
        `import postgres from '@prisma/orm-postgres/runtime';
        import { readFileSync } from 'node:fs';
        import 'temporal-polyfill/global';
        const db = postgres({ contract: JSON.parse(readFileSync('contract.json', 'utf8')), url: process.env.DATABASE_URL });
        for (const n of [1, 2]) await db.orm.public.StrandlineOutbox.create({ key: 'a', type: 'paid', payload: { n } });`,
      ),
  };
};
