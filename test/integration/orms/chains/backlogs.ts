import { randomUUID } from 'node:crypto';
import { TcpProxy, TestLog, waitUntil } from '@strandline/test-kit';
import { inbox, listen, type Effect } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { expect, vi } from 'vitest';
import { cellsOf } from '../../../../packages/handlers/src/inbox/common/sql.js';
import type { Handle, InboxDatabase } from '../../shared/inbox-database.js';
import { AppFolder, type AppOptions, type OrmApp, type Tx } from '../outbox-libraries/orm-apps.js';

export const CHAINING = ['prisma', 'drizzle'] as const;
type ChainingOrm = (typeof CHAINING)[number];

/** What an effect gets, after it has inserted a payment of `n` cents for the order `run`. */
export interface Scene {
  readonly run: string;
  readonly n: number;
  readonly attempt: number;
  readonly tx: Tx;
  readonly sql: (text: string) => Promise<unknown>;
  /** The value of an expression, as text. */
  readonly value: (expression: string) => Promise<string>;
  /** Both belong to the backlog. The notes become part of its result. */
  readonly notes: unknown[];
  readonly shared: Map<number, unknown>;
}

export interface Backlog {
  /** Part of each event's id. */
  readonly run?: string;
  readonly events: number;
  /** Default: one for each event. */
  readonly keys?: number;
  readonly only?: (n: number) => boolean;
  readonly effect?: (scene: Scene) => unknown;
  readonly handlerTimeout?: number;
  /** A function around the inbox keeps it from chaining. */
  readonly isWrapped?: boolean;
  readonly handle?: Handle;
}

/** What must not depend on chains. The lists are by event. */
export interface Result {
  readonly rows: readonly number[];
  readonly runs: readonly number[];
  /** The code of each event's first error. */
  readonly errors: Readonly<Record<number, unknown>>;
  readonly notes: readonly unknown[];
}

interface Report extends Result {
  /** The transactions of the ORM, as the network has seen them. */
  readonly begins: number;
  /** The commits within those. MySQL's prepared statements do not show. */
  readonly links: number;
  readonly warnings: readonly string[];
}

interface Running extends Pick<Scene, 'notes' | 'shared'> {
  readonly effect: Backlog['effect'];
  readonly runs: number[];
}

/** An inbox with two turns, so that the other events of a backlog wait for those. */
export class Backlogs implements AsyncDisposable {
  /** The events of the latest backlog that have settled. */
  settled = new Set<number>();
  cuts = 0;
  /** As in `Report`, of all backlogs. */
  links = 0;
  readonly #handle: Handle;
  readonly #running = new Map<string, Running>();
  #begins = 0;
  #doomed: string | null = null;

  /** @param willChain whether to wait until the inbox has finished its trial, and chains */
  static async open(
    orm: ChainingOrm,
    db: InboxDatabase,
    options: AppOptions & { readonly url?: string } = {},
    connections = 3,
    willChain = true,
  ): Promise<Backlogs> {
    const proxy = await TcpProxy.startPlain(options.url ?? db.url);
    const url = db.isPostgres ? proxy.url : proxy.url.replace(/\?.*/, '');
    // The first inbox on a client decides the number of turns, so the guide's handler is not loaded.
    using folder = await AppFolder.create(orm, url, options);
    const stage = new Backlogs(orm, db, proxy, (await import(folder.file('db.ts'))) as OrmApp, connections);
    const chains = async (): Promise<boolean> =>
      (await stage.run({ events: 4 })).begins > 0 && (await stage.count({ events: 8, keys: 1 })).begins < 8;
    if (willChain) await waitUntil('the inbox chains', chains, { deadlineMs: 30_000 });
    return stage;
  }

