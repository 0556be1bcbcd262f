import { DeferError, inboxWait, PermanentError } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { ENDED_REPLAY } from '../../src/state/replay-holds.js';
import { readInstanceDetails } from '../../src/status/instance-details.js';
import { KeyExplainer } from '../../src/status/key-facts.js';
import { waitOf, type KeyActions, type KeyFacts } from '../../src/status/key-wait.js';
import { problemsOf } from '../../src/status/problems.js';
import { rootCausesOf } from '../../src/status/root-causes.js';
import { advanceUntil, OutageHarness, pass } from '../helpers/outage-harness.js';

const ACTIONS: KeyActions = {
  retry: 'retry',
  retryStored: 'retry stored',
  skipStored: 'skip',
  release: 'release',
  abandon: 'abandon',
  resume: 'resume',
  start: 'start',
};

const OUTAGE_OR_BUG = /^If the cause is an outage, .* If it is a bug in the handler/;
const REFUSED = new Error('fetch failed', { cause: new Error('connect ECONNREFUSED') });

function keys(count: number): string[] {
  return Array.from({ length: count }, (_, n) => `key ${String(n)}`);
}

/** What a command sees: the stored report, the holds and the dead-letter table. */
async function seen({ pipeline }: OutageHarness) {
  const [report] = await pipeline.offsets.instances.list(pipeline.name);
  const details = readInstanceDetails(report?.details);
  const problems = problemsOf({ ...pipeline.status(), details });
  const stored = (await advanceUntil(Promise.resolve(pipeline.deadLetters?.waitingKeys()))) ?? null;
  const controls = await pipeline.control.controls();
  const explainer = new KeyExplainer(
    { details, isStopped: false, controls, stored, now: Date.now() },
    () => ACTIONS,
  );
  return { problems, causes: rootCausesOf(problems, details), explainer, stuck: explainer.stuck() };
}

