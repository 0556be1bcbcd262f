import { logPosition } from '../position/position.js';
import type { ByteReader } from './byte-reader.js';
import {
  EVENT_OVERHEAD,
  markUndeliverable,
  NO_COLUMNS,
  type KeyTypes,
  type OutboxEvent,
  type PayloadFormat,
} from '@strandline/core';
import {
  computeKey,
  fieldFault,
  fieldText,
  joinKey,
  keyTypesOf,
  RowFields,
  type FieldValue,
  type OutboxTable,
} from '@strandline/source-kit';
import { PostgresSourceError } from '../config/errors.js';
import { PostgresEvent, type PositionOrLsn, type TransactionContext } from './event.js';
import type { Lsn } from '../position/lsn.js';
import type { RelationColumn } from './pgoutput.js';

/** The position and transaction of a row that was not read from a tuple. */
export interface RowOrigin {
  readonly position: string;
  readonly context: TransactionContext;
  readonly ordinal: number;
}

// pg_type oids of the built-in types that decide how a payload is decoded.
const JSON_OID = 114;
const JSONB_OID = 3802;
export const BYTEA_OID = 17;
export const OID_TYPE = 26;
const NUMERIC_OID = 1700;
/** Lower oids are the same on every server. */
const FIRST_USER_OID = 16_384;
const KEY_TYPES: Readonly<Record<number, string>> = {
  20: 'integer',
  21: 'integer',
  23: 'integer',
  25: 'text',
  1043: 'text',
  2950: 'uuid',
};

const NULL_CELL = 0x6e; // n
const TEXT_CELL = 0x74; // t

const COLUMN_REMEDY =
  'Correct the name in outbox: { … }, or add the column. A generated column must be stored, and needs Postgres 18 and a publication with publish_generated_columns = stored.';

/**
 * Maps rows of one table layout to events. One is created for each Relation message, so columns are found by name again
 * after DDL has added, dropped or moved one.
 *
 * It decodes only the mapped columns, unless the key is a function of the whole row.
 */
export class RowMapper {
  readonly #outbox: OutboxTable;
  readonly #table: string;
  readonly #nullKey: 'reject' | 'unordered';
  readonly #columns: readonly RelationColumn[];
  readonly #wanted: readonly boolean[];
  readonly #cells: (string | null)[];
  readonly #id: number;
  readonly #key: readonly number[];
  readonly #keyTypes: KeyTypes | undefined;
  readonly #type: number;
  readonly #payload: number;
  readonly #headers: number;
  readonly #extra: readonly number[];
  readonly fields: RowFields;
  /** The end of a sentence that names a missing mapped column. All rows are undeliverable unless it is null. */
  readonly missingColumn: string | null;

  constructor(
    outbox: OutboxTable,
    table: string,
    columns: readonly RelationColumn[],
    nullKey: 'reject' | 'unordered',
  ) {
    this.#outbox = outbox;
    this.#table = table;
    this.#nullKey = nullKey;
    this.#columns = columns;
    const names = columns.map(({ name }) => name);
    const missing: string[] = [];
    const indexOf = (name: string): number => {
      if (!names.includes(name)) missing.push(name);
      return names.indexOf(name);
    };
    const { key } = outbox;
    this.#id = indexOf(outbox.id);
    this.#key = typeof key === 'function' ? [] : [key].flat().map(indexOf);
    const isLogged = columns[0]?.modifier !== undefined;
    this.#keyTypes = isLogged
      ? keyTypesOf(outbox, (name) => keyType(columns[names.indexOf(name)]))
      : undefined;
    this.#type = outbox.type === undefined ? -1 : indexOf(outbox.type);
    this.#payload = outbox.payload === undefined ? -1 : indexOf(outbox.payload);
    this.#headers = outbox.headers === undefined ? -1 : indexOf(outbox.headers);
    this.#extra = outbox.columns.map(indexOf);
    this.missingColumn =
      missing.length === 0
        ? null
        : `has no published column ${JSON.stringify(missing[0])}; its columns are ${names.join(', ')}.`;
    const mapped = new Set([
      this.#id,
      ...this.#key,
      this.#type,
      this.#payload,
      this.#headers,
      ...this.#extra,
    ]);
    // A missing column may have been renamed, so the dead letter keeps them all.
    const wantsAll = typeof key === 'function' || missing.length > 0;
    this.#wanted = columns.map((_, index) => wantsAll || mapped.has(index));
    this.#cells = columns.map(() => null);
    this.fields = new RowFields(outbox, (name) => payloadFormat(columns[indexOf(name)]?.typeOid));
  }

