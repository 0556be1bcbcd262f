import { types } from 'node:util';
import { parseWithBigints } from './json-bigints.js';

type Members = Readonly<Record<string, unknown>>;

/** Whether a payload has every value of a `payloadText`, in the same place. It may have more, as from a schema's defaults. */
export function hasAllOf(payload: unknown, text: string | null): boolean {
  if (text === null || payload === text) return true;
  if (Buffer.isBuffer(payload)) return payload.toString('hex') === text.slice(2).toLowerCase();
  // Pairs of a part of the payload and its part of the text. A list, because JSON can be deeper than the stack.
  const pending = [payload, valueOf(text)];
  while (pending.length > 0) {
    const [stored, found] = [pending.pop(), pending.pop()];
    if (isSameScalar(found, stored)) continue;
    const given = asJson(found);
    if (given === stored) continue;
    if (!isObject(stored) || !isObject(given) || Array.isArray(stored) !== Array.isArray(given)) return false;
    if (Array.isArray(stored) && Array.isArray(given)) {
      if (given.length < stored.length) return false;
      // JSON has null for an item that is unset.
      for (const [index, item] of stored.entries())
        if (given[index] !== item) pending.push(given[index] ?? null, item);
      continue;
    }
    for (const name of Object.keys(stored)) {
      if (!Object.prototype.propertyIsEnumerable.call(given, name)) return false;
      if (given[name] !== stored[name]) pending.push(given[name], stored[name]);
    }
  }
  return true;
}

/** A schema can parse a text payload, so every text that is JSON counts as its value. */
function valueOf(text: string): unknown {
  try {
    return parseWithBigints(text);
  } catch {
    return text;
  }
}

/** A schema's coercion changes the type and keeps the value, as from "12.50" to 12.5, or from a time to its `Date`. */
function isSameScalar(given: unknown, stored: unknown): boolean {
  if (given === undefined || typeof stored === 'object') return false;
  if (typeof given === 'object')
    return (
      types.isDate(given) && given.getTime() === (typeof stored === 'string' ? Date.parse(stored) : stored)
    );
  if (typeof given === 'number' && typeof stored === 'string') return given === Number(stored);
  return String(given) === String(stored);
}

/** What `JSON.stringify` writes in the value's place. */
function asJson(value: unknown): unknown {
  if (typeof value === 'number') return Number.isFinite(value) ? value : null;
  return isObject(value) && typeof value['toJSON'] === 'function'
    ? (value['toJSON'] as () => unknown)()
    : value;
}

function isObject(value: unknown): value is Members {
  return typeof value === 'object' && value !== null;
}
