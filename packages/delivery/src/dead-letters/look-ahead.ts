import { isUndeliverable, type OutboxEvent, type Position } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { Tasks } from '../support/promises.js';
import { parkable } from '../support/undeliverable.js';
import { isLogPosition } from '../support/position.js';
import type { CatchUp } from './catch-up.js';
import { KeySample } from './key-sample.js';
import type { StoredKeys } from './stored-keys.js';

/** Milliseconds after which an unused search ends, and after which a failed one is repeated. */
const UNUSED = 2_000;
const RETRY = 60_000;
/** The most groups of which a search keeps an event. */
const MAX_GROUPS = 64;

type LookAheadAnswer = 'searching' | 'found' | 'unreadable';

/** The events beyond the window that are settled already. They are saved as completed ranges of the offset. */
export interface SettledAhead {
  covers(position: Position): boolean;
  add(position: Position): void;
}

interface LookAheadParts {
  readonly keys: StoredKeys;
  readonly catchUp: CatchUp;
  readonly settledAhead: SettledAhead;
}

class Search {
  readonly abort = new AbortController();
  readonly sample: KeySample;
  /** By group, the first event of the sample. A random choice would miss a quiet group among a busy one's events. */
  readonly firstOfGroups = new Map<string, OutboxEvent>();
  /** The last event of a key that was idle when it was read. */
  last: OutboxEvent | null = null;
  failedAt: number | null = null;

  constructor(
    maxBytes: number,
    readonly phase: string,
  ) {
    this.sample = new KeySample(maxBytes);
  }
}

/**
 * Searches the log beyond the window, with a reader of its own, for keys that wait only for the window. It keeps a sample of
 * their oldest pending events, and follows the end of the log.
 */
export class LookAhead {
  readonly tasks = new Tasks();
  readonly #context: SessionContext;
  readonly #parts: LookAheadParts;
  #search: Search | null = null;
  #askedAt = 0;

  constructor(context: SessionContext, parts: LookAheadParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Null unless a search is under way. */
  get sample(): KeySample | null {
    return this.#search?.sample ?? null;
  }

  get firstOfGroups(): ReadonlyMap<string, OutboxEvent> | undefined {
    return this.#search?.firstOfGroups;
  }

  /** Starts or continues the search. */
  search(): LookAheadAnswer {
    this.#askedAt = performance.now();
    // The rest of a snapshot or repair comes before the log, and no reader of the log would see it.
    if (!isLogPosition(this.#parts.catchUp.position)) return 'unreadable';
    // Restart the search when the breaker opens or closes: other keys become idle then, and the search has already
    // passed their events.
    const { state, openings } = this.#context.gate.status();
    const phase = `${String(openings)} ${String(state === 'open')}`;
    if (this.#search?.phase !== phase || this.#askedAt - (this.#search.failedAt ?? Infinity) > RETRY)
      this.cancel();
    if (this.#search === null) {
      this.#search = new Search(this.#context.config.window.bytes / 8, phase);
      this.tasks.add(this.#run(this.#search));
    }
    const { last, failedAt } = this.#search;
    if (last !== null && this.isPending(last)) return 'found';
    return failedAt === null ? 'searching' : 'unreadable';
  }

  isBeyondWindow({ position }: OutboxEvent): boolean {
    return this.#context.stream.compare(position, this.#parts.catchUp.position) > 0;
  }

  /** Whether the event is neither admitted nor settled. */
  isPending(event: OutboxEvent): boolean {
    return this.isBeyondWindow(event) && !this.#parts.settledAhead.covers(event.position);
  }

  /** Whether the key has no events in the window or in the table, and is not held. */
  isIdle(key: string): boolean {
    const { holds, strands } = this.#context.executor;
    return !strands.has(key) && this.#parts.keys.get(key) === undefined && !holds.has(key);
  }

  cancelIfUnused(): void {
    if (this.#search !== null && performance.now() - this.#askedAt > UNUSED) this.cancel();
  }

  cancel(): void {
    this.#search?.abort.abort();
    this.#search = null;
  }

  async #run(search: Search): Promise<void> {
    try {
      await this.#read(search);
    } catch (error) {
      if (!search.abort.signal.aborted)
        this.#context.log.info(
          { err: errorFields(error) },
          'cannot search the log for keys that wait beyond the window',
        );
    }
    search.failedAt = performance.now();
  }

  async #read(search: Search): Promise<void> {
    const { config, stream, log, erased, ids } = this.#context;
    const hasNewId = ids?.lookAhead();
    const { signal } = search.abort;
    const from = { after: this.#parts.catchUp.position, identity: stream.identity };
    const reader = await config.source.reader({ pipeline: config.name, from, signal, log });
    const close = (): void => void reader.close().catch(() => undefined);
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      for await (const { events } of reader.read({ undeliverable: 'include' })) {
        const left = erased?.mayBeAmong(events) === true ? await erased.among(events) : undefined;
        for (const event of events) {
          if (left?.has(event) === true) continue;
          // Only admission can tell whether the id is reused.
          if (hasNewId?.(event) === false && this.isPending(event)) return;
          if (!this.#consider(search, parkable(event))) return;
        }
      }
    } finally {
      signal.removeEventListener('abort', close);
      await reader.close();
    }
  }

  /** False at an event that stops the pipeline, because no later event may run before it. */
  #consider(search: Search, event: OutboxEvent): boolean {
    const { sample } = search;
    if (isUndeliverable(event) && this.#context.config.onUndeliverable === 'stop')
      return !this.isPending(event);
    const { key } = event;
    const isNew = !sample.hasSeen(key);
    const isIdle = this.isIdle(key);
    if ((isNew || isIdle) && (!this.isPending(event) || this.#context.config.filter?.rejects(event) === true))
      return true;
    if (isIdle) search.last = event;
    if (isNew) sample.see(key);
    // It is no probe, and now that its key is seen, neither is any later event of that key.
    if (isUndeliverable(event)) return true;
    if (isNew && !isIdle) sample.remember(event);
    if (isNew && isIdle) sample.add(event);
    else sample.repeat(key);
    const { firstOfGroups } = search;
    const group =
      isNew && isIdle && firstOfGroups.size < MAX_GROUPS
        ? this.#context.config.groups?.nameOf(event)
        : undefined;
    if (group !== undefined && !firstOfGroups.has(group)) firstOfGroups.set(group, sample.remember(event));
    return true;
  }
}
