import { createRecordsBatch, Reader, readRecordsBatch } from '@platformatic/kafka';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodeBatch, type Compression } from '../../src/relay/wire/record-batch.js';
import { encodeRecord, type Bytes, type RecordFields } from '../../src/relay/wire/record.js';
import { sizeOfVarint, writeVarint } from '../../src/relay/wire/varint.js';

const IDEMPOTENCE = { producerId: 4_000_000_000_123n, epoch: 7, sequence: 1_000_000 };

const bytes: fc.Arbitrary<Bytes> = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.uint8Array({ maxLength: 200 }),
  fc.string({ unit: 'binary', minLength: 100, maxLength: 300 }),
);
const parts: fc.Arbitrary<RecordFields> = fc.record({
  key: fc.oneof(
    fc.string({ unit: 'grapheme' }),
    fc.string({ unit: 'binary', minLength: 50, maxLength: 200 }),
  ),
  value: fc.option<Bytes>(bytes),
  headers: fc.array(bytes, { maxLength: 10 }).map((all) => all.slice(all.length % 2)),
  timestamp: fc.integer({ min: 0, max: 253_402_300_799_999 }),
});

function read(batch: Buffer): ReturnType<typeof readRecordsBatch> {
  return readRecordsBatch(Reader.from(batch));
}

function asBuffer(content: string | Uint8Array | null): Buffer | null {
  if (content === null) return null;
  return typeof content === 'string' ? Buffer.from(content, 'utf8') : Buffer.from(content);
}

function pairsOf(headers: readonly Bytes[]): (Buffer | null)[][] {
  return headers.flatMap((name, at) =>
    at % 2 === 0 ? [[asBuffer(name), asBuffer(headers[at + 1] ?? null)]] : [],
  );
}

describe('a batch', () => {
  test.each<Compression>(['none', 'gzip', 'snappy', 'lz4'])(
    'survives a round trip (%s)',
    async (compression) => {
      await fc.assert(
        fc.property(fc.array(parts, { minLength: 1, maxLength: 20 }), (records) => {
          const batch = read(encodeBatch(records.map(encodeRecord), IDEMPOTENCE, compression));
          expect(batch).toMatchObject({
            producerId: IDEMPOTENCE.producerId,
            producerEpoch: IDEMPOTENCE.epoch,
            firstSequence: IDEMPOTENCE.sequence,
            lastOffsetDelta: records.length - 1,
            firstTimestamp: BigInt(records[0]?.timestamp ?? 0),
            maxTimestamp: BigInt(Math.max(...records.map(({ timestamp }) => timestamp))),
          });
          expect(
            batch.records.map(({ key, value, headers, timestampDelta, offsetDelta }) => ({
              key,
              value,
              headers,
              offsetDelta,
              timestamp: Number(batch.firstTimestamp + timestampDelta),
            })),
          ).toEqual(
            records.map(({ key, value, headers, timestamp }, offsetDelta) => ({
              timestamp,
              offsetDelta,
              key: asBuffer(key),
              value: asBuffer(value),
              headers: pairsOf(headers),
            })),
          );
        }),
        { numRuns: 40 },
      );
    },
  );

  test('keeps texts of every width and length, also in records that share a buffer or outgrow it', () => {
    // Around the lengths at which a varint grows, a text is written natively, and a record gets its own buffer.
    const lengths = [0, 1, 21, 22, 31, 32, 33, 63, 64, 680, 1_024, 1_025, 2_730, 2_731, 8_191, 8_192, 40_000];
    const texts = ['a', 'é', '€', '😀', '\uD800'].flatMap((unit) =>
      lengths.flatMap((length) => [unit.repeat(length), 'a'.repeat(length) + unit]),
    );
    const records = texts.map((text) =>
      encodeRecord({ key: 'k', value: text, headers: [text, 'h'], timestamp: 0 }),
    );
    const found = read(encodeBatch(records, IDEMPOTENCE, 'none')).records;
    const hex = (content: Bytes | null | undefined): string => asBuffer(content ?? '')?.toString('hex') ?? '';
    expect(found.map(({ value, headers }) => [value, ...headers.flat()].map(hex))).toEqual(
      texts.map((text) => [text, text, 'h'].map(hex)),
    );
  });

  test("equals the output of the library's encoder, byte for byte", () => {
    const text = { key: 'order-1', value: '{"cents": 1}', headers: { id: '42', type: 'Placed' } };
    const ours = encodeBatch(
      [0, 5, -3].map((since) =>
        encodeRecord({
          key: text.key,
          value: text.value,
          headers: Object.entries(text.headers).flat(),
          timestamp: 1_767_225_600_000 + since,
        }),
      ),
      { producerId: 12n, epoch: 3, sequence: 0 },
      'none',
    );
    const theirs = createRecordsBatch(
      [0, 5, -3].map((since) => ({
        topic: 'x',
        partition: 0,
        key: Buffer.from(text.key),
        value: Buffer.from(text.value),
        headers: new Map(
          Object.entries(text.headers).map(([name, value]) => [Buffer.from(name), Buffer.from(value)]),
        ),
        timestamp: BigInt(1_767_225_600_000 + since),
      })),
      { producerId: 12n, producerEpoch: 3, partitionLeaderEpoch: -1 },
    ).buffer;
    expect(ours.toString('hex')).toBe(theirs.toString('hex'));
  });
});

/** Compared through the library's reader, because its writer is wrong above 2^31 (`packages/kafka/README.md`). */
test('the library reads the varints that the relay writes', async () => {
  const numbers = fc.oneof(fc.integer(), fc.integer({ min: -(2 ** 51), max: 2 ** 51 }));
  await fc.assert(
    fc.property(numbers, (number) => {
      const into = Buffer.alloc(12);
      const end = writeVarint(into, 1, number);
      expect(Reader.from(into.subarray(1, end)).readVarInt64()).toBe(BigInt(number));
      expect(sizeOfVarint(number)).toBe(end - 1);
    }),
  );
});
