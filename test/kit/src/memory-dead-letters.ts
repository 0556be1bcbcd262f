import {
  pagesOf,
  type CheckpointStore,
  type DeadLetter,
  type DeadLetterStore,
  type DeadLetterStoreClient,
  type StoredCheckpoint,
  type StoredOwner,
} from '@strandline/core';
import { done } from './done.js';
import {
  AT_ONCE,
  byId,
  isHeld,
  DeadLetterRows,
  NO_CRASHES,
  toLetter,
  waitingOf,
  type StoredLetter,
} from './dead-letter-rows.js';

/**
 * A dead-letter table in memory, which outlives its clients as a database outlives processes. Each call takes effect
 * before it returns its promise.
 */
export class MemoryDeadLetters {
  readonly #table: DeadLetterRows;
  readonly #hasCheckpoints: boolean;
  #restores = 0;

  /** @param now Unix milliseconds */
  constructor(
    now: () => number = Date.now,
    { checkpoints = false }: { readonly checkpoints?: boolean } = {},
  ) {
    this.#table = new DeadLetterRows(now);
    this.#hasCheckpoints = checkpoints;
  }

  /** Returns a function that restores the present contents, once. As in SQL, an owner's checkpoints and marks of
   * handled dead letters are then fenced until it claims again, and so are all its writes if it has lost one. */
  backUp(into: MemoryDeadLetters = this): () => void {
    const restore = this.#table.backUp(into.#table);
    return () => {
      restore();
      into.#restores += 1;
    };
  }

  /** The dead letters of a pipeline in every state, without a promise, for a test's own checks. */
  all(pipeline: string): readonly Readonly<StoredLetter>[] {
    return this.#table.matching(pipeline, {});
  }

  checkpoint(pipeline: string): StoredCheckpoint | null {
    return this.#table.pipelines.get(pipeline)?.checkpoint ?? null;
  }

  remove(pipeline: string): void {
    this.#table.pipelines.delete(pipeline);
  }