describe('an outage', () => {
  test.each<[string, OutageHarness['behave']]>([
    ['BREAKER_OPEN', () => Promise.reject(REFUSED)],
    ['INBOX_UNAVAILABLE', () => Promise.reject(inboxWait(1_000, REFUSED))],
    [
      'THROTTLED',
      (_, ctx) => {
        ctx.retryAfter(1_000, { rateLimited: 'pipeline' });
        throw REFUSED;
      },
    ],
  ])('is the one problem %s, with its error and without a list of keys', async (code, behave) => {
    const harness = await OutageHarness.start();
    harness.pipeline.setStalledAfter(5_000);
    harness.behave = behave;
    harness.latency = 400;
    harness.append(keys(23));
    await pass(10_000);
    for (let second = 0; second < 5; second += 1) {
      await pass(1_000);
      const { problems, causes, stuck, explainer } = await seen(harness);
      expect(causes).toMatchObject([
        { code, severity: 'critical', error: 'Error: fetch failed; caused by connect ECONNREFUSED' },
      ]);
      // An inbox may need a restart.
      expect(causes[0]?.action).toMatch(
        code === 'INBOX_UNAVAILABLE'
          ? /^Delivery resumes/
          : code === 'THROTTLED'
            ? /^No action needed here/
            : OUTAGE_OR_BUG,
      );
      expect(problems).toContainEqual(expect.objectContaining({ code: 'STALLED', causedBy: code }));
      expect(JSON.stringify(problems)).not.toMatch(/ECONNREFUSED|at least/);
      expect(stuck).toEqual([]);
      expect(explainer.of('key 0', 'pending')).toMatchObject({ state: 'waiting', resumesByItself: true });
    }
  });

  test('neither hides the keys that were stuck before, nor takes its cause from them', async () => {
    const harness = await OutageHarness.start({ retry: { maxDelay: 1_000 } });
    let isDown = false;
    harness.behave = ({ key }) => {
      if (key === 'bad') throw new PermanentError('no account');
      if (key === 'poison') throw new Error('no stock');
      if (isDown) throw REFUSED;
    };
    await advanceUntil(harness.pipeline.control.hold('kept', { by: 'ada' }));
    harness.append(['bad', 'poison']);
    await pass(1_000);
    harness.append(['fine']);
    await pass(500);
    isDown = true;
    harness.append(keys(23));
    for (let second = 0; second < 30; second += 1) {
      await pass(1_100);
      const { causes, stuck, problems } = await seen(harness);
      expect(causes.map(({ code }) => code)).toEqual(['BREAKER_OPEN', 'KEYS_PARKED']);
      expect(causes[0]?.error).toContain('ECONNREFUSED');
      expect(problems.find(({ code }) => code === 'KEYS_FAILING')?.message).toMatch(/^24 keys failing/);
      expect(stuck).toMatchObject([
        { key: 'bad', state: 'parked', why: 'Its handler failed. Last error: PermanentError: no account' },
        { key: 'kept', state: 'held', resumesByItself: false },
        { key: 'poison', state: 'retrying', resumesByItself: true },
      ]);
    }
  });

  test.each([3, 23])('that is a bug in the calls of %i keys has its whole cause', async (count) => {
    const message = `Cannot send the order, because ${'its lines have no mapping and '.repeat(5)}so on`;
    const cause = new TypeError("Cannot read properties of undefined (reading 'customerReference')");
    const harness = await OutageHarness.start();
    harness.pipeline.setStalledAfter(5_000);
    harness.behave = () => Promise.reject(new Error(message, { cause }));
    harness.append(keys(count));
    await pass(8_000);
    const { causes, problems } = await seen(harness);
    expect(causes).toMatchObject([{ error: `Error: ${message}; caused by TypeError: ${cause.message}` }]);
    for (const { action } of problems) expect(action).toMatch(OUTAGE_OR_BUG);
    expect(JSON.stringify(problems)).not.toContain('destination');
  });

  test('of too few keys to open the breaker is one problem too', async () => {
    const harness = await OutageHarness.start();
    harness.pipeline.setStalledAfter(5_000);
    harness.isDown = true;
    harness.append(keys(3));
    await pass(8_000);
    const { causes, stuck } = await seen(harness);
    expect(causes).toMatchObject([{ code: 'NOTHING_SUCCEEDS', error: 'Error: unreachable' }]);
    expect(causes[0]?.action).toMatch(OUTAGE_OR_BUG);
    expect(stuck.map(({ resumesByItself }) => resumesByItself)).toEqual([true, true, true]);
  });

  const full = Object.assign(new Error('the queue is full'), { code: 'FULL', isKnownOutage: true });

  test.each([
    [23, REFUSED, { retry: { maxElapsed: 80_000 }, parking: { schedule: null } }, /^Fix the cause soon/],
    [23, REFUSED, { retry: { maxElapsed: 80_000 } }, OUTAGE_OR_BUG],
    [2, full, { retry: { maxElapsed: 80_000 }, onFailure: 'skip' }, /^Fix the cause soon/],
    [2, REFUSED, { onFailure: 'skip' }, /^Fix the cause soon/],
    [2, REFUSED, { retry: { attempts: Infinity } }, /^(If the cause is an outage|Nothing, if)/],
    [1, full, { onFailure: 'skip' }, /^No action needed here/],
    [23, REFUSED, { onFailure: 'park' }, OUTAGE_OR_BUG],
  ] as const)(
    'of %i keys with %s and %j says whether events will be given up',
    async (count, error, options, action) => {
      const harness = await OutageHarness.start(options);
      harness.pipeline.setStalledAfter(2_000);
      harness.behave = () => Promise.reject(error);
      harness.append(keys(count));
      await pass(5_000);
      const { causes, explainer } = await seen(harness);
      expect(causes.map((one) => one.action)).toEqual([expect.stringMatching(action)]);
      expect(explainer.of('key 0', 'pending')?.action).toMatch(action);
    },
  );

  test("of one partition's queue names its cause while other keys succeed", async () => {
    const harness = await OutageHarness.start();
    harness.pipeline.setStalledAfter(2_000);
    harness.behave = ({ key }) => (key === 'fine' ? undefined : Promise.reject(full));
    harness.append(keys(3));
    for (let round = 0; round < 20; round += 1) {
      harness.append(['fine']);
      await pass(500);
    }
    const { causes, stuck } = await seen(harness);
    expect(causes).toMatchObject([{ code: 'KEYS_FAILING', error: 'Error FULL: the queue is full' }]);
    for (const { action } of [...causes, ...stuck]) expect(action).toMatch(/^No action needed here/);
  });
});

