type Replacer = (this: object, name: string, value: unknown) => unknown;

/** A string or a number in a text of `JSON.stringify`. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/g;

/** `JSON.stringify`, except that it writes a bigint as a number with all its digits. Use it for payloads, which can contain one. */
export function stringifyJson(value: unknown): string {
  try {
    // A replacer would make every value several times slower. Some applications give bigints a `toJSON`, which may round them.
    return 'toJSON' in BigInt.prototype ? stringifyWithBigints(value, keepBigint) : JSON.stringify(value);
  } catch {
    return stringifyWithBigints(value, keepBigint);
  }
}

function keepBigint(this: object, name: string, found: unknown): unknown {
  const own: unknown = Reflect.get(this, name);
  return typeof own === 'bigint' ? own : found;
}

/** Node 20 has no `JSON.rawJSON`. A bigint is therefore written as a string with a random mark, which then loses its mark and quotes. */
export function stringifyWithBigints(value: unknown, replacer: Replacer): string {
  let mark = '';
  const text = JSON.stringify(value, function (this: object, name, given: unknown): unknown {
    const found = replacer.call(this, name, given);
    return typeof found === 'bigint' ? (mark ||= crypto.randomUUID()) + String(found) : found;
  });
  return mark === '' ? text : text.replace(new RegExp(`"${mark}(-?\\d+)"`, 'g'), '$1');
}

/** Parses a text that this module has written as a pipeline will: an integer beyond the safe range is a bigint, and any other a number. */
export function readBack(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const mark = crypto.randomUUID();
  const marked = text.replace(TOKEN, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token,
  );
  return JSON.parse(marked, (_, found: unknown) =>
    typeof found === 'string' && found.startsWith(mark) ? BigInt(found.slice(mark.length)) : found,
  );
}
