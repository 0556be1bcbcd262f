/** Keeps the `limit` items with the highest weight, in one pass. */
export class TopN<T> {
  readonly #limit: number;
  readonly #items: { readonly item: T; readonly weight: number }[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  offer(item: T, weight: number): void {
    const items = this.#items;
    if (items.length === this.#limit && weight <= (items.at(-1)?.weight ?? -Infinity)) return;
    let index = items.length;
    while (index > 0 && weight > (items[index - 1]?.weight ?? Infinity)) index -= 1;
    items.splice(index, 0, { item, weight });
    if (items.length > this.#limit) items.pop();
  }

  /** Highest weight first. Ties keep their order of arrival. */
  get items(): T[] {
    return this.#items.map(({ item }) => item);
  }
}
