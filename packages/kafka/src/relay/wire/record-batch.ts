import { compressionsAlgorithms, crc32c } from '@platformatic/kafka';
import { RECORD_OVERHEAD, type EncodedRecord } from './record.js';
import { sizeOfVarint, writeVarint } from './varint.js';

export type Compression = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';

/** The fields by which the broker recognises a duplicate batch. */
interface IdempotenceFields {
  readonly producerId: bigint;
  readonly epoch: number;
  /** The sequence number of the first record. */
  readonly sequence: number;
}

/** The size of a batch header in format 2. */
export const BATCH_OVERHEAD = 61;

/** Byte offsets of the header's fields. */
const LENGTH = 8;
const LEADER_EPOCH = 12;
const MAGIC = 16;
const CRC = 17;
const ATTRIBUTES = 21;
const LAST_OFFSET_DELTA = 23;
const FIRST_TIMESTAMP = 27;
const MAX_TIMESTAMP = 35;
const PRODUCER_ID = 43;
const PRODUCER_EPOCH = 51;
const BASE_SEQUENCE = 53;
const COUNT = 57;

/**
 * Encodes records as one batch. The library allocates a writer per record and a buffer per field, and took two to three
 * times as long for 80 records.
 */
export function encodeBatch(
  records: readonly EncodedRecord[],
  { producerId, epoch, sequence }: IdempotenceFields,
  compression: Compression,
): Buffer {
  const first = records[0]?.timestamp ?? 0;
  let capacity = BATCH_OVERHEAD;
  let latest = first;
  for (const { size, timestamp } of records) {
    capacity += RECORD_OVERHEAD + size;
    if (timestamp > latest) latest = timestamp;
  }
  const plain = Buffer.allocUnsafe(capacity);
  const end = writeRecords(plain, records, first);
  const batch = compression === 'none' ? plain.subarray(0, end) : compressed(plain, end, compression);
  batch.writeBigInt64BE(0n, 0);
  batch.writeInt32BE(batch.length - LEADER_EPOCH, LENGTH);
  batch.writeInt32BE(-1, LEADER_EPOCH);
  batch.writeInt8(2, MAGIC);
  batch.writeInt16BE(compressionsAlgorithms[compression].bitmask, ATTRIBUTES);
  batch.writeInt32BE(records.length - 1, LAST_OFFSET_DELTA);
  batch.writeBigInt64BE(BigInt(first), FIRST_TIMESTAMP);
  batch.writeBigInt64BE(BigInt(latest), MAX_TIMESTAMP);
  batch.writeBigInt64BE(producerId, PRODUCER_ID);
  batch.writeInt16BE(epoch, PRODUCER_EPOCH);
  batch.writeInt32BE(sequence, BASE_SEQUENCE);
  batch.writeInt32BE(records.length, COUNT);
  batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES)), CRC);
  return batch;
}

function writeRecords(into: Buffer, records: readonly EncodedRecord[], first: number): number {
  let at = BATCH_OVERHEAD;
  let offset = 0;
  for (const record of records) {
    const since = record.timestamp - first;
    at = writeVarint(into, at, 1 + sizeOfVarint(since) + sizeOfVarint(offset) + record.size);
    into[at] = 0;
    at = writeVarint(into, at + 1, since);
    at = writeVarint(into, at, offset);
    at += record.slab.copy(into, at, record.start, record.start + record.size);
    offset += 1;
  }
  return at;
}

function compressed(plain: Buffer, end: number, compression: Compression): Buffer {
  const records = compressionsAlgorithms[compression].compressSync(plain.subarray(BATCH_OVERHEAD, end));
  const batch = Buffer.allocUnsafe(BATCH_OVERHEAD + records.length);
  batch.set(records, BATCH_OVERHEAD);
  return batch;
}
