/**
 * The ids of the events that were unsettled at the last `update`. Building a set of them for each commit took most of the
 * processor once the window held 100,000 events, so this compares two lists in log order and changes only what differs.
 */
export class UnsettledIds {
  #ids: readonly string[] = [];
  /** An id can be reused while its first event is still unsettled. */
  readonly #counts = new Map<string, number>();

  get size(): number {
    return this.#counts.size;
  }

  has(id: string): boolean {
    return this.#counts.has(id);
  }

  /**
   * Returns the ids that are no longer unsettled.
   *
   * @param ids oldest first: those of the last update that have not settled, and then the new ones
   */
  update(ids: readonly string[]): string[] {
    const gone: string[] = [];
    let kept = 0;
    for (const id of this.#ids) {
      if (id === ids[kept]) kept += 1;
      else gone.push(id);
    }
    for (const id of ids.slice(kept)) this.#counts.set(id, (this.#counts.get(id) ?? 0) + 1);
    this.#ids = ids;
    return gone.filter((id) => this.#drop(id));
  }

  /** True if that was the id's last event. */
  #drop(id: string): boolean {
    const count = (this.#counts.get(id) ?? 0) - 1;
    if (count === 0) return this.#counts.delete(id);
    this.#counts.set(id, count);
    return false;
  }
}
