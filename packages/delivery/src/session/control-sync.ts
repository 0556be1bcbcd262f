import { NO_CONTROLS, type Controls, type ControlStore, type HeldKey, type Position } from '@strandline/core';
import type { ClaimedTable } from '../dead-letters/table.js';
import type { SessionContext } from '../engine/session-context.js';
import { changeControls, withEntries, type Edit } from '../state/change-controls.js';
import type { Rebuilt } from '../engine/recorder.js';
import { byReplay, heldBack, isOperatorsHold, replayHoldOf, replayHolds } from '../state/replay-holds.js';
import { isRetryable } from '../support/errors.js';
import { canonicalKey } from '../support/short-key.js';
import { UNKNOWN_KEY } from '../support/undeliverable.js';
import { errorWarning, problemWarning } from '../support/warnings.js';
import type { Backpressure } from './backpressure.js';

/** Milliseconds between polls for commands given in other processes. */
const POLL_INTERVAL = 1_000;
/** A replay of many keys waits for each of its holds to be noticed, so these polls follow a change of them. */
const QUICK_POLLS = { count: 80, interval: 75 };
/** Polls compare only the revision. After this many that find no change, the entries are compared too. */
const QUIET_POLLS = 10;
/** With this many released keys, the marks of rebuilds stay until a later poll. */
const MAX_RELEASED = 1_000;

interface Parts {
  readonly backpressure: Backpressure;
  readonly claimed: ClaimedTable | null;
  readonly rebuilt: Rebuilt | undefined;
  readonly onReplayHold: (() => void) | undefined;
  readonly confirmed: () => Position;
}

/**
 * Keeps the executor's pause and holds equal to the stored ones. While the store is unreachable the last known state
 * applies, and a store that has lost the state gets it back.
 */
export class ControlSync {
  current: Controls = NO_CONTROLS;
  readonly #context: SessionContext;
  readonly #store: ControlStore;
  readonly #parts: Parts;
  /** Keys held for the duration of an intervention, with a count of those. They are not stored. */
  readonly #temporary = new Map<string, number>();
  /** The keys that `current` holds back. */
  #keys: ReadonlySet<string> = new Set();
  /** Those of them that a replay holds. */
  #ofReplays: ReadonlySet<string | undefined> = new Set();
  /** When `current` was applied, ISO 8601 UTC. Any older pause or hold that it lacks has been lifted. */
  appliedAt = '';
  /** How often a replay has added holds. */
  replayHoldsAdded = 0;
  #timer: NodeJS.Timeout | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #quickPolls = 0;
  #quietPolls = 0;
  #unreachable = false;
  #closed = false;

  /** @param initial applied at once, before any event is dispatched */
  constructor(context: SessionContext, initial: Controls, parts: Parts) {
    this.#context = context;
    this.#store = context.config.offsets.controls;
    this.#parts = parts;
    this.#apply(initial);
  }

