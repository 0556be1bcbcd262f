import { types } from 'node:util';
import { parseWithBigints } from '../events/json-bigints.js';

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

/**
 * Whether a text of any shape has a field that `source` has and the payload lacks, or has all of `source` in a string. A field is a
 * name with its value, at any depth: a value alone, such as 1 or true, would be found by chance.
 */
export function hasRemovedField(text: string | null, source: string | null, payload: unknown): boolean {
  if (text === null || source === null) return false;
  const removed = fieldsOf(valueOf(source));
  for (const field of fieldsOf(payload)) removed.delete(field);
  for (const field of fieldsOf(valueOf(text))) if (removed.has(field) || field.includes(source)) return true;
  return false;
}

/** Each scalar after its name. The items of an array have the array's name. */
function fieldsOf(root: unknown): Set<string> {
  const [fields, seen] = [new Set<string>(), new Set<object>()];
  const pending: [string, unknown][] = [['', root]];
  for (const [name, found] of pending) {
    const value = asJson(found);
    if (!isObject(value)) fields.add(`${name}:${String(value)}`);
    else if (!seen.has(found as object)) {
      seen.add(found as object);
      for (const [own, member] of Object.entries(value))
        pending.push([Array.isArray(value) ? name : own, member]);
    }
  }
  return fields;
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
  if (!isScalar(stored)) return false;
  if (typeof given === 'object')
    return (
      types.isDate(given) && given.getTime() === (typeof stored === 'string' ? Date.parse(stored) : stored)
    );
  if (typeof given === 'number' && typeof stored === 'string') return given === Number(stored);
  return isScalar(given) && String(given) === String(stored);
}

/** What `JSON.stringify` writes in the value's place. */
function asJson(value: unknown): unknown {
  if (typeof value === 'number') return Number.isFinite(value) ? value : null;
  return isObject(value) && typeof value['toJSON'] === 'function'
    ? (value['toJSON'] as () => unknown)()
    : value;
}

function isScalar(value: unknown): value is string | number | bigint | boolean {
  return ['string', 'number', 'bigint', 'boolean'].includes(typeof value);
}

function isObject(value: unknown): value is Members {
  return typeof value === 'object' && value !== null;
}
