import type { DatabaseKind } from '@strandline/test-kit';

interface Settings {
  readonly url: string;
  readonly kind: DatabaseKind;
  readonly connections: number | undefined;
  /** The guide's statements for the pool of Kysely or Prisma on Postgres. */
  readonly listeners: string;
  /** As in `AppOptions`. */
  readonly options: string;
  readonly driver: string;
  readonly useTextProtocol?: boolean | undefined;
}

const sized = (field: string, connections: number | undefined): string =>
  connections === undefined ? '' : `${field}: ${String(connections)},`;

const pgPool = ({ url, connections, driver }: Settings): string =>
  `new pg.Pool({ connectionString: '${url}', ${sized('max', connections)} ${driver} })`;

const mysqlPool = ({ url, connections, driver }: Settings): string =>
  `mysql.createPool({ uri: '${url}', ${sized('connectionLimit', connections)} ${driver} })`;

/** The type of each helper's `tx` is the one that the inbox infers, so compiling the module checks that type. */
const TX = `import type { TransactionOf } from 'strandline';
type Tx = TransactionOf<typeof client>;
type Work = (tx: Tx) => Promise<unknown>;`;

function prisma(settings: Settings): string {
  const { url, kind, connections, listeners } = settings;
  const { hostname, port, username, password, pathname } = new URL(url);
  const adapter =
    kind === 'postgres'
      ? 'new PrismaPg(pool, { disposeExternalPool: true })'
      : `new PrismaMariaDb({ host: '${hostname}', port: ${port}, user: '${username}', password: '${password}',
          database: '${pathname.slice(1)}', allowPublicKeyRetrieval: true, ${sized('connectionLimit', connections)} ${settings.driver} }${settings.useTextProtocol === true ? ', { useTextProtocol: true }' : ''})`;
  return `${TX}
import { createRequire } from 'node:module';
import { PrismaMariaDb } from '@prisma/adapter-mariadb';
import { PrismaPg } from '@prisma/adapter-pg';
import { prismaExecutor } from '@strandline/outbox';
import pg from 'pg';
${kind === 'postgres' ? `const pool = ${pgPool(settings)};\n${listeners}` : ''}
const generated: typeof import('../../prisma-${kind}/index.js') = createRequire(import.meta.url)('../../prisma-${kind}');
export const prisma = new generated.PrismaClient({ adapter: ${adapter}, ${settings.options} });
export const client = prisma;
export const pay = async (tx: Tx, orderId: string, cents: number) => tx.payment.create({ data: { orderId, cents } });
export const run = async (tx: Tx, text: string) => tx.$queryRawUnsafe(text);
export const runAlone = async (text: string) => prisma.$queryRawUnsafe(text);
export const nested = (tx: Tx, work: Work) => tx.$transaction(work);
export const executor = (tx: Tx) => prismaExecutor(tx, '${kind}');
export const close = () => prisma.$disconnect();
`;
}

function prisma8({ url, connections, options }: Settings): string {
  return `${TX}
import { autoincrement, defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import { prismaExecutor } from '@strandline/outbox';
const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, ({ field, model, type }) => {
  const fields = {
    id: field.column(type.Int()).default(autoincrement()).id(),
    orderId: field.column(type.String()).column('order_id'),
    cents: field.column(type.Int()),
  };
  return { models: { Payment: model('Payment', { fields }).sql({ table: 'payments' }) } };
});
export const db = postgres({ contract, url: '${url}', poolOptions: { ${sized('max', connections)} }, transactionOptions: { timeout: 5_000 },
  verifyContractSignature: false, ${options} });
export const client = db;
const plan = (text: string) => db.raw.sql(Object.assign([text], { raw: [text] })).affectedCount().build();
export const pay = async (tx: Tx, orderId: string, cents: number) => tx.orm.public.Payment.create({ orderId, cents });
export const run = async (tx: Tx, text: string) => tx.query(plan(text));
export const runAlone = async (text: string) => db.query(plan(text));
export const nested = (tx: Tx, work: Work) => tx.transaction(work);
export const executor = (tx: Tx) => prismaExecutor(tx, 'postgres');
export const close = () => db.close();
`;
}

