import { invariant, OwnershipLostError, type OutboxEvent, type Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import type { LookAhead, SettledAhead } from './look-ahead.js';
import { resumeAttempts, saveAttempts, type SavedAttempts } from './saved-attempts.js';

/** Milliseconds for which only the window is probed. A short outage then costs no second reader of the log. */
const WINDOW_FIRST = 500;
/** The most keys whose failed probes are remembered. */
const MAX_REMEMBERED_KEYS = 1_000;

/**
 * Supplies an open circuit breaker with events from beyond a full window, so that it finds a healthy key behind any
 * number of failing ones. Such an event is the oldest pending one of its key. It enters a strand like any other, and
 * leaves it after one call: settled, or to be read from the log later.
 */
export class AheadProbes {
  /** The key whose head has last run out of retries. If that was skipped, its successor is the best probe. */
  exhaustedKey = '';
  readonly #context: SessionContext;
  readonly #lookAhead: LookAhead;
  readonly #settledAhead: SettledAhead;
  /** The strands that are loaded, and their events. There are several only while probes are slow or their groups wait. */
  readonly #loaded = new Map<Strand, OutboxEvent>();
  /** By key, the probes that have failed. */
  readonly #failed = new Map<string, SavedAttempts & { readonly isFinal: boolean }>();
  #lastAdmittedKey = '';
  #loads = 0;
  #exhausted = 0;
  #reconnects = 0;
  /** Events that probes have settled, and that the log may not have reached. */
  #settled: OutboxEvent[] = [];

  constructor(context: SessionContext, lookAhead: LookAhead, settledAhead: SettledAhead) {
    this.#context = context;
    this.#lookAhead = lookAhead;
    this.#settledAhead = settledAhead;
  }

  /** Keeps one event ready for the next probe while that is needed, and none otherwise. */
  check(): void {
    const { counters, executor, gate, isLogPaused } = this.#context;
    gate.activeKey = gate.openFor > 0 ? this.#activeKeyInWindow() : null;
    const isNeeded = gate.outageFor > WINDOW_FIRST && isLogPaused && !executor.holds.paused;
    if (isNeeded || this.#loaded.size > 0 || this.#settled.length > 0) this.#checkReconnect();
    if (!isNeeded) {
      for (const strand of this.#loaded.keys()) this.stopped(strand);
      return;
    }
    // A key that was skipped out of the window is idle now, which the search has not seen.
    if (counters.exhausted !== this.#exhausted && !this.#hasCandidate()) this.#lookAhead.cancel();
    this.#exhausted = counters.exhausted;
    this.#lookAhead.search();
    // A probe whose group waits, perhaps for an hour after a 429, must not keep other groups from being tried.
    const ready = [...this.#loaded.keys()].filter(({ state }) => state === 'ready');
    if (ready.some(({ group }) => group?.isLimited !== true)) return;
    const event = this.#next(new Set(ready.map(({ group }) => group?.name)));
    if (event === undefined) return;
    const strand = executor.strands.load(event.key, [event], 'ahead');
    this.#loaded.set(strand, event);
    this.#resume(strand);
    this.#context.signals.dispatch();
  }

  /** Called before a batch of the log is admitted. */
  beforeAdmission(): void {
    if (this.#loaded.size > 0 || this.#settled.length > 0) this.#checkReconnect();
  }

  /** Admits an event of the log. It may be one that a probe is using, or has failed with. */
  admit(event: OutboxEvent): void {
    const { executor, stream } = this.#context;
    this.#lastAdmittedKey = event.key;
    const probe = this.#loaded.size > 0 ? executor.strands.get(event.key) : undefined;
    if (probe?.origin === 'ahead') {
      invariant(
        stream.compare(probe.head.position, event.position) === 0,
        'a probe has passed an event of its key',
      );
      this.#loaded.delete(probe);
      executor.adopt(probe);
      return;
    }
    executor.admit(event);
    if (this.#failed.size === 0 || !this.#failed.has(event.key)) return;
    const strand = executor.strands.get(event.key);
    if (strand?.head.event === event) this.#resume(strand);
    this.#failed.delete(event.key);
  }

  /** The event of a probe is settled, or cannot run now. */
  stopped(strand: Strand): void {
    const event = this.#loaded.get(strand);
    if (event === undefined) return;
    if (strand.length === 0) {
      this.#loaded.delete(strand);
      this.#failed.delete(event.key);
      if (this.#lookAhead.isPending(event)) this.#settledAhead.add(event.position);
      this.#settled.push(event);
      // The key's next event is its oldest pending one now, and the search has passed it.
      if (this.#context.gate.outageFor === 0 || !this.#hasCandidate()) this.#lookAhead.cancel();
      return;
    }
    // If every call counts as an attempt, the remaining attempts are kept for when the log reaches the event.
    const isFinal = strand.state === 'exhausted' || this.#context.config.countsEveryCall;
    const attempts = { ...saveAttempts(this.#context, strand), isFinal };
    if (!this.#context.executor.strands.unload(strand)) return;
    this.#loaded.delete(strand);
    if (strand.attempt === 0 && attempts.dueAt === 0) return;
    this.#failed.delete(event.key);
    this.#failed.set(event.key, attempts);
    const [oldest] = this.#failed.keys();
    if (this.#failed.size > MAX_REMEMBERED_KEYS && oldest !== undefined) this.#failed.delete(oldest);
  }

  /**
   * A failover may have discarded the commit of a probe. The stream checks only what it has read itself, but a new session
   * checks the completed ranges of the offset too.
   */
  #checkReconnect(): void {
    const { stream, signals } = this.#context;
    const { reconnects } = stream.status();
    this.#settled = this.#settled.filter((event) => this.#lookAhead.isBeyondWindow(event));
    if (reconnects === this.#reconnects) return;
    this.#reconnects = reconnects;
    this.#lookAhead.cancel();
    for (const strand of this.#loaded.keys()) this.stopped(strand);
    if (this.#loaded.size > 0 || this.#settled.length > 0)
      signals.lost(
        new OwnershipLostError(
          'The source has reconnected before it reached the event of a probe, so the session begins again.',
        ),
      );
  }

  #resume(strand: Strand): void {
    const attempts = this.#failed.get(strand.key);
    if (attempts !== undefined) resumeAttempts(this.#context, strand, attempts);
  }

  /** Of the untried keys in the window, the one that has had an event most recently. */
  #activeKeyInWindow(): string | null {
    const keys = [this.#lastAdmittedKey, ...(this.#lookAhead.sample?.activeKeys ?? [])];
    return keys.findLast((key) => this.#context.executor.strands.get(key)?.attempt === 0) ?? null;
  }

  #hasCandidate(): boolean {
    return this.#candidates().length > 0;
  }

  /** The first of the least tried candidates, outside the groups that have a probe ready. */
  #next(waiting: ReadonlySet<string | undefined>): OutboxEvent | undefined {
    const callsOf = ({ key }: OutboxEvent): number => this.#failed.get(key)?.calls.attempt ?? 0;
    const event = this.#candidates()
      .toSorted((a, b) => callsOf(a) - callsOf(b))
      .find((candidate) => !waiting.has(this.#context.config.groups?.nameOf(candidate)));
    if (event !== undefined) this.#loads += 1;
    return event;
  }

  /** The lists of the sample rotate, so that each comes first equally often. */
  #candidates(): OutboxEvent[] {
    const lookAhead = this.#lookAhead;
    const now = performance.now();
    const isPending = (event: OutboxEvent): boolean => lookAhead.isPending(event);
    const { newest = [], random = [], active = [] } = lookAhead.sample?.events(isPending) ?? {};
    const lists = [newest, random, active];
    const first = this.#loads % lists.length;
    const successor = [lookAhead.sample?.firstOf(this.exhaustedKey) ?? []].flat().filter(isPending);
    // A group that has not failed shows whether the outage is that of all groups.
    const ofOtherGroups = [...(lookAhead.firstOfGroups ?? [])].flatMap(([name, event]) =>
      this.#context.executor.groups?.get(name)?.isFailing !== true && isPending(event) ? event : [],
    );
    return [ofOtherGroups, successor, ...lists.slice(first), ...lists.slice(0, first)]
      .flat()
      .filter(({ key }) => {
        const failed = this.#failed.get(key);
        return lookAhead.isIdle(key) && (failed === undefined || (!failed.isFinal && failed.dueAt <= now));
      });
  }
}
