import { createHash } from 'node:crypto';
import type { HistoryEntry } from '@strandline/core';
import { Random, testSeed } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { Base, ChunkReader, ChunkWriter } from '../../src/sql/history/chunk.js';
import { justAfter } from '../../src/sql/history/commit-time.js';
import { hashOf, PostingWriter, readPostings } from '../../src/sql/history/postings.js';

const SERVER = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const TIMES = [
  '2026-01-31T12:00:00.000000Z',
  '2026-01-31T12:00:00.999999Z',
  '1969-12-31T23:59:59.999001Z',
  '9999-12-31T23:59:59.123456Z',
  '2026-01-31T12:00:00.1+01:00',
  '+275760-09-13T00:00:00.000000Z',
];

const hex = (n: number): string => createHash('md5').update(String(n)).digest('hex');
const uuid = (n: number): string => hex(n).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

function encoded(entries: readonly HistoryEntry[], base: Base): Buffer {
  const writer = new ChunkWriter(base);
  for (const entry of entries) writer.add(entry, entry.checksum % 3 === 0);
  return writer.out.bytes;
}

/** Builds only some of the entries, as a search does. */
function decoded(
  data: Buffer,
  base: Base,
  isWanted: (index: number) => boolean = () => true,
): HistoryEntry[] {
  const entries: HistoryEntry[] = [];
  const reader = new ChunkReader(data, new Base(base.coordinates, base.time));
  for (let index = 0; reader.next(); index += 1) {
    expect(reader.hasContent).toBe(reader.checksum % 3 === 0);
    if (isWanted(index)) entries.push(reader.entry(null));
  }
  return entries;
}

test('any entries are decoded as they were, whatever their segment begins with', () => {
  const random = new Random(testSeed);
  const small = (): number => random.between(0, 12);
  const pieces: (() => string)[] = [
    ...['', ':', '-', '\n', '0', 'a', 'F', 'é', '😀', '\ud83d', '\0', '0x', SERVER].map((text) => () => text),
    () => String(small()),
    () => String(random.between(0, 2 ** 31) * random.between(0, 2 ** 20)),
    () => String(random.between(0, 120)).padStart(3, '0'),
    () => random.pick(['0', '9999999999', 'FFFFFFFFFF', '99999999999']),
    () => random.between(0, 300).toString(16).toUpperCase(),
    () => uuid(small()),
    () => uuid(small()).toUpperCase(),
    () => hex(small()),
  ];
  /** Texts of a few shapes, so that patterns recur and are replaced. */
  const column = (): (() => string) => {
    const shapes = Array.from({ length: random.pick([1, 2, 12]) }, () =>
      Array.from({ length: random.chance(0.005) ? 1_200 : random.between(0, 5) }, () => random.pick(pieces)),
    );
    let text = '';
    return () => {
      if (random.chance(0.8))
        text = random
          .pick(shapes)
          .map((piece) => piece())
          .join('');
      return text;
    };
  };
  for (let run = 0; run < 300; run += 1) {
    const [id, key, position, table, transaction] = [column(), column(), column(), column(), column()];
    const anyEntry = (): HistoryEntry => ({
      id: id(),
      key: key(),
      position: position(),
      table: table(),
      transaction: {
        id: transaction(),
        ordinal: random.pick([0, 1, 2, 2 ** 31, 2 ** 45]),
        commitTime: random.pick(TIMES),
      },
      checksum: random.between(0, 2 ** 32 - 1),
      ...(random.chance(0.3) && { filtered: true }),
      content: null,
    });
    const base = Base.of(anyEntry());
    const entries = Array.from({ length: random.between(0, 40) }, anyEntry);
    const isWanted = (index: number): boolean => index % (1 + (run % 4)) === 0;
    expect(decoded(encoded(entries, base), base, isWanted)).toEqual(entries.filter((_, at) => isWanted(at)));
  }
});

