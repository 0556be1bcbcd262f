import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { OutboxEvent } from '@strandline/core';
import { storyOf } from '@strandline/pipeline';
import { databaseKinds, runSql, waitUntil } from '@strandline/test-kit';
import {
  mysql,
  PermanentError,
  postgres,
  route,
  webhook,
  type Pipeline,
  type RecordedEvent,
  type Source,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

/** Reads the table of `typedStage`. */
function typedSource(stage: HistoryStage, key = 'key'): Source {
  const outbox = { table: 'typed', id: 'id', key, type: 'type', payload: 'payload' };
  const options = { url: stage.outbox.url, outbox, start: 'now' } as const;
  return stage.kind === 'postgres' ? postgres(options) : mysql(options);
}

async function typedStage(kind: (typeof databaseKinds)[number]) {
  const stage = await HistoryStage.create(kind);
  const key = kind === 'postgres' ? 'key' : '`key`';
  await stage.sql(
    `create table typed (id serial primary key, ${key} varchar(20) not null, customer varchar(20) not null, type varchar(20) not null, payload text not null)`,
  );
  const emit = (of: string, ...types: string[]) =>
    stage.sql(
      `insert into typed (${key}, customer, type, payload) values ${types.map((type) => `('${of}', 'ann', '${type}', '{}')`).join()}`,
    );
  return Object.assign(stage, { emit });
}

/** Waits until the key's events have these states, and returns them. */
async function until(pipeline: Pipeline, key: string, states: string): Promise<readonly RecordedEvent[]> {
  let events: readonly RecordedEvent[] = [];
  await waitUntil(`${key} has the states ${states}`, async () => {
    events = (await pipeline.history?.ofKey(key))?.events ?? [];
    return events.map(({ state, deliveredAt }) => (deliveredAt ? `${state}+` : state)).join(' ') === states;
  });
  return events;
}

async function storedStories(stage: HistoryStage): Promise<number> {
  return (await runSql(stage.outbox.url, 'select 1 from strandline_history_ids where pending = 7')).length;
}

const nothing = (): void => undefined;

describe.each(databaseKinds)('the story of a key on %s', (kind) => {
  test('tells ignored events from delivered ones, and stores no row for either', async () => {
    await using stage = await typedStage(kind);
    const pipeline = await stage.start({
      source: typedSource(stage),
      history: { payloads: true },
      filter: ({ type }) => type !== 'noise',
      // A function around the router hides its routes, so only the call can tell.
      handle: (event, ctx) => route({ placed: nothing }, { unknown: 'ignore' })(event, ctx),
    });
    const before = Date.now();
    await stage.emit('1', 'placed', 'other', 'noise', 'placed');
    await stage.emit('2', 'other');
    const events = await until(pipeline, '1', 'delivered+ ignored filtered delivered+');
    expect(events.filter(({ trouble }) => trouble !== undefined)).toEqual([]);
    expect(Date.parse(events[0]?.deliveredAt ?? '')).toBeGreaterThanOrEqual(before);
    expect(Date.parse(events[0]?.deliveredAt ?? '')).toBeLessThanOrEqual(Date.now() + 1_000);
    expect(await storedStories(stage)).toBe(0);

    // Erasing one key rewrites the payloads of a chunk that other keys share.
    await until(pipeline, '2', 'ignored');
    const { pipelines } = await pipeline.erase({ key: '2' });
    expect(pipelines).toMatchObject([{ delivered: [], mayHaveDelivered: ['5'] }]);
    expect((await until(pipeline, '2', 'erased'))[0]?.wasDelivered).toBeUndefined();
    expect(await until(pipeline, '1', 'delivered+ ignored filtered delivered+')).toEqual(events);
  });

  // Postgres releases the log behind the offset, so that cannot be moved back.
  test.runIf(kind === 'mysql')('reports an event as delivered if any reading has delivered it', async () => {
    await using stage = await typedStage(kind);
    const options = (routed: readonly string[], dropped: string) => ({
      source: typedSource(stage),
      filter: ({ type }: OutboxEvent) => type !== dropped,
      handle: route(Object.fromEntries(routed.map((type) => [type, nothing])), { unknown: 'ignore' }),
    });
    const first = await stage.start(options(['both', 'unrouted', 'dropped'], 'accepted'));
    await stage.emit('0', 'both');
    const [start] = await until(first, '0', 'delivered+');
    await stage.emit('1', 'both', 'routed', 'accepted', 'unrouted', 'dropped', 'never');
    const before = await until(first, '1', 'delivered+ ignored filtered delivered+ delivered+ ignored');
    await first.stop();

    const changed = options(['both', 'routed', 'accepted'], 'dropped');
    await stage.define(changed).offset.set({ position: start?.position ?? '' });
    const second = await stage.start(changed);
    await stage.emit('1', 'both');
    const after = await until(second, '1', `${'delivered+ '.repeat(5)}ignored delivered+`);
    expect(after[0]).toEqual(before[0]);
    expect(await storedStories(stage)).toBe(2);
    expect((await second.erase({ key: '1', dryRun: true })).pipelines).toMatchObject([
      { delivered: ['2', '3', '4', '5', '6', '8'], mayHaveDelivered: ['7'] },
    ]);
  });

  test.runIf(kind === 'mysql')(
    'keeps the delivery of an event that a later reading parks and then ignores',
    async () => {
      await using stage = await typedStage(kind);
      const options = (handlers: Record<string, () => void>, dropped?: string) => ({
        source: typedSource(stage),
        filter: ({ type }: OutboxEvent) => type !== dropped,
        handle: route({ unrouted: nothing, dropped: nothing, ...handlers }, { unknown: 'ignore' }),
      });
      const first = await stage.start(options({ head: nothing }));
      await stage.emit('0', 'head');
      const [start] = await until(first, '0', 'delivered+');
      await stage.emit('1', 'head', 'unrouted', 'dropped');
      const before = await until(first, '1', 'delivered+ delivered+ delivered+');
      await first.stop();

      const refusing = options({
        head: () => {
          throw new PermanentError('no');
        },
      });
      await stage.define(refusing).offset.set({ position: start?.position ?? '' });
      const second = await stage.start(refusing);
      await stage.emit('1', 'unrouted');
      await until(second, '1', 'parked parked parked parked');
      await second.stop();
      expect
        .soft((await stage.define(refusing).erase({ key: '1', dryRun: true })).pipelines)
        .toMatchObject([{ delivered: [], mayHaveDelivered: ['2', '3', '4'] }]);

      const third = await stage.start({
        ...options({}, 'dropped'),
        handle: route({ head: nothing }, { unknown: 'ignore' }),
      });
      await third.deadLetters?.retry();
      const after = await until(third, '1', 'delivered+ delivered+ delivered+ ignored');
      expect(after.slice(1, 3)).toMatchObject(before.slice(1));
      expect((await third.erase({ key: '1', dryRun: true })).pipelines).toMatchObject([
        { delivered: ['2', '3', '4'], mayHaveDelivered: ['5'] },
      ]);
    },
  );

  test('does not take the entry of an event that was parked in its first reading for a delivery', async () => {
    await using stage = await typedStage(kind);
    let error = new Error('not yet');
    const head = (): void => {
      throw error;
    };
    const first = await stage.start({
      source: typedSource(stage),
      retry: { attempts: Infinity, initialDelay: 20, maxDelay: 20 },
      handle: route({ head, unrouted: nothing, dropped: nothing }, { unknown: 'fail' }),
    });
    // These entries are written while their events are pending, and so with the time of an expected delivery.
    await stage.emit('1', 'head', 'unrouted', 'dropped');
    await until(first, '1', 'retrying pending pending');
    error = new PermanentError('no');
    await until(first, '1', 'parked parked parked');
    await stage.emit('1', 'unrouted');
    await until(first, '1', 'parked parked parked parked');
    await first.stop();

    const delivered = Promise.withResolvers<OutboxEvent>();
    const changed = {
      source: typedSource(stage),
      filter: ({ type }: OutboxEvent) => type !== 'dropped',
      handle: route({ head: nothing, last: delivered.resolve }, { unknown: 'ignore' }),
    };
    await stage.emit('1', 'last');
    const second = await stage.start(changed);
    await second.deadLetters?.retry();
    await delivered.promise;
    // A stop must save the outcomes that no commit has taken yet.
    await second.stop();
    await until(stage.define(changed), '1', 'delivered+ ignored filtered ignored delivered+');
  });

  test('keeps the trouble of an event across a restart, until it is erased', async () => {
    await using stage = await typedStage(kind);
    let status = 503;
    let calls = 0;
    const server = createServer((request, response) => {
      calls += 1;
      request.resume();
      response.writeHead(status).end();
    });
    await using _ = server.listen(0, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    const url = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`;
    const options = () => ({
      source: typedSource(stage),
      retry: { attempts: Infinity, initialDelay: 20, maxDelay: 20 },
      handle: route({ placed: webhook({ url, secret: null }), paid: nothing }, { unknown: 'ignore' }),
    });
    const first = await stage.start(options());
    await stage.emit('1', 'placed', 'other', 'paid');
    const [failing] = await until(first, '1', 'retrying pending pending');
    expect(failing?.trouble?.error?.message).toContain('answered 503');
    status = 422;
    await until(first, '1', 'parked parked parked');
    await first.stop();

    status = 200;
    const second = await stage.start(options());
    await stage.define(options()).deadLetters?.retry();
    const [placed, , paid] = await until(second, '1', 'delivered+ ignored delivered+');
    await second.stop();
    await stage.sql('delete from strandline_dead_letters');
    const reader = stage.define(options());
    const kept = await until(reader, '1', 'delivered+ ignored delivered+');
    expect([kept[0]?.deliveredAt, kept[2]?.deliveredAt]).toEqual([placed?.deliveredAt, paid?.deliveredAt]);
    expect(kept[0]?.trouble).toMatchObject({
      attempts: calls,
      firstFailedAt: failing?.trouble?.firstFailedAt,
      error: { code: 'WEBHOOK_STATUS', message: expect.stringContaining('answered 422') as string },
      reason: 'failed',
      actions: [{ action: 'retry' }],
    });
    expect(kept[2]?.trouble).toMatchObject({ attempts: 1, reason: 'behind', actions: [] });
    expect(await storedStories(stage)).toBe(3);

    await reader.erase({ key: '1' });
    expect((await until(reader, '1', 'erased erased erased')).map(({ trouble }) => trouble)).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
    expect(await storedStories(stage)).toBe(0);
  });

  test('tells skipped events from discarded ones, and lists a dead letter that outlives its entry', async () => {
    await using stage = await HistoryStage.create(kind);
    const handle = ({ key }: OutboxEvent): void => {
      if (key !== 'ok') throw new PermanentError('no');
    };
    const pipeline = await stage.start({ handle });
    await stage.insert('skip', 'discard', 'old');
    await until(pipeline, 'old', 'parked');
    await until(pipeline, 'discard', 'parked');
    await pipeline.deadLetters?.skip('skip');
    await pipeline.deadLetters?.discard('discard');
    const [[skipped], [discarded]] = [
      await until(pipeline, 'skip', 'skipped'),
      await until(pipeline, 'discard', 'discarded'),
    ];
    expect(skipped?.trouble).toMatchObject({ attempts: 1, actions: [{ action: 'skip' }] });
    expect(discarded?.trouble).toMatchObject({ error: { message: 'no' }, actions: [{ action: 'discard' }] });
    await pipeline.stop();

    const expiring = await stage.start({ handle, history: { retention: 1_000 } });
    await waitUntil('the stories have expired', async () => (await storedStories(stage)) === 0);
    const [old] = await until(expiring, 'old', 'parked');
    expect(old?.trouble).toMatchObject({ attempts: 1, error: { message: 'no' } });
    // Its delivery is noted although it has no entry any more.
    await expiring.stop();
    const fixed = await stage.start({ history: { retention: 1_000 } });
    await fixed.deadLetters?.retry();
    await waitUntil(
      'the story is stored',
      async () => stage.handled.length === 1 && (await storedStories(stage)) === 1,
    );
    await waitUntil('it has expired too', async () => (await storedStories(stage)) === 0);
  });

  test('has the hold of a key whose events are dead letters, and tells an erasure what a failed call may have sent', async () => {
    await using stage = await HistoryStage.create(kind);
    const pipeline = await stage.start({
      handle: ({ key }) => {
        if (key === 'refused') throw new PermanentError('no');
      },
    });
    await stage.insert('refused', 'refused');
    await until(pipeline, 'refused', 'parked parked');
    await pipeline.control.hold('refused');
    await pipeline.control.release('refused');
    const [first] = await until(pipeline, 'refused', 'parked parked');
    expect(first?.trouble?.actions).toMatchObject([{ action: 'hold' }, { action: 'release' }]);
    expect((await pipeline.erase({ key: 'refused', dryRun: true })).pipelines).toMatchObject([
      { delivered: [], mayHaveDelivered: [first?.id] },
    ]);
  });

  test('has each event once, with the outcome in every pipeline', async () => {
    await using stage = await typedStage(kind);
    const define = (name: string, key?: string) => ({
      name: `${stage.name}_${name}`,
      source: typedSource(stage, key),
    });
    const orders = await stage.start(define('orders'));
    const customers = await stage.start(define('customers', 'customer'));
    const behind = await stage.start(define('behind'));
    // Its row has the same id and key, in another table.
    const other = await stage.start();
    await stage.emit('1', 'placed');
    await until(behind, '1', 'delivered+');
    await behind.stop();
    const stopped = stage.define(define('behind'));
    const late = await stage.start(define('late'));
    await stage.insert('1');
    await stage.emit('1', 'paid');
    await until(orders, '1', 'delivered+ delivered+');
    await until(customers, 'ann', 'delivered+ delivered+');
    await until(late, '1', 'delivered+');
    await until(other, '1', 'delivered+');

    const story = await storyOf([late, other, orders, customers, stopped], '1');
    const told = story.events.map(({ type, consumers }) => [
      type,
      ...consumers.map(({ pipeline, state, key }) =>
        [pipeline.slice(stage.name.length + 1), state, key].join(' ').trim(),
      ),
    ]);
    expect(told.filter(([type]) => type !== null)).toEqual([
      ['placed', 'late', 'orders delivered', 'customers delivered ann', 'behind delivered'],
      ['paid', 'late delivered', 'orders delivered', 'customers delivered ann', 'behind pending'],
    ]);
    expect(told.filter(([type]) => type === null)).toEqual([[null, 'delivered']]);
    expect(story.failures).toEqual([]);
  });
});
