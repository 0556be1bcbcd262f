import { Decompress } from 'fzstd';
import { HEADER_LENGTH } from './binlog-events.js';
import { MysqlSourceError } from '../config/errors.js';

/** Field types of a TRANSACTION_PAYLOAD_EVENT (libs/mysql/binlog/event/codecs/binary.cpp): type, length, value. */
const FIELD_END = 0;
const FIELD_PAYLOAD_SIZE = 1;
const FIELD_COMPRESSION = 2;

const COMPRESSION_ZSTD = 0;
const COMPRESSION_NONE = 255;

/** The number of compressed bytes that are expanded at once. The output stays in memory until it has been consumed. */
const SLICE = 4_096;

/**
 * The events inside a compressed transaction, each with its own header and without a checksum. They are expanded on
 * demand, because a transaction may be a gigabyte. That takes fzstd: `node:zlib` has no synchronous stream.
 *
 * @param body the body of the payload event, without the checksum
 */
export function* expandPayload(body: Buffer): Generator<Buffer> {
  const { payload, compression } = fieldsOf(body);
  let rest: Buffer = Buffer.alloc(0);
  for (const chunk of inflated(payload, compression)) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    for (;;) {
      const length = lengthOfEvent(rest, at);
      if (length === null) break;
      yield rest.subarray(at, at + length);
      at += length;
    }
    rest = rest.subarray(at);
  }
  if (rest.length > 0) throw damaged('ends inside an event');
}

/** The length of the event at this offset; null if the event is incomplete. */
function lengthOfEvent(events: Buffer, at: number): number | null {
  if (at + HEADER_LENGTH > events.length) return null;
  const length = events.readUInt32LE(at + 9);
  if (length < HEADER_LENGTH) throw damaged('contains an event with an invalid length');
  return at + length > events.length ? null : length;
}

function fieldsOf(body: Buffer): ReturnType<typeof readFields> {
  try {
    return readFields(body);
  } catch (cause) {
    throw cause instanceof MysqlSourceError ? cause : damaged('has an unreadable header', cause);
  }
}

function readFields(body: Buffer): { payload: Buffer; compression: number } {
  let at = 0;
  let compression = COMPRESSION_ZSTD;
  let size: number | null = null;
  const number = (): number => {
    const first = body.readUInt8(at);
    at += 1;
    if (first < 251) return first;
    const width = first === 252 ? 2 : first === 253 ? 3 : 8;
    const value = width === 8 ? Number(body.readBigUInt64LE(at)) : body.readUIntLE(at, width);
    at += width;
    return value;
  };
  for (;;) {
    const type = number();
    if (type === FIELD_END) break;
    const end = number() + at;
    if (type === FIELD_COMPRESSION) compression = number();
    if (type === FIELD_PAYLOAD_SIZE) size = number();
    at = end;
  }
  const payload = body.subarray(at);
  // A truncated payload could end at an event boundary, and the missing events would go unnoticed.
  if (size !== null && size !== payload.length) throw damaged('does not match its declared length');
  return { payload, compression };
}

function* inflated(payload: Buffer, compression: number): Generator<Buffer> {
  if (compression === COMPRESSION_NONE) {
    yield payload;
    return;
  }
  if (compression !== COMPRESSION_ZSTD)
    throw damaged(`uses an unknown compression type (${String(compression)})`);
  const chunks: Uint8Array[] = [];
  const stream = new Decompress((chunk) => chunks.push(chunk));
  for (let at = 0; at < payload.length; at += SLICE) {
    try {
      stream.push(payload.subarray(at, at + SLICE), at + SLICE >= payload.length);
    } catch (cause) {
      throw damaged('cannot be decompressed', cause);
    }
    for (const chunk of chunks.splice(0)) yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
  }
}

function damaged(problem: string, cause?: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    `A compressed transaction ${problem}.`,
    'The stream stopped before it. Set binlog_transaction_compression = OFF for the sessions that write the outbox.',
    { cause },
  );
}
