import type { Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import type { CatchUp } from './catch-up.js';
import type { CrashDetector } from './crash-detector.js';
import type { FollowerWriter } from './follower-writer.js';
import type { HeadWriter } from './head-writer.js';
import type { LookAhead } from './look-ahead.js';
import { SLOW_EVENT, SlowKeys, waitsForGroup, type SlowKey } from './slow-keys.js';
import { WRITE_CHUNK, type DeadLetterTable } from './table.js';
import { WaitingKeys } from './waiting-keys.js';

/** The share of the window, in events or bytes, that slow keys may hold. */
const TOLERATED = 0.25;
/** The most heads that are stored at once. */
const MAX_STORING_HEADS = 2_000;
/** Milliseconds for which no head moves after the table has refused one. */
const AFTER_REFUSAL = 60_000;
/** Other keys are clearly present when the pipeline handles this many times the events of its slow keys. */
const OUTPACED = 10;
/** If the log cannot be searched, an open breaker lets one window overflow in this many milliseconds, to reach new keys. */
const BLIND_STEP = 60_000;

const FILLS_WINDOW = 'slow, failing or held keys are filling the window';
const HOLDS_LOG = 'waiting keys are holding back the log';

interface Move {
  readonly strands: readonly Strand[];
  readonly withHeads: boolean;
}

interface IsolationParts {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly followers: FollowerWriter;
  readonly heads: HeadWriter;
  readonly lookAhead: LookAhead;
  readonly crashes: CrashDetector;
  readonly isHeldForWork: (key: string) => boolean;
}

/**
 * Keeps slow, failing and held keys, and those of a group that waits, from filling the window: their queued events overflow to
 * the dead-letter table, from where they are released at once. A head stays live, with its attempts, unless heads alone take too
 * much of the window, or it has held back the log for long (see `WaitingKeys`).
 */
export class Isolation {
  readonly #context: SessionContext;
  readonly #parts: IsolationParts;
  readonly #slowKeys: SlowKeys;
  readonly #waitingKeys: WaitingKeys;
  /** With `maxPerKey`, the option `overflow` decides instead. A store that cannot skip a stored event would turn `skip` into `park`. */
  readonly #isOn: boolean;
  #headsAt = 0;
  #settledBeforeOutage = 0;

  constructor(context: SessionContext, parts: IsolationParts) {
    this.#context = context;
    this.#parts = parts;
    const { maxPerKey, onFailure, deadLetters } = context.config;
    this.#isOn = maxPerKey === Infinity && (onFailure !== 'skip' || deadLetters?.skipFailed !== undefined);
    this.#slowKeys = new SlowKeys(context);
    this.#waitingKeys = new WaitingKeys(context, parts.isHeldForWork);
  }

  /** False if overflow is not automatic, or the table has no room for it. */
  get canOverflow(): boolean {
    const isFull = performance.now() < this.#headsAt || this.#parts.followers.fullKeys.length > 0;
    return this.#isOn && !isFull;
  }

  /** To be called every `CHECK_INTERVAL`. */
  check(): void {
    const { executor, config, gate } = this.#context;
    const { progress, strands, slots } = executor;
    if (!this.#isOn) return;
    const overdue = this.#mayReleaseLog() ? this.#waitingKeys.check() : [];
    if (this.#parts.table.available) this.#releaseLog(overdue);
    if (gate.outageFor === 0) this.#settledBeforeOutage = progress.settled;
    if (this.#shareOf(progress.unsettled, progress.bytes) < TOLERATED || this.#allKeysWait()) {
      this.#slowKeys.reset();
      return;
    }
    const isOutage = gate.outageFor > 0;
    const isSaturated =
      strands.queueOf('live').size > 0 ||
      executor.batches?.isSearching === true ||
      slots.running >= config.concurrency;
    const slow = this.#slowKeys
      .check(isSaturated && !isOutage)
      .filter(({ strand }) => !this.#parts.catchUp.isAhead(strand.key));
    const events = slow.reduce((sum, { strand }) => sum + strand.length, 0);
    const bytes = slow.reduce((sum, key) => sum + key.bytes, 0);
    if (this.#shareOf(events, bytes) < TOLERATED) return;
    const move = this.#plan(
      slow.map(({ strand }) => strand),
      isOutage,
    );
    if (move.strands.length > 0 && (isOutage || this.#othersWait(slow))) this.#overflow(move, FILLS_WINDOW);
  }

  /**
   * A live strand has ended, or has begun to wait. If its key has held back the log for too long, its events move to the dead-letter
   * table now, even just after an error of that table. A key can move only between two calls, so one whose calls each take a minute
   * would otherwise hold the log for another minute.
   */
  stopped(strand: Strand): void {
    if (this.#mayReleaseLog() && this.#waitingKeys.isOverdue(strand)) this.#releaseLog([strand]);
  }

  /** A broker keeps its partitions by age or size, whatever their consumers have read. */
  #mayReleaseLog(): boolean {
    const { config, gate } = this.#context;
    return config.partition === undefined && !this.#isStopped() && !gate.isPaused && !gate.awaitsInbox;
  }

  #releaseLog(overdue: readonly Strand[]): void {
    if (overdue.length === 0 || performance.now() < this.#headsAt) return;
    const { perKey, inAll } = this.#context.config.parking.limits;
    // A key that can never fit would hold back the log all the same, and be reported as full.
    const move = this.#withHeads(
      overdue.filter(
        ({ key, length }) => !this.#parts.catchUp.isAhead(key) && length <= Math.min(perKey, inAll),
      ),
    );
    if (move.strands.length > 0) this.#overflow(move, HOLDS_LOG);
  }

  #isStopped(): boolean {
    const { executor, guard } = this.#context;
    return executor.holds.paused || guard.unconfirmed || this.#parts.crashes.active;
  }

  /** The cause of the backlog is not in any key, or the table cannot help. */
  #allKeysWait(): boolean {
    const { config, executor, gate, isLogPaused } = this.#context;
    const { lookAhead } = this.#parts;
    if (this.#isStopped() || !this.#parts.table.available) return true;
    const moved = executor.progress.settled - this.#settledBeforeOutage;
    const mayMove = moved < config.window.events * Math.floor(gate.outageFor / BLIND_STEP);
    // While only some groups are down, the others may wait behind them, as in a repair, which no search can pass.
    const isOfGroups = gate.outageFor > 0 && !gate.isPaused;
    const isBlind = (mayMove || isOfGroups) && isLogPaused && lookAhead.search() === 'unreadable';
    return (gate.isPaused || gate.outageFor > 0) && !isBlind;
  }

  /** Keys that are all slow look the same as a plain backlog, so they overflow only if another key runs or waits beside them. */
  #othersWait(slow: readonly SlowKey[]): boolean {
    return isEvident(slow) || this.#parts.lookAhead.search() !== 'searching';
  }

  /** Heads move only when a later check finds that moving the other events was not enough. */
  #plan(slow: readonly Strand[], isOutage: boolean): Move {
    const { parked } = this.#context.executor;
    const queued = slow.filter(
      ({ key, length, inFlight }) => length > Math.max(1, inFlight) && !parked.has(key),
    );
    if (queued.length > 0 || performance.now() < this.#headsAt) return { strands: queued, withHeads: false };
    const waiting = slow.filter((strand) => {
      const { state, length, attempt } = strand;
      const waits =
        state === 'backoff' || state === 'held' || (state === 'ready' && (attempt > 0 || isOutage));
      return (waits || waitsForGroup(strand)) && length <= WRITE_CHUNK;
    });
    return this.#withHeads(waiting);
  }

  #withHeads(waiting: readonly Strand[]): Move {
    const { exhausted } = this.#context.executor.strands.counts();
    return { strands: waiting.slice(0, Math.max(0, MAX_STORING_HEADS - exhausted)), withHeads: true };
  }

  #overflow({ strands, withHeads }: Move, cause: string): void {
    const { followers, heads } = this.#parts;
    const refused = (): void => {
      this.#headsAt = performance.now() + AFTER_REFUSAL;
    };
    for (const strand of strands) {
      if (withHeads) heads.overflow(strand, refused);
      else followers.overflowQueued(strand);
    }
    this.#context.log.warn(
      { key: strands[0]?.key, count: strands.length },
      `${cause}: their events overflow to the dead-letter table, and are handled from there`,
    );
    this.#context.advance();
  }

  #shareOf(events: number, bytes: number): number {
    const { window } = this.#context.config;
    // The partitions of a process divide the window.
    const partitions = this.#context.shared?.window.size ?? 1;
    return partitions * Math.max(events / window.events, bytes / window.bytes);
  }
}

/** Whether it is clear without a search that these keys, and not the pipeline as a whole, are slow. */
function isEvident(slow: readonly SlowKey[]): boolean {
  const rate = slow.reduce((sum, key) => sum + key.rate, 0);
  if (slow.length === 1 && rate * SLOW_EVENT <= 1) return true;
  if (slow.every(({ strand }) => strand.state === 'held' || strand.state === 'halted')) return true;
  return slow.every(({ rateOfAll }) => rateOfAll > OUTPACED * rate);
}
