import type { SourceBatch } from '@strandline/core';
import type { Database, Row } from './database.js';
import { eventOf } from './events.js';
import { positionOf } from './positions.js';
import type { Process } from './process.js';
import type { World } from './world.js';

/** One connection that reads the log. It ends when it is closed, or when the server breaks its connections. */
export class Cursor {
  readonly #world: World;
  readonly #process: Process;
  readonly #database: Database;
  readonly #incarnation: number;
  readonly #unsubscribe: () => void;
  #point: number;
  #isClosed = false;
  #wake: (() => void) | null = null;

  /** @param broken runs in the process when it notices that the connection is broken */
  constructor(world: World, process: Process, after: number, broken: () => void = () => undefined) {
    this.#world = world;
    this.#process = process;
    this.#database = world.database;
    this.#incarnation = world.database.incarnation;
    this.#point = after;
    this.#unsubscribe = world.database.onChange(() => {
      if (this.isBroken || process.isDead) this.#unsubscribe();
      if (this.isBroken) world.clock.answer(process, 0, broken);
      this.#wakeUp();
    });
  }

  get isBroken(): boolean {
    return this.#database.incarnation !== this.#incarnation;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @param handing called with the rows of each batch, just before it is handed over */
  async *batches(handing: (rows: readonly Row[]) => void = () => undefined): AsyncGenerator<SourceBatch> {
    for (;;) {
      await this.#process.wait();
      if (this.#isClosed || this.isBroken) return;
      const end = Math.min(this.#database.end, this.#database.horizon);
      if (this.#point >= end) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      const unread = this.#database.contents.log.filter(
        (row) => row.point > this.#point && row.point <= end && !this.#database.omitted.has(row),
      );
      const rows = unread.slice(0, Math.floor(this.#process.between(1, 6)));
      const isAll = rows.length === unread.length;
      this.#point = isAll ? end : (rows.at(-1)?.point ?? end);
      handing(rows);
      const events = rows.map((row) => eventOf(row, this.#world.scenario.setup, this.#world.isMappable(row)));
      yield { events, passed: isAll ? positionOf(end) : null };
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#wakeUp();
  }

  #wakeUp(): void {
    if (this.#wake !== null) this.#world.clock.answer(this.#process, 0, this.#wake);
    this.#wake = null;
  }
}