/** Of one event in each transaction, with rows of varying size. */
function logOf(count: number, idOf: (n: number) => string, keyOf: (n: number) => string): HistoryEntry[] {
  const random = new Random(1);
  let [offset, micros] = [98_765_432, 0];
  return Array.from({ length: count }, (_, n) => {
    const gtid = 12_345_678 + n;
    offset += random.between(400, 600);
    micros += random.between(100, 2_000);
    return {
      id: idOf(n),
      key: keyOf(random.between(0, 50_000)),
      position: `${SERVER};binlog.000042:${String(offset)}:1769860800;1;${SERVER}:${String(gtid)};${SERVER}:1-${String(gtid - 1)};`,
      table: 'shop.outbox',
      transaction: {
        id: `${SERVER}:${String(gtid)}`,
        ordinal: 1,
        commitTime: `2026-01-31T12:00:00.${String(micros).padStart(6, '0')}Z`,
      },
      checksum: random.between(0, 2 ** 32 - 1),
      content: null,
    };
  });
}

test.each([
  ['integers', 14, String, String],
  [
    'prefixed integers',
    16,
    (n) => `shop.${n % 2 === 0 ? 'a' : 'b'}:${String(n)}`,
    (n) => `order-${String(n)}`,
  ],
  ['UUIDs', 43, uuid, uuid],
  ['binary UUIDs', 44, (n) => `0x${hex(n)}`, (n) => `order:${uuid(n)}`],
] satisfies [string, number, (n: number) => string, (n: number) => string][])(
  'with %s as ids and keys, a MySQL entry takes at most %i bytes',
  (_, bytes, idOf, keyOf) => {
    const [first, ...entries] = logOf(101, idOf, keyOf) as [HistoryEntry, ...HistoryEntry[]];
    expect(encoded(entries, Base.of(first)).length / 100).toBeLessThanOrEqual(bytes);
  },
);

test('the stored format does not change', () => {
  const entries = logOf(3, (n) => `shop.outbox:${String(999 + n)}`, uuid);
  const data = encoded(entries, Base.of(entries[0] ?? expect.fail()));
  expect(data.toString('hex')).toMatchInlineSnapshot(
    `"23013c73686f702e6f7574626f783a3939390142609b8518c45ccd0bfa28cac067d3164808fb2627fd6f080817f00313cb01a0134a5feaec493f088caaf3026a741400f409b8829f5c44926dc2d550fbfd653c7a05d505e2aecf98af028e1f7d213b2e"`,
  );
  expect([hashOf('id', 't:1234'), hashOf('key', 't:1234')]).toMatchInlineSnapshot(`
    [
      137742955,
      627544866,
    ]
  `);
  const postings = new PostingWriter(9, 22);
  postings.add(0x2a_bc_de_f0, 7, 3);
  postings.add(0x2a_80_00_01, 7, 4);
  expect(postings.out.bytes.toString('hex')).toMatchInlineSnapshot(`"e1fbe60f0282808004"`);
});

test('postings are read as they were written, also of segments that are far apart', () => {
  const random = new Random(testSeed);
  for (const bits of [26, 22, 18, 14, 10]) {
    const [prefix, newest] = [2 ** (30 - bits) - 1, 2 ** 31 - 1];
    const written = [1, newest, 70_000].flatMap((segment) =>
      [0, 0, 1, 4_095].map(
        (chunk) => [prefix * 2 ** bits + random.between(0, 2 ** bits - 1), segment, chunk] as const,
      ),
    );
    const writer = new PostingWriter(newest, bits);
    for (const posting of written) writer.add(...posting);
    const read: number[][] = [];
    readPostings(writer.out.bytes, newest, prefix, bits, (...posting) => read.push(posting));
    expect(read).toEqual(written);
  }
});

test('the microsecond after a time carries over', () => {
  expect(justAfter('2026-01-31T23:59:59.999999Z')).toBe('2026-02-01T00:00:00.000000Z');
});
