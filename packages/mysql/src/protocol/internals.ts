/**
 * Everything that this package uses of zongji and mysql2 beyond their documented interfaces. zongji is pinned, but it
 * accepts any newer mysql2 for its own connections. So each dump first checks the objects that zongji has really made.
 */
import type { Socket } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import type ZongJi from '@vlasky/zongji';
import type { MysqlClient } from '@strandline/sql';
import type { Connection, ConnectionOptions } from 'mysql2';
import { MysqlSourceError } from '../config/errors.js';
import { HEADER, HEADER_LENGTH, type RowsEvent, type TableMapEvent } from './binlog-events.js';

/** mysql2's packet. In a dump, `buffer` from `offset` to `end` holds a marker byte and one event. */
export interface RawPacket {
  sequenceId: number;
  numPackets: number;
  buffer: Buffer;
  start: number;
  offset: number;
  end: number;
  clone(): RawPacket;
}

/** The mysql2 connection on which zongji receives the dump. */
export interface RawConnection extends Pick<Connection, 'query' | 'on' | 'pause' | 'resume'> {
  sequenceId: number;
  /** Use `isPaused` and `clearPaused`. */
  _paused: boolean;
  handlePacket(packet?: RawPacket): void;
}

export interface RawZongji {
  readonly connection: RawConnection;
  readonly useChecksum: boolean;
  /** See `withLoggedColumns`. */
  isMariaDb: boolean;
  /** By table id. zongji decodes rows by these entries, and drops the rows of a table that has none. */
  readonly tableMap: Record<number, unknown>;
  _executedGtids: unknown;
  _seedGtidsFromStream: boolean;
  /** The dump command. Only `checkDecoder` uses it. */
  readonly BinlogClass: new (listener: (error: unknown, event: unknown) => void) => {
    binlogData(packet: RawPacket, connection: null): void;
  };
}

/** An entry of `RawZongji.tableMap`. `tune` changes it to control how values are decoded. */
export interface DecodedTable {
  readonly columns: DecodedColumn[];
  readonly columnSchemas: DecodedSchema[];
}

export interface DecodedColumn {
  name: string;
  charset: string | null;
  type: number;
  readonly metadata?: ColumnMetadata;
  /** Our own field, set by `tune`: the column is not mapped, so its value may be left out of a row. */
  isUnused?: boolean;
  /** Likewise: its bytes are UTF-8, and its codec also takes them as text. */
  isUtf8?: boolean;
}

export interface DecodedSchema {
  readonly COLUMN_NAME: string;
  COLUMN_TYPE: string;
  CHARACTER_SET_NAME: string | null;
  ENUM_VALUES?: readonly string[];
  SET_VALUES?: readonly string[];
}

/** `type` distinguishes ENUM and SET from CHAR, which share a type code. zongji later moves it to `LoggedLayout.types`. */
export type ColumnMetadata = Partial<
  Readonly<Record<'type' | 'max_length' | 'length_size' | 'size' | 'precision' | 'decimals' | 'bits', number>>
>;

interface RawTableMap {
  readonly tableId: number;
  readonly tableMap: Readonly<Record<number, DecodedTable | undefined>>;
  readonly columnTypes: readonly number[];
  readonly columnsMetadata: readonly (ColumnMetadata | undefined)[];
  readonly signedness?: readonly (boolean | undefined)[];
  readonly _columnCharsetIds?: readonly (number | undefined)[];
  readonly _enumSetValues?: readonly (readonly Buffer[] | undefined)[];
  buildColumnSchemas(): DecodedSchema[];
  updateColumnInfo(): void;
}

/** A table map as zongji has parsed it. Each list is indexed by column. */
export interface LoggedLayout extends DecodedTable {
  readonly types: RawTableMap['columnTypes'];
  readonly metadata: RawTableMap['columnsMetadata'];
  readonly unsigned: readonly (boolean | undefined)[];
  readonly collationIds: readonly (number | undefined)[];
  /** The labels of ENUM and SET columns, in the column's charset. */
  readonly labels: readonly (readonly Buffer[] | undefined)[];
}

export function layoutOf(event: TableMapEvent): LoggedLayout {
  const map = event as unknown as RawTableMap;
  const table = map.tableMap[map.tableId];
  return {
    columns: table?.columns ?? [],
    columnSchemas: table?.columnSchemas ?? [],
    types: map.columnTypes,
    metadata: map.columnsMetadata,
    unsigned: map.signedness ?? [],
    collationIds: map._columnCharsetIds ?? [],
    labels: map._enumSetValues ?? [],
  };
}

/** Makes zongji drop the rows that follow a table map. */
export function ignoreRows(event: TableMapEvent): void {
  Reflect.deleteProperty((event as unknown as RawTableMap).tableMap, event.tableId);
}

/**
 * Runs the decoding of a table map. For a MariaDB table with an old temporal type, zongji would ignore the columns in the
 * map and query the current ones.
 */
