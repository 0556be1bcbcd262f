import type { Progress } from '@strandline/core';

/**
 * The ids of the events that were unsettled at the last `update`. The cost of an update depends on the number of
 * changes, and not on the size of the window.
 */
export class UnsettledIds {
  /** By id, the number of unsettled events. It can exceed 1, because an id can be reused before its first event has settled. */
  readonly #counts = new Map<string, number>();

  get size(): number {
    return this.#counts.size;
  }

  has(id: string): boolean {
    return this.#counts.has(id);
  }

  /** Returns the ids that are no longer unsettled. */
  update({ added, settled }: ReturnType<Progress['takeChanges']>): string[] {
    for (const id of added) this.#counts.set(id, (this.#counts.get(id) ?? 0) + 1);
    return settled.filter((id) => this.#drop(id));
  }

  /** True if that was the id's last event. */
  #drop(id: string): boolean {
    const count = (this.#counts.get(id) ?? 0) - 1;
    if (count === 0) return this.#counts.delete(id);
    this.#counts.set(id, count);
    return false;
  }
}
