/** An id is a bigint only if a number cannot hold it. The two types can be compared with each other. */
export type IntegerId = number | bigint;

const [ZERO, MINUS, COLON] = [48, 45, 58];

/** Null unless the id is an integer, apart from the table and colon that precede it with `outboxes`. It runs for each event. */
export function integerOf(id: string, table = ''): IntegerId | null {
  let start = id.length;
  let value = 0;
  for (let unit = 1; start > 0; start -= 1, unit *= 10) {
    const digit = id.charCodeAt(start - 1) - ZERO;
    if (digit < 0 || digit > 9) break;
    value += digit * unit;
  }
  const digits = id.length - start;
  const isNegative = start > 0 && id.charCodeAt(start - 1) === MINUS;
  if (isNegative) start -= 1;
  const isWhole =
    start === 0 || (start === table.length + 1 && id.charCodeAt(start - 1) === COLON && id.startsWith(table));
  if (digits === 0 || digits > 20 || !isWhole) return null;
  if (digits > 15) return BigInt(id.slice(start));
  return isNegative ? -value : value;
}

/** A set of integers as runs of consecutive ones. The ids of a counter need one run, and another for each id that is missing. */
export class IdRuns {
  /** The first and the last id of each run, in ascending order. */
  readonly bounds: IntegerId[];

  constructor(bounds: IntegerId[] = []) {
    this.bounds = bounds;
  }

  has(id: IntegerId): boolean {
    return (this.bounds[this.#runAt(id)] ?? Infinity) <= id;
  }

  /** False if the set has it already. */
  add(id: IntegerId): boolean {
    const { bounds } = this;
    const at = this.#runAt(id);
    const before = at > 0 ? bounds[at - 1] : undefined;
    const after = at < bounds.length ? bounds[at] : undefined;
    if (after !== undefined && after <= id) return false;
    const joinsAfter = after !== undefined && follows(id, after);
    if (before !== undefined && follows(before, id)) {
      if (joinsAfter) bounds.splice(at - 1, 2);
      else bounds[at - 1] = id;
    } else if (joinsAfter) bounds[at] = id;
    else if (after === undefined) bounds.push(id, id);
    else bounds.splice(at, 0, id, id);
    return true;
  }

  /** The index of the first run that does not end before the id. */
  #runAt(id: IntegerId): number {
    const { bounds } = this;
    if ((bounds.at(-1) ?? -Infinity) < id) return bounds.length;
    let [low, high] = [0, bounds.length / 2];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((bounds[2 * middle + 1] ?? Infinity) < id) low = middle + 1;
      else high = middle;
    }
    return 2 * low;
  }
}

function follows(id: IntegerId, next: IntegerId): boolean {
  return (typeof id === 'number' ? id + 1 : id + 1n) === next;
}
