import {
  AdminServer,
  parseAddress,
  type DiscardedResponse,
  type LetterPlanResponse,
  type ProblemResponse,
  type ReplayResponse,
  type SkipPlanResponse,
} from '@strandline/admin';
import {
  ADMIN_TOKEN,
  adminFetch,
  Random,
  runSql,
  TestLog,
  testOutbox,
  testRedis,
  waitUntil,
  type TestOutbox,
} from '@strandline/test-kit';
import { definePipeline, mysql, PermanentError, postgres, redisOffsets, type Pipeline } from 'strandline';
import { expect, test } from 'vitest';
import { PlanOracle } from './plan-oracle.js';

const KEYS = ['a', 'b', 'c', `long-${'x'.repeat(300)}`];
/** For each operator. They go on beyond the least number until every kind of outcome has occurred. */
const STEPS = { least: 150, most: 3_000 };

const WEIGHTS = {
  write: 10,
  mend: 2,
  act: 9,
  skip: 3,
  discard: 3,
  'retry skipped': 2,
  'skip live': 2,
  retry: 3,
  hold: 1,
  release: 3,
  park: 1,
  replay: 0.5,
  rebuild: 0.5,
};

/** Two operators who reach two processes at random, as through a balancer, and act on their plans some steps later. */
class Operators {
  readonly oracle = new PlanOracle();
  /** Events whose live handler fails for good, until they are mended. */
  readonly broken = new Set<number>();
  readonly seen = new Set<string>();
  readonly urls: string[] = [];
  readonly #outbox: TestOutbox;
  #writing: Promise<unknown> = Promise.resolve();
  #lastId = 0;
  #runs = 0;

  constructor(outbox: TestOutbox) {
    this.#outbox = outbox;
  }

