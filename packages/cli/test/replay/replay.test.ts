import { StrandlineError } from '@strandline/core';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { parseFrom, parseTo, type ReplayCommandOptions } from '../../src/commands/replay/options.js';
import { progressText, timeText } from '../../src/commands/replay/progress.js';
import { rebuild, replay } from '../../src/commands/replay/replay.js';
import { keptStreams, PLAN, ReplayedPipeline, SUMMARY } from './scripted-replay.js';

const never = new AbortController().signal;
const all: ReplayCommandOptions = { from: parseFrom('earliest'), yes: true };
const SHOWN =
  "Plan:\nclear        nothing\ndeliver      1200 events, to the live handler\nkeys         all\nalso         these keys' events that commit until it starts\nlive events  wait until it has finished\n";

describe('strandline replay', () => {
  test('passes only the given options and the plan to the pipeline', async () => {
    const pipeline = new ReplayedPipeline();
    const typed: ReplayCommandOptions = {
      from: parseFrom('deploy-42'),
      to: parseTo('2026-01-31T12:00Z'),
      key: 'a b',
      type: 'paid',
      handler: 'rebuild',
      as: 'again',
      restart: true,
      yes: true,
    };
    void pipeline.started.then(() => {
      pipeline.completes();
    });
    expect(await replay(pipeline.asPipeline, typed, keptStreams().streams, never)).toBe('completed');
    expect(pipeline.asked).toEqual({
      from: { bookmark: 'deploy-42' },
      to: { time: '2026-01-31T12:00:00.000000Z' },
      key: 'a b',
      type: 'paid',
      handler: 'rebuild',
      as: 'again',
      restart: true,
      plan: PLAN,
    });
    expect(() => parseFrom('now')).toThrow('must start before now');
    expect(() => parseTo('earliest')).toThrow('must end after earliest');
  });

  test.each([
    { key: ['a', 'b', 'a'], asked: { keys: ['a', 'b'] } },
    { key: ['a', 'a'], asked: { key: 'a' } },
  ])('takes every key of a repeated --key: $key', async ({ key, asked }) => {
    const pipeline = new ReplayedPipeline();
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, { ...all, key }, streams, never);
    await pipeline.started;
    await pipeline.stop();
    await done;
    expect(pipeline.asked).toEqual({ from: 'earliest', to: 'now', ...asked, plan: PLAN });
    expect(wrote.stderr).toContain(key.map((one) => `--key=${one}`).join(' '));
  });

  test('prints the plan on stderr, and a summary on stdout', async () => {
    const pipeline = new ReplayedPipeline();
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, all, streams, never);
    await pipeline.started;
    pipeline.completes();
    await done;
    expect(wrote.stdout).toBe(
      'orders-replay: completed: 1200 events of 3 keys handled; 1 retry; 4 s, 310 events/s\ncommitted  2026-01-01T00:00:00Z to 2026-01-02T10:30:00Z\n',
    );
    expect(wrote.stderr).toBe(SHOWN);
  });

  test('with --dry-run prints the most frequent keys and types, and needs no confirmation', async () => {
    const pipeline = new ReplayedPipeline();
    pipeline.summary = { ...SUMMARY, skipped: 7 };
    const { streams, wrote } = keptStreams();
    await replay(pipeline.asPipeline, { from: all.from, dryRun: true }, streams, never);
    expect([pipeline.asked, wrote.stdout]).toEqual([null, expect.stringContaining(SHOWN)]);
    expect(wrote.stdout).toContain('1200 events of 3 keys would be handled; 7 filtered out; 4 s');
    expect(wrote.stdout).toContain('KEY         EVENTS\na\\u001b[2J  1000\nTYPE  EVENTS\npaid  200\n');
  });

  test('with --json prints the summary object', async () => {
    const pipeline = new ReplayedPipeline();
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, { ...all, json: true }, streams, never);
    await pipeline.started;
    pipeline.completes();
    await done;
    expect(JSON.parse(wrote.stdout)).toEqual(SUMMARY);
  });

  test('does not start unless the user confirms', async () => {
    const pipeline = new ReplayedPipeline();
    const { streams } = keptStreams('no\n');
    await expect(replay(pipeline.asPipeline, { from: all.from }, streams, never)).rejects.toMatchObject({
      code: 'CLI_CANCELLED',
    });
    expect(pipeline.asked).toBeNull();
  });

  const incomplete = {
    ...SUMMARY,
    complete: false,
    omissions: ['Old events have expired.'],
    tableOrder: 'id',
  };
  const WARNING =
    'Warning: this replay is incomplete.\n  Old events have expired.\nOrder of the rows from the table: id\n';

  test('warns of omissions before it asks', async () => {
    const pipeline = new ReplayedPipeline();
    pipeline.summary = incomplete;
    const { streams, wrote } = keptStreams('no\n');
    await expect(replay(pipeline.asPipeline, { from: all.from }, streams, never)).rejects.toThrow(
      'Cancelled',
    );
    expect(wrote.stderr.slice(0, (SHOWN + WARNING).length)).toBe(SHOWN + WARNING);
  });

  test.for([
    { hasHistory: true, flags: {}, outcome: 'unknown' },
    { hasHistory: true, flags: { dryRun: true }, outcome: 'unknown' },
    { hasHistory: true, flags: { allowIncomplete: true, fromTable: true }, outcome: 'completed' },
    { hasHistory: false, flags: {}, outcome: 'unknown' },
  ] as const)('with omissions ends as $outcome: history $hasHistory, $flags', async (row) => {
    const pipeline = new ReplayedPipeline();
    pipeline.summary = { ...incomplete, hasHistory: row.hasHistory };
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, { ...all, ...row.flags }, streams, never);
    void pipeline.started.then(() => {
      pipeline.completes();
    });
    expect(await done).toBe(row.outcome);
    if ('dryRun' in row.flags) expect([pipeline.asked, wrote.stderr]).toEqual([null, '']);
    else expect([pipeline.asked, wrote.stderr]).toMatchObject([row.flags, SHOWN + WARNING]);
    expect(wrote.stdout).toContain(WARNING);
  });

  test('stops the pipeline when interrupted, and prints the command to resume', async () => {
    const pipeline = new ReplayedPipeline();
    const { streams, wrote } = keptStreams();
    const stop = new AbortController();
    const typed = {
      ...all,
      config: 'a b.ts',
      from: parseFrom('16/A:0'),
      key: "it's",
      restart: true,
    } as const;
    const done = replay(pipeline.asPipeline, typed, streams, stop.signal);
    await pipeline.started;
    stop.abort('SIGINT');
    expect(await done).toBe('interrupted');
    expect(pipeline.stopped).toBe(1);
    expect(wrote.stdout).toContain('orders-replay: interrupted: 1200 events');
    expect(wrote.stderr).toContain(
      String.raw`  strandline replay --config='a b.ts' --from=16/A:0 --key='it'\''s' --yes` + '\n',
    );
  });

  test('prints its progress when it fails, and rejects with the error', async () => {
    const pipeline = new ReplayedPipeline();
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, all, streams, never);
    await pipeline.started;
    const error = new StrandlineError('REPLAY_FAILED', 'It failed.', 'Correct it.', {
      key: 'k',
      position: 'p',
    });
    pipeline.fails(error);
    await expect(done).rejects.toBe(error);
    expect(wrote.stdout).toContain('orders-replay: failed: ');
    expect(wrote.stderr).toContain('strandline replay --from=earliest --yes');
  });
});

