import type { Progress } from '@strandline/core';

/** The ids of the events that were unsettled at the last `update`. An update costs what has changed, however large the window is. */
export class UnsettledIds {
  /** An id can be reused while its first event is still unsettled. */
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