  /** Reads the tuple of an Insert message. Throws `PG_ROW` if it is malformed; a row without id or key is undeliverable. */
  fromTuple(tuple: ByteReader, context: TransactionContext, commitLsn: Lsn, ordinal: number): PostgresEvent {
    const count = tuple.uint16();
    if (count !== this.#columns.length) {
      throw this.#rowError(
        logPosition(commitLsn, ordinal),
        `has ${String(count)} columns where its relation has ${String(this.#columns.length)}`,
      );
    }
    let bytes = EVENT_OVERHEAD;
    for (let index = 0; index < count; index += 1) {
      const kind = tuple.uint8();
      if (kind === TEXT_CELL) {
        const length = tuple.uint32();
        if (this.#wanted[index] === true) {
          // Consecutive events often have the same type, so its text is reused.
          this.#cells[index] =
            index === this.#type
              ? tuple.repeatedText(length, this.#cells[index] ?? null)
              : tuple.text(length);
          bytes += length;
        } else {
          tuple.skip(length);
        }
      } else if (kind === NULL_CELL) {
        this.#cells[index] = null;
      } else {
        // An insert carries every value as text; 'u' (unchanged TOAST) belongs to updates, 'b' to binary mode.
        throw this.#rowError(
          logPosition(commitLsn, ordinal),
          `has a value of kind ${JSON.stringify(String.fromCharCode(kind))}`,
        );
      }
    }
    tuple.end();
    return this.#event(this.#cells, bytes, commitLsn, context, ordinal, this.fields.isJsonColumn);
  }

  /** Maps a row that was read by a query. The values are in the server's text format. */
  fromValues(values: readonly (string | null)[], origin: RowOrigin): PostgresEvent {
    const bytes = values.reduce((sum, value) => sum + (value?.length ?? 0), EVENT_OVERHEAD);
    return this.#event(values, bytes, origin.position, origin.context, origin.ordinal, false);
  }

  /** The values for `fromValues` from the columns of an undeliverable event. Null if one that is read is not among them. */
  valuesOf(texts: OutboxEvent['columns']): (string | null)[] | null {
    const lacksOne = this.#columns.some(
      ({ name }, index) => this.#wanted[index] === true && !Object.hasOwn(texts, name),
    );
    return lacksOne
      ? null
      : this.#columns.map(({ name }) => (Object.hasOwn(texts, name) ? texts[name] : null) ?? null);
  }

  #event(
    cells: readonly (string | null)[],
    bytes: number,
    positionOrLsn: PositionOrLsn,
    context: TransactionContext,
    ordinal: number,
    isValidJson: boolean,
  ): PostgresEvent {
    const { fields, missingColumn } = this;
    const id = fields.id(cells[this.#id] ?? null);
    const key = this.#keyOf(cells);
    const type = fields.type(cells[this.#type] ?? null);
    const payload = fields.payload(cells[this.#payload] ?? null);
    const headers = fields.headers(cells[this.#headers] ?? null);
    const contentFault = fieldFault(type) ?? fieldFault(payload) ?? fieldFault(headers);
    const fault = fields.fault(id, key, this.#nullKey, contentFault);
    // The dead letter of an undeliverable row keeps every column that was read.
    const kept =
      fault === null && missingColumn === null
        ? this.#extra
        : [...this.#wanted.keys()].filter((index) => this.#wanted[index] === true);
    const event = new PostgresEvent(
      {
        id: fields.eventId(id) ?? positionOf(positionOrLsn, ordinal),
        type: fieldText(type),
        payloadText: fieldText(payload),
        headersText: fieldText(headers),
        columns: kept.length === 0 ? NO_COLUMNS : this.#record(cells, kept),
        // Aliases can make a field at a path much longer than its column.
        bytes: Math.max(
          bytes,
          EVENT_OVERHEAD + (fieldText(payload)?.length ?? 0) + (fieldText(headers)?.length ?? 0),
        ),
        isValidJson,
        keyTypes: this.#keyTypes,
      },
      typeof key === 'string' ? key : `unordered:${positionOf(positionOrLsn, ordinal)}`,
      positionOrLsn,
      this.#table,
      fields.payloadFormat(fieldText(payload)),
      context,
      ordinal,
    );
    if (missingColumn !== null) {
      return markUndeliverable(event, PostgresSourceError, {
        code: 'PG_COLUMN_MISSING',
        problem: `The row ${event.id} of ${this.#table} at ${event.position} ${missingColumn}`,
        remedy: COLUMN_REMEDY,
      });
    }
    if (fault === null) return event;
    return markUndeliverable(event, PostgresSourceError, {
      ...fault,
      code: fault.isNullKey === true ? 'PG_NULL_KEY' : 'PG_ROW',
      problem: fault.describe(event.id, this.#table, event.position),
    });
  }

  #keyOf(cells: readonly (string | null)[]): FieldValue {
    const { key } = this.#outbox;
    if (typeof key === 'function') return computeKey(key, this.#record(cells, [...this.#columns.keys()]));
    if (typeof key === 'string') return this.#keyPart(cells, 0);
    return joinKey(this.#key.map((_, part) => this.#keyPart(cells, part)));
  }

  #keyPart(cells: readonly (string | null)[], part: number): FieldValue {
    return this.fields.key[part]?.(cells[this.#key[part] ?? -1] ?? null) ?? null;
  }

  /** `fromEntries` defines a property of any name, whereas `record['__proto__'] = …` would not. */
  #record(cells: readonly (string | null)[], indexes: readonly number[]): Record<string, string | null> {
    return Object.fromEntries(
      indexes.map((index) => [this.#columns[index]?.name ?? '', cells[index] ?? null]),
    );
  }

  #rowError(position: string, problem: string): PostgresSourceError {
    return new PostgresSourceError(
      'PG_ROW',
      `A row of ${this.#table} at ${position} ${problem}.`,
      'No later event was delivered. Correct the outbox mapping, or the row.',
      { position },
    );
  }
}

function positionOf(positionOrLsn: PositionOrLsn, ordinal: number): string {
  return typeof positionOrLsn === 'bigint' ? logPosition(positionOrLsn, ordinal) : positionOrLsn;
}

/** Throws `PG_COLUMN_MISSING` if the table lacks a mapped column, which would make each of its rows undeliverable. */
export function checkColumns(outbox: OutboxTable, table: string, columns: readonly RelationColumn[]): void {
  const { missingColumn } = new RowMapper(outbox, table, columns, 'reject');
  if (missingColumn !== null)
    throw new PostgresSourceError('PG_COLUMN_MISSING', `The table ${table} ${missingColumn}`, COLUMN_REMEDY);
}

/** Replaces the oid of a domain over a JSON, binary or oid type, given the name of its base type in pg_catalog. */
export const BASE_TYPES: ReadonlyMap<string, number> = new Map([
  ['json', JSON_OID],
  ['jsonb', JSONB_OID],
  ['bytea', BYTEA_OID],
  ['oid', OID_TYPE],
]);

/** As in `KeyTypes`. */
function keyType(column: RelationColumn | undefined): string | undefined {
  if (column === undefined) return undefined;
  const { typeOid, modifier = -1 } = column;
  if (typeOid >= FIRST_USER_OID) return 'user-defined';
  if (typeOid !== NUMERIC_OID || modifier < 0)
    return KEY_TYPES[typeOid] ?? `${String(typeOid)}(${String(modifier)})`;
  const scale = (modifier - 4) & 0x7ff;
  return scale === 0 ? 'integer' : `decimal(${String(scale)})`;
}

function payloadFormat(typeOid: number | undefined): PayloadFormat {
  if (typeOid === JSON_OID || typeOid === JSONB_OID) return 'json';
  return typeOid === BYTEA_OID ? 'bytes' : 'text';
}
