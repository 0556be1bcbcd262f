import { configure } from '@strandline/delivery';
import { internalsOf } from '@strandline/pipeline';
import { describe, expect, test } from 'vitest';
import { overlay } from '../../delivery/src/support/overlay.js';
import { deadLetters, definePipeline, kafka, memoryOffsets, mysql, postgres, setup } from '../src/index.js';
import { memorySource } from '../src/testing.js';

const outbox = { preset: 'strandline' } as const;
const POSTGRES = 'postgres://app@127.0.0.1/shop';
const minimal = { name: 'orders', offsets: memoryOffsets(), handle: () => undefined };
const topic = () => kafka({ brokers: '127.0.0.1:9092', topic: 'orders' });

describe.each([
  ['postgres', () => postgres({ url: POSTGRES, outbox })],
  ['mysql', () => mysql({ url: 'mysql://app@127.0.0.1/shop', outbox })],
])('on %s', (_, source) => {
  test.each([{}, { defaults: '0.7' } as const, { onPartialReplay: 'refuse' } as object])(
    'a minimal config with %j has every protection',
    (more) => {
      expect(configure({ ...minimal, source: source(), ...more })).toMatchObject({
        history: { retention: 7 * 86_400_000, payloads: false },
        environment: { isStoreImplied: true },
        handlerTimeout: 60_000,
        onFailure: 'park',
        onUndeliverable: 'park',
        onMistake: 'fail',
      });
    },
  );

  test("a user's own store that keeps no history is accepted without one", () => {
    const own = overlay(deadLetters({ postgres: { url: POSTGRES } }), { history: undefined } as object);
    expect(configure({ ...minimal, source: source(), deadLetters: own }).history).toBeUndefined();
  });
});

test.each([
  ['deadLetters', false],
  ['deadLetters', null],
  ['history', false],
  ['history', null],
])('%s: %s turns nothing off', (name, value) => {
  const options = { ...minimal, source: postgres({ url: POSTGRES, outbox }), [name]: value };
  expect(() => definePipeline(options)).toThrow(`pipeline.${name} is `);
});

test("defaults: '0.6' is an error that names the upgrade step", () => {
  const options = { ...minimal, source: postgres({ url: POSTGRES, outbox }), defaults: '0.6' as never };
  expect(() => definePipeline(options)).toThrow(/defaults is "0.6".*Remove it.*upgrading\.md/);
});

test.each([
  ['Kafka', topic],
  ['custom', () => ({ name: 'own', open: () => Promise.reject(new Error('unused')) }) as never],
])('a %s source must name a SQL store, and gets no history by itself', (_, source) => {
  expect(() => definePipeline({ ...minimal, source: source() })).toThrow(/deadLetters is missing: must name/);
  const config = configure({
    ...minimal,
    source: source(),
    deadLetters: deadLetters({ postgres: { url: POSTGRES } }),
  });
  expect([config.history, config.onUndeliverable, config.handlerTimeout]).toEqual([
    undefined,
    'park',
    60_000,
  ]);
});

test('memorySource() runs without a SQL store, and with the other defaults', () => {
  const config = configure({ ...minimal, source: memorySource(), onUndeliverable: 'park' });
  expect(config.deadLetters).toBeUndefined();
  expect(config).toMatchObject({
    handlerTimeout: 60_000,
    onUndeliverable: 'stop',
  });
});

test('setup refuses a pipeline of 0.7.0 that would ignore its starting line', async () => {
  await using pipeline = definePipeline({ ...minimal, source: postgres({ url: POSTGRES, outbox }) });
  const internals = Object.entries(internalsOf(pipeline) ?? {}).filter(([name]) => name !== 'confirmSetup');
  const old = overlay(pipeline, {
    [Symbol.for('strandline.internals')]: () => Object.fromEntries(internals),
  });
  await expect(setup(old)).rejects.toThrow('Update the strandline package');
});
