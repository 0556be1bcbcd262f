import { isUtf8 } from 'node:buffer';
import type { JsonPath } from '@strandline/core';
import { isDocument, TOO_LARGE, Unreadable, type Document } from './document-value.js';
import { parseJson } from './json-reader.js';
import { writeJson } from './json-writer.js';
import { isPhpSerialized, parsePhpSerialized } from './php-serialized.js';
import { isYaml, parseRubyYaml } from './ruby-yaml.js';

/** The content is in none of the formats. Unlike other problems, this is normal for a string inside a document. */
export class NoDocument extends Unreadable {
  constructor(problem: string) {
    super(problem, 'Correct the mapping, or the application that wrote the row.');
  }
}

/** Layers of strings and base64 around one document. */
const MAX_WRAPPINGS = 100;
/** The characters that a document may have with its aliases expanded: this many, and this multiple of its stored length. */
const EXPANSION = { base: 16 * 1024 * 1024, factor: 6 };

const NOT_JSON = new NoDocument('does not hold a JSON object or array');
const MALFORMED_YAML = new NoDocument('holds malformed YAML');
const MALFORMED_PHP = new NoDocument('holds a malformed serialized PHP value');

/** A value in a column's document. No method throws. */
export class DocumentCursor {
  /** Undefined if a path is missing, and `Unreadable` if the value cannot be read. */
  readonly value: unknown;
  readonly #columnLength: number;

  private constructor(value: unknown, columnLength: number) {
    this.value = value;
    this.#columnLength = columnLength;
  }

  /**
   * Reads the object or array in a text or in bytes: JSON, PHP's `serialize` or YAML that starts with `---`. It may be
   * wrapped in strings of those formats and in base64.
   */
  static open(content: string | Buffer): DocumentCursor {
    return new DocumentCursor(content, content.length).#unwrapped();
  }

  /** Reads JSON of any type, and removes no wrapping. */
  static ofJson(text: string): DocumentCursor {
    const value = attempt(() => parseJson(text), NOT_JSON);
    return new DocumentCursor(value, text.length);
  }

  /** Follows a path. A string on the way is opened as a document. */
  at(path: JsonPath): DocumentCursor {
    return path.reduce<DocumentCursor>((cursor, step) => cursor.opened().#member(step), this);
  }

  /** The document in a string, if it holds one. Any other value stays as it is. */
  opened(): DocumentCursor {
    if (typeof this.value !== 'string') return this;
    const inner = this.#unwrapped();
    return inner.value instanceof NoDocument ? this : inner;
  }

  json(): string | Unreadable {
    return attempt(
      () => writeJson(this.value, EXPANSION.base + EXPANSION.factor * this.#columnLength),
      TOO_LARGE,
    );
  }

  #member(step: string | number): DocumentCursor {
    const { value } = this;
    if (value instanceof Unreadable) return this;
    const exists =
      isDocument(value) && Object.hasOwn(value, step) && !(Array.isArray(value) && step === 'length');
    const member = exists ? (value as Record<string | number, unknown>)[step] : undefined;
    return new DocumentCursor(member, this.#columnLength);
  }

  #unwrapped(): DocumentCursor {
    let { value } = this;
    for (let layers = 0; typeof value === 'string' || Buffer.isBuffer(value); layers += 1) {
      const content = value;
      value = layers > MAX_WRAPPINGS ? TOO_LARGE : attempt(() => decode(content), NOT_JSON);
    }
    const result = isDocument(value) || value instanceof Unreadable ? value : NOT_JSON;
    return new DocumentCursor(result, this.#columnLength);
  }
}

/** The object or array in a text or in bytes; null if there is none, or if it is beyond the limits. */
export function openDocument(content: string | Buffer): Document | null {
  const { value } = DocumentCursor.open(content);
  return isDocument(value) ? value : null;
}

/** Whether the text is a JSON object or array as it stands. The native parser is not recursive, so any depth is fine. */
export function isJsonDocument(text: string): boolean {
  return /^[ \t\r\n]*[{[]/.test(text) && isDocument(attempt(() => JSON.parse(text) as unknown, NOT_JSON));
}

/** Decodes bytes as UTF-8 without a byte order mark. Null if they are not UTF-8. */
export function utf8Text(bytes: Buffer): string | null {
  return isUtf8(bytes) ? bytes.toString().replace(/^\uFEFF/, '') : null;
}

/** Removes one layer of encoding. */
function decode(content: string | Buffer): unknown {
  if (typeof content !== 'string' && isPhpSerialized(content.toString('latin1', 0, 16)))
    return attempt(() => parsePhpSerialized(content), MALFORMED_PHP);
  const text = (typeof content === 'string' ? content : textIn(content)).trimStart();
  if (/^[{["]/.test(text)) return parseJson(text);
  if (isPhpSerialized(text)) return attempt(() => parsePhpSerialized(Buffer.from(text)), MALFORMED_PHP);
  if (isYaml(text)) return attempt(() => parseRubyYaml(text), MALFORMED_YAML);
  return isBase64(text.trimEnd()) ? Buffer.from(text, 'base64') : null;
}

/** Empty if the bytes hold no text. JSON contains no NUL, and binary headers such as Wolverine's end with one. */
function textIn(bytes: Buffer): string {
  const start = bytes.lastIndexOf(0) + 1;
  const text = utf8Text(bytes.subarray(start)) ?? '';
  return start === 0 || text.startsWith('{') ? text : '';
}

function isBase64(text: string): boolean {
  return text.length >= 3 && !/[^\w+/\r\n-]/.test(text.replace(/={1,2}$/, ''));
}

/** Parsers quote the text in their errors, so those are not passed on. */
function attempt<T>(read: () => T, otherwise: Unreadable): T | Unreadable {
  try {
    return read();
  } catch (error) {
    if (error instanceof Unreadable) return error;
    // The stack, a string, an array or a map has exceeded a limit of the engine.
    return (error as Error).name === 'RangeError' ? TOO_LARGE : otherwise;
  }
}
