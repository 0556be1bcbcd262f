import mysql from 'mysql2/promise';
import * as queries from './queries.js';
import type { CommittedEvent } from '../checker.js';
import { MysqlWriter } from './mysql-writer.js';
import type { HandledDelivery, OutboxEvent, ShopCounts, ShopDatabase, ShopWriter } from './shop-database.js';

/** The shop's tables, which shop.ts describes. The driver takes one statement at a time. */
const MYSQL_TABLES = [
  `CREATE TABLE orders (
    id      bigint      AUTO_INCREMENT PRIMARY KEY,
    state   varchar(20) NOT NULL,
    version int         NOT NULL
  )`,
  `CREATE TABLE outbox (
    id       bigint      AUTO_INCREMENT PRIMARY KEY,
    order_id bigint      NOT NULL,
    version  int         NOT NULL,
    type     varchar(40) NOT NULL,
    payload  json        NOT NULL,
    FOREIGN KEY (order_id) REFERENCES orders (id)
  )`,
  `CREATE TABLE handled (
    seq       bigint       AUTO_INCREMENT PRIMARY KEY,
    order_id  bigint       NOT NULL,
    outbox_id bigint       NOT NULL,
    run       int          NOT NULL,
    attempt   int          NOT NULL,
    alone     boolean      NOT NULL,
    via       text,
    at        timestamp(6) NOT NULL DEFAULT current_timestamp(6)
  )`,
  `CREATE TABLE polled (
    seq       bigint       AUTO_INCREMENT PRIMARY KEY,
    order_id  bigint       NOT NULL,
    outbox_id bigint       NOT NULL,
    at        timestamp(6) NOT NULL DEFAULT current_timestamp(6)
  )`,
];

/** Serves both MySQL and MariaDB, which behave alike for the shop's statements. */
export class MysqlShop implements ShopDatabase {
  readonly #pool: mysql.Pool;

  /** @param client the application name reported to the server */
  constructor(url: string, client: string, connections: number) {
    this.#pool = mysql.createPool({
      uri: url,
      allowPublicKeyRetrieval: true,
      connectionLimit: connections,
      connectAttributes: { program_name: client },
      supportBigNumbers: true,
      bigNumberStrings: true,
    });
  }

  async createTables(): Promise<void> {
    for (const table of MYSQL_TABLES) await this.#pool.query(table);
  }

  async execute(sql: string, ...values: string[]): Promise<void> {
    await this.#pool.query(sql, values);
  }

  async openWriter(): Promise<ShopWriter> {
    return new MysqlWriter(await this.#pool.getConnection());
  }

  async eventsAbove(id: string): Promise<CommittedEvent[]> {
    const sql = 'SELECT id, order_id FROM outbox WHERE id > ? ORDER BY id';
    return (await this.#select<queries.EventRow>(sql, [id])).map(queries.eventOf);
  }

  async recordPolled(events: readonly CommittedEvent[]): Promise<void> {
    await this.#pool.query('INSERT INTO polled (outbox_id, order_id) VALUES ?', [
      events.map(({ id, key }) => [id, key]),
    ]);
  }

  async recordHandled({ key, id, run, attempt, alone, via }: HandledDelivery): Promise<void> {
    await this.#pool.query(
      'INSERT INTO handled (order_id, outbox_id, run, attempt, alone, via) VALUES (?, ?, ?, ?, ?, ?)',
      [key, id, run, attempt, alone, queries.viaText(via)],
    );
  }

  async counts(cursorId: string): Promise<ShopCounts> {
    const sql = queries.countsQuery('?');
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pool.end();
  }

  async #select<Row extends object>(sql: string, values: unknown[] = []): Promise<Row[]> {
    const [rows] = await this.#pool.query<(Row & mysql.RowDataPacket)[]>(sql, values);
    return rows;
  }
}
