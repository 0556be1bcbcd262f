import { inspect } from 'node:util';
import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { configure } from '../../src/configure.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import type { Handler, PipelineOptions } from '../../src/config/options.js';
import { hangTimeoutOf } from '../../src/config/threads.js';
import { PipelineError } from '../../src/support/errors.js';
import { event, FakeStore, noSource } from '../helpers/fixtures.js';

const good = {
  name: 'shop',
  source: noSource,
  offsets: new FakeStore(),
  handle: (): void => undefined,
} satisfies PipelineOptions;

function changed(path: string, value: unknown): PipelineOptions {
  const options: Record<string, unknown> = { ...good };
  const [first = '', second] = path.split('.');
  options[first] = second === undefined ? value : { [second]: value };
  return options as unknown as PipelineOptions;
}

function refusal(options: unknown): PipelineError {
  try {
    configure(options as PipelineOptions);
  } catch (error) {
    if (error instanceof PipelineError) return error;
    throw error;
  }
  throw new Error('it was accepted');
}

describe('threads', () => {
  const module = new URL('./handler.js', import.meta.url);
  const threaded = { ...good, threads: 2, handle: module };

  it('create one handler for each module, with its lifecycle hooks', () => {
    const { threads, handle, code } = configure({
      ...threaded,
      handlers: { same: module, other: new URL('./other.js', import.meta.url) },
    });
    expect(threads?.status()).toEqual({ count: 2, alive: 0, replaced: 0 });
    const handlers = code.current?.handlers ?? {};
    expect([handle, handlers['same'], handlers['other']].map((each) => typeof each)).toEqual(
      Array(3).fill('function'),
    );
    expect(code.parts).toHaveLength(2);
  });

  it.each([
    [
      'a function',
      { handle: () => undefined },
      'pipeline.handle is a function: must be a module URL when threads is set',
    ],
    ['a named function', { handlers: { x: () => undefined } }, 'pipeline.handlers.x is a function'],
    ['a remote module', { handle: new URL('https://example.org/x.js') }, 'must be a file: URL'],
    ['a module without threads', { threads: undefined }, 'pipeline.handle is an object: needs threads'],
    ['zero threads', { threads: 0 }, 'pipeline.threads'],
    ['a fractional count', { threads: { count: 1.5 } }, 'pipeline.threads'],
    ['an unknown field', { threads: { count: 1, pool: true } }, 'pipeline.threads'],
    ['a hangTimeout that is too short', { threads: { count: 1, hangTimeout: 5 } }, 'pipeline.threads'],
  ])('reject %s', (_, overrides, text) => {
    const error = refusal({ ...threaded, ...overrides });
    expect(error).toMatchObject({ code: 'PIPELINE_CONFIG' });
    expect(error.message).toContain(text);
  });

  it.each([
    [Infinity, undefined, Infinity],
    [5_000, undefined, 6_000],
    [5_000, 200, 200],
    [2_147_483_647, undefined, 2_147_483_647],
  ])('with handlerTimeout %d and hangTimeout %s count as hung after %d ms', (handler, own, expected) => {
    const options = { count: 1, hangTimeout: own, abortTimeout: Infinity, resourceLimits: undefined };
    expect(hangTimeoutOf(options, handler)).toBe(expected);
  });
});

describe('concurrency', () => {
  const handle = Object.assign(() => undefined, { concurrency: 1_000 });

  it.each([
    ['the option if that is set', { ...good, handle, concurrency: 8 }, 8],
    ['the concurrency of the handler otherwise', { ...good, handle }, 1_000],
    ['32 if neither is set', good, 32],
    [
      '32 if that of the handler is invalid',
      { ...good, handle: Object.assign(() => undefined, { concurrency: 0 }) },
      32,
    ],
    ['32 whatever a named handler has', { ...good, handlers: { other: handle } }, 32],
  ])('is %s', (_, options, expected) => {
    expect(configure(options).concurrency).toBe(expected);
  });
});

describe('defaults', () => {
  it('are filled in, and the result is frozen', () => {
    const config = configure(good);
    expect(config).toMatchObject({
      name: 'shop',
      concurrency: 32,
      retry: {
        attempts: 10,
        maxElapsed: Infinity,
        initialDelay: 100,
        maxDelay: 30_000,
        factor: 2,
        jitter: 'full',
      },
      window: { events: 10_000, bytes: 64 * 1024 * 1024 },
      commitInterval: 100,
      drainTimeout: 30_000,
      batch: undefined,
      log: undefined,
    });
    expect(config.source.given).toBe(good.source);
    expect(config.offsets).toBe(good.offsets);
    expect(Object.isFrozen(config)).toBe(true);
  });

  it('complete a partly specified option', () => {
    const config = configure({ ...good, retry: { attempts: Infinity }, window: { events: 5 } });
    expect(config.retry).toMatchObject({ attempts: Infinity, initialDelay: 100, jitter: 'full' });
    expect(config.window).toEqual({ events: 5, bytes: 64 * 1024 * 1024 });
  });

  it('a handler that is a method keeps its `this`', () => {
    const seen: string[] = [];
    const { handle } = configure({
      ...good,
      handle({ id }: OutboxEvent): void {
        seen.push(`${this.name} ${id}`);
      },
    });
    (handle as Handler)(event('k', 7), {} as HandlerContext);
    expect(seen).toEqual(['shop 7']);
  });
});

