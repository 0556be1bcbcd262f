import { Executor } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { Happenings } from '../../src/telemetry/happenings.js';
import { listStrands } from '../../src/status/strand-list.js';
import type { Session } from '../../src/session/session.js';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import { event, events, LONG_BACKOFF, STEADY, until } from '../helpers/fixtures.js';
import { ControlHarness } from '../helpers/control-harness.js';

describe('strands', () => {
  it("show each key's state, error, times, and the events that it holds back", async () => {
    const harness = await new ControlHarness(null, { retry: LONG_BACKOFF }).start();
    harness.bad.add('1');
    const slow = harness.slowDown('4');
    harness.stream.give(events('aabbbc'));
    await harness.untilSeen('3', '4', '6');
    await harness.pipeline.control.hold('d');
    harness.stream.give(events('d', 7));
    await until('d is admitted', () => harness.pipeline.status().held === 1);
    const { strands, next, live, looked } = await harness.pipeline.strands({ sort: 'depth' });
    expect([strands.map(({ key }) => key), next, live, looked]).toEqual([['a', 'b', 'd'], null, 3, 3]);
    const [a, b, d] = strands;
    expect(a).toMatchObject({
      state: 'backoff',
      held: false,
      depth: 2,
      attempts: 1,
      turn: null,
      head: { id: '1', position: 'p1', committedAt: '2026-01-01T00:00:00.000000Z' },
      lastError: { name: 'Error', code: 'E_BAD', message: 'bad' },
      history: [{ first: 1, last: 1, error: { name: 'Error', code: 'E_BAD', message: 'bad' } }],
      holdsUp: { behind: 1, watermark: { spans: 0, unsettled: 5 } },
    });
    expect(Date.parse(a?.nextTryAt ?? '') - Date.parse(a?.firstFailedAt ?? '')).toBeGreaterThan(3_000_000);
    expect(b).toMatchObject({
      state: 'running',
      turn: { events: 1, stuck: false },
      holdsUp: { watermark: null },
    });
    const [only] = a?.history ?? [];
    expect([only?.firstFailedAt, only?.lastFailedAt]).toEqual([a?.firstFailedAt, a?.firstFailedAt]);
    expect(b?.turn?.runningFor).toBeGreaterThanOrEqual(0);
    expect(d).toMatchObject({ state: 'held', held: true, attempts: 0, lastError: null, history: [] });
    expect(d?.firstFailedAt).toBeNull();
    expect((await harness.pipeline.strands({ sort: 'failing' })).strands.map(({ key }) => key)).toEqual([
      'a',
    ]);
    expect((await harness.pipeline.strands({ sort: 'slowest' })).strands.map(({ key }) => key)).toEqual([
      'b',
    ]);
    expect((await harness.pipeline.strands({ state: 'held' })).strands.map(({ key }) => key)).toEqual(['d']);
    expect((await harness.pipeline.strands({ search: 'c' })).strands).toEqual([]);
    slow.open();
    await harness.pipeline.stop();
  });

  it('are paged, in every sort order', async () => {
    const harness = await new ControlHarness().start();
    await harness.pipeline.control.pause();
    const keys = Array.from({ length: 25 }, (_, n) => `key ${String(n)}`);
    let at = 0;
    harness.stream.give(
      keys.flatMap((key, n) => Array.from({ length: 1 + (n % 4) }, () => event(key, (at += 1)))),
    );
    await until('all events are admitted', () => harness.pipeline.status().strands === 25);
    for (const sort of ['age', 'depth'] as const) {
      const found: string[] = [];
      const depths: number[] = [];
      let after: string | null = null;
      do {
        const page = await harness.pipeline.strands({ sort, limit: 7, ...(after === null ? {} : { after }) });
        found.push(...page.strands.map(({ key }) => key));
        depths.push(...page.strands.map(({ depth }) => depth));
        after = page.next;
      } while (after !== null);
      expect(found.toSorted()).toEqual(keys.toSorted());
      if (sort === 'depth') expect(depths).toEqual(depths.toSorted((a, b) => b - a));
    }
    for (const query of [{ limit: 0 }, { limit: 1_001 }, { sort: 'name' as never }, { after: 'x' }])
      await expect(harness.pipeline.strands(query)).rejects.toMatchObject({ code: 'PIPELINE_CONTROL' });
    await harness.pipeline.stop();
  });

  it('are scanned in chunks, without blocking the event loop', async () => {
    const executor = new Executor({ start: 'p0', concurrency: 1, batch: 1, retry: STEADY, random: () => 0 });
    for (let n = 1; n <= 100_000; n += 1) executor.admit(event(`key ${String(n)}`, n));
    const session = {
      executor,
      dispatcher: { inFlight: { calls: () => [] } },
      admission: { newest: null },
    } as unknown as Session;
    let ticks = 0;
    let isDone = false;
    const count = (): void => {
      ticks += 1;
      if (!isDone) setImmediate(count);
    };
    setImmediate(count);
    const { strands, looked } = await listStrands([session], { sort: 'age', search: '9999' }, () =>
      Promise.resolve(null),
    );
    isDone = true;
    expect(looked).toBe(100_000);
    expect(strands.map(({ key }) => key)).toContain('key 99990');
    // The event loop ran between the chunks.
    expect(ticks).toBeGreaterThan(20);
  });
});

