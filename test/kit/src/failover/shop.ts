import { setTimeout as delay } from 'node:timers/promises';
import { isPostgres, openSession, runSql, type SqlSession } from './sql-session.js';

/** The name of the application's database, and of its role and password. */
export const SHOP = 'shop';
export const PARKED_KEY = 'parked';
export const HELD_KEY = 'held';
const KEYS = [PARKED_KEY, HELD_KEY, ...Array.from({ length: 10 }, (_, n) => `order-${String(n)}`)];

const CONNECTIONS = 2;
/** Milliseconds between two transactions of a connection. That gives 40 events a second. */
const PAUSE = 50;
/**
 * After this many events, the pause is ten times as long. At a fixed rate, a slow recovery leaves more rows to compare and deliver,
 * which makes the next one slower still, and a busy machine never catches up.
 */
const BURST = 200;
/** Milliseconds. */
const RECONNECT_DELAY = 20;

export const adminUrl = (serverUrl: string): string =>
  Object.assign(new URL(serverUrl), { pathname: SHOP }).href;

/** The application has no privilege to write to a read-only server. */
export const shopUrl = (serverUrl: string): string =>
  Object.assign(new URL(serverUrl), { username: SHOP, password: SHOP, pathname: SHOP }).href;

export async function createShop(serverUrl: string): Promise<void> {
  const [role, serial, time] = isPostgres(serverUrl)
    ? [
        [`create role ${SHOP} login password '${SHOP}'`, `create database ${SHOP} owner ${SHOP}`],
        'bigint generated always as identity primary key',
        'timestamptz not null default now()',
      ]
    : [
        [
          `create database ${SHOP}`,
          `create user ${SHOP} identified by '${SHOP}'`,
          `grant all on ${SHOP}.* to ${SHOP}`,
        ],
        'bigint auto_increment primary key',
        'timestamp(6) not null default current_timestamp(6)',
      ];
  await runSql(serverUrl, ...role);
  await runSql(
    shopUrl(serverUrl),
    'create table orders (k varchar(20) primary key, version int not null default 0)',
    `create table outbox (id ${serial}, k varchar(20) not null, payload text not null, created_at ${time})`,
    `create table effects (n ${serial}, k varchar(20) not null, version int not null)`,
    `insert into orders (k) values ${KEYS.map((key) => `('${key}')`).join()}`,
  );
}

/** The lock on the order makes its versions count 1, 2, 3 in commit order. The event's payload is the version. */
export async function changeOrder(session: SqlSession, key: string): Promise<void> {
  await session.query('begin');
  await session.query(`update orders set version = version + 1 where k = '${key}'`);
  await session.query(
    `insert into outbox (k, payload) select k, concat(version) from orders where k = '${key}'`,
  );
  await session.query('commit');
}

/** Changes all orders in turn, and reconnects after any error. */
export class ShopWriter {
  readonly #serverUrl: () => string;
  #loops: Promise<void>[] = [];
  #running = false;
  #next = 0;
  #leftOfBurst = 0;

  constructor(serverUrl: () => string) {
    this.#serverUrl = serverUrl;
  }

  get running(): boolean {
    return this.#running;
  }

  /** Writes the next events at the full rate. */
  hurry(): void {
    this.#leftOfBurst = BURST;
  }

  start(): void {
    this.hurry();
    if (this.#running) return;
    this.#running = true;
    this.#loops = Array.from({ length: CONNECTIONS }, () => this.#loop());
  }

  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#loops);
  }

  async #loop(): Promise<void> {
    while (this.#running) await this.#write().catch(() => delay(RECONNECT_DELAY));
  }

  async #write(): Promise<void> {
    await using session = await openSession(shopUrl(this.#serverUrl()));
    while (this.#running) {
      this.#next = (this.#next + 1) % KEYS.length;
      await changeOrder(session, KEYS[this.#next] ?? PARKED_KEY);
      this.#leftOfBurst -= 1;
      await delay(this.#leftOfBurst > 0 ? PAUSE : 10 * PAUSE);
    }
  }
}
