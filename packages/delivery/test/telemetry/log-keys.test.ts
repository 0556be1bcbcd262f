import { PermanentError, StrandlineError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { problemWarning } from '../../src/support/warnings.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import type { PipelineOptions } from '../../src/config/options.js';
import { errorFields } from '../../src/support/error-fields.js';
import { hashedKey, pipelineLogger } from '../../src/telemetry/logger.js';
import { event, FakeStore, recordingLog, offsetAt, STEADY, until } from '../helpers/fixtures.js';
import { ScriptedStream, sourceOf } from '../helpers/scripted-stream.js';

const KEY = 'customer-4711/äöü';
const PAYLOAD = 'the-secret-of-4711';

describe('a hashed key', () => {
  it('is a prefix of the HMAC-SHA-256 that openssl computes', () => {
    // printf '%s' order-1 | openssl dgst -sha256 -hmac shop
    expect(hashedKey('order-1', 'shop')).toBe('18b89f05ead1e008');
    expect(hashedKey('order-1', 'shop')).not.toBe(hashedKey('order-1', 'another'));
  });
});

describe('log lines', () => {
  function lineOf(keys: Parameters<typeof pipelineLogger>[1], fields: object, message = 'said'): string {
    const { log, lines } = recordingLog();
    pipelineLogger(log, keys, 'shop').info(fields, message);
    return JSON.stringify(lines[0]);
  }

  it('contain the key by default', () => {
    expect(lineOf('plain', { key: KEY })).toContain(KEY);
  });

  it("keep the flags of a remedy's command, although a masked key occurs in them", () => {
    const line = lineOf('none', { key: 'shop', ...problemWarning('KEYS_PARKED') });
    expect(line).toContain('`strandline retry-all --pipeline shop`');
    expect(line).toContain('"code":"KEYS_PARKED"');
  });

  it.each(['hashed', 'none', { secret: 'long enough' }] as const)('have no key in them when %j', (keys) => {
    const error = new Error(`row of ${KEY}: failed`, { cause: new Error(`${KEY} again`) });
    const ours = new StrandlineError('CODE', `The key ${KEY} is bad.`, 'Repair it.', { key: KEY });
    for (const fields of [
      { key: KEY },
      { keys: [KEY, 'another'] },
      { key: KEY, err: errorFields(error) },
      { err: errorFields(ours) },
      { key: KEY, err: error, deep: { er: [`x${KEY}x`] } },
    ])
      expect(lineOf(keys, fields, 'nothing')).not.toContain('4711');
    expect(lineOf(keys, { key: KEY }, `about ${KEY}`)).not.toContain('4711');
  });

  it('replace a key with its hash, or with a placeholder', () => {
    const line = lineOf('hashed', { key: KEY, other: hashedKey(KEY, 'shop') });
    expect(line).toContain(`"key":"${hashedKey(KEY, 'shop')}"`);
    expect(lineOf('none', { key: KEY })).toContain('"key":"(left out)"');
  });

  it('keep numbers that merely contain the digits of the key', () => {
    const line = lineOf('hashed', { key: '7', err: { message: 'order 7 took 17 ms' } });
    expect(line).toContain(`order ${hashedKey('7', 'shop')} took 17 ms`);
  });

  it('truncate circular fields', () => {
    const circle: Record<string, unknown> = { key: KEY };
    circle['self'] = circle;
    expect(lineOf('hashed', circle)).toContain('(left out)');
  });
});

describe('the log of a run with failures', () => {
  async function run(options: Partial<PipelineOptions>): Promise<ReturnType<typeof recordingLog>> {
    const stream = new ScriptedStream(offsetAt(0));
    const logs = recordingLog();
    const pipeline = livePipeline({
      name: 'shop',
      source: sourceOf(stream),
      offsets: new FakeStore(),
      retry: { ...STEADY, attempts: 3, initialDelay: 1 },
      drainTimeout: 1,
      handlerTimeout: 10_000,
      log: logs.log,
      handle({ key }, ctx) {
        ctx.log.info({ about: key }, `handling ${key}`);
        if (ctx.attempt < 3) throw new Error(`no answer for ${key}`);
        throw new PermanentError(`never for ${key}`);
      },
      ...options,
      batch: undefined,
    });
    await pipeline.start();
    stream.give([{ ...event(KEY, 1), payloadText: PAYLOAD, payload: { text: PAYLOAD } }]);
    await until('it is halted', () => pipeline.status().halted === 1);
    await pipeline.stop();
    return logs;
  }

  it("has neither the key nor the payload when keys are hashed, and the hash identifies the key's lines", async () => {
    const { lines } = await run({ logKeys: 'hashed' });
    const text = JSON.stringify(lines);
    expect(text).not.toContain('4711');
    expect(text).not.toContain(PAYLOAD);
    const hash = hashedKey(KEY, 'shop');
    // Two retried attempts and one permanent failure, each with a line from the handler as well.
    expect(lines.filter(({ fields }) => fields['key'] === hash)).toHaveLength(6);
    expect(text).toContain(`handling ${hash}`);
  });

  it('has a line for each state of the pipeline, and none for an event that is handled', async () => {
    const { lines } = await run({
      handle: ({ id }) => (id === '1' ? Promise.reject(new PermanentError('no')) : null),
    });
    expect(lines.filter(({ level }) => level === 'info').map(({ message }) => message)).toEqual([
      'starting',
      'running',
      'stopping',
      'stopped',
    ]);
    expect(JSON.stringify(lines)).not.toContain(PAYLOAD);
  });
});
