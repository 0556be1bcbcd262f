import {
  isUndeliverable,
  OwnershipLostError,
  StrandlineError,
  type CrashRecord,
  type DeadLetter,
  type DeadLetterFence,
  type DeadLetterResult,
  type NewDeadLetter,
  type Offset,
  type OutboxEvent,
  type ParkedKey,
  type Position,
} from '@strandline/core';
import { pause, within } from '@strandline/core/timing';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { SessionContext } from '../engine/session-context.js';
import type { CompleteStore } from '../support/complete-ports.js';
import { errorFields } from '../support/error-fields.js';
import { parkedError, UNKNOWN_KEY } from '../support/undeliverable.js';
import { errorWarning, problemWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import type { StoredReason } from '../telemetry/counters.js';
import { EARLIER_LOG, precedesLog } from '../support/position.js';
import { discardMarksOf } from './discard-marks.js';
import { markedIfUndeliverable } from './failure.js';
import type { RenumberedDeadLetters } from './renumbered.js';

/** Milliseconds between attempts while the table is unreachable. The last delay repeats. */
const DELAYS = [100, 200, 500, 1_000, 2_000, 5_000];
/** Milliseconds between deletions of handled dead letters, and the rows deleted per transaction. */
const PRUNE_EVERY = 10_000;
const PRUNE_CHUNK = 1_000;
/** From this many on, handled dead letters are deleted at once if possible. Fewer stay visible until the next deletion. */
const BULK = 100;
/** The most milliseconds that handler calls wait for a write of the crash detection. */
export const RECORD_WAIT = 5_000;
/** Dead letters stored per transaction. */
export const WRITE_CHUNK = 500;

/** A dead-letter store, with its contents at the time this owner claimed it. */
export interface ClaimedTable {
  readonly store: CompleteStore;
  readonly fence: DeadLetterFence;
  readonly keys: readonly ParkedKey[];
  readonly crashes: CrashRecord;
  /** Set after a change of `outboxes` or of the offset. */
  readonly renumbered?: RenumberedDeadLetters;
}

/** The latest claim of each pipeline in this process. */
const latestClaims = new WeakMap<PipelineConfig, DeadLetterFence>();

/** Fences earlier owners out of the table. Null when the pipeline has none. */
export async function claimTable(
  config: PipelineConfig,
  offset: Offset,
): Promise<ClaimedTable | 'fenced' | null> {
  const { deadLetters: store } = config;
  if (store === undefined) return null;
  const fence = { pipeline: storedAs(config), epoch: offset.epoch };
  const earlier = latestClaims.get(config);
  // A session that loses its connection cannot record its end, which would then count as a crash.
  if (earlier !== undefined && earlier.epoch < fence.epoch) await store.release(earlier);
  const claimed = await store.claim(fence, offset.watermark);
  if (claimed === 'fenced') return claimed;
  latestClaims.set(config, fence);
  return { store, fence, ...claimed };
}

type Query<T> = (store: CompleteStore, fence: DeadLetterFence) => Promise<T>;

/** The owner's access to the dead-letter store. Every store call is idempotent, so transient errors are retried. */
export class DeadLetterTable {
  /** False while any call is being retried. A store may answer reads and refuse every write. */
  available = true;
  readonly #context: SessionContext;
  readonly #claimed: ClaimedTable;
  readonly #stopping: AbortSignal;
  /** The log will not deliver events up to here again. Null while that is unknown. */
  #settledTo: Position | null = null;
  readonly #commit: () => Promise<unknown>;
  /** The revision of the witnesses when dead letters were last marked as handled. */
  #witnessed = 0;
  #retrying = 0;
  #prunedAt = 0;
  #pruning: Promise<void> | null = null;
  #announcing: Promise<unknown> | null = null;
  #closed = false;

  /** @param stopping once it aborts, failed calls are not retried */
  constructor(
    context: SessionContext,
    claimed: ClaimedTable,
    stopping: AbortSignal,
    commit: () => Promise<unknown>,
  ) {
    this.#commit = commit;
    this.#context = context;
    this.#claimed = claimed;
    this.#stopping = stopping;
  }

  /** Returns null when the session ends without an answer. */
  async call<T>(query: Query<T>): Promise<T | null> {
    const { log, signals } = this.#context;
    for (let attempt = 0; ; attempt += 1) {
      try {
        const answer = await query(this.#claimed.store, this.#claimed.fence);
        if (attempt > 0) this.#retrying -= 1;
        if (!this.available && this.#retrying === 0) log.info({}, 'the dead-letter table is reachable again');
        this.available = this.#retrying === 0;
        return answer;
      } catch (error) {
        if (!(error instanceof StrandlineError) || !error.transient) {
          signals.failed(error);
          return null;
        }
        if (this.available)
          log.warn(
            errorWarning(error),
            `the dead-letter table ${error.code === 'LETTERS_CONFIG' ? 'refuses the login' : 'is unreachable'}; keys that need it wait, and other keys continue`,
          );
        this.available = false;
        if (attempt === 0) this.#retrying += 1;
        if (this.#stopping.aborted) return null;
        await pause(DELAYS[Math.min(attempt, DELAYS.length - 1)] ?? 0, this.#stopping);
      }
    }
  }

  /** The key's first waiting dead letter, perhaps without its content. Undefined if it has none, and null as for `call`. */
  first(key: string): Promise<DeadLetter | undefined | null> {
    return this.call(async (store, fence) => (await store.first(fence, key)) ?? undefined);
  }

  /** Like `call`, and ends the session if the write is fenced. */
  async write<T>(query: Query<T>): Promise<T | null> {
    const { signals } = this.#context;
    const result = await this.call(query);
    if (result === 'fenced')
      signals.lost(
        new OwnershipLostError(
          'The dead-letter table has a newer owner, or has lost writes in a failover or restore.',
        ),
      );
    return result;
  }

  park(
    key: string,
    letters: readonly NewDeadLetter[],
    where: 'behind' | 'front',
    retryAt?: string | null,
  ): Promise<DeadLetterResult | null> {
    const { inAll, perKey } = this.#context.config.parking.limits;
    // The events without a key belong to any number of keys.
    const limits = { inAll, perKey: key === UNKNOWN_KEY ? inAll : perKey };
    const park: Query<DeadLetterResult> = (store, fence) =>
      store.park(fence, key, letters.map(this.#asStored), where, limits, retryAt).catch(asFull);
    const displaced =
      (where === 'behind' ? this.#claimed.renumbered?.displacedBy(key, letters) : null) ?? null;
    if (displaced === null) return this.write(park);
    const { ids, removed } = displaced;
    // Their events are unsettled until they are stored again, so a crash in between loses nothing.
    return this.write(async (store, fence) => {
      if ((await store.remove(fence, removed)) === 'fenced') return 'fenced';
      // Some stay, and a store may keep the others as handled. It would take the new ones for their repetitions.
      await store.reposition?.(fence.pipeline, ids, EARLIER_LOG);
      return park(store, fence);
    });
  }

  skip(letter: NewDeadLetter): Promise<DeadLetterResult | null> {
    const { limits } = this.#context.config.parking;
    return this.write((store, fence) => store.skip(fence, this.#asStored(letter), limits).catch(asFull));
  }

  handled(letters: readonly DeadLetter[]): Promise<DeadLetterResult | null> {
    this.#context.stories?.delivered(letters);
    const removes = letters.length >= BULK && letters.every(({ event }) => this.#isSettled(event.position));
    return this.write(async (store, fence) => {
      // A handled letter never comes again, so the witness of its effect is saved first.
      const { revision } = this.#context.witnesses;
      if (revision > this.#witnessed) await this.#commit();
      this.#witnessed = revision;
      await this.#context.noteLate?.(letters.map(({ event }) => event));
      return removes ? store.remove(fence, letters) : store.handled(fence, letters);
    });
  }

  reportStored(key: string, reason: StoredReason, events: readonly OutboxEvent[]): void {
    const undeliverable = reason === 'skipped' ? [] : events.filter(isUndeliverable);
    const [first] = undeliverable;
    this.#count(key, reason, events.length - undeliverable.length);
    this.#count(key, 'undeliverable', undeliverable.length);
    if (first === undefined) return;
    const { id, position } = first;
    this.#context.log.error(
      {
        key,
        id,
        position,
        count: undeliverable.length,
        ...problemWarning('KEYS_PARKED'),
        err: errorFields(parkedError(first)),
      },
      'an undeliverable event is stored in the dead-letter table; later events of its key wait, and other keys continue',
    );
  }

  /** Deletes handled dead letters behind the saved watermark. Until then they identify events that the log delivers again. */
  pruneIfDue(watermark: Position): void {
    if (this.#claimed.renumbered?.isAheadOf(watermark) === true) return;
    const now = performance.now();
    this.#settledTo = watermark;
    if (this.#pruning !== null || now - this.#prunedAt < PRUNE_EVERY) return;
    this.#prunedAt = now;
    this.#pruning = this.#prune().finally(() => {
      this.#pruning = null;
    });
  }

  /**
   * Records that this session is about to call handlers, so that its end can count as a crash. It makes one attempt, because
   * delivery must not depend on the table. Without the record, one crash goes uncounted.
   *
   * @param endsSeries first ends the series of crashes as a graceful shutdown does, so that the next crash is the first
   */
  async announceCalls(endsSeries = false): Promise<void> {
    const { store, fence } = this.#claimed;
    const write = async (): Promise<void> => {
      if (endsSeries) await store.release(fence);
      await store.suspect(fence, null);
    };
    const writing = write().catch((error: unknown) => {
      this.#context.log.debug({ err: errorFields(error) }, 'cannot record the first handler call');
    });
    await (this.#announcing = within(RECORD_WAIT, writing));
  }

  /** @param graceful records that the next owner need not suspect a crash */
  async close(graceful: boolean): Promise<void> {
    const { log } = this.#context;
    this.#closed = true;
    await this.#pruning;
    if (!graceful) return;
    // It would undo the release if it arrived second.
    await this.#announcing;
    await this.#claimed.store.release(this.#claimed.fence).catch((error: unknown) => {
      log.warn(
        { err: errorFields(error) },
        'cannot record the graceful shutdown in the dead-letter table; the next start may count it as a crash',
      );
    });
  }

  #count(key: string, reason: StoredReason, count: number): void {
    const { counters, labels } = this.#context;
    if (count === 0) return;
    counters.lettersStored[reason] += count;
    emit('strandline:letters:stored', () => ({ ...labels, key, reason, count }));
  }

  readonly #asStored = (letter: NewDeadLetter): NewDeadLetter => {
    const marked = markedIfUndeliverable(letter);
    return this.#claimed.renumbered?.asStored(marked) ?? marked;
  };

  readonly #isSettled = (position: Position): boolean =>
    precedesLog(position) ||
    (this.#settledTo !== null && this.#context.stream.compare(position, this.#settledTo) <= 0);

  async #prune(): Promise<void> {
    const { config, log } = this.#context;
    const history = config.history?.store;
    const { store, fence } = this.#claimed;
    try {
      let pruned = PRUNE_CHUNK;
      while (pruned === PRUNE_CHUNK && !this.#closed)
        pruned = await store.prune(
          fence,
          this.#isSettled,
          PRUNE_CHUNK,
          history &&
            ((events, letters) =>
              history.markDiscarded(
                fence,
                events.flatMap((event, index) => discardMarksOf(event, letters?.[index])),
              )),
        );
    } catch (error) {
      log.debug({ err: errorFields(error) }, 'cannot delete handled dead letters; will retry');
    }
  }
}

/** A row that the database refuses, for its size for example, is treated like a full table. */
function asFull(error: unknown): DeadLetterResult {
  if (error instanceof StrandlineError && error.code === 'LETTERS_REFUSED' && !error.transient) return 'full';
  throw error;
}