  start(): void {
    if (this.#closed) return;
    this.#timer = setTimeout(
      () => {
        void this.#serially(() => this.#poll()).then(() => {
          this.start();
        });
      },
      this.#quickPolls-- > 0 ? QUICK_POLLS.interval : POLL_INTERVAL,
    ).unref();
  }

  /** Stores a change and applies it at once. Throws as `changeControls` does. */
  change(edit: Edit): Promise<void> {
    return this.#serially(async () => {
      const { name } = this.#context.config;
      const stored = await this.#store.load(name);
      if (stored.revision < this.current.revision) await this.#restore(stored);
      await this.#update(await changeControls(this.#store, name, edit));
    });
  }

  /** Holds the key until the returned function is called. */
  holdTemporarily(key: string): () => void {
    const { holds } = this.#context.executor;
    this.#temporary.set(key, (this.#temporary.get(key) ?? 0) + 1);
    holds.add([key]);
    return () => {
      const left = (this.#temporary.get(key) ?? 1) - 1;
      if (left > 0) this.#temporary.set(key, left);
      else this.#temporary.delete(key);
      if (left > 0 || this.#keys.has(key)) return;
      holds.release([key]);
      this.#context.advance();
    };
  }

  /** Whether a replay or an intervention holds the key. Both rely on its events to stay where they are. */
  isHeldForWork(key: string): boolean {
    return this.#temporary.has(key) || this.#ofReplays.has(key) || this.#ofReplays.has(canonicalKey(key));
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }

  async #poll(): Promise<void> {
    const { config, log, signals } = this.#context;
    const { revision } = this.current;
    try {
      const found = await this.#store.newer(config.name, revision);
      if (this.#closed) return;
      if (found === null) await this.#removeSettledMarks();
      else if (found.revision >= revision) await this.#update(found);
      else await this.#restore(found);
      this.#quietPolls = found === null && this.#quickPolls < 0 ? this.#quietPolls + 1 : 0;
      if (this.#quietPolls >= QUIET_POLLS) await this.#compareEntries();
      if (this.#unreachable) log.info({}, 'pause and hold state is readable again');
      this.#unreachable = false;
    } catch (error) {
      if (!isRetryable(error)) signals.failed(error);
      else if (!this.#unreachable) {
        this.#unreachable = true;
        log.warn(errorWarning(error), 'cannot read pause and hold state; using the last known state');
      }
    }
  }

  /** If the store loses a change and gets a command between two polls, it has our revision again, with other entries. */
  async #compareEntries(): Promise<void> {
    this.#quietPolls = 0;
    const found = await this.#store.newer(this.#context.config.name, -1);
    const { revision, paused, held } = this.current;
    if (found?.revision !== revision || this.#closed) return;
    const hasSameKeys = held.length === found.held.length && without(held, found.held).length === 0;
    if (!hasSameKeys || (paused === null) !== (found.paused === null)) await this.#restore(found);
  }

  /** Revisions only grow, so a lower one means that the store lost data. Merges our state with the commands given since. */
  async #restore(found: Controls): Promise<void> {
    const { config, log } = this.#context;
    const { paused, held } = this.current;
    const merged = withEntries(this.current, found, ({ at }) => at >= this.appliedAt);
    const restored = await this.#store.change(config.name, found, merged);
    if (restored === null) return;
    await this.#update(restored);
    if (paused !== null || held.length > 0)
      log.warn(
        { held: held.length, paused: paused !== null },
        'the SQL store had lost the pause and hold state; saved it again',
      );
  }

  /** A corrected row may still wait as a dead letter without a key, or have moved to its key before the session has polled that. */
  async #removeSettledMarks(): Promise<void> {
    const { parked } = this.#context.executor;
    await this.#parts.rebuilt?.removeSettled(this.#parts.confirmed(), async (keys) => {
      const all = [...keys, UNKNOWN_KEY];
      if (all.some((key) => parked.has(key))) return true;
      const { claimed } = this.#parts;
      const released = new Set(await claimed?.store.released(claimed.fence, MAX_RELEASED));
      return released.size >= MAX_RELEASED || all.some((key) => released.has(key));
    });
  }

  async #update(controls: Controls): Promise<void> {
    const { executor, happenings, log, stories } = this.#context;
    const wasPaused = this.current.paused !== null;
    const held = without(controls.held, this.current.held);
    const released = without(this.current.held, controls.held);
    const isChanged = held.some(isReplays) || released.some(isReplays);
    if (isChanged) {
      await this.#parts.rebuilt?.load();
      this.#context.witnesses.adopt(this.#parts.rebuilt?.witnesses);
    }
    if (this.#closed) return;
    this.#apply(controls);
    if (isChanged) this.#quickPolls = QUICK_POLLS.count;
    if (held.some(isReplays)) {
      this.replayHoldsAdded += 1;
      // Not at once: most running handlers end meanwhile, and the replay need not wait for a second report.
      setTimeout(() => this.#parts.onReplayHold?.(), QUICK_POLLS.interval).unref();
    }
    for (const [{ replay, key }, ...others] of byReplay(replayHolds({ held }))) {
      const keys = others.length > 0 ? { count: others.length + 1 } : key === undefined ? {} : { key };
      log.info({ replay, ...keys }, 'Live events wait until a replay has finished.');
    }
    for (const [{ replay }] of byReplay(replayHolds({ held: released })))
      log.info({ replay }, 'Live events no longer wait for a replay.');
    for (const { key, by, note } of held.filter(isOperatorsHold)) {
      happenings.add(key, { what: 'held', by, note });
      log.info(
        { key, by, note },
        'an operator is holding this key; its events wait, and other keys continue',
      );
    }
    for (const { key, at } of released.filter(isOperatorsHold)) {
      // Only now is it known whether the hold has kept an event waiting.
      const waited = executor.strands.get(key)?.head.event;
      if (waited !== undefined) stories?.acted(waited, 'hold', Date.parse(at));
      if (waited !== undefined) stories?.acted(waited, 'release');
      happenings.add(key, { what: 'released' });
      log.info({ key }, 'an operator released this key');
    }
    if (controls.paused !== null && !wasPaused) {
      const { by, note } = controls.paused;
      log.warn(
        { by, note, ...problemWarning('PAUSED') },
        'an operator paused the pipeline; no handler starts until it is resumed',
      );
    }
    if (controls.paused === null && wasPaused) log.info({}, 'the pipeline was resumed by an operator');
    this.#context.advance();
  }

  #apply(controls: Controls): void {
    const { holds } = this.#context.executor;
    const before = this.#keys;
    const { all, keys } = heldBack(controls);
    this.current = controls;
    this.#keys = keys;
    this.#ofReplays = new Set(replayHolds(controls).map(({ key }) => key));
    this.appliedAt = new Date(Date.now()).toISOString();
    holds.paused = all;
    holds.add([...keys].filter((key) => !before.has(key)));
    holds.release([...before].filter((key) => !keys.has(key) && !this.#temporary.has(key)));
    this.#parts.backpressure.pausedBy = controls.paused === null ? 'replay' : 'operator';
    this.#parts.backpressure.publish();
  }

  /** Polls and changes run one at a time: the result of a poll that a change had overtaken would undo that change. */
  #serially(work: () => Promise<void>): Promise<void> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => undefined);
    return done;
  }
}

function isReplays(entry: HeldKey): boolean {
  return replayHoldOf(entry) !== null;
}

function without(all: readonly HeldKey[], others: readonly HeldKey[]): HeldKey[] {
  const keys = new Set(others.map(({ key }) => key));
  return all.filter(({ key }) => !keys.has(key));
}
