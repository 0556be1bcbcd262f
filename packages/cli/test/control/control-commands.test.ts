import { PassThrough } from 'node:stream';
import type { Controls, HeldKey, Order } from '@strandline/core';
import type { ControlClient } from '@strandline/pipeline';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  hold,
  list,
  pause,
  release,
  resume,
  type ControlContext,
} from '../../src/commands/control/actions.js';
import { main } from '../../src/main.js';
import type { Streams } from '../../src/output/streams.js';

// The commands set LOG_LEVEL for the loggers that a config creates.
beforeEach(() => void vi.stubEnv('LOG_LEVEL', ''));
afterEach(() => void vi.unstubAllEnvs());

const order: Order = { by: 'ann', at: '2026-01-01T00:00:00.000Z', note: 'the bank has called' };

/** A fake control client with the given pause and holds, which records its calls. */
function at(controls: Partial<Controls> = {}): {
  at: ControlContext;
  wrote: { stdout: string };
  asked: unknown[];
} {
  const { paused = null, held = [] } = controls;
  const asked: unknown[] = [];
  const client = {
    controls: () => Promise.resolve({ revision: 1, paused, held }),
    pause: (options: unknown) => {
      asked.push(options);
      return Promise.resolve({ paused: paused ?? order, changed: paused === null, here: false });
    },
    resume: () => Promise.resolve({ was: paused, changed: paused !== null, here: false }),
    hold: (key: string, options: unknown) => {
      asked.push(key, options);
      const known = held.find((one) => one.key === key);
      return Promise.resolve({ held: known ?? { key, ...order }, changed: known === undefined, here: false });
    },
    release: (key: string) => {
      const was = held.find((one) => one.key === key) ?? null;
      return Promise.resolve({ was, changed: was !== null, here: false });
    },
  } as unknown as ControlClient;
  const wrote = { stdout: '' };
  const stdout = new PassThrough();
  stdout.on('data', (chunk: Buffer) => (wrote.stdout += chunk.toString()));
  const streams = { stdin: new PassThrough(), stdout, stderr: new PassThrough() } as unknown as Streams;
  return { at: { pipeline: 'orders', client, streams, configured: [] }, wrote, asked };
}

const held: readonly HeldKey[] = [{ key: '42\u001b[2J', ...order }];

describe('pause and resume', () => {
  test('print the result, and the author of an existing pause', async () => {
    const fresh = at();
    await pause(fresh.at, { note: 'why' });
    await resume(fresh.at, {});
    expect(fresh.wrote.stdout).toBe(
      'Paused pipeline orders. This takes effect within two seconds. Running handlers finish.\nPipeline orders was not paused.\n',
    );
    expect(fresh.asked).toEqual([{ by: expect.stringMatching(/.@./) as string, note: 'why' }]);
    const paused = at({ paused: order });
    await pause(paused.at, { by: 'bob' });
    await resume(paused.at, {});
    expect(paused.wrote.stdout).toBe(
      'Pipeline orders was already paused by ann at 2026-01-01T00:00:00.000Z: the bank has called\nResumed pipeline ' +
        'orders. It had been paused by ann at 2026-01-01T00:00:00.000Z: the bank has called\n',
    );
  });
});

describe('keys', () => {
  test('can be held, listed and released, and are escaped in the output', async () => {
    const here = at({ held });
    await hold(here.at, '7', {});
    await hold(here.at, '42\u001b[2J', {});
    await list(here.at, {});
    await release(here.at, '42\u001b[2J', {});
    expect(here.wrote.stdout.split('\n')).toEqual([
      'Key 7 of pipeline orders is now held. This takes effect within two seconds. Running handlers finish.',
      'Key 42\\u001b[2J of pipeline orders was already held by ann at 2026-01-01T00:00:00.000Z: the bank has called',
      'key 42\\u001b[2J (held)',
      '  Why it waits:       ann has held it since 2026-01-01T00:00:00.000Z: the bank has called',
      '  Resumes by itself:  No',
      "  What to do:         When it may continue, run `strandline keys release '42…876a464201376d84' --pipeline orders`",
      'orders: 1 held key. For other stuck keys, see `strandline status --pipeline orders`.',
      'Released key 42\\u001b[2J of pipeline orders. It had been held by ann at 2026-01-01T00:00:00.000Z: the bank has called',
      '',
    ]);
    await expect(release(here.at, '8', {})).rejects.toMatchObject({ code: 'CLI_NOTHING_FOUND' });
  });

  test('that a large rebuild holds are counted, and releasing one names the rebuild', async () => {
    const entry = { ...order, by: 'replay process 1 on shop-1' };
    const keys = [...Array.from({ length: 4_000 }, (_, n) => `replay:fix:${String(n)}`), 'replay:other:x'];
    const here = at({ held: keys.map((key) => ({ ...entry, key })) });
    await list(here.at, {});
    expect(here.wrote.stdout.match(/\(held\)/g)).toHaveLength(33);
    expect(here.wrote.stdout).toContain('Replays hold 3968 further keys');
    await expect(release(here.at, '42', {})).rejects.toThrow('is held by the replay fix');
  });

  test("that a replay holds are shown without the replay's saved state", async () => {
    const entry = { ...order, by: 'replay process 1 on shop-1', note: '{"from":"0/1"}' };
    const here = at({ held: ['replay:again', 'replay:fix:42'].map((key) => ({ ...entry, key })) });
    await list(here.at, {});
    await release(here.at, 'replay:again', {});
    expect(here.wrote.stdout).toMatch(/^all keys \(held\)\n.*The replay again holds it\n/);
    expect(here.wrote.stdout).toMatch(
      /key 42 \(held\)\n.*The replay fix holds it\n[^]*keys release replay:fix:42 --pipeline orders`. This gives up /,
    );
    expect(here.wrote.stdout).toContain('which abandons the replay again');
    expect(here.wrote.stdout).not.toContain('{');
  });

  test('support --json', async () => {
    const here = at({ held, paused: order });
    await list(here.at, { json: true });
    await hold(here.at, '7', { json: true });
    const [listed = '', done = ''] = here.wrote.stdout.split('\n');
    expect(JSON.parse(listed)).toEqual({ pipeline: 'orders', paused: order, held });
    expect(JSON.parse(done)).toEqual({ pipeline: 'orders', held: { key: '7', ...order }, changed: true });
  });
});

test.each([
  ['keys', 'hold'],
  ['keys', 'release'],
  ['pause', 'orders'],
  ['keys', 'nothing'],
])('strandline %s %s is a usage error', async (...args) => {
  const { streams } = at().at;
  expect(await main(args, streams)).toBe(2);
});
