// The generator runs these with a release, and the tests with the working tree.
import type { Offset } from '@strandline/core';
import type { HandlerContext, OutboxEvent, PipelineOptions } from 'strandline';
import { TestLog } from '../kit/src/test-log.js';
import { waitUntil } from '../kit/src/wait-until.js';
import type { GoldenDatabase } from './database.js';
import { PIPELINE, type Delivery } from './fixtures.js';

/** Column types, each with a value whose text could plausibly change. */
const COMMON_KEYS = [
  ['bigint', '9007199254740993'],
  ['decimal(12,4)', '1.5'],
  ['double precision', '1e21'],
  ['boolean', 'true'],
  ['char(6)', "'Ab'"],
  ['varchar(20)', `'Ünï "😀" '`],
  ['date', "'2026-01-02'"],
] as const;
const POSTGRES_KEYS = [
  ...COMMON_KEYS,
  ['uuid', "'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'"],
  ['bytea', "decode('00ff', 'hex')"],
  ['timestamptz', "'2026-01-02 03:04:05.120+02'"],
  ['jsonb', `'{"b":1,"a":[2]}'`],
  ['int[]', "'{1,2}'"],
] as const;
const MYSQL_KEYS = [
  ...COMMON_KEYS,
  ['bigint unsigned', '18446744073709551615'],
  ['binary(4)', "x'00ff'"],
  ['datetime(3)', "'2026-01-02 03:04:05.120'"],
  ['json', `'{"b":1,"a":[2]}'`],
  ["enum('x','Y')", "'Y'"],
  ['varchar(9) character set latin1', "'É'"],
] as const;

export function deliveryOf(
  { id, key, type, payloadText, headersText }: OutboxEvent,
  { idempotencyKey }: HandlerContext,
): Delivery {
  return { id, key, type, payloadText, headersText, idempotencyKey };
}

/** Delivers a key of many column types, once from the snapshot and once from the log. */
export async function keyTexts(db: GoldenDatabase): Promise<Delivery[]> {
  const columns = db.kind === 'postgres' ? POSTGRES_KEYS : MYSQL_KEYS;
  const definitions = columns.map(([type], index) => `c${String(index)} ${type}`).join(', ');
  const charset = db.kind === 'postgres' ? '' : ' character set utf8mb4';
  await db.run(`create table typed (id varchar(20) primary key, ${definitions})${charset}`);
  const insert = (id: string): Promise<unknown> =>
    db.run(`insert into typed values ('${id}', ${columns.map(([, value]) => value).join(', ')})`);
  await insert('plain-1');
  const deliveries: Delivery[] = [];
  const key = columns.map((_, index) => `c${String(index)}`);
  await using pipeline = db.library.definePipeline({
    name: 'golden-keys',
    source: db.source({ table: 'typed', id: 'id', key, snapshotOrder: ['id'] }, 'snapshot'),
    offsets: db.library.memoryOffsets(),
    log: new TestLog(),
    handle: (event, ctx) => deliveries.push(deliveryOf(event, ctx)),
  });
  await pipeline.start();
  await waitUntil('the snapshot is delivered', () => deliveries.length === 1);
  await insert('hashed/ä 2');
  await waitUntil('the insert is delivered', () => deliveries.length === 2);
  return deliveries;
}

/** A pipeline on the outbox preset, without its handler. */
export function presetPipeline(
  db: GoldenDatabase,
  storage: Map<string, Offset>,
): Omit<PipelineOptions, 'handle'> {
  return {
    name: PIPELINE,
    source: db.source({ preset: 'strandline' }, 'now'),
    offsets: db.library.memoryOffsets({ storage }),
    log: new TestLog(),
    retry: { attempts: 2, initialDelay: 1 },
    parking: { schedule: null },
  };
}

export const REPLAY = { from: { bookmark: 'start' }, key: 'order-1', as: 'golden-replay' } as const;
