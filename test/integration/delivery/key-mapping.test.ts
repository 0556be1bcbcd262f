import type { Offset, OutboxEvent } from '@strandline/core';
import { sourceKinds, TestLog, testOutbox, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  definePipeline,
  memoryOffsets,
  mysql,
  PermanentError,
  postgres,
  type MysqlOptions,
  type Pipeline,
  type PipelineOptions,
  type StrandlineError,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

type Mapping = Pick<NonNullable<MysqlOptions['outbox']>, 'key'> & { readonly foldKeys?: boolean };

const byPrefix = (length: number): Mapping => ({ key: (row) => row['key']?.slice(0, length) ?? null });

/** Events of the key `Order-42` are parked under a first mapping. */
async function parkedUnder(kind: DatabaseKind, first: Mapping, count = 2) {
  const outbox = await testOutbox(kind);
  const storage = new Map<string, Offset>();
  const log = new TestLog();
  const seen: string[] = [];
  const pipelines: Pipeline[] = [];
  let isBroken = true;
  const start = async ({ key, foldKeys }: Mapping, parking: PipelineOptions['parking'] = {}) => {
    const choice = outbox.sourceChoice();
    const table = { table: 'outbox', id: 'id', payload: 'payload', key: key ?? 'key' };
    const pipeline = definePipeline({
      name: 'shop',
      source:
        'mysql' in choice
          ? mysql({ ...choice.mysql, outbox: table, foldKeys: foldKeys ?? false })
          : postgres({ ...choice.postgres, outbox: table }),
      offsets: memoryOffsets({ storage }),
      parking: { poll: 20, ...parking },
      log,
      handle({ payloadText }) {
        if (isBroken) throw new PermanentError('no');
        seen.push(payloadText ?? '');
      },
    });
    pipeline.finished.catch(() => undefined);
    pipelines.push(pipeline);
    await pipeline.start();
    return pipeline;
  };
  const put = (payload: string) => outbox.insert([{ key: 'Order-42', payload }]);
  const pipeline = await start(first);
  await outbox.insert(Array.from({ length: count }, (_, n) => ({ key: 'Order-42', payload: String(n + 1) })));
  await waitUntil('all are parked', () => pipeline.status().settled === count);
  await pipeline.stop();
  isBroken = false;
  return {
    start,
    put,
    seen,
    log,
    refusal: (mapping: Mapping): Promise<StrandlineError> =>
      start(mapping).then(
        () => expect.fail('it started'),
        (error: unknown) => error as StrandlineError,
      ),
    /** Of the SQL store. */
    schema: kind === 'postgres' ? 'strandline' : `strandline_${new URL(outbox.url).pathname.slice(1)}`,
    async sql(text: string): Promise<void> {
      const { db } = outbox as unknown as { db: { pool: { query(text: string): Promise<unknown> } } };
      await db.pool.query(text);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(pipelines.map((one) => one.stop()));
      await outbox[Symbol.asyncDispose]();
    },
  };
}

const REFUSED = { code: 'PIPELINE_KEY_MAPPING' };

describe.each(sourceKinds)('%s: a key column with another type', (kind) => {
  async function decimalKeys() {
    const stage = await HistoryStage.create(kind);
    const key = kind === 'postgres' ? 'key' : '`key`';
    const retype = (type: string): Promise<void> =>
      stage.sql(
        `alter table outbox ${kind === 'postgres' ? `alter key type ${type} using key::numeric` : `modify ${key} ${type}`}`,
      );
    const insert = (value: number): Promise<void> =>
      stage.sql(`insert into outbox (${key}, payload) values (${String(value)}, '{}')`);
    await retype('decimal(9,1)');
    const [log, seen, failing] = [new TestLog(), [] as string[], new Set<string>()];
    const handle = (event: OutboxEvent): void => {
      if (failing.has(event.key)) throw new PermanentError('no');
      seen.push(event.key);
    };
    const untilPaused = (): Promise<unknown> =>
      waitUntil('it pauses', () => log.has('a key column has changed its type') || seen.includes('1.00'));
    const start = (): Promise<Pipeline> => stage.start({ handle, log, parking: { poll: 20 } });
    return {
      insert,
      retype,
      seen,
      failing,
      start,
      untilPaused,
      [Symbol.asyncDispose]: () => stage[Symbol.asyncDispose](),
    };
  }

  test('waits for the dead letters of an earlier owner, unless the keys keep their text', async () => {
    await using shop = await decimalKeys();
    shop.failing.add('1.0');
    const first = await shop.start();
    await shop.insert(1);
    await shop.retype('decimal(12,1)');
    await shop.insert(2);
    await waitUntil('both are settled', () => first.status().settled === 2);
    await first.stop();
    await shop.retype('decimal(12,2)');
    await shop.insert(1);
    await (await shop.start()).stop();
    const next = await shop.start();
    await shop.untilPaused();
    expect([shop.seen, next.status().paused]).toEqual([['2.0'], 'key']);

    shop.failing.clear();
    await next.deadLetters?.retry();
    await waitUntil('all are handled', () => shop.seen.length === 3);
    expect(shop.seen).toEqual(['2.0', '1.0', '1.00']);
  });

  test('waits for a hold', async () => {
    await using shop = await decimalKeys();
    const pipeline = await shop.start();
    await shop.insert(1);
    await waitUntil('it is handled', () => shop.seen.length === 1);
    await pipeline.control.hold('1.0');
    await shop.retype('decimal(9,2)');
    await shop.insert(1);
    await shop.untilPaused();
    expect(shop.seen).toEqual(['1.0']);
    await pipeline.control.release('1.0');
    await waitUntil('both are handled', () => shop.seen.length === 2);
  });
});

describe.each(sourceKinds)('%s: a changed key mapping', (kind) => {
  const changes: Mapping[] = [
    { key: 'id' },
    { key: ['key', 'id'] },
    byPrefix(3),
    ...(kind === 'postgres' ? [] : [{ foldKeys: true }]),
  ];

  test('is refused while dead letters wait, and starts after the remedy', async () => {
    await using shop = await parkedUnder(kind, {});
    await shop.put('3');
    for (const change of changes) expect(await shop.refusal(change)).toMatchObject(REFUSED);
    const previous = await shop.start({});
    expect(previous.status().suspecting).toBe(false);
    await previous.deadLetters?.retry();
    await waitUntil('the key is live', () => shop.seen.length === 3 && previous.status().parked === 0);
    await previous.stop();
    await shop.start({ key: ['key', 'id'] });
    await shop.put('4');
    await waitUntil('the next event is handled', () => shop.seen.length === 4);
    expect(shop.seen).toEqual(['1', '2', '3', '4']);
  });

  test('is refused while a key is held, and starts once it is released', async () => {
    await using shop = await parkedUnder(kind, {});
    const previous = await shop.start({});
    await previous.deadLetters?.retry();
    await waitUntil('the key is live', () => shop.seen.length === 2 && previous.status().parked === 0);
    await previous.control.hold('Order-42');
    await previous.stop();
    expect((await shop.refusal(byPrefix(3))).message).toContain('held keys: 1');
    const again = await shop.start({});
    await again.control.release('Order-42');
    await again.stop();
    await shop.start(byPrefix(3));
  });

  test('is refused if a function gives only the last of many dead letters another key', async () => {
    await using shop = await parkedUnder(kind, byPrefix(8), 250);
    expect(
      await shop.refusal({ key: (row) => (row['payload'] === '250' ? 'other' : 'Order-42') }),
    ).toMatchObject(REFUSED);
  });

  test('is refused for dead letters without a recorded mapping', async () => {
    await using shop = await parkedUnder(kind, {});
    await shop.sql(`drop table ${shop.schema}.strandline_key_mappings`);
    expect(await shop.refusal({ key: 'id' })).toMatchObject(REFUSED);
    await shop.sql('delete from outbox');
    expect(await shop.refusal({ key: ['key', 'id'] })).toMatchObject(REFUSED);
    const { message, remedy } = await shop.refusal({});
    expect(message).toContain('may have changed');
    await shop.start({}, { acceptKeyMapping: /acceptKeyMapping: '(\w+)'/.exec(remedy)?.[1] });
  });

  test('is told from a key function whose text alone has changed', async () => {
    await using shop = await parkedUnder(kind, byPrefix(8));
    expect(await shop.refusal(byPrefix(3))).toMatchObject(REFUSED);
    await (await shop.start({ key: ({ key }) => key ?? null })).stop();
    await shop.sql('delete from outbox');
    const { code, remedy } = await shop.refusal({});
    expect(code).toBe(REFUSED.code);
    await shop.start({}, { acceptKeyMapping: /acceptKeyMapping: '(\w+)'/.exec(remedy)?.[1] });
  });
});

test.each([
  ['Order-42', 'order-42', 'parked'],
  ['order-42', 'ORDER-42', 'parked'],
  ['Order-42', 'ORDER-42', 'in its handler'],
] as const)(
  'under a case-insensitive collation, %s stops %s while it is %s, until foldKeys is set',
  async (first, second, state) => {
    await using outbox = await testOutbox('mariadb');
    const choice = outbox.sourceChoice();
    const storage = new Map<string, Offset>();
    const seen: string[] = [];
    const released = Promise.withResolvers<undefined>();
    const start = async (options: Pick<MysqlOptions, 'foldKeys'> = {}): Promise<Pipeline> => {
      const pipeline = definePipeline({
        name: 'shop',
        source: mysql({ ...('mysql' in choice ? choice.mysql : expect.fail('not MySQL')), ...options }),
        offsets: memoryOffsets({ storage }),
        log: new TestLog(),
        async handle({ payloadText }) {
          if (payloadText === 'parked') throw new PermanentError('no');
          seen.push(payloadText ?? '');
          if (payloadText === 'in its handler') await released.promise;
        },
      });
      pipeline.finished.catch(() => undefined);
      await pipeline.start();
      return pipeline;
    };
    await using earlier = await start();
    // A spelling whose events are settled is no obstacle.
    await outbox.insert([{ key: second, payload: 'settled' }]);
    await waitUntil('it is settled', () => earlier.status().settled === 1);
    if (state === 'parked') await outbox.insert([{ key: first, payload: state }]);
    await waitUntil('it is parked', () => state !== 'parked' || earlier.status().settled === 2);
    await earlier.stop();

    await outbox.insert([
      ...(state === 'parked' ? [] : [{ key: first, payload: state }]),
      { key: second, payload: 'later' },
    ]);
    await using stopped = await start();
    await waitUntil('the first spelling waits', () => state === 'parked' || seen.includes(state));
    released.resolve(undefined);
    await expect(stopped.finished).rejects.toMatchObject({ code: 'MYSQL_CONFIG' });
    expect(seen).not.toContain('later');

    await using _ = await start({ foldKeys: state !== 'parked' });
    await waitUntil('the later event is handled', () => seen.includes('later'));
  },
);
