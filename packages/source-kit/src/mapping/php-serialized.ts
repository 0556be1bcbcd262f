/*
 * The libraries for this format give wrong values for inputs that the manual promises. php-serialize reads neither references nor enums,
 * and phpunserialize and locutus round an integer beyond 2^53, which would merge two keys.
 */
import { isUtf8 } from 'node:buffer';
import { CYCLE, ExactNumber, setMember, Unreadable } from './document-value.js';

/** The member that holds the class name of a PHP object. */
const CLASS_MEMBER = '__class';
const SYMFONY_ENVELOPE = String.raw`Symfony\Component\Messenger\Envelope`;
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;
const BACKSLASH = 0x5c;
const ZERO = 0x30;

const UNKNOWN_TARGET = new Unreadable(
  "has a PHP reference that cannot be resolved after an object in a class's own Serializable format",
  "Give that class a __serialize method, or deliver the whole column with payloadFormat: 'text' and no path.",
);

type Entry = readonly [name: string, value: unknown];

/** Whether the text starts like a serialized PHP object or array. */
export function isPhpSerialized(text: string): boolean {
  return /^(?:O:\d+:\\?"|a:\d+:\{)/.test(text);
}

/**
 * Reads the output of PHP's `serialize` as plain data. Symfony Messenger adds slashes and wraps the message in an envelope;
 * both are removed.
 *
 * @throws SyntaxError
 */
export function parsePhpSerialized(bytes: Buffer): unknown {
  const hasSlashes = /^O:\d+:\\"/.test(bytes.toString('latin1', 0, 16));
  const value = new PhpParser(hasSlashes ? withoutSlashes(bytes) : bytes).document();
  const members = value as Record<string, unknown>;
  return members[CLASS_MEMBER] === SYMFONY_ENVELOPE ? members['message'] : value;
}

/** PHP's `stripslashes`. */
function withoutSlashes(bytes: Buffer): Buffer {
  const result = Buffer.alloc(bytes.length);
  let length = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const isEscape = bytes[at] === BACKSLASH;
    if (isEscape) at += 1;
    result[length] = isEscape && bytes[at] === ZERO ? 0 : (bytes[at] ?? 0);
    length += 1;
  }
  return result.subarray(0, length);
}

