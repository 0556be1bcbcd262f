import type { Tool } from '@strandline/servers';
import { openSession, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { expect } from 'vitest';
import type { OrderDatabase } from './order-database.js';
import { Writer, type Content } from './writer.js';

/** What breaks a statement that is quoted, encoded or bound wrongly. */
const AWKWARD = `it's "ü" 🐚 \\ \n ? %s $1 :key @key #{key} <&>`;

/** Four JVMs that start Hibernate on two busy cores need most of a minute. */
const START_DEADLINE_MS = 180_000;

function contentOf(n: number): Content {
  const span = (n + 1).toString(16).padStart(16, '0');
  return {
    payload: { n, text: AWKWARD, lines: [{ cents: 450, gift: true, note: null }] },
    headers: { traceparent: `00-4bf92f3577b34da6a3ce929d0e0e4736-${span}-01`, text: AWKWARD },
  };
}

/** Four processes of one program, which change the same order. */
export class FourWriters implements AsyncDisposable {
  /** The events that they were told to write in races. The `n` of a payload is its index here. */
  readonly sent: Content[] = [];
  readonly #db: OrderDatabase;
  readonly #writers: readonly Writer[];

  constructor(tool: Tool, kind: DatabaseKind, db: OrderDatabase) {
    this.#db = db;
    this.#writers = Array.from({ length: 4 }, () => new Writer(tool, kind, db.url));
  }

  /**
   * Has each writer commit `count` events. The order is locked until all of them wait for it, so that they compete however
   * long each takes to start.
   *
   * @param lastStatement is run in the transaction that holds the lock, once they all wait
   */
  async race(count: number, lastStatement?: () => string): Promise<void> {
    await using holder = await openSession(this.#db.url);
    await holder.query('begin');
    await holder.query('select id from orders for update');
    const writes = this.#writers.map((writer) => {
      const contents = Array.from({ length: count }, (_, n) => contentOf(this.sent.length + n));
      this.sent.push(...contents);
      return writer.write(contents);
    });
    const ended: Promise<void>[] = [];
    for (const write of writes) void write.catch(() => undefined).then(() => ended.push(write));
    await waitUntil(
      'every writer waits for the order',
      async () => ended.length > 0 || (await this.#db.waiting()) === writes.length,
      { deadlineMs: START_DEADLINE_MS },
    );
    await Promise.all(ended);
    expect(ended, "writers that committed without the order's lock").toHaveLength(0);
    if (lastStatement !== undefined) await holder.query(lastStatement());
    await holder.query('commit');
    await Promise.all(writes);
  }

  /** Has one writer run the snippet once. */
  async writeOne(): Promise<void> {
    await this.#writers[0]?.write([contentOf(this.sent.length)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#writers.map((writer) => writer[Symbol.asyncDispose]()));
  }
}
