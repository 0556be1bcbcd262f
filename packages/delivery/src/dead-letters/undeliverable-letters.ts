import {
  isUndeliverable,
  StrandlineError,
  type DeadLetter,
  type Logger,
  type NewDeadLetter,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import type { ReplacedAmong } from '../support/current-rows.js';
import { errorFields } from '../support/error-fields.js';
import { isRetryable } from '../support/errors.js';
import { UNKNOWN_KEY, withError, withFields } from '../support/undeliverable.js';
import { RowReader } from './row-reader.js';
import type { DeadLetterTable } from './table.js';

const PAGE = 200;
/** Milliseconds. */
const RETRY_DELAY = 1_000;
/** A move leaves the number of dead letters as it was. */
const NO_LIMITS = { perKey: Number.MAX_SAFE_INTEGER, inAll: Number.MAX_SAFE_INTEGER };
const NOT_READ_AGAIN =
  'The last retry could not read its row: the source has no table, or the row is deleted, unreadable, or has another key or type now.';

interface UndeliverableLettersOptions {
  readonly config: PipelineConfig;
  readonly log: Logger;
  readonly signal: AbortSignal;
  readonly replacedAmong?: ReplacedAmong;
  /** Runs a call of the store. Null means that the session is ending. */
  readonly write: DeadLetterTable['write'];
  /** Runs `store` when the key can take dead letters, with the position that they must have, if any. Null as for `write`. */
  readonly into: <T>(key: string, store: (position: Position | null) => Promise<T>) => Promise<T | null>;
}

/**
 * Retries the dead letters of undeliverable rows. They hold only what could be read, so each retry maps the row again. A row
 * that now has another key moves to the end of that key's dead letters, and one that the filter rejects is done.
 */
export class UndeliverableLetters {
  readonly #options: UndeliverableLettersOptions;
  readonly #rows: RowReader;

  constructor(options: UndeliverableLettersOptions) {
    this.#options = options;
    this.#rows = new RowReader(options.config, options.log, options.signal);
  }

  /**
   * The dead letters that stay with their key, each undeliverable one with its row as it is now. Corrected rows can be larger
   * than their dead letters, so only the first `count` are resolved. Null when the session ends first.
   */
  async resolve(all: readonly DeadLetter[]): Promise<{ rest: DeadLetter[]; count: number } | null> {
    const wanted = all.filter(needsRow);
    const rows = await this.#read(wanted.map(({ event }) => event));
    if (rows === null) return null;
    const [letters, unread] = [wanted.slice(0, rows.length), wanted[rows.length]];
    const page = unread === undefined ? all : all.slice(0, all.indexOf(unread));
    const events = new Map(letters.map((letter, index) => [letter, eventFor(letter, rows[index] ?? null)]));
    const { filter } = this.#options.config;
    const moved = new Map<string, NewDeadLetter[]>();
    const done = new Set<DeadLetter>();
    for (const [letter, event] of events) {
      if (isUndeliverable(event) ? filter?.rejects(event) !== true : event.key === letter.event.key) continue;
      done.add(letter);
      if (isUndeliverable(event)) continue;
      // Like an overflow, it needs no further release.
      const group = moved.get(event.key) ?? [];
      moved.set(event.key, group);
      group.push({ event, reason: 'overflow', failure: null });
    }
    if (done.size > 0 && !(await this.#move(moved, [...done]))) return null;
    const rest = page
      .filter((letter) => !done.has(letter))
      .map((letter) => ({ ...letter, event: events.get(letter) ?? letter.event }));
    return { rest, count: page.length };
  }

  /** Resolves all dead letters without a key, so that one that stays does not hold up the others. Returns how many left. */
  async resolveUnknownKey(): Promise<number | null> {
    const { config, write } = this.#options;
    const client = config.deadLetters?.desk();
    const filter = { key: UNKNOWN_KEY, state: 'waiting' } as const;
    let count = 0;
    try {
      for (let after: string | null = null; ;) {
        const page: readonly DeadLetter[] | null = await write(
          async (_, { pipeline }) => (await client?.list(pipeline, filter, { after, limit: PAGE })) ?? [],
        );
        if (page?.length === 0) return count;
        const resolved = page && (await this.resolve(page));
        if (page === null || resolved === null) return null;
        count += resolved.count - resolved.rest.length;
        after = page[resolved.count - 1]?.id ?? null;
      }
    } finally {
      await client?.close();
    }
  }

  /** After a crash in between, the dead letters are under both keys, and a further move is recognized as a repetition. */
  async #move(
    moved: ReadonlyMap<string, readonly NewDeadLetter[]>,
    done: readonly DeadLetter[],
  ): Promise<boolean> {
    const { write, into, log } = this.#options;
    const results = await Promise.all(
      [...moved].map(([key, letters]) =>
        into(key, async (position) => {
          const placed =
            position === null
              ? letters
              : letters.map((letter) => ({ ...letter, event: withFields(letter.event, { position }) }));
          for (const part of withDistinctIds(placed)) {
            const result = await write((store, fence) => store.park(fence, key, part, 'behind', NO_LIMITS));
            if (result !== 'stored') return result;
          }
          return 'stored';
        }),
      ),
    );
    if (results.some((result) => result !== 'stored')) return false;
    if ((await write((store, fence) => store.handled(fence, done))) !== 'stored') return false;
    log.info(
      { count: done.length },
      'rows that were undeliverable have moved to their keys, or are now filtered',
    );
    return true;
  }

  /** Waits for an unreachable database. Any other error leaves the rows undeliverable, and stops no other key. */
  async #read(events: readonly OutboxEvent[]): Promise<(OutboxEvent | null)[] | null> {
    const { log, signal } = this.#options;
    const hasEnded = (): boolean => signal.aborted;
    while (!hasEnded()) {
      try {
        return await this.#rows.read(events, this.#options.replacedAmong);
      } catch (error) {
        if (hasEnded()) break;
        log.warn({ err: errorFields(error) }, 'cannot read the rows of undeliverable events again');
        if (!isRetryable(error)) return events.map(() => null);
        await pause(RETRY_DELAY, signal);
      }
    }
    return null;
  }
}

export function needsRow({ reason }: DeadLetter): boolean {
  return reason === 'undeliverable';
}

/** Within one write, a store would take a row that has reused an id for a repetition of the older one. */
function withDistinctIds(letters: readonly NewDeadLetter[]): readonly (readonly NewDeadLetter[])[] {
  const ids = new Set(letters.map(({ event }) => event.id));
  return ids.size === letters.length ? [letters] : letters.map((letter) => [letter]);
}

/** An event that is still undeliverable keeps the id and key of its dead letter. */
function eventFor({ event, failure }: DeadLetter, row: OutboxEvent | null): OutboxEvent {
  if (row !== null) return isUndeliverable(row) ? withFields(row, { id: event.id, key: event.key }) : row;
  const { code = null, message = '' } = failure?.error ?? {};
  const problem = message.split(NOT_READ_AGAIN, 1).join().trimEnd();
  return withError(
    event,
    () => new StrandlineError(code ?? 'PIPELINE_UNDELIVERABLE', problem, NOT_READ_AGAIN),
  );
}
