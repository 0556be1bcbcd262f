import { testOutbox, waitUntil, type DatabaseKind, type TestOutbox } from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  route,
  type Pipeline,
  type PipelineOptions,
  type ReplayOptions,
  type ReplaySummary,
} from 'strandline';
import { expect } from 'vitest';
import { dump } from '../../upgrade/generate/dump.js';
import { InboxDatabase, type TestEffect } from './inbox-database.js';
import { Pipelines } from './pipelines.js';

const TABLES = ['trail', 'strandline_inbox'];

export const append: TestEffect = (tx, { key, id }, { replay }) =>
  tx.run('INSERT INTO trail (k, id, replayed) VALUES (?, ?, ?)', [key, id, Number(replay)]);

/** A pipeline whose effects are in another database than its outbox and SQL store, so that a restore takes back only those. */
export class Shop implements AsyncDisposable {
  readonly pipelines: Pipelines;
  #pipeline: Pipeline | undefined;
  #options: object = {};

  /** @param inboxServer by default that of the outbox */
  static async create(kind: DatabaseKind, inboxServer?: string): Promise<Shop> {
    const db = await InboxDatabase.create(kind, inboxServer);
    await db.run('CREATE TABLE trail (k VARCHAR(64), id VARCHAR(64), replayed INT)');
    return new Shop(await testOutbox(kind), db);
  }

  private constructor(
    readonly outbox: TestOutbox,
    readonly db: InboxDatabase,
  ) {
    this.pipelines = new Pipelines(outbox, 'orders');
  }

  get pipeline(): Pipeline {
    return this.#pipeline ?? expect.fail('no pipeline is started');
  }

  /** Replaces the running pipeline. An event's type is its payload. */
  async start(options: object): Promise<Pipeline> {
    await this.#pipeline?.stop();
    this.#options = options;
    this.#pipeline = this.define();
    await this.#pipeline.start();
    return this.#pipeline;
  }

  /** Another process of the pipeline, by default with the options of the last start. */
  define(options = this.#options): Pipeline {
    const store = { [this.db.isPostgres ? 'postgres' : 'mysql']: { url: this.outbox.url } };
    const all = {
      name: 'orders',
      source: this.outbox.source({ outbox: { type: 'payload' } }),
      deadLetters: deadLetters(store),
      ...this.pipelines.shared,
      ...options,
    };
    return this.pipelines.keep(definePipeline(all as unknown as PipelineOptions));
  }

  /** Each event is a key, or `key:type`. */
  insert(...events: readonly string[]): Promise<string[]> {
    const rows = events.map((event) => event.split(':'));
    return this.outbox.insert(rows.map(([key = '', payload = 'paid']) => ({ key, payload })));
  }

  /** Resolves when the live pipeline has settled them, and saved that. */
  async commit(...events: readonly string[]): Promise<string[]> {
    const ids = await this.insert(...events);
    for (const [index, id] of ids.entries())
      await waitUntil(`event ${id} is settled`, async () => {
        const { state } = await this.pipeline.waitFor({ key: events[index]?.split(':')[0] ?? '', id });
        return state !== 'timeout';
      });
    await waitUntil('all is saved', () => this.pipeline.status().unsaved === 0);
    return ids;
  }

  /** Dumps the inbox's database. The result drops its tables, and loads the dump. */
  async backUp(bookmark = 'backup'): Promise<() => Promise<void>> {
    await this.pipeline.bookmark(bookmark);
    const statements = await dump(this.db, TABLES);
    return async () => {
      for (const statement of [`DROP TABLE ${TABLES.join()}`, ...statements]) await this.db.run(statement);
    };
  }

  async replay(options: ReplayOptions): Promise<ReplaySummary> {
    return (await this.pipeline.replay(options)).finished;
  }

  /** The ids of the applied events, each with `r` if it had `ctx.replay`. */
  async trail(): Promise<string> {
    const rows = await this.db.run('SELECT id, replayed FROM trail');
    return rows
      .map(({ id, replayed }) => String(id) + (replayed === 1 ? 'r' : ''))
      .toSorted((a, b) => parseInt(a) - parseInt(b))
      .join(' ');
  }

  async rows(name: string): Promise<number> {
    return (await this.db.run('SELECT 1 FROM strandline_inbox WHERE inbox = ?', [name])).length;
  }

  /** Commits events of another key until the records that exist now have expired. */
  async expire(name = 'orders'): Promise<void> {
    const [{ at } = {}] = await this.db.run(
      `SELECT CAST(MAX(recorded_at) AS ${this.db.isPostgres ? 'TEXT' : 'CHAR'}) AS at FROM strandline_inbox WHERE inbox = ?`,
      [name],
    );
    const left = `SELECT 1 FROM strandline_inbox WHERE inbox = ? AND recorded_at > '2000-01-01' AND recorded_at <= '${String(at)}'`;
    await waitUntil('the records have expired', async () => {
      await this.commit('clock');
      return (await this.db.run(left, [name])).length === 0;
    });
  }

  async expectNothingLeft(): Promise<void> {
    expect((await this.pipeline.offsets.controls.load('orders')).held).toEqual([]);
    expect(await this.pipeline.offsets.load('orders-replay')).toBeNull();
    expect(await this.rows('orders:replaying')).toBe(0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pipelines[Symbol.asyncDispose]();
    await this.db[Symbol.asyncDispose]();
    await this.outbox[Symbol.asyncDispose]();
  }
}

export function inThread({ db }: Shop, query: Record<string, string> = {}): object {
  const handle = new URL('./threads/inbox.mjs', import.meta.url);
  handle.search = new URLSearchParams({ database: db.url, ...query }).toString();
  return { handle, threads: 2 };
}

export const HANDLERS: Record<string, (shop: Shop) => object> = {
  'an inbox': ({ db }) => ({ handle: db.handler(append) }),
  'a named inbox': ({ db }) => ({ handle: db.handler(append, { name: 'trail' }) }),
  'shared transactions': ({ db }) => ({ handle: db.handler(append, { shareTransactions: true }) }),
  batchInbox: ({ db }) => ({
    batch: { across: 'keys' },
    handle: db.batchHandler(async (tx, events, ctx) => {
      for (const event of events) await append(tx, event, ctx);
    }),
  }),
  'a loaded route': ({ db }) => ({
    load: () => ({ handle: route({ paid: db.handler(append) }, { unknown: 'fail' }) }),
  }),
  threads: inThread,
};
