import {
  createOutbox,
  createOutboxTable,
  outboxSource,
  testDatabase,
  type OutboxSource,
  type TestDatabase,
} from '@strandline/test-kit';
import {
  definePipeline,
  postgres,
  type HandlerContext,
  type OutboxEvent,
  type Pipeline,
  type PipelineOptions,
  type PostgresOptions,
} from 'strandline';
import { DatabaseStage } from './stage.js';

type Handle = (event: OutboxEvent, ctx: HandlerContext) => unknown;

type Settings = Partial<Omit<PipelineOptions, 'source' | 'offsets' | 'handle' | 'batch'>> & {
  readonly handle?: Handle;
};

/**
 * An application with an outbox in Postgres, whose pipeline a test starts, breaks and starts again: every pipeline that it makes
 * has the same offsets, and what their handlers succeeded for is noted in one list.
 */
export class App extends DatabaseStage<[options?: Partial<PostgresOptions>, settings?: Settings]> {
  /** With the table `outbox (id, key, payload, created_at)`. */
  static async create(serverUrl?: string): Promise<App> {
    const db = await testDatabase(serverUrl);
    return new App(db, await createOutbox(db));
  }

  /** With that table but no publication, as the superuser: for tests of privileges and publications. */
  static async unprepared(serverUrl?: string): Promise<App> {
    const db = await testDatabase(serverUrl);
    await createOutboxTable(db);
    return new App(db, outboxSource(db));
  }

  /** With tables of the test's own making. */
  static async withTables(sql: string, serverUrl?: string): Promise<App> {
    const db = await testDatabase(serverUrl);
    await db.pool.query(sql);
    return new App(db, outboxSource(db));
  }

  private constructor(
    readonly db: TestDatabase,
    readonly source: OutboxSource,
  ) {
    super(db.url, db);
  }

  /** A pipeline that was not started yet; by default its handler does nothing. */
  define(
    options: Partial<PostgresOptions> = {},
    { handle = () => undefined, ...settings }: Settings = {},
  ): Pipeline {
    const pipeline = definePipeline({
      name: 'app',
      source: postgres({ ...this.source, ...options }),
      ...this.shared,
      commitInterval: 10,
      handle: async (event, ctx) => {
        await handle(event, ctx);
        this.record(event);
      },
      ...settings,
    });
    return this.keep(pipeline);
  }

  /** Whether there is a replication slot of this app's name. */
  async hasSlot(): Promise<boolean> {
    const { rowCount } = await this.db.pool.query('SELECT FROM pg_replication_slots WHERE slot_name = $1', [
      this.source.slot,
    ]);
    return rowCount === 1;
  }

  /** Runs SQL as the superuser. What is about the slot waits until a server under load has let go of it. */
  async sql(text: string): Promise<void> {
    const { slot } = this.source;
    if (text.includes(slot) && (await this.hasSlot())) await this.db.waitForSlot(slot, 'inactive');
    await this.db.pool.query(text);
  }
}

/** The database's URL with parts of it changed. */
export function changedUrl(
  url: string,
  change: Partial<Pick<URL, 'username' | 'password' | 'port' | 'pathname'>>,
): string {
  return Object.assign(new URL(url), change).href;
}

/** The SQL that a remedy tells the operator to run: from the first word up to the semicolon. */
export function sqlIn(remedy: string, firstWord: string): string {
  const start = remedy.indexOf(firstWord);
  const end = remedy.indexOf(';', start);
  if (start < 0 || end < 0) throw new Error(`no ${firstWord} …; in: ${remedy}`);
  return remedy.slice(start, end);
}