  store(): DeadLetterStore {
    return {
      name: 'memory',
      claim: (fence, watermark) => done(() => this.#table.claim(fence, watermark)),
      park: (fence, key, letters, where, limits, retryAt = null) =>
        done(() =>
          this.#table.write(fence, (entry) => this.#table.park(entry, key, letters, where, limits, retryAt)),
        ),
      skip: (fence, letter, limits) =>
        done(() => this.#table.write(fence, (entry) => this.#table.skip(entry, letter, limits))),
      read: ({ pipeline, epoch }, key, limit, hasRoom) =>
        done(() => {
          const entry = this.#table.pipelines.get(pipeline);
          if (entry === undefined || entry.epoch > epoch) return [];
          const page = firstPage(waitingOf(entry, key).slice(0, limit).map(toLetter));
          return hasRoom?.(page.reduce((sum, { event }) => sum + event.bytes, 0)) === false ? [] : page;
        }),
      handled: (fence, letters) =>
        done(() => this.#table.write(fence, (entry) => this.#table.handled(entry, letters))),
      remove: (fence, letters) =>
        done(() => this.#table.write(fence, (entry) => this.#table.remove(entry, letters))),
      failed: (fence, letter, failure, retryAt) =>
        done(() => this.#table.write(fence, (entry) => this.#table.failed(entry, letter, failure, retryAt))),
      skipFailed: (fence, { id }, failure) =>
        done(() =>
          this.#table.write(fence, (entry) => {
            const letter = byId(entry, id);
            if (letter?.state === 'waiting') Object.assign(letter, { state: 'skipped', failure });
            return 'stored';
          }),
        ),
      unpark: (fence, key) =>
        done(() =>
          this.#table.write(fence, (entry) => {
            if (waitingOf(entry, key).length > 0) return false;
            entry.keys.delete(key);
            return true;
          }),
        ),
      released: ({ pipeline, epoch }, limit) =>
        done(() => {
          const entry = this.#table.pipelines.get(pipeline);
          if (entry === undefined || entry.epoch > epoch) return [];
          return [...entry.keys]
            .filter(([, at]) => this.#table.isDue(at))
            .sort(([, a], [, b]) => (a ?? 0) - (b ?? 0))
            .slice(0, limit)
            .map(([key]) => key);
        }),
      prune: (...args) => this.#table.prune(...args),
      suspect: (fence, identity) =>
        done(() =>
          this.#table.write(fence, (entry) => {
            entry.running = true;
            entry.suspect = identity;
            return 'stored';
          }),
        ),
      release: (fence) =>
        done(() => {
          this.#table.write(fence, (entry) => {
            if (entry.running) entry.crashes = NO_CRASHES;
            entry.running = false;
            entry.suspect = null;
          });
        }),
      reposition: (pipeline, ids, position) =>
        done(() => {
          for (const id of ids) this.#table.reposition(pipeline, id, position);
        }),
      ...(this.#hasCheckpoints && { checkpoints: this.#checkpoints() }),
      desk: () => this.desk(),
      close: () => Promise.resolve(),
    };
  }

  #checkpoints(): CheckpointStore {
    const owners = (): StoredOwner[] =>
      [...this.#table.pipelines].map(([pipeline, { epoch, checkpoint }]) => ({
        pipeline,
        epoch,
        checkpoint,
      }));
    return {
      load: (name) => done(() => owners().find(({ pipeline }) => pipeline === name) ?? null),
      list: () => done(owners),
      server: () => done(() => `after ${String(this.#restores)} restores`),
      save: (fence, checkpoint) =>
        done(() =>
          this.#table.write(fence, (entry) => {
            if (entry.restore !== 'none') return 'fenced';
            entry.checkpoint = checkpoint;
            return 'stored';
          }),
        ),
    };
  }

  desk(): DeadLetterStoreClient {
    return {
      list: (pipeline, filter, { after, limit }) =>
        done(() =>
          firstPage(
            this.#table
              .matching(pipeline, filter)
              .filter(({ id }) => id > Number(after ?? 0))
              .slice(0, limit)
              .map(toLetter),
          ),
        ),
      show: (pipeline, id) =>
        done(() => {
          const letter = byId(this.#table.pipelines.get(pipeline), id);
          return letter === undefined ? null : toLetter(letter);
        }),
      counts: (pipeline) =>
        done(() => {
          const waiting = this.#table.matching(pipeline, { state: 'waiting' });
          return {
            keys: new Set(waiting.map(({ event }) => event.key)).size,
            waiting: waiting.length,
            skipped: this.#table.matching(pipeline, { state: 'skipped' }).length,
          };
        }),
      outcomes: (pipeline) =>
        done(() =>
          this.#table.matching(pipeline, {}).flatMap(({ event: { key, id }, state }) => {
            const isReleased = this.#table.isDue(this.#table.pipelines.get(pipeline)?.keys.get(key) ?? null);
            if (state === 'waiting') return { key, id, outcome: isReleased ? 'released' : 'parked' };
            return state === 'handled' ? [] : { key, id, outcome: 'skipped' };
          }),
        ),
      retry: (pipeline, filter) => done(() => this.#table.retry(pipeline, filter)),
      resolve: (pipeline, ids, action, check) =>
        done(() => {
          const holds = check?.(this.#table.presentStateOf(pipeline, ids)) !== false;
          return this.#table.resolve(pipeline, holds ? ids : [], action);
        }),
      erase: (pipeline, ids) => done(() => this.#table.erase(pipeline, ids)),
      skipHead: (pipeline, key, letter, check) =>
        done(() => {
          const entry = this.#table.pipelines.get(pipeline);
          const [head] = entry === undefined ? [] : waitingOf(entry, key);
          if (head === undefined || (letter !== undefined && toLetter(head).id !== letter)) return null;
          if (check?.(this.#table.presentStateOf(pipeline, [String(head.id)])) === false) return null;
          head.state = 'skipped';
          entry?.keys.set(key, AT_ONCE);
          return toLetter(head);
        }),
      discard: (pipeline, key) =>
        done(() => {
          const discarded = this.#table.matching(pipeline, { key }).filter(isHeld);
          for (const letter of discarded) letter.state = 'discarded';
          const keys = this.#table.pipelines.get(pipeline)?.keys;
          if (keys?.has(key) === true) keys.set(key, AT_ONCE);
          return discarded.length;
        }),
      close: () => Promise.resolve(),
    };
  }
}

function firstPage(letters: readonly DeadLetter[]): DeadLetter[] {
  return pagesOf(letters, ({ event }) => event.bytes)[0] ?? [];
}