export function withLoggedColumns(zongji: RawZongji, decode: () => void): void {
  const { isMariaDb } = zongji;
  zongji.isMariaDb = false;
  try {
    decode();
  } finally {
    zongji.isMariaDb = isMariaDb;
  }
}

export function isPaused(connection: RawConnection): boolean {
  return connection._paused;
}

/** Lets `handlePacket` accept packets again. Unlike `resume`, it does not deliver those that are queued. */
export function clearPaused(connection: RawConnection): void {
  connection._paused = false;
}

/** We track GTIDs ourselves, so zongji's work on each transaction would be wasted. */
export function stopGtidTracking(zongji: RawZongji): void {
  zongji._executedGtids = null;
  zongji._seedGtidsFromStream = false;
}

/**
 * The argument of zongji's constructor with which it logs in once, for the dump, and sends its few queries to our session. It
 * recognizes a connection by the name of its class, which a bundler can change.
 */
export function controlOf({ driverConnection: session, loginOptions }: MysqlClient): ConnectionOptions {
  const [query, execute] = [session.query.bind(session), session.execute.bind(session)];
  return { constructor: { name: 'Connection' }, config: loginOptions, query, execute } as ConnectionOptions;
}

interface ZongjiConnections {
  readonly connection: (Connection & { readonly stream: Socket }) | null;
  readonly ctrlConnection: Pick<Connection, 'query'> | null;
}

/** The connection for the dump, which zongji's `start` opens before it returns. */
export function dumpConnectionOf(zongji: ZongJi): Connection {
  const { connection } = zongji as unknown as ZongjiConnections;
  if (!connection) throw libraryChanged("zongji's start opens no connection");
  return connection;
}

/**
 * Stops zongji, at any stage, without its KILL of the dump's connection. MySQL would close the descriptor while the dump's
 * thread may be about to write to it, and binlog data would reach whichever client connects next. After KILL QUERY the
 * thread closes the descriptor itself. The closed socket ends a dump that is blocked in a write.
 *
 * @param isOnServer whether the dump is known to be on the session's server, where alone its id is valid
 */
export function stopDump(zongji: ZongJi, isOnServer: boolean): void {
  const { connection, ctrlConnection } = zongji as unknown as ZongjiConnections;
  if (connection?.threadId) {
    if (isOnServer) ctrlConnection?.query(`kill query ${String(connection.threadId)}`, () => undefined);
    // zongji kills only a connection that has an id.
    connection.threadId = 0;
  }
  zongji.stop();
  // mysql2 only half-closes the socket, which a dump does not notice.
  connection?.stream.destroy();
}

export const PACKET_HEADER_LENGTH = 4;
/** The OK marker before each event. */
export const MARKER_LENGTH = 1;

/** A copy of a packet with other bytes: space for the packet header, the marker, and an event whose length is set here. */
export function withBytes(packet: RawPacket, bytes: Buffer): RawPacket {
  const header = PACKET_HEADER_LENGTH + MARKER_LENGTH;
  bytes.writeUInt32LE(bytes.length - header, header + HEADER.length);
  const copy = packet.clone();
  copy.buffer = bytes;
  copy.start = 0;
  copy.offset = PACKET_HEADER_LENGTH;
  copy.end = bytes.length;
  copy.numPackets = packet.numPackets;
  return copy;
}

/** Call it in zongji's `ready` event. Throws `MYSQL_LIBRARY` if zongji or its connection has changed shape. */
export function internalsOf(zongji: ZongJi): RawZongji {
  checkFields("zongji's", zongji, {
    connection: 'object',
    useChecksum: 'boolean',
    isMariaDb: 'boolean',
    tableMap: 'object',
    _seedGtidsFromStream: 'boolean',
    BinlogClass: 'function',
  });
  const raw = zongji as unknown as RawZongji;
  // Null unless the dump starts from a GTID set.
  if (typeof raw._executedGtids !== 'object')
    throw libraryChanged("zongji's _executedGtids is not an object");
  const { connection } = raw;
  checkFields("mysql2's connection", connection, {
    sequenceId: 'number',
    _paused: 'boolean',
    handlePacket: 'function',
    pause: 'function',
    resume: 'function',
  });
  connection.pause();
  const wasPaused = isPaused(connection);
  connection.resume();
  if (!wasPaused || isPaused(connection))
    throw libraryChanged("mysql2's connection _paused does not follow pause and resume");
  return raw;
}

/** Call it with a packet that precedes the dump. Throws `MYSQL_LIBRARY` if packets or decoded events have changed shape. */
export function checkPacket(zongji: RawZongji, packet: RawPacket): void {
  checkFields("mysql2's packet", packet, {
    sequenceId: 'number',
    numPackets: 'number',
    start: 'number',
    offset: 'number',
    end: 'number',
    clone: 'function',
  });
  if (!Buffer.isBuffer(packet.buffer)) throw libraryChanged("mysql2's packet buffer is not a Buffer");
  if (packet.offset !== packet.start + PACKET_HEADER_LENGTH)
    throw libraryChanged("mysql2's packet offset does not follow its header");
  try {
    checkDecoder(zongji, packet);
  } catch (cause) {
    if (cause instanceof MysqlSourceError) throw cause;
    throw libraryChanged(`zongji cannot decode a sample event (${String(cause)})`, cause);
  } finally {
    Reflect.deleteProperty(zongji.tableMap, SAMPLE.tableId);
  }
}

