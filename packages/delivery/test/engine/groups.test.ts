import { PermanentError, type OutboxEvent } from '@strandline/core';
import { ScriptedPartitions } from '@strandline/test-kit';
import { describe, expect, it } from 'vitest';
import type { GroupsOptions } from '../../src/config/groups.js';
import { configure } from '../../src/configure.js';
import { Observer } from '../../src/status/observer.js';
import { outageOf, problemsOf } from '../../src/status/problems.js';
import { rootCausesOf } from '../../src/status/root-causes.js';
import { event, FakeStore, keysOf } from '../helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';
import { ScriptedLog } from '../helpers/scripted-log.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';

/** A key's first letter names its tenant. */
const by = ({ key }: OutboxEvent): string => key.charAt(0);
const SMALL = { events: 200 };

class Tenants extends SessionHarness {
  readonly down = new Set<string>();
  readonly latency: Record<string, number> = {};
  readonly most: Record<string, number> = {};
  readonly #running: Record<string, number> = {};

  override behave: SessionHarness['behave'] = async (one) => {
    const tenant = by(one);
    this.#running[tenant] = (this.#running[tenant] ?? 0) + 1;
    this.most[tenant] = Math.max(this.most[tenant] ?? 0, this.#running[tenant]);
    await sleep(this.latency[tenant] ?? 10);
    this.#running[tenant] -= 1;
    if (this.down.has(tenant)) throw new Error(`${tenant} is down`);
  };

  static start(groups: Partial<GroupsOptions> = {}, options: Options = {}): Promise<Tenants> {
    return new Tenants().start({ groups: { by, ...groups }, ...options });
  }

  callsOf(prefix: string) {
    return this.calls.filter((call) => call.event.key.startsWith(prefix));
  }

  /** Milliseconds until a new event of the key is handed to the handler. */
  async waitOf(key: string, step = 10): Promise<number> {
    const began = Date.now();
    this.put([key]);
    for (let n = 0; n < 1_000 && this.callsOf(key).length === 0; n += 1) await pass(step);
    return (this.callsOf(key)[0]?.at ?? Infinity) - began;
  }

  get report() {
    return new Observer().snapshot(this.session);
  }

  get rootCauses() {
    const details = this.report;
    const facts = { state: 'running', owned: true, notOpened: null, offsetsReached: true, details } as const;
    return rootCausesOf(problemsOf(facts), details);
  }

  get breaker() {
    return this.session.dispatcher.gate.status();
  }

  get failedLetters(): number {
    return this.logs.matching('handler failed permanently').length;
  }
}

describe('the option', () => {
  const define = (options: object) =>
    configure({
      name: 'shop',
      source: new ScriptedLog(),
      offsets: new FakeStore(),
      handle: () => undefined,
      ...options,
    });
  const sample = {
    ...event('k', 1),
    payloadText: '{"customer":{"ids":[7]}}',
    payload: { customer: { ids: [7] } },
    headersText: '{"tenant":"acme"}',
    headers: { tenant: 'acme' },
    columns: { tenant_id: 'globex' },
  };

  it.each([
    [{ header: 'tenant' }, 'acme', null],
    [{ column: 'tenant_id' }, 'globex', null],
    [{ payload: 'customer.ids[0]' }, '7', null],
    ['table', 'public.outbox', null],
    [({ key }: OutboxEvent) => key, 'k', null],
    [{ header: 'Tenant' }, '', 'check its spelling'],
    [{ column: 'tenant' }, '', 'outbox.columns'],
    [{ payload: 'customer.name.first' }, '', 'found no group'],
    [{ payload: 'customer' }, '', 'neither text nor a number'],
    [() => Promise.reject(new Error('late')), '', 'neither text nor a number'],
    [() => JSON.parse('secret') as unknown, '', 'failed with SyntaxError. Such'],
  ])('names a group by %o', (given, name, warning) => {
    const { groups, mistakes } = define({ groups: { by: given } });
    expect(groups?.nameOf(sample)).toBe(name);
    expect(mistakes.list()).toEqual(
      warning === null
        ? []
        : [{ code: 'EVENT_GROUP_UNKNOWN', message: expect.stringContaining(warning) as unknown }],
    );
  });

  it.each([
    [{ groups: 'tenant' }, "{ by: { header: 'tenant' } }"],
    [{ groups: { by: 'tenant' } }, 'must be { header }'],
    [{ groups: { by: async () => (await Promise.resolve('a')).trim() } }, 'synchronous function'],
    [{ groups: { by: { payload: 'a..b' } } }, 'must be a path'],
    [{ groups: { by, concurrency: 0 } }, 'groups.concurrency'],
    [{ groups: { by }, batch: { across: 'keys' } }, 'batch.across'],
    [{ groups: { by }, source: new ScriptedPartitions(2).source() }, 'Kafka'],
  ])('refuses %o', (options, text) => {
    expect(() => define(options)).toThrow(text);
  });
});

describe('in a session', () => {
  useManualClock();

  describe('turns', () => {
    it('start a quiet tenant beside a burst, which alone uses every slot', async () => {
      const tenants = await Tenants.start();
      tenants.put(keysOf('a', 3_000));
      await pass(25);
      expect(await tenants.waitOf('b', 1)).toBeLessThanOrEqual(10);
      await pass(Math.ceil(3_001 / 32) * 10);
      expect([tenants.most['a'], tenants.isComplete]).toEqual([32, true]);
    });

    it('leave a fast tenant its share beside a slow one', async () => {
      const tenants = await Tenants.start();
      tenants.latency['a'] = 10_000;
      tenants.put([...keysOf('a', 100), ...keysOf('b', 1_500)]);
      await pass(11_200);
      expect(tenants.countOf('b')).toBe(1_500);
    });

    it('keep the order of a key whose events name different groups, and give each batch one group', async () => {
      const ofId = ({ id }: OutboxEvent) => Math.floor((Number(id) - 1) / 3) % 2;
      const tenants = await Tenants.start({ by: ofId, concurrency: 1 }, { batch: { max: 10 } });
      tenants.put(['k'], 8);
      await pass(200);
      expect([tenants.calls.map(({ size }) => size), tenants.isComplete]).toEqual([[3, 3, 2], true]);
    });

    it('forget a group without work', async () => {
      const tenants = await Tenants.start({ by: ({ key }) => key, rateLimit: 100 });
      tenants.put(keysOf('a', 50));
      await pass(11_000);
      expect([[...(tenants.session.executor.groups?.values() ?? [])], tenants.isComplete]).toEqual([
        [],
        true,
      ]);
    });
  });

  describe('limits', () => {
    it('count retries and timed-out calls, and keep no other tenant waiting', async () => {
      const tenants = await Tenants.start({ concurrency: 2 }, { handlerTimeout: 100, breaker: false });
      tenants.latency['a'] = 400;
      tenants.down.add('a');
      tenants.put(keysOf('a', 20));
      await pass(3_000);
      expect(await tenants.waitOf('b')).toBe(0);
      tenants.down.clear();
      await pass(10_000);
      expect([tenants.most['a'], tenants.isComplete]).toEqual([2, true]);
    });

    it('space the calls of each tenant, also across a restart', async () => {
      const tenants = await Tenants.start({ rateLimit: 5 });
      tenants.put([...keysOf('a', 20), ...keysOf('b', 20)]);
      await pass(1_990);
      tenants.session.shutdown.stop();
      await Promise.all([tenants.ended, pass(15)]);
      await tenants.start({ groups: { by, rateLimit: 5 } });
      await pass(2_100);
      const times = tenants.callsOf('a').map(({ at }) => at);
      expect(Math.min(...times.slice(1).map((at, n) => at - (times[n] ?? NaN)))).toBeGreaterThanOrEqual(180);
      expect(tenants.isComplete).toBe(true);
    });

    it('make only its tenant wait after a 429', async () => {
      const tenants = await Tenants.start({}, { concurrency: 1 });
      tenants.behave = (_, ctx) => {
        if (tenants.calls.length > 1) return;
        ctx.retryAfter(5_000, { rateLimited: 'group' });
        throw new Error('429');
      };
      tenants.put([...keysOf('a', 5), 'b']);
      await pass(4_990);
      expect(tenants.calls.map((call) => by(call.event))).toEqual(['a', 'b']);
      expect(tenants.report.groups?.listed).toMatchObject([{ group: 'a', state: 'throttled', events: 5 }]);
      expect(Date.parse(tenants.report.groups?.listed[0]?.throttledUntil ?? '')).toBeGreaterThan(Date.now());
      // Its keys are no problem of their own, and no retry would end their wait.
      expect(tenants.rootCauses).toMatchObject([{ code: 'GROUPS_THROTTLED', isOutage: true }]);
      expect(tenants.report.failing).toEqual([]);
      expect(['a', 'b'].map((group) => outageOf(tenants.report, group)?.code)).toEqual([
        'GROUPS_THROTTLED',
        undefined,
      ]);
      await pass(1_100);
      expect([tenants.isComplete, tenants.rootCauses]).toEqual([true, []]);
    });

    it('hold for keys that overflow, and those of another tenant pass them in the table', async () => {
      const options = { window: SMALL };
      const tenants = await Tenants.start({ concurrency: 2 }, options);
      tenants.latency['a'] = 500;
      tenants.put(keysOf('a', 600));
      expect(await tenants.waitOf('b', 100)).toBeLessThan(6_000);
      tenants.behave = ({ key }) => (key === 'c' ? Promise.reject(new PermanentError('no')) : sleep(500));
      tenants.put(['c']);
      await pass(1_000);
      await tenants.stop();
      tenants.behave = ({ key }) => sleep(key === 'c' ? 1 : 500);
      tenants.mostAtOnce = 0;
      await tenants.start({ groups: { by, concurrency: 2 }, ...options });
      await pass(2_000);
      expect(tenants.report.groups?.listed[0]?.storedEvents).toBeGreaterThan(300);
      await tenants.operator.retry('shop', { key: 'c' });
      await pass(1_100);
      expect([tenants.countOf('c'), tenants.mostAtOnce]).toEqual([1, 3]);
      tenants.behave = () => undefined;
      await pass(3_000);
      expect(tenants.isComplete).toBe(true);
    });
  });

  describe('outages', () => {
    it('of two tenants are one problem with both causes', async () => {
      const tenants = await Tenants.start();
      for (const tenant of ['a', 'b']) {
        tenants.down.add(tenant);
        tenants.put([`c${tenant}`, ...keysOf(tenant, 20)]);
        await pass(1_000);
      }
      expect(tenants.rootCauses).toMatchObject([
        { code: 'GROUPS_FAILING', error: 'Error: a is down; Error: b is down' },
      ]);
    });

    it.each([
      ['within the window', 40],
      ['beyond it', 700],
    ])("are one tenant's own, with a backlog %s", async (_, keys) => {
      const tenants = await Tenants.start({}, { window: SMALL, retry: { maxDelay: 1_000 } });
      tenants.down.add('a');
      tenants.put(keysOf('a', keys));
      await pass(15_000);
      // Nothing shows yet that other tenants work.
      expect(await tenants.waiting()).toBe(0);
      expect(await tenants.waitOf('b', 50)).toBeLessThan(3_000);
      await pass(15_000);
      const probes = tenants.callsOf('a').length;
      expect(await tenants.waitOf('c')).toBe(0);
      await pass(10_000);
      expect(tenants.callsOf('a').length - probes).toBeLessThanOrEqual(11);
      expect([tenants.breaker.openings, tenants.failedLetters]).toEqual([0, 0]);
      expect(tenants.rootCauses).toMatchObject([
        { code: 'GROUPS_FAILING', isOutage: true, error: 'Error: a is down' },
      ]);
      const [listed] = tenants.report.groups?.listed ?? [];
      expect((listed?.events ?? 0) + (listed?.storedEvents ?? 0)).toBe(keys);
      tenants.down.clear();
      await pass(5_000);
      expect([tenants.isComplete, tenants.rootCauses]).toEqual([true, []]);
    });

    it('let other tenants be read where the log cannot be searched, as in a snapshot', async () => {
      const tenants = await Tenants.start({}, { window: SMALL });
      tenants.log.reader = () => Promise.reject(new Error('no reader'));
      tenants.down.add('a');
      tenants.put(keysOf('a', 450));
      expect(await tenants.waitOf('b', 100)).toBeLessThan(8_000);
    });

    it("count the events that a tenant's few keys have in the table, also after a restart", async () => {
      const options = { window: SMALL, groups: { by, rateLimit: 0.1 } };
      const tenants = await Tenants.start({}, options);
      const backlog = () => tenants.report.groups?.listed.map((one) => one.events + one.storedEvents);
      tenants.put(keysOf('a', 5), 100);
      await tenants.waitOf('b', 100);
      await pass(500);
      expect(backlog()).toEqual([500 - tenants.countOf('a')]);
      await tenants.stop();
      await tenants.start(options);
      await pass(3_000);
      expect(backlog()).toEqual([500 - tenants.countOf('a')]);
    });

    it('of two tenants open no breaker while a third is at work', async () => {
      const tenants = await Tenants.start();
      await tenants.waitOf('c');
      tenants.down.add('a').add('b');
      tenants.put([...keysOf('a', 50), ...keysOf('b', 50)]);
      for (const key of keysOf('c-', 5)) {
        await pass(3_000);
        expect(await tenants.waitOf(key)).toBe(0);
      }
      await pass(30_000);
      expect([tenants.breaker.openings, tenants.report.groups?.failing]).toEqual([0, 2]);
    });

    it.each([
      ['three tenants', 'abc', false],
      ['three tenants that wrote one after another', 'abc', true],
      ['many tenants', 'abcdefghijklmnopqrstuvwxyz', false],
    ])("of %s are the pipeline's, and stay in the log", async (_, letters, inBlocks) => {
      const tenants = await Tenants.start({}, { window: SMALL, retry: { maxDelay: 1_000 } });
      const names = letters.split('');
      for (const name of names) tenants.down.add(name);
      const keys = keysOf('-', 900 / 3).flatMap((suffix) => names.slice(0, 3).map((name) => name + suffix));
      tenants.put([...names.slice(3), ...(inBlocks ? keys.toSorted() : keys)]);
      await pass(30_000);
      expect([tenants.breaker.state, await tenants.waiting(), tenants.failedLetters]).toEqual(['open', 0, 0]);
      expect(tenants.rootCauses.map(({ code }) => code)).toEqual(['BREAKER_OPEN']);
      tenants.down.clear();
      await pass(8_000);
      expect(tenants.isComplete).toBe(true);
    });

    it('end for a small tenant while a large one stays down', async () => {
      const tenants = await Tenants.start();
      tenants.down.add('a').add('b');
      tenants.put(['b', ...keysOf('a', 2_000)]);
      await pass(10_000);
      expect(tenants.breaker.state).toBe('open');
      tenants.down.delete('b');
      await pass(3_000);
      expect(tenants.countOf('b')).toBe(1);
      expect(tenants.rootCauses[0]?.code).toBe('GROUPS_FAILING');
    });

    it("release the keys that a tenant's wrong credentials have parked", async () => {
      const tenants = await Tenants.start();
      tenants.behave = ({ key }) =>
        key === 'b'
          ? undefined
          : Promise.reject(Object.assign(new PermanentError('401'), { isRefusal: true }));
      tenants.put([...keysOf('a', 30), 'b']);
      await pass(5_000);
      expect(tenants.report.groups?.failing).toBe(1);
      tenants.behave = () => undefined;
      await pass(4_000);
      expect(tenants.isComplete).toBe(true);
    });

    it('do not excuse a bad event, nor hide that of another tenant', async () => {
      const tenants = await Tenants.start({}, { retry: { maxDelay: 1_000 } });
      tenants.behave = ({ key }) => (/^a|bad/.test(key) ? Promise.reject(new Error('no')) : undefined);
      tenants.put([...keysOf('a', 30), 'b-bad', 'b']);
      await pass(1_000);
      expect(tenants.report.failing.map(({ key }) => key)).toEqual(['b-bad']);
      await pass(10_000);
      expect(tenants.rootCauses.map(({ code }) => code).sort()).toEqual(['GROUPS_FAILING', 'KEYS_PARKED']);
    });
  });

  it('a report lists the largest and the oldest groups within a bound', async () => {
    const tenants = await Tenants.start({ by: ({ key }) => key });
    tenants.session.executor.holds.paused = true;
    tenants.put(keysOf('small', 100));
    tenants.put(['large'], 3);
    await pass(10);
    const { groups } = tenants.report;
    expect(groups).toMatchObject({ active: 101, failing: 0 });
    expect(groups?.listed.length).toBeLessThanOrEqual(10);
    expect(groups?.listed[0]).toMatchObject({ group: 'large', events: 3, state: 'active' });
  });
});
