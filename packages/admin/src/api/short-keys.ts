import { shortKey, type Pipeline } from '@strandline/pipeline';

/** An answer with huge keys abbreviated, in every field named `key` or `keys`. A key that the request names is echoed. */
export function withShortKeys(answer: unknown, asked: object): unknown {
  const given = 'key' in asked ? asked.key : null;
  const shorten = (value: unknown, isKey: boolean): unknown => {
    if (typeof value === 'string') return isKey && value !== given ? shortKey(value) : value;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item: unknown) => shorten(item, isKey));
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [name, shorten(field, name === 'key' || name === 'keys')]),
    );
  };
  return shorten(answer, false);
}

/** A request with the whole key in place of an abbreviated `key`. Throws `PIPELINE_KEY_UNKNOWN`. */
export async function withWholeKey<T extends object>(pipeline: Partial<Pipeline>, asked: T): Promise<T> {
  if (!('key' in asked) || typeof asked.key !== 'string' || pipeline.resolveKey === undefined) return asked;
  return { ...asked, key: await pipeline.resolveKey(asked.key) };
}