  async work(random: Random, wanted: readonly string[]): Promise<void> {
    const plans: (() => Promise<void>)[] = [];
    const isDone = (step: number): boolean =>
      step >= STEPS.least && wanted.every((one) => this.seen.has(one));
    for (let step = 0; step < STEPS.most && !isDone(step); step += 1) {
      const [what, key] = [random.weighted(WEIGHTS), random.pick(KEYS)];
      if (what === 'write') await this.#write(random);
      else if (what === 'mend') this.broken.clear();
      else if (what === 'act') await plans.splice(random.between(0, Math.max(0, plans.length - 1)), 1)[0]?.();
      else if (what === 'retry')
        await this.post(random, 'letters/retry', random.chance(0.7) ? { key } : { all: true });
      else if (what === 'hold' || what === 'release' || what === 'park')
        await this.post(random, `keys/${what}`, { key });
      else if (what === 'replay' || what === 'rebuild')
        plans.push(...(await this.#planRun(random, what, key)));
      else if (what === 'skip live') plans.push(...(await this.#planLiveSkip(random, key)));
      else plans.push(...(await this.#planLetters(random, what, key)));
    }
  }

  /** Null if the request is refused. */
  async post<T>(
    random: Random,
    route: string,
    body: object,
    url = random.pick(this.urls),
  ): Promise<T | null> {
    const response = await adminFetch(`${url}/api/v1/pipelines/orders/${route}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    const answer = (await response.json()) as T & ProblemResponse;
    // A pipeline without `onReplayStart` refuses every rebuild for its config.
    if (answer.code === 'REPLAY_CONFIG' && route === 'rebuilds') return null;
    expect([200, 404, 409], `${route}: ${JSON.stringify(answer)}`).toContain(response.status);
    if ('plan' in body) this.seen.add(`${route} ${response.ok ? 'done' : answer.code}`);
    return response.ok ? answer : null;
  }

  async runs(url: string): Promise<ReplayResponse[]> {
    const response = await adminFetch(`${url}/api/v1/pipelines/orders/replays`);
    return ((await response.json()) as { replays: ReplayResponse[] }).replays;
  }

  /** One transaction at a time, so that ids ascend in commit order. */
  async #write(random: Random): Promise<void> {
    const rows = Array.from({ length: random.between(1, 4) }, () => ({
      key: random.pick(KEYS),
      fails: random.chance(0.3),
    }));
    await (this.#writing = this.#writing.then(() => {
      const numbered = rows.map((row) => ({ ...row, id: (this.#lastId += 1) }));
      this.oracle.written.push(...numbered);
      for (const { id, fails } of numbered) if (fails) this.broken.add(id);
      return this.#outbox.insert(numbered.map(({ id, key }) => ({ id: String(id), key })));
    }));
  }

  async #planLetters(
    random: Random,
    what: 'skip' | 'discard' | 'retry skipped',
    key: string,
  ): Promise<(() => Promise<void>)[]> {
    const action = what === 'retry skipped' ? 'retry' : what;
    const keys = action !== 'skip' && random.chance(0.3) ? { keys: [key, random.pick(KEYS)] } : { key };
    const state = {
      skip: undefined,
      retry: 'skipped',
      discard: [undefined, 'waiting', 'skipped'][random.between(0, 2)],
    }[action];
    const route = `letters/${action}`;
    const { plan } =
      (await this.post<{ plan: LetterPlanResponse }>(random, route, { ...keys, state, dryRun: true })) ?? {};
    if (plan === undefined || plan.events === 0) return [];
    expect(plan.outOfOrder).toBe(action === 'retry');
    const named = plan.keys.map((one) => ({ ...one, key: fullKey(one.key) }));
    expect(
      named.filter(
        (one) =>
          (state === 'waiting' && one.skipped > 0) ||
          (state === 'skipped' && action === 'discard' && one.waiting > 0),
      ),
    ).toEqual([]);
    const shown = {
      action,
      keys: named,
      id: plan.first && Number(plan.first.id),
      horizon: this.#lastId,
    } as const;
    const act = async (): Promise<void> => {
      const result = await this.post<Partial<DiscardedResponse>>(random, route, { plan });
      if (result === null) return;
      if (action === 'discard') expect(result).toMatchObject({ discarded: plan.events, unconfirmed: [] });
      this.oracle.letters.push(shown);
    };
    return [act];
  }

  async #planLiveSkip(random: Random, key: string): Promise<(() => Promise<void>)[]> {
    const [owner] = this.urls;
    const { plan } =
      (await this.post<{ plan: SkipPlanResponse }>(random, 'keys/skip', { key, dryRun: true }, owner)) ?? {};
    if (plan === undefined) return [];
    const shown = { keys: [{ key, waiting: 1, skipped: 0 }], id: Number(plan.id), horizon: this.#lastId };
    const act = async (): Promise<void> => {
      if ((await this.post(random, 'keys/skip', { plan }, owner)) !== null)
        this.oracle.letters.push({ action: 'skip', ...shown });
    };
    return [act];
  }

  async #planRun(random: Random, what: 'replay' | 'rebuild', key: string): Promise<(() => Promise<void>)[]> {
    const as = `run-${String((this.#runs += 1))}`;
    const request = {
      as,
      keys: [...new Set([key, random.pick(KEYS)])],
      ...(what === 'replay' && { from: 'earliest' }),
    };
    const { plan } =
      (await this.post<ReplayResponse>(random, `${what}s`, { ...request, dryRun: true })) ?? {};
    if (plan === undefined) return [];
    expect(plan.clears).toBe(what === 'rebuild');
    const shown = { ...plan, keys: plan.keys?.map(fullKey) ?? null };
    const act = async (): Promise<void> => {
      if ((await this.post(random, `${what}s`, { ...request, plan })) !== null)
        this.oracle.runs.set(as, shown);
    };
    return [act];
  }
}

/** A response abbreviates the long key. */
function fullKey(shown: string): string {
  return KEYS.find((key) => key.startsWith(shown.slice(0, 5))) ?? shown;
}

test.each([
  ['postgres', 1, 'rebuilds'],
  ['postgres', 2, 'replays'],
  ['mysql', 3, 'rebuilds'],
  ['mysql', 4, 'replays'],
] as const)(
  'on %s with seed %i, two operators with %s clear, give up and repeat nothing outside their plans',
  async (kind, seed, runs) => {
    await using outbox = await testOutbox(kind);
    if (kind === 'mysql') await runSql(outbox.url, 'alter table outbox modify `key` varchar(400) not null');
    await using redis = await testRedis();
    const [log, random, operators] = [new TestLog(), new Random(seed), new Operators(outbox)];
    const { oracle, broken, urls } = operators;
    const choice = outbox.sourceChoice();
    const pipelines = [0, 1].map((): Pipeline =>
      definePipeline({
        name: 'orders',
        source: 'mysql' in choice ? mysql(choice.mysql) : postgres(choice.postgres),
        offsets: redisOffsets({ url: redis.url, keyPrefix: redis.prefix }),
        parking: { poll: 50 },
        log,
        ...(runs === 'rebuilds' && {
          onReplayStart: ({ key, replay }) => oracle.clears.push({ key, run: replay }),
        }),
        handle: async ({ key, id }, { pipeline }) => {
          // A rebuild makes the first call for an event that waits, so `ctx.replay` does not tell whose call it is.
          const run = pipeline === 'orders' ? null : pipeline;
          await new Promise((resolve) => setImmediate(resolve));
          if (run === null && broken.has(Number(id))) throw new PermanentError('broken');
          oracle.calls.push({ key, id: Number(id), run });
        },
      }),
    );
    const servers = pipelines.map(
      (one) => new AdminServer({ pipelines: [one], address: parseAddress('0'), token: ADMIN_TOKEN, log }),
    );
    await using _stopped = {
      [Symbol.asyncDispose]: async () => {
        for (const one of [...servers, ...pipelines.toReversed()]) await one.stop();
      },
    };
    for (const pipeline of pipelines) await pipeline.start();
    for (const server of servers) urls.push(await server.start());

    const wanted = ['skip', 'discard', 'retry'].map((action) => `letters/${action} done`);
    wanted.push('letters/discard PLAN_CHANGED', `${runs} done`);
    await Promise.all([random.branch(), random.branch()].map((own) => operators.work(own, wanted)));
    expect([...operators.seen]).toEqual(expect.arrayContaining(wanted));

    broken.clear();
    for (const key of KEYS) await operators.post(random, 'keys/release', { key });
    const [last] = await outbox.insert([{ id: '1000000', key: 'last' }]);
    const [owner] = pipelines;
    await waitUntil('nothing waits', async () => {
      await operators.post(random, 'letters/retry', { all: true });
      const all = (await Promise.all(urls.map((url) => operators.runs(url)))).flat();
      return (
        all.every(({ state }) => state !== 'running') &&
        oracle.calls.some(({ id }) => String(id) === last) &&
        owner?.status().unsettled === 0 &&
        (await owner.deadLetters?.counts())?.waiting === 0
      );
    });
    oracle.check();
  },
);
