import type { DeadLetter, Failure } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { joinFailures } from './failure.js';
import { PARKED, type StoredKey, type StoredKeys } from './stored-keys.js';
import type { DeadLetterTable } from './table.js';

/** The name of the error that is stored when an operator parks such a key. */
export const PARKED_BY_OPERATOR = 'ParkedByOperator';

interface StoredHeadsParts {
  readonly table: DeadLetterTable;
  readonly keys: StoredKeys;
}

/**
 * An operator's park and skip for a key whose first event has overflowed. The operator has not moved it there, so these commands
 * must work as they did while it was in memory. The caller holds the key.
 */
export class StoredHeads {
  readonly #context: SessionContext;
  readonly #parts: StoredHeadsParts;

  constructor(context: SessionContext, parts: StoredHeadsParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Whether the key has overflowed with its first event. */
  has(key: string): boolean {
    const isLive = this.#context.executor.strands.get(key)?.origin === 'log';
    const stored = this.#parts.keys.get(key);
    return (
      stored?.isOverflow === true && stored.state.is !== 'ahead' && (!isLive || stored.state.is === 'parking')
    );
  }

  /** Whether none of its events is in memory, and the table knows of all that were handled. */
  isAtRest(key: string): boolean {
    return this.#parts.keys.get(key)?.state.is === 'released' && !this.#context.executor.strands.has(key);
  }

  /** Null if the session ends first. */
  async first(key: string): Promise<DeadLetter | null> {
    return (await this.#parts.table.first(key)) ?? null;
  }

  /** False if the session ends first, or the dead letter is no longer the key's first. */
  async giveUp(letter: DeadLetter, how: 'park' | 'skip'): Promise<boolean> {
    const { happenings, log } = this.#context;
    const { key, position, id } = letter.event;
    const stored = this.#parts.keys.get(key);
    if (
      stored === undefined ||
      !(await (how === 'park' ? this.#park(stored, letter) : this.#skip(stored, letter)))
    )
      return false;
    stored.attempts = null;
    const what = how === 'park' ? 'parked' : 'skipped';
    happenings.add(key, { what, position });
    this.#context.stories?.acted(letter.event, how);
    log.warn({ key, position, id }, `operator command: the first event of an overflowing key is ${what}`);
    return true;
  }

  /** A store parks a key for an event that it already has only as a failure. */
  async #park(stored: StoredKey, letter: DeadLetter): Promise<boolean> {
    const { table, keys } = this.#parts;
    const now = new Date().toISOString();
    const error = { name: PARKED_BY_OPERATOR, message: 'An operator parked the key.', code: null, stack: '' };
    const parked: Failure = { error, attempts: 0, firstFailedAt: now, lastFailedAt: now, history: [] };
    const failure = joinFailures(letter.failure, parked);
    if ((await table.write((store, fence) => store.failed(fence, letter, failure, null))) !== 'stored')
      return false;
    keys.set(stored.key, PARKED).isOverflow = false;
    return true;
  }

  async #skip(stored: StoredKey, { id }: DeadLetter): Promise<boolean> {
    const isSkipped = await this.#parts.table.call(async (store, { pipeline }) => {
      const client = store.desk();
      try {
        // An earlier attempt may have succeeded without a reply.
        return (
          ((await client.skipHead(pipeline, stored.key, id)) ?? (await client.show(pipeline, id)))?.state ===
          'skipped'
        );
      } finally {
        await client.close().catch(() => undefined);
      }
    });
    if (isSkipped !== true) return false;
    stored.letters -= 1;
    stored.head = null;
    return true;
  }
}
