/** A JSON object, or a list of them, in a binary column, which a dump has in hexadecimal. The notes of id lists are stored like this. */
const HEX_JSON = /(?<=x|X')(?:5b)?7b22(?:[\da-f]{2})+/g;

function decode(hex: string): string {
  return Buffer.from(hex, 'hex').toString();
}

/** All records of a fixture as one text to search, without quotes and escapes. */
export function searchable(stored: object): string {
  return JSON.stringify(stored).replace(HEX_JSON, decode).replaceAll(/[\\"]/g, '');
}

/** Replaces one value of a JSON field in every record: in the offsets, and inside the quoted rows of the dump. */
export function withField<Stored extends object>(
  stored: Stored,
  field: string,
  from: string,
  to: string,
): Stored {
  const literal = from.replaceAll(/[^\w ]/g, '\\$&');
  const pattern = new RegExp(`("${field}[\\\\"]+:[\\\\"]+)${literal}(?=[\\\\"])`, 'g');
  return rewritten(stored, (text) => text.replace(pattern, (_, name: string) => name + to));
}

/** Replaces a text, such as a hash, wherever it occurs. */
export function withText<Stored extends object>(stored: Stored, from: string, to: string): Stored {
  return rewritten(stored, (text) => text.replaceAll(from, to));
}

function rewritten<Stored extends object>(stored: Stored, replace: (text: string) => string): Stored {
  const text = replace(JSON.stringify(stored)).replace(HEX_JSON, (hex) =>
    Buffer.from(replace(decode(hex))).toString('hex'),
  );
  return JSON.parse(text) as Stored;
}
