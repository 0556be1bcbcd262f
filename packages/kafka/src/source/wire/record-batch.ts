import { crc32c } from '@platformatic/kafka';
import { advise, givingUp, question, strandline, StrandlineError } from '@strandline/core';
import { KafkaSourceError } from '../errors.js';
import { positionOf } from '../position.js';
import { Bytes } from './bytes.js';
import { decompress } from './compression.js';

/** One record. Its buffers are views of the fetch response, so callers must copy any that they keep. */
export interface KafkaRecord {
  readonly offset: number;
  /** Unix milliseconds, by the producer's or the broker's clock, depending on the topic. -1 if there is none. */
  readonly timestamp: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [string, Buffer | null])[];
}

export interface RecordBatch {
  readonly firstOffset: number;
  /** The offset of the last record written, which compaction may have removed since. */
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  readonly producerId: number;
  readonly isTransactional: boolean;
  /** The batch's only record is a transaction marker, which is not delivered. */
  readonly isControl: boolean;
  records(): KafkaRecord[];
}

const COMPRESSION = 0b111;
const APPEND_TIME = 1 << 3;
const TRANSACTIONAL = 1 << 4;
const CONTROL = 1 << 5;
/** The bytes that a batch's length field does not count: the base offset and the length itself. */
const HEAD = 12;
/** The checksum covers the bytes after the leader epoch, the magic byte and the checksum itself. */
const CHECKED_FROM = HEAD + 9;
const SMALLEST = 61;

/**
 * Yields the complete batches of a fetched buffer. A truncated last batch is left for the next fetch.
 * https://kafka.apache.org/documentation/#recordbatch
 *
 * Throws `KAFKA_BATCH`, with the batch's first position, if it is corrupt, has an older format, or uses an unsupported
 * compression. The library's reader does not verify checksums.
 */
export function* readBatches(buffer: Buffer, partition: number): Generator<RecordBatch> {
  for (let at = 0; buffer.length - at >= HEAD;) {
    const size = HEAD + buffer.readInt32BE(at + 8);
    if (buffer.length - at < size) return;
    if (size < SMALLEST)
      throw corruptBatch(buffer.subarray(at), partition, `has an invalid length of ${String(size)} bytes`);
    yield readBatch(buffer.subarray(at, at + size), partition);
    at += size;
  }
}

function readBatch(buffer: Buffer, partition: number): RecordBatch {
  const bytes = new Bytes(buffer);
  const firstOffset = bytes.int64();
  bytes.int32();
  const leaderEpoch = bytes.int32();
  const magic = bytes.int8();
  if (magic !== 2)
    throw corruptBatch(
      buffer,
      partition,
      `uses message format ${String(magic)}, and only format 2 (Kafka 0.11 and newer) is supported`,
    );
  const checksum = bytes.uint32();
  if (crc32c(buffer.subarray(CHECKED_FROM)) >>> 0 !== checksum)
    throw corruptBatch(buffer, partition, 'does not match its checksum');
  const attributes = bytes.int16();
  const lastOffset = firstOffset + bytes.int32();
  const firstTimestamp = bytes.int64();
  const lastTimestamp = bytes.int64();
  const producerId = bytes.int64();
  bytes.int16();
  bytes.int32();
  const count = bytes.int32();
  return {
    firstOffset,
    lastOffset,
    leaderEpoch,
    producerId,
    isTransactional: (attributes & TRANSACTIONAL) !== 0,
    isControl: (attributes & CONTROL) !== 0,
    records: () => {
      const rest = buffer.subarray(bytes.at);
      const compression = attributes & COMPRESSION;
      const time = (attributes & APPEND_TIME) === 0 ? null : lastTimestamp;
      try {
        const at = positionOf(partition, firstOffset);
        const body = new Bytes(compression === 0 ? rest : decompress(compression, rest, at));
        return Array.from({ length: count }, () => readRecord(body, firstOffset, firstTimestamp, time));
      } catch (cause) {
        if (cause instanceof StrandlineError) throw cause;
        // Each decompressor throws its own kind of error.
        const how = cause instanceof RangeError ? 'ends in the middle of a record' : 'cannot be decompressed';
        throw corruptBatch(buffer, partition, how, cause);
      }
    },
  };
}

function readRecord(
  bytes: Bytes,
  firstOffset: number,
  firstTimestamp: number,
  time: number | null,
): KafkaRecord {
  bytes.varint();
  bytes.int8();
  const timestamp = firstTimestamp + bytes.varint();
  const offset = firstOffset + bytes.varint();
  const key = nullable(bytes);
  const value = nullable(bytes);
  const headers: [string, Buffer | null][] = [];
  for (let left = bytes.varint(); left > 0; left -= 1)
    headers.push([bytes.slice(bytes.varint()).toString(), nullable(bytes)]);
  return { offset, timestamp: time ?? timestamp, key, value, headers };
}

function nullable(bytes: Bytes): Buffer | null {
  const length = bytes.varint();
  return length < 0 ? null : bytes.slice(length);
}

/** The offset of a damaged batch's last record. Null unless two fields of its header agree, because either may be the damage. */
function lastOffsetOf(batch: Buffer, offset: number): number | null {
  if (batch.length < SMALLEST || batch.readInt8(16) !== 2) return null;
  const [delta, count] = [batch.readInt32BE(23), batch.readInt32BE(57)];
  return count > 0 && delta === count - 1 ? offset + delta : null;
}

function corruptBatch(batch: Buffer, partition: number, how: string, cause?: unknown): Error {
  const offset = new Bytes(batch).int64();
  const last = lastOffsetOf(batch, offset);
  return new KafkaSourceError(
    'KAFKA_BATCH',
    `The record batch at offset ${String(offset)} of partition ${String(partition)} ${how}.`,
    question(
      'Reading stopped before this batch. Does another replica have a copy that can be read?',
      ['one has', 'make it the leader.'],
      [
        'none has',
        givingUp(
          last === null
            ? "find the batch's last record with kafka-dump-log, and set the partition's offset to it."
            : advise`run ${strandline('offsets', 'set', positionOf(partition, last))}.`,
          "the batch, and the partition's earlier records that are still unhandled",
        ),
      ],
    ),
    { position: positionOf(partition, offset), cause },
  );
}
