import { hash } from 'node:crypto';
import { POSTGRES_INSTANCE } from '@strandline/sql';
import { ormPackages } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { inbox, type InboxAdapter } from 'strandline';
import { CONNECTIONS, type SingleEffects } from './effects-database.js';
import type { Orm } from './lane.js';

/** An application's client, and the effect as that ORM writes it. */
interface Client extends AsyncDisposable {
  readonly client: unknown;
  transaction(work: (tx: unknown) => Promise<void>): Promise<unknown>;
  /** Resolves with the rows of a query. `value` is its `$1`, which the inbox binds on Prisma and inlines on Drizzle. */
  run(tx: unknown, sql: string, value?: string): Promise<Record<string, unknown>[]>;
  upsert(tx: unknown, key: number): Promise<unknown>;
}

/** The effect of `effects-database.ts` through an ORM. */
export async function connectOrm(orm: Orm, url: string): Promise<SingleEffects & AsyncDisposable> {
  const isPostgres = url.startsWith('postgres');
  const opened = await (orm === 'prisma' ? prisma : drizzle)(url, isPostgres);
  return {
    inbox: () =>
      inbox(opened.client as InboxAdapter<unknown>, (tx, { key }) => opened.upsert(tx, Number(key)), {
        connections: CONNECTIONS,
      }),
    async applyOne(id, key) {
      const digest = hash('sha256', String(id));
      await opened.transaction((tx) =>
        (isPostgres ? guardedOnPostgres : guardedOnMysql)(
          (sql, value) => opened.run(tx, sql, value),
          // An id of the backlog can start over, so the inbox gives it a second record.
          [digest, `${digest.slice(0, 40)}${'1'.repeat(24)}`],
          () => opened.upsert(tx, key),
        ),
      );
    },
    [Symbol.asyncDispose]: () => opened[Symbol.asyncDispose](),
  };
}

type Run = (sql: string, value?: string) => Promise<Record<string, unknown>[]>;

/** The statements of the inbox's transaction, written by hand. */
async function guardedOnPostgres(
  run: Run,
  digests: readonly string[],
  effect: () => Promise<unknown>,
): Promise<void> {
  await run("declare guard cursor with hold for select current_setting('no such ' || 'setting')");
  await run(
    `with inserted as (insert into strandline_inbox select 'bare', decode(digest, 'hex'), statement_timestamp()
      from unnest(string_to_array($1::text, ',')) as digest on conflict do nothing returning encode(event, 'hex') as digest)
    select ${POSTGRES_INSTANCE} as server, string_agg(digest, ',') as digests from inserted`,
    digests.join(),
  );
  await effect();
  await run('close guard');
}

async function guardedOnMysql(
  run: Run,
  digests: readonly string[],
  effect: () => Promise<unknown>,
): Promise<void> {
  const [first = ''] = digests;
  const mark = `${'0'.repeat(16)}${first.slice(16)}`;
  const [{ began } = {}] = await run(
    'select cast(@server as char) as server, connection_id() as id, cast(utc_timestamp(6) as char) as began',
  );
  const rows = [...digests, mark].map((digest) => `('bare', x'${digest}', '${String(began)}')`);
  await run(`insert into strandline_inbox values ${rows.join()}`);
  await run('set transaction_read_only = 1, autocommit = 0');
  await effect();
  await run(`delete from strandline_inbox where inbox = 'bare' and event = x'${mark}'`);
  await run(`set transaction_read_only = 0,
    autocommit = coalesce((select 1 from strandline_inbox where inbox = 'bare' and event = x'${first}'), 2)`);
}

/* oxlint-disable typescript/no-explicit-any, typescript/no-unsafe-assignment, typescript/no-unsafe-call, typescript/no-unsafe-member-access, typescript/no-unsafe-return --
   The libraries are no dependencies of the project, so their types are not here. */

async function load(name: string): Promise<any> {
  const module = (await ormPackages.import(name)) as any;
  return { ...module.default, ...module };
}

async function prisma(url: string, isPostgres: boolean): Promise<Client> {
  const { PrismaClient } = await load(isPostgres ? './prisma-postgres' : './prisma-mysql');
  const adapter = isPostgres
    ? new (await load('@prisma/adapter-pg')).PrismaPg({ connectionString: url, max: CONNECTIONS })
    : new (await load('@prisma/adapter-mariadb')).PrismaMariaDb(
        `${url}?allowPublicKeyRetrieval=true&connectionLimit=${String(CONNECTIONS)}`,
      );
  const client = new PrismaClient({ adapter });
  await client.$queryRawUnsafe('select 1');
  return {
    client,
    transaction: (work) => client.$transaction(work, { maxWait: 60_000, timeout: 60_000 }),
    run: (tx: any, sql, value) =>
      /^(?:select|with) /.test(sql)
        ? tx.$queryRawUnsafe(sql, ...(value === undefined ? [] : [value]))
        : tx.$executeRawUnsafe(sql),
    upsert: (tx: any, k) =>
      tx.total.upsert({ where: { k }, create: { k, n: 1 }, update: { n: { increment: 1 } } }),
    [Symbol.asyncDispose]: () => client.$disconnect(),
  };
}

async function drizzle(url: string, isPostgres: boolean): Promise<Client> {
  const { sql } = await load('drizzle-orm');
  const core = await load(isPostgres ? 'drizzle-orm/pg-core' : 'drizzle-orm/mysql-core');
  const pool = isPostgres
    ? new pg.Pool({ connectionString: url, max: CONNECTIONS })
    : mysql.createPool({ uri: url, connectionLimit: CONNECTIONS });
  const client = (await load(isPostgres ? 'drizzle-orm/node-postgres' : 'drizzle-orm/mysql2')).drizzle(pool);
  const totals = (core.pgTable ?? core.mysqlTable)('totals', {
    k: core.bigint({ mode: 'number' }).primaryKey(),
    n: (core.integer ?? core.int)().notNull(),
  });
  const set = { n: sql`${totals.n} + 1` };
  await client.execute('select 1');
  return {
    client,
    transaction: (work) => client.transaction(work),
    async run(tx: any, text, value = '') {
      const result = await tx.execute(text.replace('$1', `'${value}'`));
      return result.rows ?? result[0];
    },
    upsert(tx: any, k) {
      const insert = tx.insert(totals).values({ k, n: 1 });
      return isPostgres
        ? insert.onConflictDoUpdate({ target: totals.k, set })
        : insert.onDuplicateKeyUpdate({ set });
    },
    [Symbol.asyncDispose]: () => pool.end(),
  };
}
