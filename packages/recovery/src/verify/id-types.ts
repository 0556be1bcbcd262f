/** With `outboxes`, an id begins with its table. Ids that contain colons themselves could have any number of prefixes. */
const MAX_PREFIXES = 10_000;

const INTEGER = /^-?\d+$/;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** The forms of id that occur in each table, as bits. */
export class IdTypes {
  readonly #byTable = new Map<string, number>();

  add(ids: readonly string[]): void {
    for (const id of ids) {
      const start = id.lastIndexOf(':') + 1;
      const [table, own] = start === 0 ? ['', id] : [id.slice(0, start), id.slice(start)];
      const known = this.#byTable.get(table);
      if (known === undefined && this.#byTable.size >= MAX_PREFIXES) continue;
      this.#byTable.set(table, (known ?? 0) | (INTEGER.test(own) ? 1 : UUID.test(own) ? 2 : 4));
    }
  }

  /** Whether a table has rows, but none with a form of id that it had earlier. */
  replaces(earlier: IdTypes): boolean {
    return [...this.#byTable].some(([table, forms]) => ((earlier.#byTable.get(table) ?? 0) & ~forms) !== 0);
  }
}