test.each([
  [{}, /^Yes, it is retried in \d+ s$/],
  [{ onFailure: 'halt' }, /^No$/],
] as const)('a halted key says whether a slow retry is due, with %j', async (options, resumes) => {
  const harness = await OutageHarness.start({
    parking: { limits: { perKey: 1, inAll: 1 } },
    retry: { maxDelay: 100 },
    ...options,
  });
  harness.append(['poison that fills the table']);
  await pass(5_000);
  harness.append(['poison']);
  await pass(5_000);
  const { stuck, explainer } = await seen(harness);
  const isPoison = ({ key }: { key: string }): boolean => key === 'poison';
  expect(stuck.find(isPoison)).toMatchObject({
    state: 'halted',
    resumes: expect.stringMatching(resumes) as string,
  });
  expect(explainer.of('poison', (await harness.pipeline.strands()).strands.find(isPoison))?.resumes).toMatch(
    resumes,
  );
});

test('deferred and hung keys are told apart from failing ones', async () => {
  const harness = await OutageHarness.start({ handlerTimeout: Infinity });
  const release = new AbortController();
  harness.behave = ({ key }) => {
    if (key === 'later') throw new DeferError(100_000);
    return new Promise((resolve) => {
      release.signal.addEventListener('abort', resolve);
    });
  };
  harness.append(['later', 'slow']);
  await pass(45_000);
  const { stuck } = await seen(harness);
  release.abort();
  expect(stuck).toMatchObject([
    { key: 'slow', state: 'hung', resumesByItself: false },
    { key: 'later', state: 'deferred', resumesByItself: true },
  ]);
});

test.each<[KeyFacts, string]>([
  [{ held: { by: 'ada', at: 'noon', note: '' }, replay: 'again' }, 'held'],
  [{ isPaused: true }, 'paused'],
  [{ isStopped: true }, 'stopped'],
])('a scheduled retry is not promised while %j', (facts, state) => {
  const stored = { reason: 'failed', error: null, releaseIn: 30 };
  expect(waitOf({ stored }, ACTIONS)?.resumes).toBe('Yes, it is retried in 30 s');
  expect(waitOf({ stored, ...facts }, ACTIONS)).toMatchObject({ state, resumesByItself: false });
});

test.each([
  ['runs', 'replay process 1 on here', true, true],
  ['has ended, and the owner will finish it', ENDED_REPLAY, true, true],
  ['was interrupted', ENDED_REPLAY, false, false],
])('the key of a replay that %s', (_, by, automatic, resumesByItself) => {
  const held = [{ key: 'replay:again:42', by, at: 'noon', note: JSON.stringify({ automatic }) }];
  const controls = { revision: 1, paused: null, held };
  const sources = { details: null, isStopped: false, controls, stored: [], now: 0 };
  const explainer = new KeyExplainer(sources, () => ACTIONS);
  expect(explainer.of('42')).toMatchObject({ state: 'held', resumesByItself });
  expect(explainer.stuck().map(({ key }) => key)).toEqual(resumesByItself ? [] : ['42']);
});

test('a key that waits for its inbox is told that a changed password needs a restart', () => {
  const stored = { reason: 'overflow', error: null, releaseIn: 0 };
  const actionIn = (code: 'INBOX_UNAVAILABLE' | 'BREAKER_OPEN') =>
    waitOf({ stored, outage: { code, error: null } }, ACTIONS)?.action;
  expect(actionIn('INBOX_UNAVAILABLE')).toMatch(/old password, restart the process$/);
  expect(actionIn('BREAKER_OPEN')).toMatch(OUTAGE_OR_BUG);
});
