import { murmur2 as libraryMurmur2 } from '@platformatic/kafka';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { murmur2, partitionOf } from '../../src/relay/wire/murmur2.js';

/** Key, hash, and partition out of twelve, from org.apache.kafka.common.utils.Utils in the Java client 4.1.1. */
const JAVA: readonly (readonly [string, number, number])[] = [
  ['', 275646681, 9],
  ['2', 648968168, 8],
  ['21', -973932308, 0],
  ['42', 417700972, 4],
  ['abc', 479470107, 3],
  ['foobar', -790332482, 6],
  ['order-1', 1221710326, 10],
  ['Größe 日本', -1677890503, 1],
  ['a-little-bit-long-string', -985981536, 8],
  ['550e8400-e29b-41d4-a716-446655440000', 2143099391, 11],
  ['["tenant","42"]', -795041353, 7],
];

test.each(JAVA)(
  'the key %j has the same hash and partition as in the Java client',
  (key, hash, partition) => {
    const bytes = Buffer.from(key);
    expect(murmur2(bytes, bytes.length)).toBe(hash);
    expect(partitionOf(key, 12)).toBe(partition);
  },
);

test("the hash equals the library's for any key", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (key) => {
      expect(murmur2(key, key.length)).toBe(libraryMurmur2(Buffer.from(key)));
    }),
  );
});
