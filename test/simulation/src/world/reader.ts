import type { LogReader, Position, SourceBatch, SourceIdentity } from '@strandline/core';
import { compare, positionOf } from './log.js';
import type { Member } from './member.js';
import type { World } from './world.js';

/** Items in a batch. */
const BATCH = 16;

/** Reads the log beside its owner. Its events are copies, as they are when a server sends them a second time. */
export class Reader implements LogReader {
  readonly identity: SourceIdentity = { log: 'simulated' };
  readonly compare = compare;
  readonly #world: World;
  readonly #member: Member;
  #isClosed = false;
  #wake: () => void = () => undefined;

  constructor(
    world: World,
    member: Member,
    readonly start: Position,
  ) {
    this.#world = world;
    this.#member = member;
  }

  async *read(): AsyncGenerator<SourceBatch> {
    const { log } = this.#world;
    for (let next = log.seek(this.start); await this.#hasItem(next);) {
      const all = log.items.slice(next, next + BATCH);
      next += all.length;
      const items = all.filter((item) => compare(positionOf(item), this.start) > 0);
      const last = items.at(-1);
      if (last === undefined) continue;
      yield {
        events: items.flatMap((item) => ('row' in item ? [{ ...item.row.event }] : [])),
        passed: 'passed' in last ? last.passed : null,
      };
    }
  }

  bytesBetween(): null {
    return null;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#wake();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Waits for the item to be committed and sent. Returns false once the reader is closed. */
  async #hasItem(index: number): Promise<boolean> {
    const { clock, log } = this.#world;
    if (!this.#isClosed)
      await new Promise<void>((resolve) => {
        const send = (): void => {
          clock.answer(this.#member, this.#world.latency(), resolve);
        };
        this.#wake = resolve;
        if (index < log.items.length) send();
        else log.onMore(send);
      });
    return !this.#isClosed;
  }
}
