import { NO_CONTROLS, StrandlineError, type Controls } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import { events, FakeStore, offsetAt, eventLoopTurn, until } from '../helpers/fixtures.js';
import { ControlHarness } from '../helpers/control-harness.js';

const unreachable = new StrandlineError('OFFSETS_UNAVAILABLE', 'It is unreachable.', 'Wait.', {
  transient: true,
});
const corrupt = new StrandlineError('OFFSETS_CORRUPT', 'It is broken.', 'Repair it.');

function controlsWith(overrides: Partial<Controls>): Controls {
  return { ...NO_CONTROLS, revision: 1, ...overrides };
}

const command = { by: 'ann', at: '2026-01-01T00:00:00.000Z', note: 'why' };

describe('holding a key', () => {
  it('takes effect at once in the owner: its events wait in order until the release, and other keys continue', async () => {
    const harness = await new ControlHarness().start();
    const { control } = harness.pipeline;
    const answer = await control.hold('a', { by: 'ann', note: 'the bank has called' });
    expect(answer).toMatchObject({ changed: true, here: true, held: { key: 'a', by: 'ann' } });
    harness.stream.give(events('aabab'), 6);
    await harness.untilSeen('3', '5');
    await eventLoopTurn();
    expect(harness.seen).toEqual(['3', '5']);
    expect(harness.pipeline.status()).toMatchObject({ held: 1, unsettled: 3, watermark: 'p0' });
    expect(await control.release('a')).toMatchObject({ changed: true, was: { note: 'the bank has called' } });
    await harness.untilSettled(6);
    expect(harness.seen).toEqual(['3', '5', '1', '2', '4']);
    await harness.pipeline.stop();
  });

  it('is idempotent and keeps the first holder, and releasing a key that is not held changes nothing', async () => {
    const harness = await new ControlHarness().start();
    const { control } = harness.pipeline;
    await control.hold('a', { by: 'ann' });
    expect(await control.hold('a', { by: 'bob' })).toMatchObject({ changed: false, held: { by: 'ann' } });
    expect(await control.release('b')).toMatchObject({ changed: false, was: null });
    expect((await control.controls()).held.map(({ key }) => key)).toEqual(['a']);
    await harness.pipeline.stop();
  });

  it('lets a running handler finish', async () => {
    const harness = await new ControlHarness().start();
    const slow = harness.slowDown('1');
    harness.stream.give(events('aa'));
    await harness.untilSeen('1');
    await harness.pipeline.control.hold('a');
    slow.open();
    await until('it has ended', () => harness.pipeline.status().settled === 1);
    expect(harness.pipeline.status()).toMatchObject({ held: 1, running: 0 });
    expect(harness.seen).toEqual(['1']);
    await harness.pipeline.stop();
  });

  it('rejects values that are too long, and more than 10,000 holds', async () => {
    const harness = new ControlHarness();
    const { control } = harness.pipeline;
    for (const attempt of [
      control.hold('k'.repeat(1_025)),
      control.hold('k', { by: 'b'.repeat(101) }),
      control.pause({ note: 'n'.repeat(501) }),
      control.hold('k', { note: 7 as never }),
    ])
      await expect(attempt).rejects.toMatchObject({ code: 'PIPELINE_CONTROL' });
    const held = Array.from({ length: 10_000 }, (_, n) => ({ key: `k${String(n)}`, ...command }));
    harness.store.controls.controls = controlsWith({ held });
    await expect(control.hold('one more')).rejects.toMatchObject({ code: 'PIPELINE_CONTROL' });
    expect((await control.release('k7')).changed).toBe(true);
    expect((await control.hold('one more')).changed).toBe(true);
  });
});

