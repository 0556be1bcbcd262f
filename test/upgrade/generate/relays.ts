import type * as Core from '@strandline/core';
import type * as Testing from 'strandline/testing';
import type * as Murmur2 from '../../../packages/kafka/src/relay/wire/murmur2.js';
import type { Library } from '../database.js';
import type { RelaysFixture } from '../fixtures.js';
import { rebuilding, RELAYS, sending } from '../relays.js';
import { released } from './release.js';

const TRACE = '"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "tracestate": "a=b"';

/** Each differs from a plain event in something that a relay must escape, hash, encode or leave out. */
const VARIANTS: readonly Partial<Core.EventRecord>[] = [
  {},
  { key: 'bad "ключ" 😀 100% ', id: 'ä\n1', type: 'заказ оплачен', payloadText: '{"text": "ä 😀"}' },
  { key: 'k'.repeat(129), type: null },
  { key: '["tenant","7.1"]', headersText: `{"tenant": "ü",\n"big": 9007199254740993, ${TRACE}}` },
  { payloadText: null, headersText: '{}' },
  { payloadText: '', payloadFormat: 'text' },
  { payloadText: 'not XML: \u0001', payloadFormat: 'text' },
  { payloadText: '\\x00ff10', payloadFormat: 'bytes' },
  { position: 'snapshot:["repair","0123456789abcdef","1","0/5071880:0"]' },
  { key: 'k'.repeat(1_025) },
];

function recordOf(variant: Partial<Core.EventRecord>, n: number): Core.EventRecord {
  return {
    id: String(n + 1),
    key: 'order-1',
    type: 'order.paid',
    payloadText: '{"total": 9007199254740993}',
    payloadFormat: 'json',
    headersText: null,
    columns: {},
    position: `0/5070690:${String(n + 1)}`,
    table: 'public.outbox',
    transaction: { id: '759', ordinal: n + 1, commitTime: '2026-01-02T03:04:05.678901Z' },
    bytes: 100,
    ...variant,
  };
}

/** What each relay of a release sends for fixed events. */
export async function relaysFixture(checkout: string): Promise<RelaysFixture> {
  const library = await released<Library>(checkout, 'strandline');
  const testing = await released<typeof Testing>(checkout, 'strandline', 'testing.js');
  const { restoreEvent } = await released<typeof Core>(checkout, 'core');
  const { partitionOf } = await released<typeof Murmur2>(checkout, 'kafka', 'relay/wire/murmur2.js');
  const events = VARIANTS.map(recordOf);
  const messages: Record<string, unknown[]> = {};
  const rebuilds: Record<string, unknown[]> = {};
  for (const [name, capture] of Object.entries(RELAYS)) {
    messages[name] = await capture(library, sending(events.map(restoreEvent), testing));
    rebuilds[name] = await capture(library, rebuilding(events.map(restoreEvent), testing));
  }
  const partitions = [...new Set(events.map(({ key }) => key))].flatMap((key) =>
    [12, 1_000].map((count) => ({ key, count, partition: partitionOf(key, count) })),
  );
  return { events, messages, rebuilds, partitions };
}
