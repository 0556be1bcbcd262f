import assert from 'node:assert/strict';
import type { DatabaseKind } from '@strandline/test-kit';
import { runPipeline } from 'strandline/testing';
import { InboxDatabase } from '../../shared/inbox-database.js';
import { dropDatabase } from '../outbox-libraries/orm-apps.js';
import { openClient, type Client, type ClientEffect, type ClientName } from './clients.js';
import { Interpreter } from './interpreter.js';
import { HELD_ROW, HOT_ROWS, KEYS, type Program, type Workload } from './workloads.js';

/** What must not depend on sharing. */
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

/** A database with a client, which runs workloads either with or without sharing. */
export class Stage implements AsyncDisposable {
  static async create(kind: DatabaseKind, name: ClientName, shareTransactions: boolean): Promise<Stage> {
    const db = await InboxDatabase.create(kind);
    await db.run('CREATE TABLE lists (k varchar(8) PRIMARY KEY, items text NOT NULL)');
    for (const key of KEYS) await db.run("INSERT INTO lists VALUES (?, '')", [key]);
    for (const row of [...HOT_ROWS, HELD_ROW]) await db.run('INSERT INTO counters VALUES (?, 0)', [row]);
    const stage = new Stage(db, await openClient(name, db), shareTransactions);
    // An ORM's first query can take so long that its effect would be the last of a shared transaction.
    const first: Program = { id: 'a1', key: 'a', after: null, steps: [{ kind: 'append', text: 'a1' }] };
    await stage.run({ programs: [first], isParallel: false });
    return stage;
  }

  private constructor(
    readonly db: InboxDatabase,
    readonly client: Client,
    readonly shareTransactions: boolean,
  ) {}

  async run({ programs, isParallel }: Workload): Promise<Report> {
    const { db, client, shareTransactions } = this;
    await db.run("UPDATE lists SET items = ''");
    await db.run('UPDATE counters SET n = 0');
    const interpreter = new Interpreter(db);
    let hasShared = false;
    const effect: ClientEffect = async (tx, { id }, { attempt }) => {
      const program = programs.find((one) => one.id === id);
      assert(program !== undefined);
      if (!hasShared && (await this.#isAheadOfCommit(program))) hasShared = true;
      await interpreter.effect(tx, program, attempt);
    };
    const { failed } = await runPipeline(
      { handle: client.inbox(effect, { shareTransactions }), retry: { attempts: 3 } },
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
    const errors = failed.map(({ event, error }) => `${event.id}: ${String(error)}`);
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
