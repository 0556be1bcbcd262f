import type { OutboxEvent } from '@strandline/core';
import {
  databaseKinds,
  rowsInTurn,
  scriptedEvent,
  ScriptedPartitions,
  sourceKinds,
  TcpProxy,
  waitUntil,
} from '@strandline/test-kit';
import { PermanentError } from 'strandline';
import { describe, expect, test } from 'vitest';
import { byKey, HistoryStage } from '../shared/history-stage.js';

const EARLIEST = { from: 'earliest' } as const;

describe.each(databaseKinds)('the history on %s', (kind) => {
  test('replays the same events by position, time and key, and continues in the log', async () => {
    await using stage = await HistoryStage.create(kind);
    const pipeline = await stage.start();
    // More than one segment.
    await stage.outbox.insertInOneTransaction(rowsInTurn(4_200, 7));
    await pipeline.bookmark('b');
    const later = await stage.insert('k1', 'ü\u0001😀');
    await waitUntil('all are handled', () => stage.handled.length === 4_202, {
      progress: () => stage.handled.length,
    });
    await pipeline.stop();

    expect(byKey(await stage.replay(EARLIEST))).toEqual(byKey(stage.handled));
    const ofKey = await stage.replay({ from: { time: '2020-01-01T00:00:00Z' }, key: 'k1' });
    expect(byKey(ofKey)).toEqual({ k1: byKey(stage.handled)['k1'] });
    const unread = await stage.insert('k2');
    expect(await stage.replayedIds({ from: { bookmark: 'b' } })).toEqual([...later, ...unread]);
    expect(await stage.replay({ ...EARLIEST, to: { bookmark: 'b' }, key: 'k1' })).toHaveLength(600);
    expect(await stage.define().bookmarks.show('b')).toMatchObject({ reachable: true, keptBy: 'history' });
  });

  // history-chunks.test.ts reads checksums and payloads back from MariaDB.
  if (kind !== 'mariadb')
    test('refuses deleted and changed rows, in a rebuild before the hook runs, unless it keeps payloads', async () => {
      await using stage = await HistoryStage.create(kind);
      const [first, second] = await stage.deliver(['a', 'b']);
      await stage.define().bookmark('payloads');
      const kept = await stage.deliver(['c', 'c'], { history: { payloads: true } });
      await stage.sql(`update outbox set payload = '{"changed": 1}' where id = ${String(second)}`);
      await stage.sql(`delete from outbox where id <> ${String(second)}`);

      await stage.expectRefusal(EARLIEST, new RegExp(`Event ${String(first)} .* was deleted`));
      await stage.expectRefusal({ ...EARLIEST, key: 'b' }, /has changed/);
      await using rebuilding = stage.rebuildable({ source: stage.releasedSource() });
      await expect(rebuilding.rebuild({})).rejects.toMatchObject({ code: 'REPLAY_INCOMPLETE' });
      expect(stage.clearings).toBe(0);
      expect(byKey(await stage.replay({ from: { bookmark: 'payloads' } }))).toEqual(
        byKey(stage.handled.filter(({ id }) => kept.includes(id))),
      );
    });
});

describe.each(sourceKinds)('the coverage of the history on %s', (kind) => {
  test('has a gap where the history was off, and none after a restart', async () => {
    await using stage = await HistoryStage.create(kind);
    const before = [...(await stage.deliver(['a'])), ...(await stage.deliver(['a']))];
    expect(await stage.replayedIds(EARLIEST)).toEqual(before);
    await stage.deliver(['a'], stage.unrecorded);
    const after = await stage.deliver(['a']);

    await stage.expectRefusal(EARLIEST, /events between/);
    const { ranges = [] } = (await stage.define().history?.coverage()) ?? {};
    expect(ranges).toHaveLength(2);
    expect(await stage.replayedIds({ ...EARLIEST, to: { position: ranges[0]?.through ?? '' } })).toEqual(
      before,
    );
    expect(await stage.replayedIds({ from: { position: ranges[1]?.after ?? '' } })).toEqual(after);
  });

  test('marks an event as pending until a later owner settles it, and records nothing twice', async () => {
    await using stage = await HistoryStage.create(kind);
    const failing = await stage.start({
      retry: { attempts: Infinity },
      handle: (event: OutboxEvent) => {
        if (event.key === 'stuck') throw new Error('not yet');
        stage.handled.push(event);
      },
    });
    const [stuck, done = ''] = await stage.insert('stuck', 'other');
    await stage.untilHandled([done]);
    await failing.stop();
    const store = stage.store();
    const history = store.history?.('if-present');
    expect(await history?.pendingIds(stage.name)).toEqual([stuck]);
    expect((await stage.define().history?.ofKey('stuck'))?.events).toMatchObject([{ state: 'retrying' }]);

    const next = await stage.deliver(['stuck']);
    expect(await history?.pendingIds(stage.name)).toEqual([]);
    await store.close();
    expect(await stage.replayedIds(EARLIEST)).toEqual([stuck, done, ...next]);
  });
});

