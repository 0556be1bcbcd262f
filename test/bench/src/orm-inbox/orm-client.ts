import { ormPackages } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import pg from 'pg';
import type { Orm } from './lanes.js';
import type { Effect, Ledger } from './ledger.js';
import { rowOf } from './rows.js';

/** Of every contestant. It is the default of pg, mysql2 and Prisma's adapters. */
export const POOL = 10;

/** An application's client, whose effects are reported to a ledger. */
export interface OrmClient extends AsyncDisposable {
  readonly client: unknown;
  transaction(work: (tx: unknown) => Promise<unknown>): Promise<unknown>;
  /** Resolves with the number of rows that the statement has changed. */
  execute(tx: unknown, sql: string): Promise<number>;
  /** Adds the event to its row in `totals`, with the ORM's upsert. */
  apply(tx: unknown, effect: Effect): Promise<unknown>;
}

export function connectOrm(orm: Orm, url: string, ledger: Ledger): Promise<OrmClient> {
  return (orm === 'prisma' ? prisma : drizzle)(url, url.startsWith('postgres'), ledger);
}

/* oxlint-disable typescript/no-explicit-any, typescript/no-unsafe-argument, typescript/no-unsafe-assignment, typescript/no-unsafe-call, typescript/no-unsafe-member-access, typescript/no-unsafe-return --
   The libraries are no dependencies of the project, so their types are not here. */

async function load(name: string): Promise<any> {
  const module = (await ormPackages.import(name)) as any;
  return { ...module.default, ...module };
}

async function prisma(url: string, isPostgres: boolean, ledger: Ledger): Promise<OrmClient> {
  const { PrismaClient } = await load(isPostgres ? './prisma-postgres' : './prisma-mysql');
  const adapter = isPostgres
    ? new (await load('@prisma/adapter-pg')).PrismaPg({ connectionString: url, max: POOL })
    : new (await load('@prisma/adapter-mariadb')).PrismaMariaDb(
        `${url}?allowPublicKeyRetrieval=true&connectionLimit=${String(POOL)}`,
      );
  const client = new PrismaClient({ adapter });
  await client.$queryRawUnsafe('select 1');
  return {
    client,
    transaction: (work) => client.$transaction(work, { maxWait: 60_000, timeout: 60_000 }),
    execute: (tx: any, sql) => tx.$executeRawUnsafe(sql),
    apply(tx: any, effect) {
      // An inbox's first effect gets a proxy of the transaction, so its model identifies it.
      ledger.run(tx.total, effect);
      const k = rowOf(effect);
      return tx.total.upsert({ where: { k }, create: { k, n: 1 }, update: { n: { increment: 1 } } });
    },
    [Symbol.asyncDispose]: () => client.$disconnect(),
  };
}

async function drizzle(url: string, isPostgres: boolean, ledger: Ledger): Promise<OrmClient> {
  const { sql } = await load('drizzle-orm');
  const core = await load(isPostgres ? 'drizzle-orm/pg-core' : 'drizzle-orm/mysql-core');
  const pool = isPostgres
    ? new pg.Pool({ connectionString: url, max: POOL })
    : mysql.createPool({ uri: url, allowPublicKeyRetrieval: true, connectionLimit: POOL });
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
    async execute(tx: any, text) {
      const result = await tx.execute(text);
      return isPostgres ? result.rowCount : result[0].affectedRows;
    },
    apply(tx: any, effect) {
      // An effect gets a proxy of the transaction, so its session identifies it.
      ledger.run(tx.session, effect);
      const insert = tx.insert(totals).values({ k: rowOf(effect), n: 1 });
      return isPostgres
        ? insert.onConflictDoUpdate({ target: totals.k, set })
        : insert.onDuplicateKeyUpdate({ set });
    },
    [Symbol.asyncDispose]: () => pool.end(),
  };
}
