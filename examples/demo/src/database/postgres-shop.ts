import pg from 'pg';
import * as queries from './queries.js';
import type { CommittedEvent } from '../checker.js';
import { PostgresWriter } from './postgres-writer.js';
import type { HandledDelivery, OutboxEvent, ShopCounts, ShopDatabase, ShopWriter } from './shop-database.js';

/** The shop's tables, which shop.ts describes. */
const POSTGRES_TABLES = `
  CREATE TABLE orders (
    id      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    state   text   NOT NULL,
    version int    NOT NULL
  );
  CREATE TABLE outbox (
    id       bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id bigint NOT NULL REFERENCES orders,
    version  int    NOT NULL,
    type     text   NOT NULL,
    payload  jsonb  NOT NULL
  );
  CREATE TABLE handled (
    seq       bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id  bigint      NOT NULL,
    outbox_id bigint      NOT NULL,
    run       int         NOT NULL,
    attempt   int         NOT NULL,
    alone     boolean     NOT NULL,
    via       text,
    at        timestamptz NOT NULL DEFAULT clock_timestamp()
  );
  CREATE TABLE polled (
    seq       bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id  bigint      NOT NULL,
    outbox_id bigint      NOT NULL,
    at        timestamptz NOT NULL DEFAULT clock_timestamp()
  );
`;

export class PostgresShop implements ShopDatabase {
  readonly pool: pg.Pool;

  /** @param client the application name reported to the server */
  constructor(url: string, client: string, connections: number) {
    this.pool = new pg.Pool({ connectionString: url, max: connections, application_name: client });
    // When the server disconnects, idle clients emit an error that would crash the process. The next query fails for
    // the same reason, and that failure can be handled.
    this.pool.on('error', () => undefined);
    this.pool.on('connect', (connection) => connection.on('error', () => undefined));
  }

  async createTables(): Promise<void> {
    await this.pool.query(POSTGRES_TABLES);
  }

  async execute(sql: string, ...values: string[]): Promise<void> {
    let count = 0;
    await this.pool.query(
      sql.replaceAll('?', () => `$${String((count += 1))}`),
      values,
    );
  }

  async openWriter(): Promise<ShopWriter> {
    return new PostgresWriter(await this.pool.connect());
  }

  async eventsAbove(id: string): Promise<CommittedEvent[]> {
    const sql = 'SELECT id, order_id FROM outbox WHERE id > $1 ORDER BY id';
    return (await this.#select<queries.EventRow>(sql, [id])).map(queries.eventOf);
  }

  async recordPolled(events: readonly CommittedEvent[]): Promise<void> {
    await this.pool.query(
      'INSERT INTO polled (outbox_id, order_id) SELECT * FROM unnest($1::bigint[], $2::bigint[])',
      [events.map((event) => event.id), events.map((event) => event.key)],
    );
  }

  /** @param transaction the inbox's transaction, if there is one */
  async recordHandled(
    { key, id, run, attempt, alone, via }: HandledDelivery,
    transaction: Pick<pg.ClientBase, 'query'> = this.pool,
  ): Promise<void> {
    await transaction.query(
      'INSERT INTO handled (order_id, outbox_id, run, attempt, alone, via) VALUES ($1, $2, $3, $4, $5, $6)',
      [key, id, run, attempt, alone, queries.viaText(via)],
    );
  }

  async counts(cursorId: string): Promise<ShopCounts> {
    const sql = queries.countsQuery('$1');
    return queries.countsOf(queries.onlyRow(await this.#select<queries.CountsRow>(sql, [cursorId]), sql));
  }

  async committed(): Promise<OutboxEvent[]> {
    return (await this.#select<queries.OutboxRow>(queries.COMMITTED)).map(queries.outboxEventOf);
  }

  async handled(): Promise<HandledDelivery[]> {
    return (await this.#select<queries.HandledRow>(queries.HANDLED)).map(queries.handledOf);
  }

  async polled(): Promise<CommittedEvent[]> {
    return (await this.#select<queries.EventRow>(queries.POLLED)).map(queries.eventOf);
  }

  /** The longest time in which no event was handled, in seconds. */
  async longestPause(): Promise<number> {
    const sql = `SELECT extract(epoch FROM max(pause))::float8 AS seconds
                 FROM (SELECT at - lag(at) OVER (ORDER BY at) AS pause FROM handled) AS pauses`;
    return queries.onlyRow(await this.#select<{ seconds: number }>(sql), sql).seconds;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pool.end();
  }

  async #select<Row extends object>(sql: string, values: unknown[] = []): Promise<Row[]> {
    return (await this.pool.query<Row>(sql, values)).rows;
  }
}