/**
 * A table map of `s.t (a int unsigned, b varchar(8), c enum('x'), d json, e set('y'))` in latin1 with full metadata, and an
 * insert into it. Each is an event type and a body.
 */
const SAMPLE = {
  tableId: 1,
  tableMap: [
    19,
    '010000000000 0000 017300 017400 05 030ffef5fe 07 0800f70104f801 00 010180 020108 040a01610162016301640165 0503010179 0603010178 0a0108',
  ],
  insert: [30, '010000000000 0000 0200 05 1f 00 07000000 0141 01 0100000042 01'],
} as const;

/** Many fields of an event are optional, so only a known event shows whether zongji still sets and obeys them. */
function checkDecoder(zongji: RawZongji, template: RawPacket): void {
  const decode = ([type, hex]: readonly [number, string]): unknown => {
    const head = Buffer.alloc(PACKET_HEADER_LENGTH + MARKER_LENGTH + HEADER_LENGTH);
    head[PACKET_HEADER_LENGTH + MARKER_LENGTH + HEADER.type] = type;
    const body = Buffer.from(hex.replaceAll(' ', ''), 'hex');
    const packet = withBytes(template, Buffer.concat([head, body, Buffer.alloc(zongji.useChecksum ? 4 : 0)]));
    let decoded: unknown;
    // Without its own connection, the command leaves zongji's position as it is.
    new zongji.BinlogClass((error, event) => {
      if (error instanceof Error) throw error;
      decoded = event;
    }).binlogData(packet, null);
    return decoded;
  };
  const expect = (field: string, found: unknown, expected: unknown): void => {
    if (!isDeepStrictEqual(found, expected))
      throw libraryChanged(`zongji's ${field} has an unexpected value`);
  };

  const map = decode(SAMPLE.tableMap) as RawTableMap & TableMapEvent;
  expect('columnTypes', map.columnTypes, [3, 15, 254, 245, 254]);
  expect('columnsMetadata', layoutOf(map).metadata.slice(1, 4), [
    { max_length: 8 },
    { type: 247, size: 1 },
    { length_size: 4 },
  ]);
  zongji.tableMap[SAMPLE.tableId] = { columnSchemas: map.buildColumnSchemas() };
  map.updateColumnInfo();
  const { columns, columnSchemas, unsigned, collationIds, labels } = layoutOf(map);
  expect('signedness', unsigned[0], true);
  expect('_columnCharsetIds', collationIds[1], 8);
  expect('_enumSetValues', labels[2], [Buffer.from('x')]);
  const { name, charset, type, metadata } = columns[1] ?? {};
  expect('columns', [name, charset, type, metadata], ['b', 'latin1', 15, { max_length: 8 }]);
  const { COLUMN_NAME, COLUMN_TYPE, CHARACTER_SET_NAME } = columnSchemas[1] ?? {};
  expect('columnSchemas', [COLUMN_NAME, COLUMN_TYPE, CHARACTER_SET_NAME], ['b', 'varchar(8)', 'latin1']);

  // Each kind of change that `tune` makes.
  Object.assign(columns[0] ?? {}, { name: 'renamed' });
  Object.assign(columnSchemas[1] ?? {}, { COLUMN_TYPE: 'varbinary(0)' });
  Object.assign(columnSchemas[2] ?? {}, { ENUM_VALUES: ['X'] });
  Object.assign(columns[3] ?? {}, { type: 252, charset: null });
  Object.assign(columnSchemas[4] ?? {}, { SET_VALUES: ['Y'] });
  const insert = decode(SAMPLE.insert) as RowsEvent;
  expect('columns_present_bitmap', insert.columns_present_bitmap, Buffer.of(0x1f));
  expect(
    'rows',
    insert.rows.map((row) => ({ ...row })),
    [{ renamed: 7, b: Buffer.from('A'), c: 'X', d: Buffer.from('B'), e: 'Y' }],
  );
}

function checkFields(owner: string, object: object, types: Readonly<Record<string, string>>): void {
  for (const [field, type] of Object.entries(types)) {
    const value: unknown = Reflect.get(object, field);
    const found = value === null ? 'null' : typeof value;
    if (found !== type) throw libraryChanged(`${owner} ${field} is ${found} instead of ${type}`);
  }
}

export function libraryChanged(difference: string, cause?: unknown): MysqlSourceError {
  return new MysqlSourceError(
    'MYSQL_LIBRARY',
    `The installed @vlasky/zongji or its mysql2 is not compatible with this release of Strandline: ${difference}.`,
    'Run `npm ls mysql2`, and remove any override that gives Strandline another version than its package.json names. ' +
      'Please report the version that failed.',
    { cause },
  );
}
