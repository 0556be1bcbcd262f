import {
  EVENT_OVERHEAD,
  invariant,
  markUndeliverable,
  NO_COLUMNS,
  type EventFault,
  type EventTexts,
  type KeyTypes,
  type OutboxEvent,
  type PayloadFormat,
} from '@strandline/core';
import {
  computeKey,
  fieldFault,
  fieldText,
  hasIdPath,
  joinKey,
  keyTypesOf,
  RowFields,
  type FieldValue,
} from '@strandline/source-kit';
import type { Charsets } from '../catalog/charsets.js';
import { foldKey } from '../catalog/key-collation.js';
import type { ColumnType, MappedTable } from '../catalog/table.js';
import type { MysqlOutbox } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { MysqlEvent, type TransactionContext } from '../position/event.js';
import { codecOf, isBinary, JSON_TEXT, keyType, type Codec } from './values.js';

/** A column that the mapping reads. */
export interface MappedColumn {
  /** As the table spells it. */
  readonly name: string;
  readonly index: number;
  readonly codec: Codec;
}

/** Gives the text of a column in one row; null for NULL. */
type Read<Row> = (column: MappedColumn, row: Row) => string | null;

/** A row from the log, by column index: an array from `PlainRows`, or an object from zongji. */
export type LogRow = Readonly<Record<number, unknown>>;

/** A row of a query: the cells of the columns that are mapped. */
type QueryRow = Pick<ReadonlyMap<number, Buffer | null>, 'get'>;

/** A mapped column is missing or has a type that cannot be read. The problem lacks its subject: a table or a row. */
type ColumnFault = EventFault<'MYSQL_COLUMN_MISSING' | 'MYSQL_DECODE'>;

const UNREADABLE_REMEDY = 'Map another column, or change the type of this one.';

