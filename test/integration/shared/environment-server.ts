import { readdirSync } from 'node:fs';
import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import { runSql, type DatabaseKind, type Row } from '@strandline/test-kit';

const STARTS = { postgres: startPostgres, mysql: startMysql, mariadb: startMariadb };

export interface EnvironmentServer extends AsyncDisposable {
  url(database: string, username?: string): string;
  create(name: string): Promise<void>;
  run(...statements: string[]): Promise<Row[]>;
  recreate(name: string, what: 'database' | 'schema' | 'tables'): Promise<void>;
  pay(name: string, ...amounts: number[]): Promise<unknown>;
  payments(name: string): Promise<unknown[]>;
  slots(name: string): Promise<unknown[]>;
}

/**
 * A private server with stock settings, on which the manual's names are free. The application's user is `app`.
 *
 * @param persistTo a folder that keeps the data of a Postgres server, and may have that of an earlier one
 */
export async function environmentServer(kind: DatabaseKind, persistTo?: string): Promise<EnvironmentServer> {
  const isNew = persistTo === undefined || readdirSync(persistTo).length === 0;
  const server = await STARTS[kind]({ exclusive: true, ...(persistTo !== undefined && { persistTo }) });
  const isPostgres = kind === 'postgres';
  if (isNew)
    await runSql(
      server.url,
      isPostgres ? "create role app login password 'secret'" : "create user app identified by 'secret'",
    );
  /** As the administrator, unless a user is given. */
  const url = (database: string, username?: string) =>
    Object.assign(new URL(server.url), { pathname: database }, username && { username, password: 'secret' })
      .href;
  const migrate = (name: string) =>
    runSql(
      url(name, 'app'),
      `create table outbox (id ${isPostgres ? 'bigserial' : 'bigint auto_increment'} primary key, aggregate_id varchar(50) not null,
        event_type varchar(50), payload json not null)`,
      `create table payments (id ${isPostgres ? 'serial' : 'int auto_increment'} primary key, order_id varchar(191) not null, cents int not null)`,
    );
  const create = async (name: string) => {
    await (isPostgres
      ? runSql(server.url, `create database ${name} owner app`)
      : runSql(server.url, `create database ${name}`, `grant all on ${name}.* to app`));
    await migrate(name);
  };
  return {
    url,
    create,
    run: (...statements: string[]) => runSql(server.url, ...statements),
    /** `prisma migrate reset` drops the schema on Postgres, and the database on MySQL. */
    async recreate(name: string, what: 'database' | 'schema' | 'tables') {
      if (what === 'tables') await runSql(url(name), 'drop table outbox, payments');
      else if (what === 'schema' && isPostgres)
        await runSql(url(name, 'app'), 'drop schema public cascade', 'create schema public');
      else return runSql(server.url, `drop database ${name}`).then(() => create(name));
      await migrate(name);
    },
    /** Writes one event of the order `a` for each amount. */
    pay: (name: string, ...amounts: number[]) =>
      runSql(
        url(name),
        ...amounts.map(
          (cents) =>
            `insert into outbox (aggregate_id, event_type, payload) values ('a', 'paid', '{"cents": ${String(cents)}}')`,
        ),
      ),
    payments: async (name: string) =>
      (await runSql(url(name), 'select cents from payments order by id')).map((row) => row['cents']),
    slots: async (name: string) =>
      isPostgres
        ? (
            await runSql(
              server.url,
              `select slot_name from pg_replication_slots where database = '${name}' and not temporary`,
            )
          ).map((row) => row['slot_name'])
        : [],
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
