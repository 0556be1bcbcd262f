import { describe, expect, it } from 'vitest';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import { events, LONG_BACKOFF, STEADY, eventLoopTurn, until } from '../helpers/fixtures.js';
import { ControlHarness } from '../helpers/control-harness.js';

describe('retry', () => {
  it('starts the next attempt of a head in backoff at once', async () => {
    const harness = await new ControlHarness(null, { retry: LONG_BACKOFF }).start();
    harness.bad.add('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'backoff');
    harness.bad.clear();
    const { control } = harness.pipeline;
    expect(await control.retry('a')).toEqual({ key: 'a', position: 'p1', outcome: 'done' });
    await harness.untilSettled(3);
    await expect(control.retry('a')).rejects.toMatchObject({ code: 'PIPELINE_KEY_UNKNOWN' });
    await harness.pipeline.stop();
  });

  it('gives a halted head all its attempts again, without a restart', async () => {
    const harness = await new ControlHarness(null, { retry: { ...STEADY, attempts: 2 } }).start();
    harness.bad.add('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'halted');
    expect(harness.seen).toEqual(['1', '1']);
    await harness.pipeline.control.retry('a');
    await until('it has failed twice more', () => harness.seen.length === 4);
    await harness.untilState('a', 'halted');
    harness.bad.clear();
    await harness.pipeline.control.retry('a', { position: 'p1' });
    await harness.untilSettled(3);
    await harness.pipeline.stop();
  });

  it('explains why a key cannot be retried', async () => {
    const harness = await new ControlHarness(null, { retry: LONG_BACKOFF }).start();
    const { control } = harness.pipeline;
    const slow = harness.slowDown('1');
    harness.bad.add('2');
    harness.stream.give(events('ab'));
    await harness.untilState('b', 'backoff');
    for (const [key, message] of [
      ['a', 'running'],
      ['c', 'no pending events'],
    ] as const)
      await expect(control.retry(key)).rejects.toThrow(message);
    await expect(control.retry('b', { position: 'p9' })).rejects.toMatchObject({
      code: 'PIPELINE_KEY_UNKNOWN',
    });
    await control.hold('b');
    await expect(control.retry('b')).rejects.toMatchObject({ code: 'PIPELINE_KEY_STATE' });
    slow.open();
    await harness.pipeline.stop();
  });

  it('works only in the owner, and names the owner elsewhere', async () => {
    const harness = await new ControlHarness().start();
    await until('the owner has reported', () => harness.store.instances.states.includes('running'));
    const elsewhere = new ControlHarness(null, {}, harness.store);
    const refused = elsewhere.pipeline.control.retry('a');
    await expect(refused).rejects.toMatchObject({ code: 'PIPELINE_NOT_OWNER' });
    await expect(refused).rejects.toThrow(`process ${String(process.pid)}`);
    await expect(elsewhere.pipeline.strands()).rejects.toMatchObject({ code: 'PIPELINE_NOT_OWNER' });
    await elsewhere.pipeline.stop();
    await harness.pipeline.stop();
  });
});

describe('park', () => {
  it.each(['backoff', 'held', 'halted'] as const)('stores a key that is %s, in order', async (state) => {
    const table = new FaultyDeadLetters();
    const onFailure = state === 'halted' ? 'halt' : 'park';
    const harness = await new ControlHarness(table, { retry: LONG_BACKOFF, onFailure }).start();
    const { control } = harness.pipeline;
    if (state === 'held') await control.hold('a');
    harness.bad.add('1');
    if (state === 'halted') harness.permanent.add('1');
    harness.stream.give(events('aaba'));
    await harness.untilState('a', state);
    expect(await control.park('a')).toEqual({ key: 'a', position: 'p1', outcome: 'done' });
    harness.stream.give(events('ab', 5), 7);
    await harness.untilSettled(7);
    expect(table.idsWaiting('a')).toEqual(['1', '2', '4', '5']);
    const [head, next] = table.waiting('a');
    expect([head?.reason, next?.reason]).toEqual(['operator', 'behind']);
    expect(head?.failure?.attempts ?? null).toBe(state === 'held' ? null : 1);
    expect(harness.pipeline.status()).toMatchObject({ parked: 1, halted: 0, held: 0, backoff: 0 });
    await expect(control.park('a')).rejects.toMatchObject({ code: 'PIPELINE_KEY_STATE' });
    await harness.pipeline.stop();
  });

  it('keeps a ready key from running', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table, { concurrency: 1 }).start();
    const slow = harness.slowDown('1');
    harness.stream.give(events('abb'), 4);
    await harness.untilState('b', 'ready');
    await harness.pipeline.control.park('b');
    slow.open();
    await harness.untilSettled(4);
    expect([harness.seen, table.idsWaiting('b')]).toEqual([['1'], ['2', '3']]);
    expect(table.retryAts).toEqual([null]);
    await harness.pipeline.stop();
  });

  it('waits for a running handler, and then parks the following events', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    const slow = harness.slowDown('1');
    harness.stream.give(events('aab'), 4);
    await harness.untilSeen('1', '3');
    const parking = harness.pipeline.control.park('a');
    await eventLoopTurn();
    slow.open();
    expect(await parking).toMatchObject({ position: 'p2', outcome: 'done' });
    await harness.untilSettled(4);
    expect([harness.seen, table.idsWaiting('a')]).toEqual([['1', '3'], ['2']]);
    await harness.pipeline.stop();
  });

  it('fails without a change if the handler does not finish in time', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    const slow = harness.slowDown('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilSeen('1');
    await expect(harness.pipeline.control.park('a', { wait: 5 })).rejects.toMatchObject({
      code: 'PIPELINE_KEY_BUSY',
    });
    slow.open();
    await harness.untilSettled(3);
    expect(table.all).toEqual([]);
    await harness.pipeline.stop();
  });

  it('reports that it is in progress while the table is unreachable, and the key waits', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    await harness.pipeline.control.hold('a');
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'held');
    table.unreachable = true;
    const { control } = harness.pipeline;
    expect(await control.park('a', { wait: 5 })).toMatchObject({ outcome: 'under way' });
    await expect(control.skip('a')).rejects.toMatchObject({ code: 'PIPELINE_KEY_STATE' });
    await control.release('a');
    table.unreachable = false;
    await harness.untilSettled(3);
    expect([harness.seen, table.idsWaiting('a')]).toEqual([[], ['1', '2']]);
    await harness.pipeline.stop();
  });

  it('leaves the key and its events unchanged if the table rejects the event', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table, { retry: LONG_BACKOFF }).start();
    harness.bad.add('1');
    table.rejects = '1';
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'backoff');
    const { control } = harness.pipeline;
    await control.hold('a');
    for (const attempt of [() => control.park('a'), () => control.skip('a'), () => control.park('a')])
      await expect(attempt()).rejects.toMatchObject({ code: expect.stringMatching(/LETTERS/) as string });
    expect(harness.pipeline.status()).toMatchObject({ held: 1, halted: 0, parked: 0 });
    harness.bad.clear();
    await control.release('a');
    await harness.untilSettled(3);
    expect(harness.seen).toEqual(['1', '1', '2']);
    await harness.pipeline.stop();
  });

  it('works on a key that halted at a full table once there is capacity, as do retry and skip', async () => {
    for (const how of ['park', 'retry', 'skip'] as const) {
      const table = new FaultyDeadLetters();
      const harness = await new ControlHarness(table).start();
      harness.permanent.add('1');
      table.rejects = '1';
      harness.stream.give(events('aa'));
      await harness.untilState('a', 'halted');
      harness.stream.give(events('a', 3), 4);
      await until('the third event is admitted', () => harness.pipeline.status().unsettled === 3);
      table.rejects = null;
      harness.permanent.clear();
      expect(await harness.pipeline.control[how]('a')).toMatchObject({ position: 'p1', outcome: 'done' });
      await harness.untilSettled(4);
      const parked = { park: ['1', '2', '3'], retry: [], skip: [] }[how];
      const seen = { park: ['1'], retry: ['1', '1', '2', '3'], skip: ['1', '2', '3'] }[how];
      expect([table.idsWaiting('a'), harness.seen], how).toEqual([parked, seen]);
      await harness.pipeline.stop();
    }
  });

  it('requires a dead-letter table, as skip does, so that no event is lost', async () => {
    const harness = await new ControlHarness().start();
    const { control } = harness.pipeline;
    await control.hold('a');
    harness.stream.give(events('a'), 2);
    await harness.untilState('a', 'held');
    await expect(control.park('a')).rejects.toMatchObject({ code: 'PIPELINE_NO_LETTERS' });
    await expect(control.skip('a')).rejects.toMatchObject({ code: 'PIPELINE_NO_LETTERS' });
    await control.release('a');
    await harness.untilSettled(2);
    await harness.pipeline.stop();
  });
});

