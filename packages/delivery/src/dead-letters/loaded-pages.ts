import { invariant, isUndeliverable, type DeadLetter, type Strand } from '@strandline/core';
import { namesTimeout } from '../engine/group-troubles.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import type { Tasks } from '../support/promises.js';
import { precedesLog } from '../support/position.js';
import { problemWarning } from '../support/warnings.js';
import type { CrashDetector } from './crash-detector.js';
import { failureOf, joinFailures, scheduleRetry } from './failure.js';
import { HandledBuffer } from './handled-buffer.js';
import type { ReleasedKeys } from './released-keys.js';
import { resumeAttempts, saveAttempts } from './saved-attempts.js';
import type { StoredKey, StoredKeys } from './stored-keys.js';
import type { DeadLetterTable } from './table.js';

/** Milliseconds that a page may wait in memory, and after which it is compared with the table, which an operator may change. */
const MAX_WAIT = 1_000;

/** `unloaded`: the rest of the page cannot run now. */
export type PageEnd = 'done' | 'parked' | 'unloaded';

/** Consecutive dead letters of one key, whose events are in its strand. */
interface Page {
  readonly stored: StoredKey;
  readonly letters: readonly DeadLetter[];
  readonly strand: Strand;
  readonly loadedAt: number;
  /** The strand continues the attempts that are stored with its first dead letter. */
  readonly includesStored: boolean;
  readonly end: (end: PageEnd) => void;
  /** Dead letters that the strand has finished, and that are marked in the table or about to be. */
  marked: number;
  /** When it was last known to match the table. Infinity while that is being checked, and null if it does not. */
  checkedAt: number | null;
}

interface LoadedPagesParts {
  readonly keys: StoredKeys;
  readonly table: DeadLetterTable;
  readonly released: ReleasedKeys;
  readonly crashes: CrashDetector;
  readonly writes: Tasks;
  readonly stopping: AbortSignal;
}

/**
 * Puts pages of dead letters into their keys' strands, where the dispatcher handles them like any event, and records in the
 * table what became of them.
 */
export class LoadedPages {
  readonly #context: SessionContext;
  readonly #parts: LoadedPagesParts;
  readonly #handled: HandledBuffer;
  readonly #pages = new Map<Strand, Page>();
  #markTimer: NodeJS.Timeout | undefined;
  #isDispatchDue = false;

  constructor(context: SessionContext, parts: LoadedPagesParts) {
    this.#context = context;
    this.#parts = parts;
    this.#handled = new HandledBuffer(parts.table);
  }