function drizzle(settings: Settings): string {
  const { kind } = settings;
  const [driver, core, table, id] =
    kind === 'postgres'
      ? ['node-postgres', 'pg', 'pgTable', 'core.serial()']
      : ['mysql2', 'mysql', 'mysqlTable', 'core.int().autoincrement()'];
  return `${TX}
import { drizzleExecutor } from '@strandline/outbox';
import { sql } from 'drizzle-orm';
import * as core from 'drizzle-orm/${core}-core';
import { drizzle } from 'drizzle-orm/${driver}';
import mysql from 'mysql2/promise';
import pg from 'pg';
export const payments = core.${table}('payments', {
  id: ${id}.primaryKey(),
  orderId: core.varchar('order_id', { length: 191 }).notNull(),
  cents: core.${kind === 'postgres' ? 'integer' : 'int'}().notNull(),
});
const pool = ${kind === 'postgres' ? pgPool(settings) : mysqlPool(settings)};
export const db = drizzle(pool);
export const client = db;
export const pay = async (tx: Tx, orderId: string, cents: number) => tx.insert(payments).values({ orderId, cents });
export const run = async (tx: Tx, text: string) => tx.execute(text);
export const runAlone = async (text: string) => db.execute(text);
export const nested = (tx: Tx, work: Work) => tx.transaction(work);
export const executor = (tx: Tx) => drizzleExecutor(tx, sql, '${kind}');
export const close = () => pool.end();
`;
}

function kysely(settings: Settings): string {
  const isPostgres = settings.kind === 'postgres';
  return `${TX}
import { kyselyExecutor } from '@strandline/outbox';
import { Kysely, ${isPostgres ? 'PostgresDialect' : 'MysqlDialect'} as Dialect, sql } from 'kysely';
import mysql from 'mysql2';
import pg from 'pg';
const pool = ${isPostgres ? `${pgPool(settings)};\n${settings.listeners}` : mysqlPool(settings)}
export const db = new Kysely<{ payments: { order_id: string; cents: number } }>({ dialect: new Dialect({ pool: pool as never }), ${settings.options} });
export const client = db;
export const pay = (tx: Tx, order_id: string, cents: number) => tx.insertInto('payments').values({ order_id, cents }).execute();
export const run = async (tx: Tx, text: string) => sql.raw(text).execute(tx);
export const runAlone = (text: string) => sql.raw(text).execute(db);
export const nested = async (tx: Tx, work: Work) => tx.transaction().execute(work);
export const executor = (tx: Tx) => kyselyExecutor(tx, '${settings.kind}');
export const close = () => db.destroy();
`;
}

function typeorm({ url, kind, connections, driver }: Settings): string {
  return `${TX}
import { typeormExecutor } from '@strandline/outbox';
import { DataSource, EntitySchema } from 'typeorm';
export const Payment = new EntitySchema<{ id: number; orderId: string; cents: number }>({
  name: 'Payment',
  tableName: 'payments',
  columns: {
    id: { type: 'int', primary: true, generated: true },
    orderId: { type: 'varchar', length: 191, name: 'order_id' },
    cents: { type: 'int' },
  },
});
export const dataSource = new DataSource({ type: '${kind}', url: '${url}', entities: [Payment], ${sized('poolSize', connections)} extra: { ${driver} } });
await dataSource.initialize();
export const client = dataSource;
export const pay = (tx: Tx, orderId: string, cents: number) => tx.save(Payment, { orderId, cents });
export const run = (tx: Tx, text: string) => tx.query(text);
export const runAlone = (text: string) => dataSource.query(text);
export const nested = (tx: Tx, work: Work) => tx.transaction(work);
export const executor = (tx: Tx) => typeormExecutor(tx, '${kind}');
export const close = () => dataSource.destroy();
`;
}

function knex({ url, kind, connections, options, driver }: Settings): string {
  return `${TX}
import { knexExecutor } from '@strandline/outbox';
import open from 'knex';
export const knex = open({
  client: '${kind === 'postgres' ? 'pg' : 'mysql2'}',
  connection: { ${kind === 'postgres' ? 'connectionString' : 'uri'}: '${url}', ${driver} },
  pool: { min: 1, ${sized('max', connections)} },
  log: { warn() {} },
  ${options}
});
export const client = knex;
export const pay = async (tx: Tx, order_id: string, cents: number) => tx('payments').insert({ order_id, cents });
export const run = async (tx: Tx, text: string) => tx.raw(text);
export const runAlone = async (text: string) => knex.raw(text);
export const nested = async (tx: Tx, work: Work) => tx.transaction(work);
export const executor = (tx: Tx) => knexExecutor(tx, '${kind}');
export const close = () => knex.destroy();
`;
}