/** Maps rows of one table layout to events. Only mapped columns are converted to text, unless the key is a function. */
export class RowMapper {
  readonly #outbox: MysqlOutbox;
  readonly #table: string;
  readonly #nullKey: 'reject' | 'unordered';
  readonly #id: MappedColumn | null;
  readonly #key: readonly (MappedColumn | null)[];
  readonly #keyTypes: KeyTypes;
  readonly #type: MappedColumn | null;
  readonly #payload: MappedColumn | null;
  readonly #headers: MappedColumn | null;
  readonly #extra: readonly MappedColumn[];
  readonly #all: readonly MappedColumn[];
  readonly #probe: MappedColumn | null;
  /** Reused for each event, whose constructor copies it. */
  readonly #texts: { -readonly [Name in keyof EventTexts]: EventTexts[Name] } = {
    id: '',
    type: null,
    payloadText: null,
    headersText: null,
    columns: NO_COLUMNS,
    bytes: 0,
    isValidJson: false,
    keyTypes: undefined,
  };
  readonly fields: RowFields;
  /** Every column that is read, by its index in the layout. */
  readonly mapped: ReadonlyMap<number, MappedColumn>;
  /** Indexes of the columns that a row image must have. */
  readonly needed: readonly number[];
  /** Unless it is null, all rows are undeliverable. */
  readonly columnFault: ColumnFault | null;

  /** @param indexed the column by which the visibility check finds a row whose id is a JSON path */
  constructor(
    outbox: MysqlOutbox,
    table: string,
    columns: readonly ColumnType[],
    nullKey: 'reject' | 'unordered',
    charsets: Charsets,
    indexed?: string,
  ) {
    this.#outbox = outbox;
    this.#table = table;
    this.#nullKey = nullKey;
    const mapped = new Map<number, MappedColumn>();
    const faults: ColumnFault[] = [];
    const find = (name: string): MappedColumn | null => {
      const column = mappedColumn(columns, name, charsets);
      if ('problem' in column) faults.push(column);
      else mapped.set(column.index, column);
      return 'problem' in column ? null : column;
    };
    const { key } = outbox;
    this.#id = find(outbox.id);
    this.#key = typeof key === 'function' ? [] : [key].flat().map(find);
    this.#type = outbox.type === undefined ? null : find(outbox.type);
    this.#payload = outbox.payload === undefined ? null : find(outbox.payload);
    this.#headers = outbox.headers === undefined ? null : find(outbox.headers);
    // Column names are case-insensitive, and events use the spelling of the options.
    this.#extra = outbox.columns.flatMap((name) => {
      const column = find(name);
      return column === null ? [] : { ...column, name };
    });
    // A missing column may have been renamed, so the dead letter keeps them all.
    const wantsAll = typeof key === 'function' || faults.length > 0;
    this.#all = wantsAll ? columns.flatMap(({ name }) => find(name) ?? []) : [];
    const isProbed = hasIdPath(outbox) && columns.some(({ name }) => name === indexed);
    this.#probe = isProbed && indexed !== undefined ? find(indexed) : null;
    this.fields = new RowFields(outbox, (name) =>
      payloadFormat(columns[find(name)?.index ?? -1]?.type ?? ''),
    );
    this.#keyTypes = keyTypesOf(outbox, (name) => keyType(columns[find(name)?.index ?? -1]?.type ?? ''));
    this.mapped = mapped;
    this.needed = [...mapped.keys()];
    this.columnFault = faults[0] ?? null;
  }

  /** Throws if the id column is missing or cannot be read. */
  get id(): MappedColumn {
    if (this.#id !== null) return this.#id;
    invariant(this.columnFault !== null, 'a column is either mapped or has a fault');
    throw tableError(this.#table, this.columnFault);
  }

  /** The event of a row from the log. */
  toEvent(row: LogRow, context: TransactionContext, ordinal: number): MysqlEvent {
    return this.#event(fromLog, row, context, ordinal);
  }

  fromQuery(row: QueryRow, context: TransactionContext, ordinal: number): MysqlEvent {
    return this.#event(fromQuery, row, context, ordinal);
  }

  /** Maps the columns of an undeliverable event. Null if one that is read is not among them. */
  fromTexts(texts: OutboxEvent['columns'], context: TransactionContext, ordinal: number): MysqlEvent | null {
    if ([...this.mapped.values()].some(({ name }) => !Object.hasOwn(texts, name))) return null;
    return this.#read(
      ({ index }, row) => row[this.mapped.get(index)?.name ?? ''] ?? null,
      texts,
      context,
      ordinal,
    );
  }

  #event<Row>(read: Read<Row>, row: Row, context: TransactionContext, ordinal: number): MysqlEvent {
    try {
      return this.#read(read, row, context, ordinal);
    } catch (error) {
      if (!(error instanceof UnreadableColumn)) throw error;
      // Hexadecimal digits must not pass for an id, a key or a type, which a correction of the row has to keep.
      const names = [this.#id, this.#type, ...this.#key].map((column) => column?.name);
      const event = this.#read(orRaw(read, names), row, context, ordinal);
      // Under their own names, `fromTexts` would take hexadecimal digits for the text.
      const columns = Object.fromEntries(
        Object.entries(record([...this.mapped.values()], orRaw(read, []), row)).map(([name, text]) => [
          `${name} (raw)`,
          text,
        ]),
      );
      return markUndeliverable(Object.assign(event, { columns }), MysqlSourceError, {
        code: 'MYSQL_DECODE',
        problem:
          `Cannot read the column ${error.column} of ${this.#table} in the ` +
          `row ${event.id} at ${event.position}: ${messageOf(error.cause)}.`,
        remedy: UNREADABLE_REMEDY,
        cause: error.cause,
      });
    }
  }

  #read<Row>(read: Read<Row>, row: Row, context: TransactionContext, ordinal: number): MysqlEvent {
    const { fields, columnFault } = this;
    const idCell = this.#id && read(this.#id, row);
    const rowId = fields.id(idCell);
    const rowKey = this.#keyOf(read, row);
    const rowType = this.#type === null ? null : fields.type(read(this.#type, row));
    const payload = this.#payload === null ? null : fields.payload(read(this.#payload, row));
    const headers = this.#headers === null ? null : fields.headers(read(this.#headers, row));
    const contentFault = fieldFault(rowType) ?? fieldFault(payload) ?? fieldFault(headers);
    const fault = fields.fault(rowId, rowKey, this.#nullKey, contentFault);
    const id = fields.eventId(rowId) ?? context.position(ordinal);
    const key = fieldText(rowKey);
    const type = fieldText(rowType);
    const payloadText = fieldText(payload);
    const headersText = fieldText(headers);
    // The dead letter of an undeliverable row keeps every column that was read.
    const kept =
      fault === null && columnFault === null ? this.#extra : [...this.mapped.values(), ...this.#extra];
    const columns = kept.length === 0 ? NO_COLUMNS : record(kept, read, row);
    const bytes =
      EVENT_OVERHEAD +
      id.length +
      (key?.length ?? 0) +
      (payloadText?.length ?? 0) +
      (headersText?.length ?? 0);
    const texts = this.#texts;
    texts.id = id;
    texts.type = type;
    texts.payloadText = payloadText;
    texts.headersText = headersText;
    texts.columns = columns;
    texts.bytes = bytes;
    texts.isValidJson = read === fromLog && this.#hasBinaryJson(row as LogRow);
    texts.keyTypes = read === fromLog ? this.#keyTypes : undefined;
    const event = new MysqlEvent(
      texts,
      key,
      this.#table,
      fields.payloadFormat(payloadText),
      context,
      ordinal,
      this.#probe === null ? idCell : read(this.#probe, row),
    );
    texts.payloadText = null;
    if (columnFault !== null) {
      const problem = `The row ${event.id} of ${this.#table} at ${event.position} ${columnFault.problem}`;
      return markUndeliverable(event, MysqlSourceError, { ...columnFault, problem });
    }
    if (fault === null) return event;
    return markUndeliverable(event, MysqlSourceError, {
      ...fault,
      code: fault.isNullKey === true ? 'MYSQL_NULL_KEY' : 'MYSQL_ROW',
      problem: fault.describe(event.id, this.#table, event.position),
    });
  }

  /** The text of MySQL's binary JSON is always valid. MariaDB stores JSON as text, and its check can be turned off. */
  #hasBinaryJson(row: LogRow): boolean {
    const column = this.#payload;
    return this.fields.isJsonColumn && column?.codec === JSON_TEXT && Buffer.isBuffer(row[column.index]);
  }

  #keyOf<Row>(read: Read<Row>, row: Row): FieldValue {
    const { key } = this.#outbox;
    if (typeof key === 'function') return this.#folded(computeKey(key, record(this.#all, read, row)));
    if (typeof key === 'string') return this.#keyField(read, row, 0);
    return joinKey(this.#key.map((_, index) => this.#keyField(read, row, index)));
  }

  #keyField<Row>(read: Read<Row>, row: Row, index: number): FieldValue {
    const column = this.#key[index] ?? null;
    return column === null ? null : this.#folded(this.fields.key[index]?.(read(column, row)) ?? null);
  }

  #folded<Key>(key: Key): Key | string {
    return this.#outbox.foldKeys === true && typeof key === 'string' ? foldKey(key) : key;
  }
}