  private constructor(
    readonly orm: ChainingOrm,
    readonly db: InboxDatabase,
    readonly proxy: TcpProxy,
    readonly app: OrmApp,
    connections: number,
  ) {
    this.#handle = inbox(app.client, this.effect, { connections });
    proxy.onRequest = (chunk) => {
      const text = chunk.toString('latin1');
      if (/[^ ]begin$/i.test(text.replaceAll('\0', '\n').trimEnd())) this.#begins += 1;
      if (/strandline_inbox; COMMIT|COMMIT AND CHAIN/.test(text)) this.links += 1;
      if (this.#doomed === null || !text.includes(this.#doomed)) return false;
      this.#doomed = null;
      this.cuts += 1;
      return true;
    };
  }

  readonly effect: Effect<Tx> = async (tx, { payload }, { attempt }) => {
    const { run, n } = payload as Pick<Scene, 'run' | 'n'>;
    const { effect, runs, notes, shared } = this.#running.get(run) ?? expect.fail('no such backlog');
    runs[n] = (runs[n] ?? 0) + 1;
    await this.app.pay(tx, run, n);
    const sql = (text: string): Promise<unknown> => this.app.run(tx, text);
    const type = this.db.isPostgres ? 'text' : 'char';
    const value = async (expression: string): Promise<string> =>
      String(cellsOf(await sql(`SELECT CAST(${expression} AS ${type}) AS found`)));
    await effect?.({ run, n, attempt, tx, sql, value, notes, shared });
  };

  /** One for each of so many events. */
  once(events: number): number[] {
    return Array.from({ length: events }, () => 1);
  }

  /** Prepares a payment of nothing, and returns the function that sends it. */
  build(tx: Tx, run: string): () => unknown {
    if (this.orm === 'prisma') {
      const { create } = tx['payment'] as unknown as Tx;
      return () => create?.({ data: { orderId: run, cents: 0 } });
    }
    const { payments } = this.app as unknown as Tx;
    const query = (tx['insert']?.(payments) as Tx | undefined)?.['values']?.({ orderId: run, cents: 0 });
    return () => query;
  }

  /** The next statement with this text reaches the server, and its answer is lost with the connection. */
  cutAfter(text: string): void {
    this.#doomed = text;
  }

  async run(backlog: Backlog): Promise<Report> {
    const { run = randomUUID(), events, keys = events, only = () => true, handlerTimeout = 60_000 } = backlog;
    const inner = backlog.handle ?? this.#handle;
    const handle: Handle = backlog.isWrapped === true ? (event, ctx) => inner(event, ctx) : inner;
    const running = { effect: backlog.effect, runs: this.once(events).fill(0), notes: [], shared: new Map() };
    this.#running.set(run, running);
    const [settled, errors, log] = [new Set<number>(), {} as Record<number, unknown>, new TestLog()];
    this.settled = settled;
    const stopListening = listen('strandline:turn:end', ({ event, outcome, error }) => {
      const { n, run: own, stage } = event.payload as { n: number; run: string; stage: string };
      if (own !== run || stage !== this.proxy.url) return;
      if (outcome === 'settled') settled.add(n);
      else errors[n] ??= (error as { code?: unknown } | null)?.code ?? 'Error';
    });
    const [begins, links] = [this.#begins, this.links];
    await runPipeline(
      { name: 'p', handle, log, handlerTimeout, retry: { attempts: 2 } },
      this.once(events)
        .map((_, n) => ({
          id: `${run}-${String(n)}`,
          key: String(n % keys),
          payload: { run, n, stage: this.proxy.url },
        }))
        .filter((_, n) => only(n)),
    ).finally(stopListening);
    const rows = this.once(events).fill(0);
    for (const { cents } of await this.db.run('SELECT cents FROM payments WHERE order_id = ?', [run]))
      rows[Number(cents)] = (rows[Number(cents)] ?? 0) + 1;
    const warnings = log.lines.flatMap(({ level, message }) => (level === 'warn' ? message : []));
    return {
      rows,
      runs: running.runs,
      errors,
      notes: running.notes,
      begins: this.#begins - begins,
      links: this.links - links,
      warnings,
    };
  }

  /** A chain ends after some time. To count transactions whatever the machine's load, the monotonic clock all but stands still. */
  async count(backlog: Backlog): Promise<Report> {
    const now = performance.now.bind(performance);
    const start = now();
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => start + (now() - start) / 20);
    try {
      return await this.run(backlog);
    } finally {
      clock.mockRestore();
    }
  }

  /** The results with and without chains. */
  async compare(backlog: Backlog): Promise<[Result, Result]> {
    const resultOf = ({ rows, runs, errors, notes }: Report): Result => ({ rows, runs, errors, notes });
    return [resultOf(await this.count(backlog)), resultOf(await this.run({ ...backlog, isWrapped: true }))];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.app.close();
    await this.proxy[Symbol.asyncDispose]();
  }
}
