import { outboxDdl } from '@strandline/outbox';
import { runSql, testDatabase, testMysqlDatabase, type DatabaseKind, type Row } from '@strandline/test-kit';
import { mysql, postgres, type Source } from 'strandline';

/**
 * The standard outbox and order 42, whose changes the server itself counts.
 *
 * A trigger raises the order's version at each update, and keeps the new version in a variable of the session. It also resets
 * `paid`, so that an ORM finds something to change each time. A trigger on the outbox copies that variable into `versions`.
 * An event that is inserted before its change, or on another connection, therefore gets no version or a wrong one.
 */
export interface OrderDatabase extends AsyncDisposable {
  readonly url: string;
  source(): Source;
  query(...statements: string[]): Promise<Row[]>;
  /** Removes the order's trigger, and leaves the order paid. */
  payForGood(): Promise<unknown>;
  /** Makes every further insert into the outbox fail with an error that names `versions`, and leaves the order unpaid. */
  refuseEvents(): Promise<unknown>;
  /** The number of sessions that wait for the order's lock. */
  waiting(): Promise<number>;
}

const TABLES = [
  'create table orders (id bigint primary key, paid boolean not null, version integer not null)',
  'insert into orders values (42, false, 0)',
  'create table versions (event_id char(36) primary key, version integer)',
];

const POSTGRES = {
  triggers: [
    `create function count_change() returns trigger language plpgsql as $$ begin
       new.paid := false;
       new.version := set_config('orders.version', (old.version + 1)::text, true);
       return new;
     end $$`,
    `create function note_version() returns trigger language plpgsql as $$ begin
       insert into versions values (new.id, nullif(current_setting('orders.version', true), '')::integer);
       return null;
     end $$`,
    'create trigger count_change before update on orders for each row execute function count_change()',
    'create trigger note_version after insert on strandline_outbox for each row execute function note_version()',
  ],
  stopCounting: 'drop trigger count_change on orders',
  waiting: `select pid from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`,
};

const MYSQL = {
  triggers: [
    `create trigger count_change before update on orders for each row
       set new.paid = false, new.version = old.version + 1, @order_version = old.version + 1`,
    `create trigger note_version after insert on strandline_outbox for each row
       insert into versions values (new.id, @order_version)`,
  ],
  stopCounting: 'drop trigger count_change',
  // InnoDB's own list of waits is not refreshed while any test on the server keeps reading it.
  waiting: `select id from information_schema.processlist
    where db = database() and id <> connection_id() and command in ('Query', 'Execute')
      and (info like 'update %orders%' or info like 'select %orders% for update%')`,
};

export async function orderDatabase(kind: DatabaseKind): Promise<OrderDatabase> {
  const db = kind === 'postgres' ? await testDatabase() : await testMysqlDatabase(kind);
  const dialect = kind === 'postgres' ? POSTGRES : MYSQL;
  const query = (...statements: string[]): Promise<Row[]> => runSql(db.url, ...statements);
  try {
    await query(...outboxDdl({ dialect: kind }), ...TABLES, ...dialect.triggers);
  } catch (error) {
    await db[Symbol.asyncDispose]();
    throw error;
  }
  const common = { url: db.url, outbox: { preset: 'strandline' }, start: 'now' } as const;
  return {
    url: db.url,
    query,
    source: () =>
      'slot' in db
        ? postgres({ ...common, slot: db.slot(), publication: db.publication() })
        : mysql({ ...common, serverId: db.serverId() }),
    payForGood: () => query(dialect.stopCounting, 'update orders set paid = true'),
    refuseEvents: () => query('drop table versions', 'update orders set paid = false'),
    waiting: async () => (await query(dialect.waiting)).length,
    [Symbol.asyncDispose]: () => db[Symbol.asyncDispose](),
  };
}
