import { PAGE_BYTES, type Groups } from '@strandline/core';
import type { StoredKey } from './stored-keys.js';

/** Keys that are loaded while no call may start: enough to choose probes from. */
export const KEYS_WHILE_PAUSED = 16;
/** The part of the loaded keys that the queued groups divide. The rest lets a group that is released later start at once. */
const SHARED = 7 / 8;

/** The queued keys of one group. Failing keys queue separately, so that their number does not delay the others. */
interface Line {
  readonly healthy: StoredKey[];
  readonly failing: StoredKey[];
  taken: number;
}

/**
 * The released keys that wait to be loaded. Their groups take turns, and each may have only its share of the loaded keys:
 * those of a group at its limit stay loaded for long, and would otherwise leave no room for the others.
 *
 * Keys whose group is unknown have a line like a group's. Those are all keys without `groups`, and with them the keys of an
 * earlier session, until their first page is read.
 */
export class ReleaseQueue {
  size = 0;
  readonly #groups: Groups | null;
  /** In the order of their turns. */
  readonly #lines = new Map<string | undefined, Line>();
  /** The keys that were taken and are still being delivered, with the group that each was taken for, and their number by group. */
  readonly #taken = new Map<StoredKey, string | undefined>();
  readonly #loaded = new Map<string | undefined, number>();
  /** Oldest first. They do not count in `size`. */
  readonly #aside = new Set<StoredKey>();
  #maxKeys = Infinity;

  constructor(groups: Groups | null) {
    this.#groups = groups;
  }

  push(stored: StoredKey): void {
    const name = stored.head?.group;
    const line = this.#lines.get(name) ?? { healthy: [], failing: [], taken: 0 };
    this.#lines.set(name, line);
    (stored.isPoison || (stored.attempts?.calls.attempt ?? 0) > 0 ? line.failing : line.healthy).push(stored);
    this.size += 1;
  }

  /** For a key whose large page has no room. In its line it would be taken and refused without a pause. */
  setAside(stored: StoredKey): void {
    this.#aside.add(stored);
  }

  /** Queues the oldest key that was set aside, if its page has room now. */
  readmit(hasRoom: (stored: StoredKey) => boolean): void {
    const [oldest] = this.#aside;
    if (oldest === undefined || !hasRoom(oldest)) return;
    this.#aside.delete(oldest);
    this.push(oldest);
  }

  /**
   * The next key, or undefined. While a breaker is open it is a random one, so that every key may become a probe.
   *
   * @param maxKeys how many keys may be loaded at once
   * @param isOutage the pipeline's breaker is open
   */
  take(maxKeys: number, isOutage: boolean): StoredKey | undefined {
    this.#maxKeys = maxKeys;
    const share = this.#groups === null ? Infinity : Math.ceil((maxKeys * SHARED) / this.#lines.size);
    for (const [name, line] of this.#lines) {
      const isOpen = isOutage || (this.#groups?.get(name)?.probe ?? null) !== null;
      const loaded = this.#loaded.get(name) ?? 0;
      if (loaded >= (isOpen ? Math.min(share, KEYS_WHILE_PAUSED) : share)) continue;
      const stored = nextOf(line, isOpen);
      this.#lines.delete(name);
      if (line.healthy.length + line.failing.length > 0) this.#lines.set(name, line);
      this.size -= 1;
      if (this.#groups !== null && stored?.state.is === 'queued') {
        this.#taken.set(stored, name);
        this.#loaded.set(name, loaded + 1);
      }
      return stored;
    }
    return undefined;
  }

  /** Whether a queued key would take the place of this loaded one. A group that has its share waits only for its own keys. */
  isAwaited(stored: StoredKey): boolean {
    if (this.#aside.size > 0 && stored.pageBytes > PAGE_BYTES) return true;
    if (this.#groups === null || this.#taken.size >= this.#maxKeys) return this.size > 0;
    return this.#lines.has(this.#taken.get(stored));
  }

  /** Whether the key was taken for another group than that of its head, and so is not part of that group's share. */
  isBeyondShare(stored: StoredKey): boolean {
    return this.#taken.get(stored) !== stored.head?.group;
  }

  /** The delivery of a key that was taken has ended. */
  ended(stored: StoredKey): void {
    const name = this.#taken.get(stored);
    if (!this.#taken.delete(stored)) return;
    const loaded = (this.#loaded.get(name) ?? 0) - 1;
    if (loaded > 0) this.#loaded.set(name, loaded);
    else this.#loaded.delete(name);
  }
}

function nextOf(line: Line, isRandom: boolean): StoredKey | undefined {
  const { healthy, failing } = line;
  line.taken += 1;
  const keys = failing.length === 0 || (line.taken % 2 === 0 && healthy.length > 0) ? healthy : failing;
  return isRandom ? keys.splice(Math.floor(Math.random() * keys.length), 1)[0] : keys.shift();
}
