type Replacer = (this: object, name: string, value: unknown) => unknown;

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

export function stringifyWithBigints(value: unknown, replacer: Replacer): string {
  return JSON.stringify(value, function (this: object, name, given: unknown): unknown {
    const found = replacer.call(this, name, given);
    return typeof found === 'bigint' ? JSON.rawJSON(String(found)) : found;
  });
}

/** Parses a text that this module has written as a pipeline will: an integer beyond the safe range is a bigint, and any other a number. */
export function readBack(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, found: unknown, { source = '' }: { source?: string }) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(found) ? BigInt(source) : found,
  );
}
