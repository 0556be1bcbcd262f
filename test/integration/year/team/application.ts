import { openSession, runSql, type DatabaseKind, type Row } from '@strandline/test-kit';
import type { Effect, Written } from '../oracle.js';

export const KEYS = ['101', '102', '103'] as const;

/** Milliseconds between two events. */
const PACE = 1_000;

/** Creates the outbox of docs/first-steps.md, and the handler's table. */
export async function migrate(kind: DatabaseKind, url: string): Promise<void> {
  const [id, json, now] =
    kind === 'postgres'
      ? ['generated always as identity', 'jsonb', 'timestamptz not null default now()']
      : ['auto_increment', 'json', 'timestamp(6) not null default current_timestamp(6)'];
  await runSql(
    url,
    `create table outbox_events (id bigint ${id} primary key, aggregate_type varchar(255) not null,
      aggregate_id bigint not null, event_type varchar(255) not null, payload ${json} not null, created_at ${now})`,
    `create table effects (id bigint ${id} primary key, pipeline varchar(50) not null, event_key varchar(50) not null,
      event_serial int not null)`,
  );
}

export interface Books {
  /** Of the application's user, in the environment's present database. */
  url(): string;
  nextSerial(): number;
  committed(event: Written): void;
}

/** Writes an environment's events, one at a time, and reads its tables. It is paused at first. */
export class Application {
  readonly #books: Books;
  #session: Awaited<ReturnType<typeof openSession>> | null = null;
  #timer: NodeJS.Timeout | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #count = 0;

  constructor(books: Books) {
    this.#books = books;
  }

  get isWriting(): boolean {
    return this.#timer !== null;
  }

  /** Writes until `pause`. A write that fails makes the next call of any method fail. */
  resume(): void {
    this.#timer ??= setInterval(() => void this.write(1).catch(() => undefined), PACE);
  }

  /** Ends the writing and the connection. Call it before the database goes away, so that no commit is in doubt. */
  async pause(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    try {
      await this.#queue;
    } finally {
      await this.#disconnect();
    }
  }

  /** Commits events for the keys in turn, also while the application is paused. */
  async write(count: number = KEYS.length): Promise<void> {
    await this.#inTurn(async (query) => {
      for (let left = count; left > 0; left -= 1) {
        const event = { serial: this.#books.nextSerial(), key: KEYS[this.#count++ % KEYS.length] ?? '' };
        await query(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
          values ('Order', ${event.key}, 'OrderPaid', '{"serial": ${String(event.serial)}}')`);
        this.#books.committed(event);
      }
    });
  }

  async outbox(): Promise<Written[]> {
    const rows = await this.#inTurn((query) => query('select * from outbox_events order by id'));
    return rows.map(({ aggregate_id: key, payload }) => ({
      key: String(key),
      serial: ((typeof payload === 'string' ? JSON.parse(payload) : payload) as Written).serial,
    }));
  }

  async effects(): Promise<(Effect & { readonly id: number })[]> {
    const rows = await this.#inTurn((query) => query('select * from effects order by id'));
    return rows.map((row) => ({
      id: Number(row['id']),
      pipeline: String(row['pipeline']),
      key: String(row['event_key']),
      serial: Number(row['event_serial']),
    }));
  }

  #inTurn<T>(work: (query: (statement: string) => Promise<Row[]>) => Promise<T>): Promise<T> {
    const result = this.#queue.then(async () => {
      const session = (this.#session ??= await openSession(this.#books.url()));
      try {
        return await work((statement) => session.query(statement));
      } finally {
        if (!this.isWriting) await this.#disconnect();
      }
    });
    this.#queue = result;
    return result;
  }

  async #disconnect(): Promise<void> {
    const session = this.#session;
    this.#session = null;
    await session?.[Symbol.asyncDispose]();
  }
}
