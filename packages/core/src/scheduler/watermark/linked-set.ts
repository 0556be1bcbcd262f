/** A member of at most one `LinkedSet` at a time. */
export interface Linked<T> {
  older: T | null;
  newer: T | null;
}

/** An intrusive list in insertion order. Unlike a Set, it allocates nothing on add and remove. */
export class LinkedSet<T extends Linked<T>> implements Iterable<T> {
  #oldest: T | null = null;
  #newest: T | null = null;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get oldest(): T | null {
    return this.#oldest;
  }

  /** @param member must not be in any set */
  add(member: T): void {
    member.older = this.#newest;
    if (this.#newest === null) this.#oldest = member;
    else this.#newest.newer = member;
    this.#newest = member;
    this.#size += 1;
  }

  /** @param member must be in this set */
  remove(member: T): void {
    const { older, newer } = member;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    member.older = null;
    member.newer = null;
    this.#size -= 1;
  }

  /** Oldest first. Only the current member may be removed during the iteration. */
  *[Symbol.iterator](): Generator<T> {
    for (let member = this.#oldest; member !== null;) {
      const { newer } = member;
      yield member;
      member = newer;
    }
  }
}
