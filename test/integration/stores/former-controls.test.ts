import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { NO_CONTROLS, type Controls } from '@strandline/core';
import { testOutbox, testRedis, waitUntil } from '@strandline/test-kit';
import { fileOffsets, PermanentError, redisOffsets, type OffsetStore } from 'strandline';
import { describe, expect, test } from 'vitest';
import { directoryName } from '../../../packages/stores/src/local/pipeline-name.js';
import { Pipelines } from '../shared/pipelines.js';

const NAME = 'orders';
const ORDER = { by: 'ann', at: '2026-01-02T03:04:05.678Z', note: '' };
const LEFT: Controls = { revision: 3, paused: ORDER, held: ['a', 'b'].map((key) => ({ key, ...ORDER })) };

/** An offset store, and its contents as releases up to 0.7.0 wrote them. */
interface Backend extends AsyncDisposable {
  open(): OffsetStore;
  leave(name: string, controls: Controls): Promise<unknown>;
  /** The kinds of record that it has, in alphabetical order. */
  kinds(): Promise<string[]>;
}

const BACKENDS = {
  async redis(): Promise<Backend> {
    const redis = await testRedis();
    const keyPrefix = redis.key('o');
    return {
      open: () => redisOffsets({ url: redis.url, keyPrefix }),
      leave: (name, { revision, ...controls }) =>
        redis.client.hset(`${keyPrefix}:{${name}}:controls`, {
          format: 1,
          revision,
          controls: JSON.stringify(controls),
        }),
      kinds: async () => (await redis.keys()).map((key) => key.replace(/.*:/, '')).sort(),
      [Symbol.asyncDispose]: async () => redis[Symbol.asyncDispose](),
    };
  },
  files(): Promise<Backend> {
    const directory = mkdtempSync(path.join(tmpdir(), 'strandline-controls-'));
    const write = (name: string, file: string, record: object): void => {
      const whole = path.join(directory, directoryName(name), file);
      mkdirSync(path.dirname(whole), { recursive: true });
      writeFileSync(whole, JSON.stringify({ format: 1, pipeline: name, ...record }));
    };
    const kindsIn = (folder: string): string[] =>
      readdirSync(path.join(directory, folder)).map((name) => (/^\d+\./.test(name) ? 'offset' : name));
    return Promise.resolve({
      open: () => fileOffsets({ directory }),
      leave(name, controls) {
        write(name, `controls/${String(controls.revision)}.json`, controls);
        write(name, 'instances/one.json', { holdsUntil: 0 });
        return Promise.resolve();
      },
      kinds: () => Promise.resolve([...new Set(readdirSync(directory).flatMap(kindsIn))].sort()),
      [Symbol.asyncDispose]() {
        rmSync(directory, { recursive: true });
        return Promise.resolve();
      },
    });
  },
};

describe.each(['redis', 'files'] as const)('offsets in %s', (kind) => {
  test('have only offsets and bookmarks after a pause, a hold and a parked key', async () => {
    await using backend = await BACKENDS[kind]();
    await using outbox = await testOutbox('postgres');
    await using pipelines = new Pipelines(outbox, NAME);
    const fail = (): Promise<never> => Promise.reject(new PermanentError('hopeless'));
    const owner = await pipelines.start(fail, { offsets: backend.open() });
    await pipelines.start(fail, { offsets: backend.open() });
    const command = pipelines.define(fail, { offsets: backend.open() });
    await outbox.insert([{ key: 'parked' }]);
    await waitUntil('the key is parked', async () => (await command.deadLetters?.parkedKeys()) === 1);
    await command.control.hold('held');
    await command.control.pause();
    await command.bookmark('here');
    await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
    await waitUntil('both report', async () => (await command.offsets.instances.list(NAME)).length === 2);
    expect(await backend.kinds()).toEqual(['bookmarks', 'offset']);
  });

  test('lose their former pause and holds to the next owner, and a snapshot revives none', async () => {
    await using backend = await BACKENDS[kind]();
    await using outbox = await testOutbox('postgres');
    await using pipelines = new Pipelines(outbox, NAME);
    const define = () => pipelines.define(undefined, { offsets: backend.open() });
    await (await pipelines.start(undefined, { offsets: backend.open() })).stop();
    const store = backend.open();
    const stored = (await store.list())[0]?.pipeline ?? expect.fail('no offset');
    await store.close();
    await backend.leave(stored, LEFT);
    await backend.leave(stored.replace(NAME, `${NAME}#replay`), { ...LEFT, paused: null });

    expect(await define().control.controls()).toMatchObject({ paused: ORDER, held: LEFT.held });
    expect(await define().control.release('a')).toMatchObject({ changed: true });
    expect(await backend.kinds()).toContain('controls');
    await outbox.insert([{ key: 'b' }, { key: 'a' }]);
    const owner = define();
    await owner.start();
    expect(await backend.kinds()).toEqual(['offset']);
    expect(await define().control.controls()).toMatchObject({ paused: ORDER, held: [{ key: 'b' }] });
    expect(await define().offsets.controls.load(`${NAME}#replay`)).toMatchObject({ held: LEFT.held });
    expect([owner.status().paused, pipelines.handled]).toEqual(['operator', []]);

    await define().control.resume();
    await backend.leave(stored, LEFT);
    expect(await define().control.controls()).toMatchObject({ paused: null, held: [{ key: 'b' }] });
    await waitUntil('the snapshot is deleted', async () => (await backend.kinds()).length === 1);
    await waitUntil('the released key is delivered', () => pipelines.handled.length > 0);
    expect(pipelines.handled.map(({ key }) => key)).toEqual(['a']);

    await owner.stop();
    await backend.leave(stored, LEFT);
    await define().destroy();
    expect(await backend.kinds()).toEqual([]);
    expect(await define().control.controls()).toEqual(NO_CONTROLS);
  });
});