describe('an invalid option gives one message with the field, its value and the rule', () => {
  it.each<[field: string, value: unknown, shown: string, rule: RegExp]>([
    ['name', undefined, 'missing', /must name the pipeline/],
    ['name', '', '""', /must be 1 to 50 of a-z, 0-9, - and _/],
    ['name', 'Shop', '"Shop"', /must be 1 to 50/],
    ['name', '_shop', '"_shop"', /must be 1 to 50/],
    ['name', 'shop}', '"shop}"', /must be 1 to 50/],
    ['name', 'x'.repeat(51), `"${'x'.repeat(51)}"`, /must be 1 to 50/],
    ['source', undefined, 'missing', /must be a source, such as postgres/],
    ['source', { url: 'postgres://u:hunter2@h/db' }, 'an object', /must be a source/],
    ['source', 'shop', '"shop"', /must be a source/],
    ['offsets', undefined, 'missing', /must be an offset store, such as redisOffsets/],
    ['offsets', {}, 'an object', /must be an offset store/],
    ['concurrency', 0, '0', />0|positive|too small/i],
    ['concurrency', 1.5, '1.5', /int/],
    ['concurrency', 100_001, '100001', /100000/],
    ['concurrency', '8', '"8"', /number/],
    ['retry', 3, '3', /object/],
    ['retry.attempts', 0, '0', /./],
    ['retry.attempts', NaN, 'NaN', /./],
    ['retry.maxElapsed', -1, '-1', /./],
    ['retry.initialDelay', -1, '-1', />=0|too small/i],
    ['retry.maxDelay', Infinity, 'Infinity', /./],
    ['retry.factor', 0.5, '0.5', />=1|too small/i],
    ['retry.jitter', 'some', '"some"', /full.*none/],
    ['window', 5, '5', /object/],
    ['window.events', 0, '0', />0|positive|too small/i],
    ['window.bytes', 0, '0', />0|positive|too small/i],
    ['commitInterval', -1, '-1', />=0|too small/i],
    ['commitInterval', 2 ** 31, '2147483648', /2147483647/],
    ['drainTimeout', 'soon', '"soon"', /number/],
    ['log', () => undefined, 'a function', /must be a logger such as pino/],
    ['log', { info: () => undefined }, 'an object', /must be a logger/],
    ['batch', 5, '5', /object/],
    ['batch.max', 0, '0', />0|positive|too small/i],
    ['handle', undefined, 'missing', /must be a function/],
    ['handle', 'x', '"x"', /must be a function/],
  ])('%s = %j', (field, value, shown, rule) => {
    const error = refusal(changed(field, value));
    expect(error.code).toBe('PIPELINE_CONFIG');
    expect(error.message).toContain(`pipeline.${field} is ${shown}`);
    expect(error.message).toMatch(rule);
    expect(error.remedy).toBe('Correct the options of definePipeline({ … }).');
    expect(error.message.match(/pipeline\.[a-zA-Z.]+ is /g)).toHaveLength(1);
  });

  it.each([
    ['a field that does not exist', { ...good, paralelism: 4 }, /paralelism/],
    ['a field of retry that does not exist', changed('retry.backoff', 4), /backoff/],
    ['no object at all', 'shop', /object/],
    ['nothing', undefined, /object/],
  ])('%s', (_, options, message) => {
    const error = refusal(options);
    expect(error.code).toBe('PIPELINE_CONFIG');
    expect(error.message).toMatch(message);
  });

  it('definePipeline validates the options', () => {
    expect(() => livePipeline({ ...good, concurrency: 0 })).toThrow(PipelineError);
  });
});

describe('secrets', () => {
  it.each<[string, unknown]>([
    ['a connection string as source', { ...good, source: 'postgres://u:hunter2@h/db' }],
    ['a connection string as offsets', { ...good, offsets: 'redis://:hunter2@h' }],
    ['options as source', { ...good, source: { url: 'postgres://u:hunter2@h/db' } }],
  ])('%s is not shown with its password', (_, options) => {
    const error = refusal(options);
    expect(inspect(error, { depth: 10, showHidden: true })).not.toContain('hunter2');
  });
});
