import type { StoredPipeline } from './fixtures.js';

/** A JSON object, or a list of them, in a binary column, which a dump has in hexadecimal. The notes of id lists are stored like this. */
const HEX_JSON = /(?<=x|X')(?:5b)?7b22(?:[\da-f]{2})+/g;

function decode(hex: string): string {
  return Buffer.from(hex, 'hex').toString();
}

/** All records of a fixture as one text to search, without quotes and escapes. */
export function searchable(stored: StoredPipeline): string {
  return JSON.stringify(stored).replace(HEX_JSON, decode).replaceAll(/[\\"]/g, '');
}

/** Replaces one value of a JSON field in every record: in the offsets, and inside the quoted rows of the dump. */
export function withField(stored: StoredPipeline, field: string, from: string, to: string): StoredPipeline {
  const literal = from.replaceAll(/[^\w ]/g, '\\$&');
  const pattern = new RegExp(`("${field}[\\\\"]+:[\\\\"]+)${literal}(?=[\\\\"])`, 'g');
  const replace = (text: string): string => text.replace(pattern, (_, name: string) => name + to);
  const text = replace(JSON.stringify(stored)).replace(HEX_JSON, (hex) =>
    Buffer.from(replace(decode(hex))).toString('hex'),
  );
  return JSON.parse(text) as StoredPipeline;
}
