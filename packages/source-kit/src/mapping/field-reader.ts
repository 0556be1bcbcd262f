import { isDocument, scalarText, Unreadable } from './document-value.js';
import { DocumentCursor, isJsonDocument, NoDocument, utf8Text } from './document.js';
import { JsonNumber } from './json-reader.js';
import type { JsonPath } from '@strandline/core';
import { describeField, type Field } from '../options/outbox-field.js';
import type { RowFault } from './row-fault.js';

/** Null if the column is NULL or the path is missing. */
export type FieldValue = string | null | RowFault;

/** Extracts a field from the server's text of its column. */
export type FieldReader = (cell: string | null) => FieldValue;

/** Reads fields from one column, and parses a row's document only once for all of them. */
export class ColumnReader {
  readonly #isBinary: boolean;
  #cell: string | null = null;
  #document: DocumentCursor | null = null;

  constructor(isBinary: boolean) {
    this.#isBinary = isBinary;
  }

  /** For a key, an id or a type. */
  scalar(field: Field, role: 'id' | 'key' | 'type'): FieldReader {
    const { path, as } = field;
    if (path === undefined) {
      if (as === 'text') return this.#decoded(() => true);
      return as === 'uuid' && this.#isBinary ? uuidText : unchanged;
    }
    return (cell) => {
      if (cell === null) return null;
      const { value } = this.#open(cell).at(path);
      if (value instanceof Unreadable) return unreadable(field, role, value);
      if (isDocument(value)) return fault(field, role, 'is an object or an array');
      // The server finds an id by its text, so 1.0 must not become 1.
      return detached(value instanceof JsonNumber && role !== 'id' ? value.keyText : scalarText(value));
    };
  }

  /** For headers and JSON payloads. Bytes that are not UTF-8 stay in hexadecimal, and fail when they are parsed. */
  json(field: Field, role: 'payload' | 'headers'): FieldReader {
    const { path } = field;
    if (path === undefined) return this.#decoded(() => true);
    return this.#part(field, role, path, (part) => part.opened().json());
  }

  /** For a payload that is JSON in some rows. Other bytes stay in hexadecimal. */
  auto(): FieldReader {
    return this.#decoded(isJsonDocument);
  }

  /** For a payload that is delivered as text or bytes. */
  raw(field: Field): FieldReader {
    if (field.path === undefined) return unchanged;
    return this.#part(field, 'payload', field.path, (part) => scalarText(part.value) ?? part.json());
  }

  #decoded(accept: (text: string) => boolean): FieldReader {
    if (!this.#isBinary) return unchanged;
    return (cell) => {
      const text = cell === null ? null : utf8Text(bytesOf(cell));
      return text !== null && accept(text) ? text : cell;
    };
  }

  #part(
    field: Field,
    role: string,
    path: JsonPath,
    format: (part: DocumentCursor) => string | Unreadable,
  ): FieldReader {
    return (cell) => {
      if (cell === null) return null;
      const part = this.#open(cell).at(path);
      // Delivering null for a missing payload would silently drop the row's content.
      if (part.value === undefined) return role === 'payload' ? fault(field, role, 'is missing') : null;
      const text = part.value === null ? null : format(part);
      return text instanceof Unreadable ? unreadable(field, role, text) : text;
    };
  }

  #open(cell: string): DocumentCursor {
    if (this.#document === null || cell !== this.#cell) {
      this.#cell = cell;
      this.#document = open(this.#isBinary ? bytesOf(cell) : cell);
    }
    return this.#document;
  }
}

/** An empty value and JSON's null lack every path, as NULL does. */
function open(content: string | Buffer): DocumentCursor {
  const isEmpty = content.length <= 4 && ['', 'null'].includes(content.toString());
  return DocumentCursor.open(isEmpty ? '{}' : content);
}

/** V8 keeps a whole string alive for a slice of it, and a key can outlive its event. The concatenation forces a copy. */
function detached(text: string | null): string | null {
  return text === null ? null : ` ${text}`.slice(1);
}

function unchanged(cell: string | null): string | null {
  return cell;
}

/** Skips the two-character prefix of hexadecimal text, which is `\x` on Postgres and `0x` on MySQL. */
function bytesOf(cell: string): Buffer {
  return Buffer.from(cell.slice(2), 'hex');
}

/** A value of another length stays in hexadecimal. */
function uuidText(cell: string | null): string | null {
  return cell?.replace(/^..(\w{8})(\w{4})(\w{4})(\w{4})(\w{12})$/, '$1-$2-$3-$4-$5') ?? null;
}

/** The hexadecimal digits of a UUID; null for any other text. */
export function uuidDigits(text: string): string | null {
  return /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/.test(text) ? text.replaceAll('-', '') : null;
}

function unreadable(field: Field, role: string, cause: Unreadable): RowFault {
  const problem = fault(field, role, `cannot be read because ${field.column} ${cause.message}`);
  return cause instanceof NoDocument ? problem : { ...problem, remedy: cause.remedy };
}

function fault(field: Field, role: string, problem: string): RowFault {
  const reason = `the ${role} ${describeField(field)} ${problem}`;
  return {
    describe: (id, table, position) => `In the row ${id} of ${table} at ${position}, ${reason}.`,
    reason,
    remedy: `Correct the path in outbox.${role}, or the application that wrote the row.`,
  };
}