describe('pausing a pipeline', () => {
  it('starts no handler until it is resumed, lets running ones finish, and shows in the status', async () => {
    const harness = await new ControlHarness().start();
    const { control } = harness.pipeline;
    const slow = harness.slowDown('1');
    harness.stream.give(events('ab'));
    await harness.untilSeen('1', '2');
    expect(await control.pause({ by: 'ann' })).toMatchObject({ changed: true, here: true });
    expect(await control.pause({ by: 'bob' })).toMatchObject({ changed: false, paused: { by: 'ann' } });
    slow.open();
    harness.stream.give(events('cab', 3), 6);
    await until('all is admitted', () => harness.pipeline.status().unsettled === 3);
    expect(harness.pipeline.status()).toMatchObject({ paused: 'operator', running: 0 });
    expect(harness.seen).toEqual(['1', '2']);
    expect(await control.resume()).toMatchObject({ changed: true, was: { by: 'ann' } });
    expect(await control.resume()).toMatchObject({ changed: false, was: null });
    await harness.untilSettled(6);
    expect(harness.pipeline.status().paused).toBeNull();
    await harness.pipeline.stop();
  });

  it('reads at most one window, and does not prevent a stop', async () => {
    const harness = await new ControlHarness(null, { window: { events: 4 } }).start();
    await harness.pipeline.control.pause();
    harness.stream.give(events('abcdefgh'));
    await until('the window is full', () => harness.pipeline.status().unsettled === 4);
    await eventLoopTurn();
    expect(harness.pipeline.status()).toMatchObject({ unsettled: 4, paused: 'operator' });
    await harness.pipeline.stop();
    expect([harness.seen, harness.pipeline.status().state]).toEqual([[], 'stopped']);
  });
});

describe('stored controls', () => {
  it("apply before a new owner's first handler call, and name their author", async () => {
    const store = new FakeStore();
    store.controls.controls = controlsWith({ held: [{ key: 'a', ...command }] });
    const harness = await new ControlHarness(null, {}, store).start();
    harness.stream.give(events('ab'));
    await harness.untilSeen('2');
    await eventLoopTurn();
    expect(harness.seen).toEqual(['2']);
    expect((await harness.pipeline.key('a')).held).toEqual({ key: 'a', ...command });
    await harness.pipeline.stop();
  });

  it('must be readable for the pipeline to start', async () => {
    const harness = new ControlHarness();
    harness.store.controls.before = () => Promise.reject(unreachable);
    await expect(harness.pipeline.start()).rejects.toMatchObject({ code: 'OFFSETS_UNAVAILABLE' });
    expect(harness.stream.closed).toBe(1);
  });

  it('from another process reach the owner by polling', async () => {
    const harness = await new ControlHarness().start();
    const elsewhere = new ControlHarness(null, {}, harness.store);
    expect(await elsewhere.pipeline.control.hold('a')).toMatchObject({ changed: true, here: false });
    await until(
      'the owner has read the hold',
      () => harness.logs.matching('an operator is holding this key').length === 1,
    );
    harness.stream.give(events('ab'));
    await harness.untilSeen('2');
    expect(harness.seen).toEqual(['2']);
    await elsewhere.pipeline.control.release('a');
    await harness.untilSeen('1');
    await elsewhere.pipeline.stop();
    await harness.pipeline.stop();
  });

  it('stay in force while the store is unreachable, which is logged once', async () => {
    const harness = await new ControlHarness().start();
    await harness.pipeline.control.hold('a');
    harness.store.controls.before = () => Promise.reject(unreachable);
    await until(
      'the outage is logged',
      () => harness.logs.matching('cannot read pause and hold state').length === 1,
    );
    harness.stream.give(events('ab'));
    await harness.untilSeen('2');
    expect(harness.seen).toEqual(['2']);
    expect((await harness.pipeline.key('a')).held?.key).toBe('a');
    await expect(harness.pipeline.control.release('a')).rejects.toMatchObject({
      code: 'OFFSETS_UNAVAILABLE',
    });
    harness.store.controls.before = () => Promise.resolve();
    await until('the store is readable again', () => harness.logs.matching('is readable again').length === 1);
    await harness.pipeline.stop();
  });

  it('are rewritten by the owner when the store has lost them', async () => {
    const harness = await new ControlHarness().start();
    await harness.pipeline.control.hold('a', { by: 'ann' });
    await harness.pipeline.control.hold('b');
    harness.store.controls.controls = NO_CONTROLS;
    await until('the controls are rewritten', () => harness.store.controls.controls.held.length === 2);
    expect(harness.store.controls.controls).toMatchObject({ revision: 1, held: [{ by: 'ann' }, {}] });
    expect(harness.logs.matching('had lost the pause and hold state')).toHaveLength(1);
    await harness.pipeline.stop();
  });

  it.each([1, 2])(
    'are merged with commands given since the store lost them, at revision %i',
    async (revision) => {
      const harness = await new ControlHarness().start();
      await harness.pipeline.control.hold('a', { by: 'ann' });
      await harness.pipeline.control.hold('b');
      const since = { key: 'c', by: 'bob', at: new Date().toISOString(), note: '' };
      // The store has only the newest of three holds, at a revision older than the owner's.
      harness.store.controls.controls = { revision: revision - 1, paused: null, held: [since] };
      await until('the controls are rewritten', () => harness.store.controls.controls.held.length === 3);
      expect(harness.store.controls.controls.held.map(({ key }) => key)).toEqual(['a', 'b', 'c']);
      harness.stream.give(events('abcd'));
      await harness.untilSeen('4');
      expect(harness.seen).toEqual(['4']);
      await harness.pipeline.stop();
    },
  );

  it('end the pipeline when they are corrupt', async () => {
    const harness = await new ControlHarness().start();
    harness.store.controls.before = () => Promise.reject(corrupt);
    await expect(harness.pipeline.finished).rejects.toMatchObject({ code: 'OFFSETS_CORRUPT' });
  });

  it('are not polled after the pipeline has stopped', async () => {
    const harness = await new ControlHarness().start();
    await harness.pipeline.stop();
    const { polls } = harness.store.controls;
    expect(await harness.pipeline.control.hold('a')).toMatchObject({ here: false });
    expect(harness.store.controls.polls).toBe(polls);
  });
});