function sequelize({ url, kind, connections, options, driver }: Settings): string {
  return `${TX}
import { sequelizeExecutor } from '@strandline/outbox';
import { DataTypes, Sequelize } from 'sequelize';
export const sequelize = new Sequelize('${url}', { logging: false, pool: { ${sized('max', connections)} },
  dialectOptions: { ${driver} }, ${options} });
export const Payment = sequelize.define(
  'payment',
  { orderId: DataTypes.STRING, cents: DataTypes.INTEGER },
  { underscored: true, timestamps: false },
);
export const client = sequelize;
export const pay = (transaction: Tx, orderId: string, cents: number) => Payment.create({ orderId, cents }, { transaction });
export const run = (transaction: Tx, text: string) => sequelize.query(text, { transaction });
export const runAlone = (text: string) => sequelize.query(text);
export const nested = (transaction: Tx, work: Work) => sequelize.transaction({ transaction }, work);
export const executor = (tx: Tx) => sequelizeExecutor(sequelize, tx, '${kind}');
export const close = () => sequelize.close();
`;
}

function mikro({ url, kind, connections }: Settings): string {
  return `${TX}
import { EntitySchema, MikroORM } from '@mikro-orm/${kind === 'postgres' ? 'postgresql' : 'mysql'}';
import { knexExecutor } from '@strandline/outbox';
import type { InboxAdapter } from 'strandline';
export const Payment = new EntitySchema<{ id: number; orderId: string; cents: number }>({
  name: 'Payment',
  tableName: 'payments',
  properties: { id: { type: 'number', primary: true }, orderId: { type: 'string' }, cents: { type: 'number' } },
});
export const orm = await MikroORM.init({
  clientUrl: '${url}',
  entities: [Payment],
  pool: { min: 1, ${sized('max', connections)} },
  driverOptions: { log: { warn() {} } },
});
export const client: InboxAdapter<typeof orm.em> = {
  transaction: (work) => orm.em.fork().transactional(work),
  runSql: (em, statement) => em.execute(statement),
};
export const pay = (tx: Tx, orderId: string, cents: number) => tx.insert(Payment, { orderId, cents });
export const run = (tx: Tx, text: string) => tx.execute(text);
export const runAlone = (text: string) => orm.em.getConnection().execute(text);
export const nested = (tx: Tx, work: Work) => tx.transactional(work);
export const executor = (tx: Tx) => knexExecutor(tx.getTransactionContext()!, '${kind}');
// MikroORM keeps setting this variable, and test files share their process.
export const close = () => orm.close().then(() => delete process.env['MIKRO_ORM_COLORS']);
`;
}

function adapter({ url, connections, options }: Settings): string {
  return `${TX}
import type { Executor } from '@strandline/outbox';
import postgres from 'postgres';
import type { InboxAdapter } from 'strandline';
export const sql = postgres('${url}', { onnotice() {}, ${sized('max', connections)} ${options} });
export const client: InboxAdapter<postgres.TransactionSql> = {
  transaction: (work) => sql.begin(work),
  runSql: (tx, statement) => tx.unsafe(statement),
};
export const pay = async (tx: Tx, orderId: string, cents: number) =>
  tx\`insert into payments (order_id, cents) values (\${orderId}, \${cents})\`;
export const run = async (tx: Tx, text: string) => tx.unsafe(text);
export const runAlone = async (text: string) => sql.unsafe(text);
export const nested = (tx: Tx, work: Work) => tx.savepoint(work);
export const executor = (tx: Tx): Executor => ({ dialect: 'postgres', run: (text, params) => tx.unsafe(text, params.map((value) => (typeof value === 'string' ? tx.typed(value, 705) : value))) });
export const close = () => sql.end({ timeout: 0 });
`;
}

/** The `db.ts` of an application that uses each library with its defaults. */
export const ORM_SOURCES = { prisma, prisma8, drizzle, kysely, typeorm, knex, sequelize, mikro, adapter };

export type Orm = keyof typeof ORM_SOURCES;