test('moving the offset forward leaves a gap, which moving it back fills', async () => {
  await using stage = await HistoryStage.create('mysql');
  const first = await stage.deliver(['a']);
  const start = stage.savedOffset(stage.name)?.watermark ?? '';
  const skipped = await stage.insert('a');
  await stage.define().offset.set('now');
  const second = await stage.deliver(['a']);
  await stage.expectRefusal(EARLIEST, /events between/);

  await stage.define().offset.set({ position: start });
  const third = await stage.deliver(['a']);
  expect(await stage.replayedIds(EARLIEST)).toEqual([...first, ...skipped, ...second, ...third]);
});

test('a history that was turned on later refuses earlier times, and serves the times that it has', async () => {
  await using stage = await HistoryStage.create('postgres');
  await stage.deliver(['a'], stage.unrecorded);
  const ids = [
    ...(await stage.deliver(['a'])),
    ...(await stage.deliver(['a'])),
    ...(await stage.deliver(['a'])),
  ];
  const [unrecorded, , second, third] = stage.handled.map(({ transaction }) => ({
    time: transaction.commitTime,
  }));
  if (unrecorded === undefined || second === undefined || third === undefined)
    throw new Error('too few events');

  await stage.expectRefusal({ from: unrecorded }, /reaches back to/);
  await stage.sql(`delete from outbox where id = ${String(ids[2])}`);
  expect(await stage.replayedIds({ from: second, to: third })).toEqual([ids[1]]);
});

test('a replay from earliest begins with the start snapshot, and resumes inside it', async () => {
  await using stage = await HistoryStage.create('postgres');
  const existing = await stage.insert('a', 'a', 'a');
  const source = stage.source('snapshot');
  const streamed = await stage.deliver(['a'], { source });

  const failAtSecond = (event: OutboxEvent): void => {
    if (event.id === existing[1]) throw new PermanentError('not this one');
  };
  await expect(stage.replay({ ...EARLIEST, handler: failAtSecond }, { source })).rejects.toMatchObject({
    code: 'REPLAY_FAILED',
  });
  expect(await stage.replayedIds(EARLIEST, { source })).toEqual([...existing.slice(1), ...streamed]);
  expect(byKey(await stage.replay(EARLIEST, { source }))).toEqual(byKey(stage.handled));
});

test('while the store is unreachable handlers go on, the offset waits, and nothing is lost', async () => {
  await using stage = await HistoryStage.create('postgres');
  await using proxy = await TcpProxy.start(stage.outbox.url);
  const pipeline = await stage.start({ deadLetters: stage.store(proxy.url), window: { events: 20 } });
  proxy.redirect('postgres://127.0.0.1:1/');
  proxy.cut();
  const ids = await stage.outbox.insert(rowsInTurn(100, 5));
  await waitUntil(
    'a commit has failed',
    () => pipeline.totals().commits.failed > 0 && stage.handled.length >= 20,
  );
  const { watermark = '' } = stage.savedOffset(stage.name) ?? {};
  expect(stage.outbox.comparePlaces(watermark, stage.handled[0]?.position ?? '')).toBeLessThan(0);
  expect(stage.handled.length).toBeLessThan(100);

  proxy.redirect(stage.outbox.url);
  proxy.mend();
  await stage.untilHandled(ids);
  await pipeline.stop();
  expect(await stage.replayedIds(EARLIEST)).toEqual(ids);
});

test.each(sourceKinds)(
  "writing to the source's own database on %s causes no further writes",
  async (kind) => {
    await using stage = await HistoryStage.create(kind);
    await stage.sql('create table noise (n int)');
    const pipeline = await stage.start();
    const store = stage.store();
    const state = () => store.history?.('if-present').state(stage.name);
    const [id = ''] = await stage.insert('a');
    await waitUntil('it is recorded', async () => (await pipeline.history?.ofKey('a'))?.events[0]?.id === id);
    const recorded = await state();
    for (let round = 0; round < 2; round += 1) {
      await stage.sql('insert into noise values (1)');
      const log = await pipeline.source.inspect({
        pipeline: stage.name,
        signal: new AbortController().signal,
        log: stage.log,
      });
      await waitUntil(
        'the offset has passed it',
        () => log.compare(stage.savedOffset(stage.name)?.watermark ?? '', log.head) >= 0,
      );
    }
    expect(await state()).toEqual(recorded);
    await store.close();
    // Only the offset's mark says that the history reaches this far.
    expect(await stage.replayedIds(EARLIEST)).toEqual([id]);
  },
);

test('a partitioned source has a history for each partition', async () => {
  await using stage = await HistoryStage.create('postgres');
  const group = new ScriptedPartitions(2);
  const source = group.source();
  source.first = [0, 1];
  const options = { history: { payloads: true }, source };
  const pipeline = await stage.start(options);
  const events = [...group.append(0, 'a', 'a'), ...group.append(1, 'b')];
  await stage.untilHandled(events.map(({ id }) => id));
  await pipeline.stop();

  expect((await stage.define(options).history?.ofKey('b'))?.events).toMatchObject([
    { id: '1-1', state: 'delivered' },
  ]);
  // Only the history can still serve the original events.
  group.log[0]?.splice(0, 2, scriptedEvent(0, 1, 'other'), scriptedEvent(0, 2, 'other'));
  expect(byKey(await stage.replay({ ...EARLIEST, key: 'a' }, options))).toEqual(byKey(events.slice(0, 2)));
});
