/**
 * The most tables to track. With `outboxes`, the part of an id before its last colon is taken for the table, so ids
 * that contain colons themselves could yield any number of them.
 */
const MAX_PREFIXES = 10_000;

const [INTEGER, UUID, OTHER] = [1, 2, 4];

/**
 * Detects that a table's id column has changed its type. If a migration replaces the ids 1, 2, 3 with UUIDs, no row
 * matches the history any more, and all would look missing. So a comparison collects the forms of the ids in each table
 * (integer, UUID or other), once for the rows and once for the recorded ids.
 */
export class IdTypes {
  readonly #byTable = new Map<string, number>();

  add(ids: readonly string[]): void {
    let [table, form] = ['', 0];
    for (const id of ids) {
      const whole = formOf(id);
      const prefix = whole === INTEGER ? '' : prefixOf(id);
      const own = prefix === '' ? whole : formOf(id.slice(prefix.length));
      if (own === form && prefix === table) continue;
      [table, form] = [prefix, own];
      const known = this.#byTable.get(table);
      if (known !== undefined || this.#byTable.size < MAX_PREFIXES)
        this.#byTable.set(table, (known ?? 0) | form);
    }
  }

  /** Whether some table has rows, and a form of id that it had in `earlier` no longer occurs among them. */
  replaces(earlier: IdTypes): boolean {
    return [...this.#byTable].some(([table, forms]) => ((earlier.#byTable.get(table) ?? 0) & ~forms) !== 0);
  }

  /** The prefixes of the tables that have ids here, and none in `later`. */
  tablesMissingIn(later: IdTypes): string[] {
    return [...this.#byTable.keys()].filter((table) => !later.#byTable.has(table));
  }
}

/** The table of an id with its colon, or nothing. */
export function prefixOf(id: string): string {
  return id.slice(0, id.lastIndexOf(':') + 1);
}

/** A UUID is recognized by its hyphens, because testing its digits would take as long as joining it. */
function formOf(id: string): number {
  if (id.length === 36 && id[8] === '-' && id[13] === '-' && id[18] === '-' && id[23] === '-') return UUID;
  const first = id.startsWith('-') ? 1 : 0;
  let end = first;
  while (end < id.length && (id.charCodeAt(end) ^ 48) < 10) end += 1;
  return end > first && end === id.length ? INTEGER : OTHER;
}