describe('the view of a key', () => {
  it('shows its dead letters, waiting events and history, without payloads', async () => {
    const table = new FaultyDeadLetters();
    const harness = await new ControlHarness(table, { retry: { ...STEADY, attempts: 2 } }).start();
    const { pipeline } = harness;

    harness.bad.add('1');
    harness.stream.give(events('aa'), 3);
    await harness.untilSettled(3);
    const parked = await pipeline.key('a');
    const error = { name: 'Error', code: 'E_BAD', message: 'bad' };
    expect(parked.letters).toMatchObject([
      { attempts: 2, error, history: [{ first: 1, last: 2, error }] },
      { attempts: 0, error: null, history: [] },
    ]);
    harness.bad.clear();
    await table.retry('a');
    await harness.untilSeen('2');
    await until('it is live again', () => pipeline.status().parked === 0);
    await pipeline.control.hold('a', { by: 'ann', note: 'why' });
    harness.stream.give(events('aaa', 4));
    await harness.untilState('a', 'held');
    const view = await pipeline.key('a');
    expect(view).toMatchObject({
      key: 'a',
      owned: true,
      parked: null,
      paused: null,

      lettersError: null,
      strand: { state: 'held', depth: 3 },
      held: { by: 'ann', note: 'why' },
    });
    // Handled dead letters stay listed until they are pruned.
    expect(view.letters?.filter(({ state }) => state !== 'handled')).toEqual([]);
    expect(view.waiting.map(({ id, inFlight }) => [id, inFlight])).toEqual([
      ['4', false],
      ['5', false],
      ['6', false],
    ]);
    expect(view.happenings.map(({ what }) => what)).toEqual([
      'failed',
      'failed',
      'parked',
      'live again',
      'held',
    ]);
    expect(view.happenings[1]).toMatchObject({ attempt: 2, position: 'p1', error: { message: 'bad' } });
    expect(JSON.stringify(view)).not.toContain('secret');
    await pipeline.stop();
  });

  it('is empty for an unknown key, and reports an error of the dead-letter table', async () => {
    const table = new FaultyDeadLetters();
    vi.spyOn(table.store, 'desk').mockImplementation(() => {
      throw new Error('no connection');
    });
    const harness = await new ControlHarness(table).start();
    expect(await harness.pipeline.key('x')).toMatchObject({
      owned: true,
      strand: null,
      waiting: [],
      letters: null,
      happenings: [],
      lettersError: { message: 'no connection' },
    });
    await harness.pipeline.stop();
    expect(await harness.pipeline.key('x')).toMatchObject({ owned: false, strand: null });
  });

  it('shows the payload of a waiting event on request, truncated', async () => {
    const harness = await new ControlHarness().start();
    await harness.pipeline.control.hold('a');
    const text = 'x'.repeat(20_000);
    harness.stream.give([{ ...event('a', 1), payloadText: text }, event('a', 2)]);
    await until('both events are admitted', () => harness.pipeline.status().unsettled === 2);
    const { pipeline } = harness;
    expect(await pipeline.payload('a', 'p1')).toEqual({
      text: text.slice(0, 16_384),
      length: 20_000,
      cut: true,
    });
    expect(await pipeline.payload('a', 'p1', 50_000)).toMatchObject({ length: 20_000, cut: false });
    expect(await pipeline.payload('a', 'p2')).toEqual({ text: null, length: 0, cut: false });
    await expect(pipeline.payload('a', 'p3')).rejects.toMatchObject({ code: 'PIPELINE_KEY_UNKNOWN' });
    await pipeline.stop();
  });
});

describe('the key history', () => {
  it('is bounded per key and in total, and evicts the least recently active key first', () => {
    const happenings = new Happenings();
    for (let n = 0; n < 60; n += 1) happenings.add('a', { what: 'failed', attempt: n });
    expect(happenings.of('a').map(({ attempt }) => attempt)).toEqual(
      Array.from({ length: 50 }, (_, n) => n + 10),
    );
    for (let n = 0; n < 4_990; n += 1) happenings.add(`key ${String(n)}`, { what: 'failed' });
    expect(happenings.size).toBe(5_000);
    expect(happenings.of('a')).toHaveLength(10);
    for (let n = 0; n < 3_000; n += 1)
      happenings.add('b', {
        what: 'failed',
        thrown: new Error('x'.repeat(500)),
        position: 'p'.repeat(50_000),
      });
    expect(happenings.size).toBeLessThan(25);
    expect([happenings.of('a'), happenings.of('b').length > 10]).toEqual([[], true]);
  });
});
