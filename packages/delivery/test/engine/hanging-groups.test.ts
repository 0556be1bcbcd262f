import { callRecordOf, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { Observer } from '../../src/status/observer.js';
import { problemsOf } from '../../src/status/problems.js';
import { keysOf } from '../helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';

const by = ({ key }: OutboxEvent): string => key.split('/')[0] ?? '';
const ordersOf = (tenants: readonly string[], count: number) =>
  tenants.flatMap((tenant) => keysOf(`${tenant}/`, count));

function timeOut(after: number, { signal }: HandlerContext): Promise<never> {
  return new Promise((_, reject) => {
    const fail = (): void => {
      reject(new DOMException('no answer', 'TimeoutError'));
    };
    setTimeout(fail, after);
    signal.addEventListener('abort', fail);
  });
}

/** Tenants named `bad…` are broken, unless they have recovered. */
class Tenants extends SessionHarness {
  readonly recovered = new Set<string>();
  broken: (ctx: HandlerContext) => unknown = (ctx) => timeOut(30_000, ctx);

  override behave: SessionHarness['behave'] = (one, ctx) =>
    one.key.startsWith('bad') && !this.recovered.has(by(one)) ? this.broken(ctx) : sleep(10);

  override start(options: Options = {}): Promise<this> {
    return super.start({ groups: { by }, commitInterval: 500, ...options });
  }

  /** A healthy tenant writes once a second. Returns the most of its events that were waiting at once. */
  async flow(seconds: number): Promise<number> {
    let most = 0;
    for (let n = 0; n < seconds; n += 1) {
      this.put(['ok/1']);
      await pass(1_000);
      most = Math.max(
        most,
        this.log.events.filter(({ key }) => key === 'ok/1').length - this.countOf('ok/1'),
      );
    }
    return most;
  }

  get problems() {
    const details = new Observer().snapshot(this.session);
    return problemsOf({ state: 'running', owned: true, notOpened: null, offsetsReached: true, details })
      .filter(({ severity }) => severity !== 'info')
      .map(({ code }) => code);
  }

  /** Milliseconds. */
  async timeToStop(): Promise<number> {
    const began = Date.now();
    this.session.shutdown.stop();
    return (await Promise.all([this.ended.then(() => Date.now() - began), pass(40_000)]))[0];
  }
}

const refuse = () => Promise.reject(new Error('HTTP 503'));

useManualClock();

describe('tenants that hang', () => {
  it.each<[string, number, number, Options]>([
    ['two large ones', 2, 100, {}],
    ['twenty small ones', 20, 5, {}],
    ['more than there are slots', 50, 2, {}],
    ['without a breaker', 3, 30, { breaker: false }],
    ['without a table', 20, 5, { deadLetters: undefined }],
    ['under handlerTimeout', 20, 5, { handlerTimeout: 20_000 }],
  ])(
    'leave the slots to others after their first timeouts, and recover: %s',
    async (_, count, keys, options) => {
      const tenants = await new Tenants().start(options);
      tenants.put(ordersOf(keysOf('bad', count), keys));
      await tenants.flow(33 * Math.ceil(count / 32));
      for (let n = 0; n < 65; n += 1) {
        expect(await tenants.flow(1)).toBe(0);
        expect(tenants.session.executor.slots.running).toBeLessThanOrEqual(8);
      }
      expect(tenants.problems).toContain('GROUPS_FAILING');
      tenants.recovered.add('bad1');
      await tenants.flow(30 * Math.ceil(count / 8) + 35);
      expect(tenants.countOf('bad1/')).toBe(keys);
      tenants.broken = () => undefined;
      await pass(65_000);
      expect([tenants.isComplete, tenants.problems]).toEqual([true, []]);
    },
  );

  it('do not delay a tenant that has a few errors', async () => {
    const tenants = await new Tenants().start();
    tenants.put(ordersOf(keysOf('bad', 20), 5));
    await tenants.flow(65);
    const { behave } = tenants;
    tenants.behave = (one, ctx) => (by(one) === 'flaky' && ctx.attempt < 5 ? refuse() : behave(one, ctx));
    tenants.put(['flaky/1']);
    await pass(2_000);
    expect(tenants.countOf('flaky')).toBe(1);
  });

  it('are known to the next owner', async () => {
    const tenants = await new Tenants().start();
    tenants.put(ordersOf(['bad1', 'bad2'], 100));
    await tenants.flow(70);
    await tenants.timeToStop();
    await tenants.start();
    for (const key of keysOf('bad1/new', 20)) {
      tenants.put([key]);
      expect(await tenants.flow(1)).toBe(0);
    }
  });

  it('are reported while a healthy one starves', async () => {
    const tenants = await new Tenants().start();
    tenants.put(ordersOf(['bad'], 40));
    await pass(100);
    await tenants.flow(15);
    expect(tenants.problems).toEqual(['GROUPS_STARVING']);
    await tenants.flow(20);
    expect(tenants.problems).toEqual(['GROUPS_FAILING']);
  });

  it.each([
    ['ok/1', ['GROUPS_STARVING']],
    ['bad/queued', []],
  ])('hold the connections for which %s waits: %j', async (queued, problems) => {
    const tenants = await new Tenants().start();
    tenants.behave = ({ key }, ctx) => {
      callRecordOf(ctx)?.setQueued?.(key === queued);
      return timeOut(30_000, ctx);
    };
    tenants.put([...ordersOf(['bad'], 9), queued]);
    await pass(15_000);
    expect(tenants.problems).toEqual(problems);
  });

  it('are not blamed if every call waits for a connection', async () => {
    const tenants = await new Tenants().start({ concurrency: 4 });
    tenants.behave = (_, ctx) => {
      callRecordOf(ctx)?.setQueued?.(true);
      return timeOut(30_000, ctx);
    };
    tenants.put(ordersOf(['a', 'b'], 2));
    await pass(15_000);
    expect(tenants.session.executor.slots.running).toBe(4);
    expect(tenants.problems).not.toContain('GROUPS_STARVING');
  });
});

it('tenants that keep failing quickly share a quarter of the slots', async () => {
  const tenants = await new Tenants().start();
  tenants.broken = () => sleep(1_000).then(refuse);
  tenants.put(ordersOf(keysOf('bad', 40), 5));
  await tenants.flow(15);
  tenants.mostAtOnce = 0;
  expect([await tenants.flow(15), tenants.mostAtOnce]).toEqual([0, 8 + 1]);
});

it('a call that hung before its tenant last succeeded takes nothing from that share', async () => {
  const tenants = await new Tenants().start({ concurrency: 4 });
  tenants.behave = ({ key }, { attempt }) =>
    key === 'ok/hung' ? sleep(1e6) : key === 'ok/flaky' && attempt < 5 ? refuse() : undefined;
  tenants.put(['ok/hung']);
  await tenants.flow(2);
  tenants.put(['ok/flaky']);
  await pass(2_000);
  expect(tenants.countOf('ok/flaky')).toBe(1);
});

it('a long round of successful calls is no starvation', async () => {
  const tenants = await new Tenants().start({ concurrency: 1 });
  tenants.behave = () => sleep(500);
  tenants.put(ordersOf(keysOf('ok', 60), 1));
  await pass(20_000);
  expect(tenants.problems).toEqual([]);
});

describe('the log', () => {
  const throttle = (ctx: HandlerContext) => {
    ctx.retryAfter('1h', { rateLimited: 'group' });
    return refuse();
  };

  it.each<[string, number, Tenants['broken']]>([
    ['is down', 30, refuse],
    ['hangs', 30, (ctx) => timeOut(30_000, ctx)],
    ['hangs with one key', 1, (ctx) => timeOut(30_000, ctx)],
    ['is throttled', 3, throttle],
  ])('is released within a minute behind a tenant that %s', async (_, keys, broken) => {
    const tenants = await new Tenants().start();
    tenants.broken = broken;
    tenants.put(ordersOf(['bad'], keys), 3);
    await tenants.flow(55);
    expect([tenants.session.executor.progress.unsettled, await tenants.waiting()]).toEqual([0, 3 * keys]);
  });

  it('keeps the backlog of an outage of all tenants', async () => {
    const tenants = await new Tenants().start();
    await tenants.flow(5);
    tenants.behave = refuse;
    tenants.put(ordersOf(['a', 'b', 'ok'], 15));
    await tenants.flow(90);
    expect(await tenants.waiting()).toBe(0);
  });

  it('keeps the backlog of a failing tenant while no other succeeds', async () => {
    const tenants = await new Tenants().start();
    await tenants.flow(5);
    tenants.broken = refuse;
    tenants.put(ordersOf(['bad'], 30));
    await pass(55_000);
    expect(await tenants.waiting()).toBe(0);
  });

  it.each<Options>([{ maxPerKey: 50 }, { parking: { limits: { inAll: 5, perKey: 5 } } }])(
    'is reported as blocked with %j',
    async (options) => {
      const tenants = await new Tenants().start({ ...options, window: { events: 50 } });
      tenants.broken = refuse;
      tenants.put(ordersOf(['bad'], 100));
      await tenants.flow(30);
      expect(tenants.problems).toContain('GROUPS_STARVING');
    },
  );

  it("does not deliver a group's dead letter that was discarded behind another group's", async () => {
    const tenants = await new Tenants().start({ groups: { by: ({ id }) => id } });
    tenants.behave = refuse;
    tenants.put(['k'], 3);
    await pass(70_000);
    tenants.behave = () => sleep(5_000);
    await tenants.operator.retry('shop', {});
    while (tenants.session.executor.strands.running === 0) await pass(100);
    const letters = await tenants.operator.list('shop', {}, { after: null, limit: 3 });
    await tenants.operator.resolve?.(
      'shop',
      letters.filter(({ event }) => event.id === '2').map(({ id }) => id),
      'discard',
    );
    await pass(20_000);
    expect(tenants.handled.map(({ id }) => id)).toEqual(['1', '3']);
  });
});

describe('a key with a long Retry-After', () => {
  async function resting(key: string): Promise<Tenants> {
    const tenants = await new Tenants().start();
    tenants.behave = ({ id }, ctx) => {
      if (id !== '1' || ctx.attempt > 1) return undefined;
      ctx.retryAfter('1h');
      return refuse();
    };
    tenants.put([key], 2);
    await tenants.flow(40);
    return tenants;
  }

  it('overflows also while its tenant succeeds', async () => {
    expect(await (await resting('ok/2')).waiting()).toBe(2);
  });

  it('keeps its delay in the table, until an operator retries it', async () => {
    const tenants = await resting('bad/1');
    expect(await tenants.waiting()).toBe(2);
    tenants.session.interventions.retry('bad/1', {});
    await pass(2_000);
    expect(tenants.isComplete).toBe(true);
  });

  it('continues when that event is given up', async () => {
    const tenants = await resting('bad/1');
    await tenants.operator.skipHead('shop', 'bad/1');
    await pass(7_000);
    expect(tenants.countOf('bad')).toBe(1);
  });
});

describe('a drain', () => {
  async function probing(options: Options = {}): Promise<Tenants> {
    const tenants = await new Tenants().start(options);
    tenants.put(ordersOf(['bad'], 3));
    await tenants.flow(35);
    return tenants;
  }

  it('aborts the calls of a hanging tenant after five seconds, and spends no attempt', async () => {
    const tenants = await probing({ retry: { attempts: 2 }, onFailure: 'skip' });
    const calls = tenants.calls.length;
    expect(await tenants.timeToStop()).toBeCloseTo(5_000, -3);
    expect([tenants.calls.length, (await tenants.operator.counts('shop')).skipped]).toEqual([calls, 0]);
    tenants.recovered.add('bad');
    await tenants.start();
    await pass(3_000);
    expect(tenants.isComplete).toBe(true);
  });

  it.each<[string, number, Tenants['broken']]>([
    ['are down', 1, refuse],
    ['hang', 3, (ctx) => timeOut(2_000, ctx)],
  ])('starts no probe of tenants that %s, while it serves another', async (_, count, broken) => {
    const tenants = await new Tenants().start();
    tenants.broken = broken;
    tenants.put(ordersOf(keysOf('bad', count), 30));
    await tenants.flow(10);
    const { behave } = tenants;
    tenants.behave = (one, ctx) => (by(one) === 'slow' ? sleep(9_000) : behave(one, ctx));
    tenants.put(['slow/1']);
    await pass(100);
    let probes = 0;
    tenants.broken = (ctx) => {
      probes += 1;
      return broken(ctx);
    };
    // A stop starts no call at all, but the events before a fault in the log are still delivered.
    tenants.log.fail(new Error('damaged'));
    await Promise.all([expect(tenants.ended).rejects.toThrow('damaged'), pass(40_000)]);
    expect([probes, tenants.countOf('slow')]).toEqual([0, 1]);
  });

  it('gives them up as early with a longer drainTimeout', async () => {
    expect(await (await probing({ drainTimeout: '5m' })).timeToStop()).toBeCloseTo(5_000, -3);
  });

  it("awaits another tenant's slow call", async () => {
    const tenants = await probing();
    tenants.behave = (_, ctx) => Promise.race([sleep(9_000), timeOut(1e6, ctx)]);
    tenants.put(['slow/1']);
    await pass(100);
    await tenants.timeToStop();
    expect(tenants.countOf('slow')).toBe(1);
  });
});