describe('skip', () => {
  it('stores only the head, and the key continues', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table, { retry: LONG_BACKOFF }).start();
    harness.bad.add('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'backoff');
    expect(await harness.pipeline.control.skip('a')).toMatchObject({ position: 'p1', outcome: 'done' });
    await harness.untilSettled(3);
    expect(table.all).toMatchObject([{ state: 'skipped', reason: 'operator', event: { id: '1' } }]);
    expect(harness.seen).toEqual(['1', '2']);
    await harness.pipeline.stop();
  });

  it('refers to the running event, and does not skip the next one if that succeeds', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    const slow = harness.slowDown('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilSeen('1');
    const skipping = harness.pipeline.control.skip('a');
    slow.open();
    await expect(skipping).rejects.toMatchObject({ code: 'PIPELINE_KEY_UNKNOWN' });
    await harness.untilSettled(3);
    expect([harness.seen, table.all]).toEqual([['1', '2'], []]);
    await harness.pipeline.stop();
  });

  it('leaves a held key held', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    await harness.pipeline.control.hold('a');
    harness.stream.give(events('aa'), 3);
    await harness.untilState('a', 'held');
    await harness.pipeline.control.skip('a', { position: 'p1' });
    expect(harness.pipeline.status()).toMatchObject({ held: 1, settled: 1 });
    expect(harness.seen).toEqual([]);
    await expect(harness.pipeline.control.skip('a', { position: 'p1' })).rejects.toMatchObject({
      code: 'PIPELINE_KEY_UNKNOWN',
    });
    await harness.pipeline.stop();
  });
});
