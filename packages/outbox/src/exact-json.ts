import { stringifyWithBigints } from './bigint-json.js';
import type { Dialect } from './dialect.js';

const LONGEST_PATH = 120;
/** MySQL and MariaDB refuse it in JSON, and so does jsonb. */
const HALF = 'an unpaired surrogate';

/** Where in a value lies what has no JSON, and what it is. It has names of properties, and no values. */
export class NotJson extends Error {
  override readonly name = 'NotJson';

  constructor(
    readonly path: string,
    readonly reason: string,
    /** The type of the value, such as `Map`. */
    readonly type?: string,
  ) {
    super(`${path} ${reason}`);
  }
}

/**
 * The JSON of a value, or an error where `JSON.stringify` would leave something out or put something else in its place:
 * functions, symbols, NaN, undefined and holes in arrays, cycles, halves of surrogate pairs, maps and other objects
 * whose contents are not properties. What has a `toJSON`, such as a Date, is what that returns.
 * A property that is undefined is left out, because it also reads as undefined afterwards. In an array it would become null.
 * A bigint is written as a number.
 *
 * @param root what the value is called in the path
 * @throws NotJson
 */
export function exactJson(value: unknown, root: string, dialect: Dialect): string {
  // The objects around the one that is looked at, and the names under which each lies in the one before it.
  const holders: object[] = [];
  const names: string[] = [];

  function look(this: object, name: string, found: unknown): unknown {
    while (holders.length > 0 && holders.at(-1) !== this) {
      holders.pop();
      names.pop();
    }
    // A value whose `toJSON` returns nothing is not unset, and would be lost.
    if (found === undefined && !Array.isArray(this) && Reflect.get(this, name) === undefined)
      return undefined;
    const reason =
      reasonAgainst(found, dialect) ??
      (holders.includes(found as object) ? 'contains itself' : null) ??
      (name.isWellFormed() ? null : `has a property name with ${HALF}`);
    if (reason !== null) throw new NotJson(pathOf([...names, name].with(0, root)), reason, typeOf(found));
    if (typeof found === 'object' && found !== null) {
      holders.push(found);
      names.push(name);
    }
    return found;
  }

  try {
    // The first call is for the value itself, under the name ''.
    return stringifyWithBigints(value, look);
  } catch (error) {
    // A toJSON that throws, or a value that is nested too deep.
    if (error instanceof NotJson) throw error;
    throw new NotJson(
      root,
      error instanceof RangeError ? 'is nested too deeply' : 'cannot be serialized as JSON',
    );
  }
}

/** Kinds of objects whose properties are all there is to them. */
const PLAIN = new Set(['Object', 'Array']);

function reasonAgainst(value: unknown, dialect: Dialect): string | null {
  switch (typeof value) {
    case 'undefined':
      return 'is undefined';
    case 'function':
    case 'symbol':
      return `is a ${typeof value}`;
    case 'bigint':
      return dialect === 'mysql' && (value < -(2n ** 63n) || value >= 2n ** 64n)
        ? 'has more than 64 bits, which MySQL would round'
        : null;
    case 'number':
      return Number.isFinite(value) ? null : `is ${String(value)}`;
    case 'string':
      return value.isWellFormed() ? null : `has ${HALF}`;
    case 'object': {
      if (value === null) return null;
      const kind = typeOf(value);
      return PLAIN.has(kind) ? null : `is of type ${kind}, whose contents JSON would lose`;
    }
    default:
      return null;
  }
}

function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

function pathOf(names: readonly string[]): string {
  const path = names.join('.');
  return path.length > LONGEST_PATH ? `${path.slice(0, LONGEST_PATH)}…` : path;
}
