import type { Groups, OutboxEvent, Position } from '@strandline/core';
import type { SavedAttempts } from './saved-attempts.js';

/**
 * The state of a key that has dead letters, or is getting its first one.
 *
 *     ahead ──the log reaches its dead letters──► parked or released
 *     (live), parked, released ──its live head is given up or overflows──► parking ──► parked or released
 *     (live) ──overflow──► released ◄──an operator, the schedule or the end of an outage── parked
 *     released ──► queued ──► delivering ──► (live), parked, released or queued
 */
export type KeyState =
  /** The log may still deliver events that precede its dead letters, and those run live. */
  | { readonly is: 'ahead'; readonly first: Position; readonly reached?: () => void }
  /** Its live head is being stored. If the table is full it can return to `before`, unless some of its events are stored. */
  | {
      readonly is: 'parking';
      readonly before: 'live' | 'parked' | 'released';
      readonly isPartlyStored: boolean;
    }
  /** It waits for an operator or for its schedule. */
  | { readonly is: 'parked' }
  /** It waits for its live events, a hold, a backoff or the log. */
  | { readonly is: 'released' }
  /** It waits for the releaser, and for the first `settled` events of the session to be saved. */
  | { readonly is: 'queued'; readonly settled: number }
  /** Its dead letters are being loaded into its strand, page by page. */
  | { readonly is: 'delivering' };

export const PARKED: KeyState = { is: 'parked' };
export const RELEASED: KeyState = { is: 'released' };

/** What is known of the first dead letter of a key. */
export interface StoredHead extends Pick<OutboxEvent, 'key' | 'id' | 'type' | 'position'> {
  /** Undefined without groups, and before the key's first strand in this session. */
  readonly group: string | undefined;
  readonly commitTime: string;
}

/** A session's record of a key that has dead letters. It is deleted when the key is live again. */
export class StoredKey {
  /** Set only by `StoredKeys`. */
  state: KeyState = PARKED;
  /** Its events pass through the table without having failed. */
  isOverflow = false;
  /** How often its first dead letter has run out of retries. The delay of the slow schedule doubles with it. */
  failedRounds = 0;
  /** That dead letter has used up its retries in this session, which an outage does not cause. */
  isPoison = false;
  /** The attempts of its first dead letter, while that is not in memory. */
  attempts: SavedAttempts | null = null;
  /** Its dead letters that were handled or skipped in this session. */
  handled = 0;
  /** The furthest position handled. The key is not live before the log has passed it, or the log's copy would run again. */
  furthest: Position | null = null;
  /** About how many of its dead letters wait. An operator's skip or discard is not seen. */
  letters = 0;
  /** The bytes of the page that was last read for it, or refused. */
  pageBytes = 0;
  /** As of when the key last had a strand, or was compared with the table. Null before either in this session. */
  head: StoredHead | null = null;

  constructor(readonly key: string) {}

  noteHead(event: OutboxEvent, groups: Groups | null): void {
    const { key, id, type, position, transaction } = event;
    this.head = { key, id, type, position, group: groups?.nameOf(event), commitTime: transaction.commitTime };
  }

  /** Whether it is parked, or is only having one of the scheduled retries of a parked key. */
  get isParked(): boolean {
    const { is } = this.state;
    return is === 'ahead' ? !this.isOverflow : this.isPoison || this.reportedState === 'parked';
  }

  /** How reports show it. A key stays `parked` between the attempts of a scheduled retry. */
  get reportedState(): 'parked' | 'releasing' | 'overflowing' | null {
    const { is } = this.state;
    if (is === 'ahead') return null;
    if (is === 'delivering') return 'releasing';
    const isParked =
      is === 'parked' ||
      (is === 'parking' ? !this.isOverflow : this.isPoison && (this.attempts?.calls.attempt ?? 0) > 0);
    if (isParked) return 'parked';
    return this.isOverflow ? 'overflowing' : 'releasing';
  }
}

/** The records of a session, by key and by state. */
export class StoredKeys {
  /** While it is set, it collects the keys whose state changes. */
  changes: Set<string> | null = null;
  /** The keys whose dead letters an operator is skipping or discarding, with the number of such commands. None is loaded. */
  readonly stopped = new Map<string, number>();
  readonly #byKey = new Map<string, StoredKey>();
  readonly #byState: Readonly<Record<KeyState['is'], Set<StoredKey>>> = {
    ahead: new Set(),
    parking: new Set(),
    parked: new Set(),
    released: new Set(),
    queued: new Set(),
    delivering: new Set(),
  };

  get size(): number {
    return this.#byKey.size;
  }

  get(key: string): StoredKey | undefined {
    return this.#byKey.get(key);
  }

  names(): Iterable<string> {
    return this.#byKey.keys();
  }

  in(state: KeyState['is']): ReadonlySet<StoredKey> {
    return this.#byState[state];
  }

  /** The one setter of the state. It creates the record of a live key. */
  set(key: string, state: KeyState): StoredKey {
    const stored = this.#byKey.get(key) ?? new StoredKey(key);
    this.#byKey.set(key, stored);
    this.#byState[stored.state.is].delete(stored);
    this.#byState[state.is].add(stored);
    stored.state = state;
    this.changes?.add(key);
    return stored;
  }

  /** The key is live. */
  delete(stored: StoredKey): void {
    this.#byKey.delete(stored.key);
    this.#byState[stored.state.is].delete(stored);
    this.changes?.add(stored.key);
  }
}
