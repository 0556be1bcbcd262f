import assert from 'node:assert/strict';
import type { DatabaseKind } from '@strandline/test-kit';
import { runPipeline } from 'strandline/testing';
import { InboxDatabase, type Handle } from '../../shared/inbox-database.js';
import { dropDatabase } from '../outbox-libraries/orm-apps.js';
import { openClient, type Client, type ClientEffect, type ClientName } from './clients.js';
import { Interpreter } from './interpreter.js';
import { HELD_ROW, HOT_ROWS, KEYS, type Program, type Workload } from './workloads.js';

/** What must not depend on the mode. */
export interface Outcome {
  readonly lists: Readonly<Record<string, unknown>>;
  readonly counters: Readonly<Record<string, unknown>>;
  /** The ids of the events, sorted. */
  readonly failed: readonly string[];
  /** Sorted, with repetitions. */
  readonly hooks: readonly string[];
  /** By event, how often its effect has begun. */
  readonly runs: Readonly<Record<string, number>>;
}

export interface Report {
  readonly outcome: Outcome;
  /** Whether an effect began before the previous event of its key had committed, which only a shared transaction allows. */
  readonly hasShared: boolean;
  /** Errors that blocks swallowed and that the workload did not plan. */
  readonly surprises: readonly string[];
  /** Those of the failed events. */
  readonly errors: readonly string[];
}

/** A shared transaction takes at most 4 MiB of events, so events of this size divide a few dozen among several transactions. */
const LARGE = { bytes: 400_000 };

/** `alone` has a transaction of the ORM for each event. */
export type Mode = 'alone' | 'chained' | 'shared';

/** A database with a client, which runs workloads in one mode. */
export class Stage implements AsyncDisposable {
  #effect: ClientEffect = () => Promise.resolve();
  #chaining: Handle | undefined;

  static async create(kind: DatabaseKind, name: ClientName, mode: Mode): Promise<Stage> {
    const db = await InboxDatabase.create(kind);
    await db.run('CREATE TABLE lists (k varchar(8) PRIMARY KEY, items text NOT NULL)');
    for (const key of KEYS) await db.run("INSERT INTO lists VALUES (?, '')", [key]);
    for (const row of [...HOT_ROWS, HELD_ROW]) await db.run('INSERT INTO counters VALUES (?, 0)', [row]);
    const stage = new Stage(db, await openClient(name, db), mode);
    // An ORM's first query can take so long that its effect would be the last of a shared transaction.
    const first: Program = { id: 'a1', key: 'a', after: null, steps: [{ kind: 'append', text: 'a1' }] };
    await stage.run({ programs: [first], isParallel: false });
    return stage;
  }

  private constructor(
    readonly db: InboxDatabase,
    readonly client: Client,
    readonly mode: Mode,
  ) {}

  async run({ programs, isParallel }: Workload): Promise<Report> {
    const { db, client, mode } = this;
    await db.run("UPDATE lists SET items = ''");
    await db.run('UPDATE counters SET n = 0');
    const interpreter = new Interpreter(db);
    let hasShared = false;
    this.#effect = async (tx, { id }, { attempt }) => {
      const program = programs.find((one) => one.id === id);
      assert(program !== undefined);
      if (!hasShared && (await this.#isAheadOfCommit(program))) hasShared = true;
      await interpreter.effect(tx, program, attempt);
    };
    const effect: ClientEffect = (...args) => this.#effect(...args);
    // A chain needs an inbox that has made its trial, and with two turns the other events wait to follow.
    const inbox =
      mode === 'chained'
        ? (this.#chaining ??= client.inbox(effect, { connections: 3 }))
        : client.inbox(effect, { shareTransactions: mode === 'shared' });
    const handle: Handle = mode === 'alone' ? (event, ctx) => inbox(event, ctx) : inbox;
    const { failed } = await runPipeline(
      { handle, retry: { attempts: 3 } },
      programs.map(({ id, key }) => ({ id, key, ...(isParallel && LARGE) })),
    );
    await Promise.all(interpreter.holds);
    const outcome = {
      lists: await this.#read('SELECT k, items AS v FROM lists ORDER BY k'),
      counters: await this.#read('SELECT k, n AS v FROM counters ORDER BY k'),
      failed: failed.map(({ event }) => event.id).sort(),
      hooks: interpreter.hooks.toSorted(),
      runs: interpreter.runs,
    };
    const errors = failed.map(
      ({ event, error }) => `${event.id}: ${String(error).replaceAll(new URL(db.url).pathname.slice(1), '')}`,
    );
    return { outcome, hasShared, surprises: interpreter.surprises, errors };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await dropDatabase(this.db);
  }

  async #isAheadOfCommit({ key, after }: Program): Promise<boolean> {
    if (after === null) return false;
    const [list] = await this.db.run('SELECT items FROM lists WHERE k = ?', [key]);
    return !String(list?.['items']).split(' ').includes(after);
  }

  async #read(sql: string): Promise<Record<string, unknown>> {
    return Object.fromEntries((await this.db.run(sql)).map(({ k, v }) => [String(k), v]));
  }
}