/**
 * Throws if the table's definition lacks a mapped column, or has one that cannot be decoded. Each of its rows would be
 * undeliverable.
 */
export function checkColumns({ table, outbox }: MappedTable, nullKey: 'reject' | 'unordered'): void {
  const { columnFault } = new RowMapper(outbox, table.label, table.columns, nullKey, table.charsets);
  if (columnFault !== null) throw tableError(table.label, columnFault);
}

/** A value that cannot be converted to text. The caller adds the position, which is costly to format. */
class UnreadableColumn extends Error {
  constructor(
    readonly column: string,
    readonly value: unknown,
    cause: unknown,
  ) {
    super('unreadable', { cause });
  }
}

function fromLog({ name, index, codec }: MappedColumn, row: LogRow): string | null {
  const value = row[index];
  if (value === null) return null;
  try {
    return codec.fromLog(value);
  } catch (cause) {
    throw new UnreadableColumn(name, value, cause);
  }
}

function fromQuery({ name, index, codec }: MappedColumn, row: QueryRow): string | null {
  const bytes = row.get(index) ?? null;
  if (bytes === null) return null;
  try {
    return codec.fromQuery(bytes);
  } catch (cause) {
    throw new UnreadableColumn(name, bytes, cause);
  }
}

/** The text of a queried id. One that cannot be decoded counts as missing, as it does in the row's event. */
export function textOrNull({ codec }: Pick<MappedColumn, 'codec'>, bytes: Buffer): string | null {
  try {
    return codec.fromQuery(bytes);
  } catch {
    return null;
  }
}

/** Reads an undecodable value as its bytes in hexadecimal, for the row's dead letter, or in some columns as NULL. */
function orRaw<Row>(read: Read<Row>, nullIn: readonly (string | undefined)[]): Read<Row> {
  return (column, row) => {
    try {
      return read(column, row);
    } catch (error) {
      if (!(error instanceof UnreadableColumn)) throw error;
      if (nullIn.includes(column.name)) return null;
      return Buffer.isBuffer(error.value) ? `0x${error.value.toString('hex')}` : String(error.value);
    }
  };
}

function record<Row>(
  columns: readonly MappedColumn[],
  read: Read<Row>,
  row: Row,
): Record<string, string | null> {
  return Object.fromEntries(columns.map((column) => [column.name, read(column, row)]));
}

function mappedColumn(
  columns: readonly ColumnType[],
  name: string,
  charsets: Charsets,
): MappedColumn | ColumnFault {
  const index = columns.findIndex((column) => column.name.toLowerCase() === name.toLowerCase());
  const column = columns[index];
  if (column === undefined) {
    return {
      code: 'MYSQL_COLUMN_MISSING',
      problem: `has no column ${JSON.stringify(name)}; its columns are ${columns.map((other) => other.name).join(', ')}.`,
      remedy: 'Correct the name in outbox: { … }, or add the column.',
    };
  }
  try {
    return { name: column.name, index, codec: codecOf(column, charsets) };
  } catch (cause) {
    if (cause instanceof MysqlSourceError) throw cause;
    const problem = `has the column ${column.name}, which cannot be read: ${messageOf(cause)}.`;
    return { code: 'MYSQL_DECODE', problem, remedy: UNREADABLE_REMEDY, cause };
  }
}

function tableError(table: string, { code, problem, remedy, cause }: ColumnFault): Error {
  return new MysqlSourceError(code, `The table ${table} ${problem}`, remedy, { cause });
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

function payloadFormat(type: string): PayloadFormat {
  if (type === 'json') return 'json';
  return isBinary(type) ? 'bytes' : 'text';
}