class PhpParser {
  readonly #bytes: Buffer;
  /** One character for each byte, because lengths count bytes. */
  readonly #text: string;
  /** A reference is a number in this list, from 1. PHP numbers every value except keys and `R:` references. */
  readonly #numbered: unknown[] = [];
  /** PHP's numbers and ours agree up to here. */
  #lastCertain = Infinity;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.#text = bytes.toString('latin1');
  }

  document(): unknown {
    const value = this.#value();
    if (this.#text.slice(this.#at).trim() !== '') throw malformed();
    return value;
  }

  #value(): unknown {
    const kind = this.#kind();
    if (kind === 'R') return this.#reference();
    // An array is built last, and only a value inside it can refer to it until then.
    const index = this.#numbered.push(CYCLE) - 1;
    if (kind !== 'a' && kind !== 'O' && kind !== 'C') return (this.#numbered[index] = this.#scalar(kind));
    if (kind === 'a') return (this.#numbered[index] = arrayOf(this.#entries()));
    const className = textOf(this.#sized('"', '":'));
    const object: Record<string, unknown> = { [CLASS_MEMBER]: className };
    this.#numbered[index] = object;
    if (kind === 'O') addProperties(object, className, this.#entries());
    else object['data'] = this.#customData();
    return object;
  }

  #kind(): string {
    const kind = this.#text.charAt(this.#at);
    this.#at += 1;
    this.#expect(kind === 'N' ? ';' : ':');
    return kind;
  }

  #scalar(kind: string): unknown {
    if (kind === 'N') return null;
    if (kind === 'r') return this.#reference();
    // An enum case is the text `Class:Case`.
    if (kind === 's' || kind === 'E') return textOf(this.#sized('"', '";'));
    const text = this.#until(';');
    if (kind === 'b' && (text === '0' || text === '1')) return text === '1';
    if ((kind === 'i' || kind === 'd') && JSON_NUMBER.test(text)) return new ExactNumber(text);
    if (kind === 'd' && ['INF', '-INF', 'NAN'].includes(text)) return text;
    throw malformed();
  }

  #reference(): unknown {
    const number = this.#count(';');
    if (number > this.#lastCertain) return UNKNOWN_TARGET;
    if (number < 1 || number > this.#numbered.length) throw malformed();
    return this.#numbered[number - 1];
  }

  #entries(): Entry[] {
    const count = this.#count(':');
    this.#expect('{');
    const entries: Entry[] = [];
    while (entries.length < count) {
      const kind = this.#kind();
      if (kind !== 'i' && kind !== 's') throw malformed();
      const key = this.#scalar(kind);
      entries.push([key instanceof ExactNumber ? key.text : (key as string), this.#value()]);
    }
    this.#expect('}');
    return entries;
  }

  /**
   * The text that a `Serializable` class wrote. Values that the class passed to `serialize` are numbered with the rest, so
   * they are counted if the text is one such value. Any other text may hide some, which makes later numbers uncertain.
   */
  #customData(): string {
    const data = this.#sized('{', '}');
    const end = this.#at;
    const numbered = this.#numbered.length;
    this.#at = end - 1 - data.length;
    if (!this.#readsValueUpTo(end - 1)) this.#lastCertain = Math.min(this.#lastCertain, numbered);
    this.#at = end;
    return textOf(data);
  }

  #readsValueUpTo(end: number): boolean {
    // Once the numbers are uncertain, counting is of no use, and repeated attempts would not be linear.
    if (this.#lastCertain !== Infinity) return false;
    try {
      this.#value();
      return this.#at === end;
    } catch {
      return false;
    }
  }

  /** A length, and that many bytes between delimiters. */
  #sized(opening: string, closing: string): Buffer {
    const length = this.#count(':');
    this.#expect(opening);
    const start = this.#at;
    this.#at += length;
    this.#expect(closing);
    return this.#bytes.subarray(start, start + length);
  }

  #count(delimiter: string): number {
    const digits = this.#until(delimiter);
    if (!/^\d+$/.test(digits)) throw malformed();
    return Number(digits);
  }

  #until(delimiter: string): string {
    const end = this.#text.indexOf(delimiter, this.#at);
    if (end < 0) throw malformed();
    const text = this.#text.slice(this.#at, end);
    this.#at = end + 1;
    return text;
  }

  #expect(delimiter: string): void {
    if (!this.#text.startsWith(delimiter, this.#at)) throw malformed();
    this.#at += delimiter.length;
  }
}

function malformed(): SyntaxError {
  return new SyntaxError('A serialized PHP value is malformed.');
}

/** Other bytes become hexadecimal, because replacement characters would make different strings equal. */
function textOf(bytes: Buffer): string {
  return isUtf8(bytes) ? bytes.toString() : `0x${bytes.toString('hex')}`;
}

function arrayOf(entries: readonly Entry[]): object {
  const isList = entries.every(([name], index) => name === String(index));
  return isList ? entries.map(([, value]) => value) : Object.fromEntries(entries);
}

/**
 * A private property is written as `\0Class\0name`, and a protected one as `\0*\0name`. An object can have one private
 * property of a name for each ancestor. The one that its own class sees gets the name, and the others are `Class::name`.
 */
function addProperties(object: Record<string, unknown>, className: string, entries: readonly Entry[]): void {
  const properties = entries.map(([written, value]) => {
    const end = written.startsWith('\0') ? written.lastIndexOf('\0') : -1;
    const scope = end > 0 ? written.slice(1, end) : '*';
    return { name: written.slice(end + 1), scope: scope === '*' ? className : scope, value };
  });
  const visible = new Map<string, (typeof properties)[number]>();
  for (const property of properties)
    if (property.scope === className || visible.get(property.name)?.scope !== className)
      visible.set(property.name, property);
  for (const property of properties) {
    const { name, scope, value } = property;
    const isVisible = name !== CLASS_MEMBER && visible.get(name) === property;
    setMember(object, isVisible ? name : `${scope}::${name}`, value);
  }
}
