/*
 * A change of a column's type, such as json to jsonb, keeps each value and rewrites its text. A checksum of the earlier text then
 * fits no row. The value is proven to be the same if some spelling of it has that checksum. Only an inbox searches for one, because
 * it has no operator to ask, and would otherwise apply the event twice.
 */

/** Strings, keys and numbers are kept as they were written, so that nothing is rounded, and a key such as "1" keeps its place. */
type Tokens = string | boolean | null | Tokens[] | { [key: string]: Tokens };
type Style = readonly [comma: string, colon: string, indent: string, escaped?: RegExp];

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const NON_ASCII = /[\u007f-\uffff]/g;
const COMPACT: Style = [',', ':', ''];
const STYLES: readonly Style[] = [
  COMPACT, // JavaScript, Java
  [', ', ': ', '', NON_ASCII], // Python
  [',', ': ', '  '],
  [',', ':', '', /[/\u0080-\uffff]/g], // PHP
  [',', ':', '', /[<>&\u2028\u2029]/g], // Go, Rails
  [',', ': ', '  ', NON_ASCII],
  [',', ': ', '    ', NON_ASCII],
  [',', ': ', '    '],
];

/** Each guess gives another value one chance in 2^32 to pass, and takes time. These limits keep both small. */
const MAX_GUESSES = 256;
const MAX_CHARACTERS = 256 * 1_024;

/** Whether a text with the same JSON value passes the test. It tries the usual styles, and for a small value all orders of its keys. */
export function hasSpelling(text: string | null, test: (spelling: string) => boolean): boolean {
  const value = tokensOf(text, (token) => token);
  if (value === undefined) return false;
  const guesses = Math.min(MAX_GUESSES, MAX_CHARACTERS / String(text).length);
  const first = new KeyOrder(0);
  write(value, COMPACT, first.arrange);
  const count = first.count <= guesses ? first.count : 1;
  for (const style of STYLES.slice(0, count === 1 ? undefined : Math.floor(guesses / count))) {
    for (let number = 0; number < count; number += 1)
      if (test(write(value, style, new KeyOrder(number).arrange))) return true;
    if (count < first.count && test(write(value, style, sorted))) return true;
  }
  return false;
}

/** One text for all spellings of a value; any other text stays. Integers of up to 20 digits are exact, and other numbers are doubles. */
export function canonicalJson(text: string | null): string | null {
  const value = tokensOf(text, (token) =>
    /^-?[1-9]\d{0,19}$/.test(token) ? token : JSON.stringify(JSON.parse(token)),
  );
  return value === undefined ? text : write(value, COMPACT, sorted);
}

/** One of the orders of a value's keys, by its number. Objects with the same keys, such as the items of a list, share an order. */
class KeyOrder {
  /** How many orders the objects so far have. */
  count = 1;
  readonly #number: number;
  readonly #orders = new Map<string, string[]>();

  constructor(number: number) {
    this.#number = number;
  }

  readonly arrange = (keys: string[]): string[] => {
    const shape = keys.join();
    const order = this.#orders.get(shape) ?? [];
    if (order.length > 0) return order;
    while (keys.length > 0) {
      const choices = keys.length;
      order.push(...keys.splice(Math.floor(this.#number / this.count) % choices, 1));
      this.count *= choices;
    }
    this.#orders.set(shape, order);
    return order;
  };
}

function sorted(keys: string[]): string[] {
  return keys.sort();
}

/** Undefined unless the text is JSON that is shallow enough to be written again. */
function tokensOf(text: string | null, spell: (token: string) => string): Tokens | undefined {
  try {
    const json = text ?? '';
    JSON.parse(json);
    const quoted = json.replace(TOKEN, (token) => JSON.stringify(spell(token)));
    const value = JSON.parse(quoted) as Tokens;
    return isShallow(value, 100) ? value : undefined;
  } catch {
    return undefined;
  }
}

function isShallow(value: Tokens, levels: number): boolean {
  return (
    typeof value !== 'object' ||
    (levels > 0 && Object.values(value ?? {}).every((one) => isShallow(one, levels - 1)))
  );
}

function write(value: Tokens, style: Style, arrange: (keys: string[]) => string[], line = '\n'): string {
  const [comma, colon, indent, escaped] = style;
  if (typeof value === 'string' && escaped !== undefined) return value.replace(escaped, escapeOf);
  if (value === null || typeof value !== 'object') return String(value);
  const [inner, outer] = indent === '' ? ['', ''] : [line + indent, line];
  const part = (one: Tokens = null): string => write(one, style, arrange, inner);
  const parts = Array.isArray(value)
    ? value.map(part)
    : arrange(Object.keys(value)).map((key) => part(key) + colon + part(value[key]));
  const body = parts.length === 0 ? '' : inner + parts.join(comma + inner) + outer;
  return Array.isArray(value) ? `[${body}]` : `{${body}}`;
}

function escapeOf(character: string): string {
  return character === '/' ? '\\/' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