describe('the dead letters of a held key', () => {
  it('wait although the key is released, as do those of a paused pipeline', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table).start();
    harness.permanent.add('1');
    harness.stream.give(events('aab'), 4);
    await harness.untilSettled(4);
    await harness.pipeline.control.hold('a');
    harness.permanent.clear();
    await table.retry('a');
    harness.seen.length = 0;
    // The table is polled every ten milliseconds.
    const polled = table.polls;
    await until('four more polls', () => table.polls > polled + 3);
    expect(harness.seen).toEqual([]);
    await harness.pipeline.control.pause();
    await harness.pipeline.control.release('a');
    const again = table.polls;
    harness.stream.give(events('c', 5), 6);
    await until('c is admitted', () => harness.pipeline.status().unsettled === 1);
    await until('four more polls', () => table.polls > again + 3);
    expect(harness.seen).toEqual([]);
    await harness.pipeline.control.resume();
    await harness.untilSeen('1', '2', '5');
    expect(harness.seen.filter((id) => id !== '5')).toEqual(['1', '2']);
    await harness.pipeline.stop();
  });

  it('stop between two events when the hold comes during their delivery', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table, {}, new FakeStore(), offsetAt(0)).start();
    harness.permanent.add('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilSettled(3);
    harness.permanent.clear();
    const slow = harness.slowDown('1');
    harness.seen.length = 0;
    await table.retry('a');
    await harness.untilSeen('1');
    await harness.pipeline.control.hold('a');
    slow.open();
    await until('the first dead letter is marked as handled', () => table.idsWaiting('a').length === 1);
    const polled = table.polls;
    await until('four more polls', () => table.polls > polled + 3);
    expect(harness.seen).toEqual(['1']);
    await harness.pipeline.control.release('a');
    await harness.untilSeen('2');
    await harness.pipeline.stop();
  });
});
