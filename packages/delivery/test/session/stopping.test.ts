import { OwnershipLostError, StrandlineError, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { describe, expect, it, onTestFinished } from 'vitest';
import { event, FakeStore, gate, keysOf, position, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';
import { ScriptedLog } from '../helpers/scripted-log.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';

const DRAIN_TIMEOUT = 30_000;

/** The key `hung` ignores its signal until `unblock` opens. A key such as `9000` takes so long, unless it is aborted. */
class Shop extends SessionHarness {
  readonly unblock = gate();

  override behave: SessionHarness['behave'] = ({ key }, ctx) =>
    key === 'hung' ? this.unblock.promise : work(Number(key) || 0, ctx);

  override start(options: Options = {}): Promise<this> {
    onTestFinished(() => {
      this.unblock.open();
    });
    return super.start({ commitInterval: 1_000, handlerTimeout: Infinity, ...options });
  }

  /** Seconds. */
  async timeToStop(): Promise<number> {
    const began = Date.now();
    const stopped = this.ended.then(() => Date.now());
    this.session.shutdown.stop();
    for (;;) {
      await pass(500);
      const at = await Promise.race([stopped, Promise.resolve(null)]);
      if (at !== null) return Math.round((at - began) / 1_000);
    }
  }
}

function work(milliseconds: number, { signal }: HandlerContext): Promise<void> {
  return new Promise((resolve, reject) => {
    setTimeout(resolve, milliseconds);
    signal.addEventListener('abort', () => {
      reject(signal.reason as Error);
    });
  });
}

function unavailable(): StrandlineError {
  return new StrandlineError('OFFSETS_UNAVAILABLE', 'No answer.', 'Wait.', { transient: true });
}

/** Like a server that has gone silent. */
async function timeOut(): Promise<never> {
  await sleep(10_000);
  throw unavailable();
}

useManualClock();

describe('a stop with a call that is known to hang', () => {
  it.each<[string, Options, number, number]>([
    ['has exceeded handlerTimeout', { handlerTimeout: 1_000 }, 2_000, 5],
    ['exceeds handlerTimeout meanwhile', { handlerTimeout: 2_000 }, 100, 10],
    ['is reported as hung', {}, 32_000, 10],
    ['has timed out, with a long drainTimeout', { handlerTimeout: 1_000, drainTimeout: '5m' }, 2_000, 5],
    ['has outlasted a long drainTimeout', { handlerTimeout: Infinity, drainTimeout: '5m' }, 302_000, 10],
    ['is in a batch across keys', { handlerTimeout: 1_000, batch: { across: 'keys', max: 1 } }, 2_000, 5],
  ])('does not wait out drainTimeout if it %s, and saves the rest', async (_, options, age, seconds) => {
    const shop = await new Shop().start(options);
    shop.put(['a', 'hung', 'b']);
    await pass(age);
    expect(await shop.timeToStop()).toBe(seconds);
    expect(shop.saved).toMatchObject({ watermark: position(1), completed: [expect.anything()] });
    expect(shop.logs.matching('did not end in time')).toHaveLength(1);
  });

  it('still awaits a healthy call', async () => {
    const shop = await new Shop().start();
    shop.put(['hung']);
    await pass(32_000);
    shop.put(['18000']);
    await pass(100);
    expect([await shop.timeToStop(), shop.countOf('18000')]).toEqual([20, 1]);
  });

  it('spends no attempt on a call that it aborts', async () => {
    const shop = await new Shop().start({ retry: { attempts: 1 }, onFailure: 'skip' });
    shop.put(['999000']);
    await pass(32_000);
    expect(await shop.timeToStop()).toBe(5);
    expect((await shop.operator.counts('shop')).skipped).toBe(0);
  });

  it('does not wait for the probe of a destination whose calls time out', async () => {
    const shop = await new Shop().start();
    let timeout = 100;
    shop.behave = async (_, ctx) => {
      await work(timeout, ctx);
      throw new DOMException('no answer', 'TimeoutError');
    };
    shop.put(keysOf('k', 20));
    await pass(2_000);
    timeout = DRAIN_TIMEOUT;
    await pass(3_000);
    expect(await shop.timeToStop()).toBe(5);
  });

  it('keeps the next session of this process from running its key until it ends', async () => {
    const shop = await new Shop().start({ handlerTimeout: 1_000 });
    shop.put(['hung']);
    await pass(2_000);
    await shop.timeToStop();
    await shop.start();
    shop.put(['other']);
    await pass(10_000);
    expect(shop.calls.map(({ event }) => event.key)).toEqual(['hung', 'other']);
    shop.unblock.open();
    await pass(1_000);
    expect(shop.calls.map(({ event }) => event.key)).toEqual(['hung', 'other', 'hung']);
  });
});

describe('a stop with a slow call', () => {
  it('awaits one that is reported as hung only meanwhile', async () => {
    const shop = await new Shop().start();
    shop.put(['50000']);
    await pass(25_000);
    expect([await shop.timeToStop(), shop.isComplete]).toEqual([25, true]);
  });

  it.each([Infinity, 300_000])(
    'awaits one for which drainTimeout was raised, with a handlerTimeout of %d',
    async (handlerTimeout) => {
      const shop = await new Shop().start({ handlerTimeout, drainTimeout: '5m' });
      shop.put(['240000']);
      await pass(220_000);
      expect([await shop.timeToStop(), shop.isComplete]).toEqual([20, true]);
    },
  );

  it('awaits one that is reported as hung, if such calls have succeeded before', async () => {
    const shop = await new Shop().start();
    shop.put(['50000'], 2);
    await pass(50_000 + 35_000);
    expect([await shop.timeToStop(), shop.isComplete]).toEqual([15, true]);
  });
});

it('no session begins while a handler of the last one runs, because it would overlap that call', async () => {
  const [log, unblock, calls] = [new ScriptedLog(), gate(), [] as string[]];
  const pipeline = livePipeline({
    name: 'shop',
    source: log,
    offsets: memoryOffsets(),
    drainTimeout: 1_000,
    log: recordingLog().log,
    handle: ({ id }: OutboxEvent) => (calls.push(id), unblock.promise),
  });
  await Promise.all([pipeline.start(), pass(100)]);
  log.append(event('hung', 1));
  await pass(100);
  log.fail(unavailable());
  await pass(20_000);
  expect([calls, pipeline.status().epoch]).toEqual([['1'], 1]);
  unblock.open();
  await pass(5_000);
  expect(pipeline.status().epoch).toBe(2);
  await Promise.all([pipeline.stop(), pass(1_000)]);
});

describe('a stop with a store', () => {
  it('that is known not to answer gives up the final offset, and says so once', async () => {
    const offsets = new FakeStore();
    const shop = await new Shop().start({ offsets });
    offsets.answer = timeOut;
    shop.put(['a']);
    await pass(13_000);
    expect(await shop.timeToStop()).toBe(2);
    const sent = offsets.commits.length;
    await pass(30_000);
    expect([offsets.commits.length, shop.session.committer.unsaved]).toEqual([sent, 1]);
    expect(shop.logs.matching('cannot save the final offset')).toHaveLength(1);
  });

  const damaged = new StrandlineError('OFFSETS_CORRUPT', 'The record is damaged.', 'Reset it.');
  it.each<[string, FakeStore['answer'], string]>([
    ['has a newer owner', () => 'fenced', 'OWNERSHIP_LOST'],
    ['has restarted', () => Promise.reject(new OwnershipLostError('It has restarted.')), 'OWNERSHIP_LOST'],
    ['fails for good', () => Promise.reject(damaged), 'OFFSETS_CORRUPT'],
  ])('that %s names the reason why the final offset was not saved', async (_, answer, code) => {
    const offsets = new FakeStore();
    const shop = await new Shop().start({ offsets });
    offsets.answer = answer;
    shop.put(['a']);
    await pass(100);
    await shop.timeToStop();
    expect(shop.session.committer.unsaved).toBe(1);
    expect(shop.logs.matching('cannot save the final offset')).toMatchObject([{ fields: { code } }]);
  });

  it('that is only slow saves the final offset', async () => {
    const offsets = new FakeStore();
    const shop = await new Shop().start({ offsets });
    offsets.answer = () => sleep(8_000).then(() => 'saved');
    shop.put(['a']);
    await pass(100);
    expect([await shop.timeToStop(), offsets.saved?.watermark]).toEqual([8, position(1)]);
  });

  it('for dead letters that is known not to answer still saves the offset', async () => {
    const shop = new Shop();
    await shop.start({ deadLetters: { ...shop.table.store(), released: timeOut, release: timeOut } });
    await pass(13_000);
    shop.put(['a']);
    await pass(100);
    expect([await shop.timeToStop(), shop.saved?.watermark]).toEqual([2, position(1)]);
  });
});
