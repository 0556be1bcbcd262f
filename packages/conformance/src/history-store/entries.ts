import { hash } from 'node:crypto';
import type { EventContent, HistoryEntry } from '@strandline/core';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const HEX = UUID.replaceAll('-', '');

export const CONTENT: EventContent = {
  ...{ type: 'paid', payloadText: '{"n": 1.0, "é": "\0\ud83d"}', payloadFormat: 'json' },
  ...{ headersText: '{}', columns: { tenant: 'a', note: null }, bytes: 400 },
};

/** Ids and keys that an encoding for integers, UUIDs or UTF-8 could change or confuse with each other. */
const TEXTS = [
  ...['0', '7', '07', '007', '-7', '-0', '+7', '7.0', '7e3', ' 7', '7 ', '4294967296', '9007199254740993'],
  ...['9007199254740991', '9223372036854775807', '-9223372036854775808', '18446744073709551616'],
  ...['9'.repeat(400), UUID, UUID.toUpperCase(), UUID.replace('e', 'E'), HEX, `0x${HEX}`, '0x', '0x0a'],
  ...[`0x${HEX.toUpperCase()}`, 'orders:7', 'orders:07', `orders:${UUID}`, 'orders:', '', 'a', 'A', 'a\nb'],
  ...[
    'long'.repeat(20_000),
    'é',
    'e\u0301',
    '注文😀',
    '\ud83d',
    '\ude00',
    '\ufffd',
    '\0',
    'a\0',
    '\u00010000',
  ],
];

/** A clock can step back, and a Kafka producer can set any time. */
const TIMES = [
  ...['2026-01-31T12:00:00.999999Z', '1970-01-01T00:00:00.000000Z', '1969-12-31T23:59:59.999001Z'],
  ...['9999-12-31T23:59:59.123456Z', '0001-01-01T00:00:00.000001Z', '+275760-09-13T00:00:00.000000Z'],
];

/** The position of an event in the transaction `t`: on Postgres, MySQL, MariaDB and Kafka, and in snapshots. */
const POSITIONS: readonly ((t: number, ordinal: string) => string)[] = [
  (t, n) => `${String(t >> 12)}/${((t % 4_096) * 1_000_003).toString(16).toUpperCase()}:${n}`,
  (t, n) => `${UUID};${fileOf(t)};${n};${UUID}:${String(t + 1)};${UUID}:1-${String(t)};`,
  (t, n) => `server_id 1;${fileOf(t)};${n};0-1-${String(t + 1)};0-1-${String(t)},1-2-9;${fileOf(0)}@0-1-0`,
  (t, n) => `0:${String(2n ** 53n + BigInt(3 * t) + BigInt(n))}`,
  (t, n) => `snapshot:${JSON.stringify([`0${String(t)}`, n])}`,
  (t, n) => `snapshot:${JSON.stringify(['@table', 'é;\n😀', uuidOf(String(t)), n])}`,
];

function fileOf(t: number): string {
  return `binlog.${String(t >> 10).padStart(6, '0')}:${String(4 + (t % 1_024) * 977)}:1769860800`;
}

function uuidOf(text: string): string {
  return hash('md5', text).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** The n-th event of a log with three events in each transaction. `source` selects the form of its position. */
export function entry(n: number, more?: Partial<HistoryEntry>, source = 0): HistoryEntry {
  const [t, ordinal] = [Math.floor(n / 3), (n % 3) + 1];
  const commitTime = new Date(Date.UTC(2026, 0) + 37 * t).toISOString().replace('Z', '500Z');
  return {
    ...{ id: String(n), key: 'a', table: 'public.outbox', checksum: n, content: null },
    position: POSITIONS[source % POSITIONS.length]?.(t, String(ordinal)) ?? '',
    transaction: { id: source % 2 === 0 ? String(t) : `${UUID}:${String(t + 1)}`, ordinal, commitTime },
    ...more,
  };
}

/** Each odd text as an id and as a key, with odd values in all other fields. */
export function oddEntries(): HistoryEntry[] {
  const empty = { ...CONTENT, type: null, payloadText: null, headersText: null, columns: {} };
  const large = { ...CONTENT, payloadFormat: 'text', payloadText: 'x'.repeat(1_100_000) } as const;
  return TEXTS.map((id, n) => {
    const [key = '', other = ''] = [TEXTS.at(-n), TEXTS.at(3 - n)];
    const [ordinal, commitTime] = [n % 2 === 0 ? 1 : 2 ** 32 - n, TIMES[n % TIMES.length] ?? ''];
    const transaction = { id: other.replace('\n', ''), ordinal, commitTime };
    const content = n === 20 ? large : ([null, CONTENT, empty][n % 3] ?? null);
    const checksum = n % 2 === 0 ? n : 2 ** 32 - n;
    const more = { id, key, table: other, transaction, checksum, content };
    return entry(n, n % 4 === 1 ? { ...more, filtered: true } : more, n);
  });
}

/** A seeded integer below the bound. */
export function draw(seed: string, bound: number): number {
  return hash('md5', seed, 'buffer').readUInt32BE() % bound;
}

/** A log whose forms of id, key and position change six times. It has one busy key, and a few ids are reused. */
export function seededEntries(count: number, seed: number): HistoryEntry[] {
  const forms = [String, uuidOf, (text: string): string => `orders:${text}`];
  return Array.from({ length: count }, (_, n) => {
    const checksum = draw(`${String(seed)}:${String(n)}`, 2 ** 32);
    const source = Math.floor((6 * n) / count);
    const form = forms[source % 3] ?? String;
    const id = form(String(checksum % 101 === 0 ? n >> 1 : n));
    const key = checksum % 7 === 0 ? 'busy' : form(String(checksum % (count >> 3)));
    const more = { id, key, checksum, content: checksum % 11 === 0 ? CONTENT : null };
    return entry(n, checksum % 13 === 0 ? { ...more, filtered: true } : more, source);
  });
}