describe('the progress of a replay', () => {
  afterEach(() => {
    vi.useRealTimers();
  });

  test('is redrawn within the width of a terminal, and cleared at the end', async () => {
    const pipeline = new ReplayedPipeline();
    pipeline.summary = { ...SUMMARY, progress: 0.434, remaining: 72_000 };
    const { streams, wrote } = keptStreams('yes\n');
    const done = replay(pipeline.asPipeline, all, streams, never);
    await pipeline.started;
    pipeline.completes();
    await done;
    const line = '\r\u001b[Korders-replay: 1200 events, 43 %, 310 e';
    expect(wrote.stderr).toBe(`${SHOWN}${line}\r\u001b[K`);
  });

  test('is printed periodically without a terminal', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const pipeline = new ReplayedPipeline();
    pipeline.summary = { ...SUMMARY, events: 1, progress: null, rate: 0.52, remaining: null };
    const { streams, wrote } = keptStreams();
    const done = replay(pipeline.asPipeline, all, streams, never);
    await pipeline.started;
    await new Promise(setImmediate);
    vi.advanceTimersByTime(10_000);
    pipeline.completes();
    await done;
    expect(wrote.stderr).toBe(SHOWN + 'orders-replay: 1 event, 0.5 events/s\n'.repeat(2));
  });

  test.each([
    [850.4, '850 ms'],
    [12_300, '12 s'],
    [200_000, '3 min 20 s'],
    [7_500_000, '2 h 5 min'],
  ])('formats %d ms as %s', (milliseconds, text) => {
    expect(timeText(milliseconds)).toBe(text);
    expect(progressText({ ...SUMMARY, remaining: milliseconds })).toContain(`${text} left`);
  });
});

test('the confirmation of a rebuild names its key', async () => {
  const pipeline = Object.assign(new ReplayedPipeline(), {
    rebuild: () => Promise.resolve({ finished: Promise.resolve({ ...SUMMARY, plan: PLAN }) }),
  });
  const { streams, wrote } = keptStreams('no\n');
  await expect(
    rebuild(pipeline.asPipeline, { key: 'order-42', restart: true }, streams, never),
  ).rejects.toMatchObject({ code: 'CLI_CANCELLED' });
  expect(wrote.stderr).toContain('Rebuild the projection of orders for key order-42?');
});