  /** Resolves when the page has left the strand, and its handled dead letters are marked. */
  async run(stored: StoredKey, read: readonly DeadLetter[]): Promise<PageEnd> {
    const end = await new Promise<PageEnd>((resolve) => {
      this.#load(stored, read, resolve);
    });
    return (await this.#handled.flush()) ? end : 'unloaded';
  }

  /** The strand of a page is empty, or has begun to wait. */
  stopped(strand: Strand): void {
    const page = this.#pages.get(strand);
    if (page === undefined) return;
    if (strand.length === 0) this.#end(page, 'done');
    else this.#unloadIfWaiting(page);
  }

  /** Unloads every page that cannot run now. */
  sweep(): void {
    for (const page of this.#pages.values()) this.#unloadIfWaiting(page);
  }

  /** Unloads the pages of the stopped keys. One whose handler is running ends with that call. */
  stop(): void {
    for (const page of this.#pages.values()) {
      const { strand } = page;
      if (!this.#parts.keys.stopped.has(strand.key)) continue;
      strand.cut(Math.max(1, strand.inFlight));
      this.#unloadIfWaiting(page);
    }
  }

  /** Resolves when the dead letters that were handled so far are marked in the table, or the session is ending. */
  async markAll(): Promise<void> {
    for (const page of this.#pages.values()) this.#mark(page);
    await this.#handled.flush();
  }

  /** Finds the pages whose dead letters an operator has skipped or discarded since they were read. */
  check(): void {
    const now = performance.now();
    for (const page of this.#pages.values())
      if (page.checkedAt !== null && now - page.checkedAt >= MAX_WAIT)
        this.#parts.writes.add(this.#check(page));
  }

  /** Applies `onFailure` to the head of a page. Its event is in the table already, so a halt parks the key too. */
  exhausted(strand: Strand, error: unknown): void {
    const page = this.#pages.get(strand);
    invariant(page !== undefined, () => `the key ${JSON.stringify(strand.key)} has no page`);
    this.#parts.writes.add(this.#giveUp(page, error));
  }

  #load(stored: StoredKey, read: readonly DeadLetter[], end: Page['end']): void {
    const { executor, gate, config } = this.#context;
    // A dead letter that has crashed the process runs alone.
    const suspect = read.findIndex(hasCrashed);
    const letters = suspect < 0 ? read : read.slice(0, Math.max(1, suspect));
    const events = letters.map(({ event }) => event);
    const strand = executor.strands.load(stored.key, events, 'table');
    const { attempts } = stored;
    // The keys of a group overflow during its outage too. After a restart, their error must open its breaker again.
    const mayBeOutage = executor.groups !== null && letters[0]?.reason === 'overflow';
    const storedError = mayBeOutage ? undefined : letters[0]?.failure?.history.at(-1)?.error;
    const isResumed = attempts !== null && resumeAttempts(this.#context, strand, attempts);
    if (stored.isPoison) gate.failedBefore(strand.head.event);
    else if (!isResumed && storedError !== undefined) gate.storedWith(strand.head.event, storedError);
    if (suspect === 0) this.#parts.crashes.watch(strand);
    if (mayBeOutage && stored.head?.group === undefined) this.#inheritTimeout(strand, letters[0]);
    stored.attempts = null;
    // An operator may have put skipped ones back.
    stored.letters = Math.max(stored.letters, read.length);
    stored.noteHead(strand.head.event, executor.groups);
    const includesStored = isResumed && attempts.includesStored;
    const loadedAt = performance.now();
    const page = { stored, letters, strand, loadedAt, includesStored, end, marked: 0, checkedAt: loadedAt };
    this.#pages.set(strand, page);
    this.#markTimer ??= setInterval(() => void this.markAll(), config.commitInterval).unref();
    this.#unloadIfWaiting(page);
    this.#dispatchSoon();
  }

  /** An earlier owner has seen this group time out. Finding that out again would stop all groups for another timeout. */
  #inheritTimeout({ group }: Strand, letter: DeadLetter | undefined): void {
    const error = letter?.failure?.history.at(-1)?.error;
    if (group?.lastSuccess === 0 && error !== undefined && namesTimeout(error))
      this.#context.executor.groups?.setTrouble(group, 'hanging');
  }

  /**
   * A command removes the key's first waiting dead letter, which is the page's head or one that is not marked yet. The discard of a
   * group can also take later ones, so the page ends here before the next event of another group, which is read again in its turn.
   */
  async #check(page: Page): Promise<void> {
    const { strand, letters } = page;
    page.checkedAt = Infinity;
    const { groups } = this.#context.executor;
    const names = groups === null ? [] : strand.events().map(groups.nameOf);
    const other = names.findIndex((name) => name !== names[0]);
    if (other > 0) strand.cut(Math.max(other, strand.inFlight));
    const found = await this.#parts.table.first(strand.key);
    if (found === null || !this.#pages.has(strand)) return;
    const isCurrent = letters.slice(0, page.marked + 1).some(({ id }) => id === found?.id);
    page.checkedAt = isCurrent ? performance.now() : null;
    if (isCurrent) return;
    // Drop the rest of the page, and let the call in flight finish.
    strand.cut(Math.max(1, strand.inFlight));
    this.#unloadIfWaiting(page);
  }

  /** The pages of one query arrive one by one, and should share batches. */
  #dispatchSoon(): void {
    if (this.#isDispatchDue) return;
    this.#isDispatchDue = true;
    setImmediate(() => {
      this.#isDispatchDue = false;
      this.#context.signals.dispatch();
    });
  }

  #unloadIfWaiting(page: Page): void {
    const { strand, stored } = page;
    if (!this.#mustWait(page)) return;
    const attempts = saveAttempts(this.#context, strand, page.includesStored && strand.settled === 0);
    this.#context.executor.strands.unload(strand);
    this.#end(page, 'unloaded');
    stored.attempts = attempts;
  }

  #mustWait({ strand: { key, state, dueAt, group }, stored, loadedAt, checkedAt }: Page): boolean {
    const { executor, gate } = this.#context;
    const { keys, released, stopping } = this.#parts;
    if (state !== 'ready' && state !== 'backoff' && state !== 'held') return false;
    if (stopping.aborted || checkedAt === null || keys.stopped.has(key) || !executor.holds.mayRun(key))
      return true;
    const now = performance.now();
    const isAwaited = released.queue.isAwaited(stored);
    if (state === 'backoff') return isAwaited || dueAt - now >= MAX_WAIT;
    const waitsForGroup = isAwaited && group?.isLimited === true;
    // A key of an earlier session is read to learn its group. It must not wait for that group in the place of unread keys.
    if (waitsForGroup && released.queue.isBeyondShare(stored)) return true;
    return (gate.isPaused || waitsForGroup) && now - loadedAt >= MAX_WAIT;
  }

  #end(page: Page, end: PageEnd): void {
    this.#mark(page);
    // After a whole page, its last event is the best guess for the next one.
    const next = page.letters[Math.min(page.strand.settled, page.letters.length - 1)];
    if (next !== undefined) page.stored.noteHead(next.event, this.#context.executor.groups);
    this.#pages.delete(page.strand);
    if (this.#pages.size === 0) {
      clearInterval(this.#markTimer);
      this.#markTimer = undefined;
    }
    page.end(end);
  }

  #mark(page: Page): void {
    if (page.marked >= page.strand.settled) return;
    for (const letter of page.letters.slice(page.marked, page.strand.settled)) {
      this.#handled.add(letter);
      this.#passed(page, letter);
    }
  }

  #passed(page: Page, { event: { position } }: DeadLetter): void {
    const { stored } = page;
    page.marked += 1;
    stored.handled += 1;
    stored.letters -= 1;
    stored.failedRounds = 0;
    stored.isPoison = false;
    if (precedesLog(position)) return;
    if (stored.furthest === null || this.#context.stream.compare(position, stored.furthest) > 0)
      stored.furthest = position;
  }

  async #giveUp(page: Page, error: unknown): Promise<void> {
    const { config, executor, happenings, log } = this.#context;
    const { table, released } = this.#parts;
    const { stored, strand, letters } = page;
    const letter = letters[strand.settled];
    invariant(letter !== undefined, 'an exhausted strand has a head');
    const earlier = page.includesStored && strand.settled === 0 ? null : letter.failure;
    const failure = joinFailures(earlier, failureOf(strand, error));
    const { key, position, id } = letter.event;
    const fields = { key, position, id, attempt: failure.attempts, err: errorFields(error) };
    const wasCalled = !isUndeliverable(letter.event);
    const skips = wasCalled && config.onFailure === 'skip' && config.deadLetters?.skipFailed !== undefined;
    this.#mark(page);
    const retryAt = skips || !wasCalled ? null : scheduleRetry(config, stored, error);
    if (!skips && wasCalled) released.retryAfterOutage(strand, error);
    const isStored =
      (await this.#handled.flush()) &&
      (await table.write(async (store, fence) =>
        skips ? store.skipFailed?.(fence, letter, failure) : store.failed(fence, letter, failure, retryAt),
      )) === 'stored';
    if (isStored) happenings.addHead(strand, skips ? 'skipped' : 'parked');
    if (isStored && skips) {
      log.error(fields, 'handler failed permanently: the event is skipped and kept in the dead-letter table');
      this.#passed(page, letter);
      executor.failures.skip(strand);
    } else {
      if (isStored)
        log.error(
          { ...fields, ...problemWarning('KEYS_PARKED'), retryAt },
          `${wasCalled ? 'handler failed permanently' : 'the event is still undeliverable'}: the key is parked at this dead letter`,
        );
      executor.strands.unload(strand);
      this.#end(page, isStored ? 'parked' : 'unloaded');
    }
    this.#context.advance();
  }
}

function hasCrashed({ reason, failure }: DeadLetter): boolean {
  return reason === 'crash' || failure?.error.code === 'HANDLER_CRASH';
}
