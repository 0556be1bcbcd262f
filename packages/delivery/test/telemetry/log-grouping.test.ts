import { describe, expect, it, vi } from 'vitest';
import type { LogKeys } from '../../src/config/options.js';
import { errorFields } from '../../src/support/error-fields.js';
import { abbreviatedPrefix, shortKey } from '../../src/support/short-key.js';
import { errorPattern } from '../../src/telemetry/error-pattern.js';
import { hashedKey, pipelineLogger } from '../../src/telemetry/logger.js';
import { writeLine } from '../../src/threads/thread-log.js';
import { recordingLog } from '../helpers/fixtures.js';
import { useManualClock } from '../helpers/manual-clock.js';

useManualClock();

function logger(keys: LogKeys = 'plain') {
  const logs = recordingLog();
  const log = pipelineLogger(logs.log, keys, 'shop');
  const fail = (key: string, message: string): void => {
    log.warn({ key, attempt: 1, err: errorFields(new Error(message)) }, 'handler failed');
  };
  return { ...logs, log, fail, bytes: () => JSON.stringify(logs.lines).length };
}

/** A distinct word without digits for each number. */
function word(n: number): string {
  return String(n).replaceAll(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit)));
}

describe('errors are identical', () => {
  it.each([
    ['no row for alice', 'alice', 'no row for bob', 'bob'],
    ['a has failed', 'a', 'e has failed', 'e'],
    ['order 503 not found', '503', 'order 12 not found', '12'],
    ['HTTP 503 for 503', '503', 'HTTP 503 for 7', '7'],
    ['lock cart-alice is taken', 'alice', 'lock cart-42 is taken', '42'],
    ['request 0b9c7a1e-aaaa-4bbb-8ccc-abcdefabcdef failed', 'k', 'request 77 failed', 'k'],
    ['no mailbox ann@example.com', 'k', 'no mailbox joe@example.org', 'k'],
  ])('when they differ in a key or id: %s', (one, key, other, otherKey) => {
    expect(errorPattern(one, [key])).toBe(errorPattern(other, [otherKey]));
  });

  it.each([
    ['the receiver has answered 503.', 'the receiver has answered 400.'],
    ['503 Error', '500 Error'],
    ['no row for the order', 'no lock for the order'],
  ])('but not when the cause differs: %s', (one, other) => {
    expect(errorPattern(one, ['k'])).not.toBe(errorPattern(other, ['k']));
  });
});

describe('the log of an outage', () => {
  it.each([
    ['the same error', (key: string) => `no answer for ${key}`],
    ['errors that all differ', (_: string, n: number) => `no ${word(n)}`],
    ['errors that quote a document', () => 'bad gateway '.repeat(1_000)],
  ])('stays under 100 kB for 3,000 keys and five minutes of %s, and counts every line', (_, message) => {
    const { fail, lines, log, bytes } = logger();
    for (let n = 0; n < 6_000; n += 1) {
      const key = `key-${word(n % 3_000)}`;
      fail(key, message(key, n));
      vi.advanceTimersByTime(50);
    }
    log.flush();
    expect(bytes()).toBeLessThan(100_000);
    expect(lines.reduce((sum, { fields }) => sum + Number(fields['repeated'] ?? 1), 0)).toBe(6_000);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('shows a new error at once, with its stack, and an old one again after a quiet time', () => {
    const { fail, lines } = logger();
    for (let n = 0; n < 100; n += 1) fail(`k${String(n)}`, 'down');
    fail('k', 'no such column');
    expect(lines).toHaveLength(11);
    expect(lines.at(-1)?.fields['err']).toHaveProperty('stack');
    vi.advanceTimersByTime(301_000);
    expect(lines.at(-1)).toMatchObject({
      message: 'handler failed (repeated)',
      fields: { repeated: 90, keys: ['k10', 'k11', 'k12'] },
    });
    fail('k', 'down');
    expect(lines.at(-1)?.fields['err']).toHaveProperty('stack');
  });

  it('respects logKeys in its summaries', () => {
    const { fail, lines, log } = logger('hashed');
    for (let n = 0; n < 20; n += 1) fail(`secret-${word(n)}`, `no secret-${word(n)}`);
    log.flush();
    expect(JSON.stringify(lines)).not.toContain('secret');
    expect(lines.at(-1)?.fields['keys']).toContain(hashedKey('secret-ba', 'shop'));
  });

  it("keeps every line of a handler and of an operator's command", () => {
    const { log, lines } = logger();
    for (let n = 0; n < 50; n += 1) {
      log.child({ key: 'k' }).warn({ err: new Error('mine') }, 'from the handler');
      writeLine(log, {
        type: 'line',
        level: 'info',
        fields: { key: 'k' },
        errors: {},
        message: 'from a thread',
      });
      log.info({ key: 'k', by: 'ann' }, 'held');
    }
    expect(lines).toHaveLength(150);
  });
});

describe('a huge key', () => {
  const huge = `${'x'.repeat(46)}😀${'y'.repeat(200_000)}`;

  it('has one well-formed abbreviation, which differs from that of a similar key', () => {
    const short = shortKey(huge);
    expect(abbreviatedPrefix(short)).toBe('x'.repeat(46));
    expect(shortKey(huge, 64)).toBe(short);
    expect(shortKey(`${huge}z`)).not.toBe(short);
    expect(shortKey(short, 64)).toBe(short);
    expect(abbreviatedPrefix('order-42')).toBeNull();
  });

  it.each(['plain', 'hashed'] as const)('is short in the log when keys are %s', (keys) => {
    const { fail, log, bytes } = logger(keys);
    fail(huge, `no row for ${huge}`);
    log.child({ key: huge }).info({}, `handling ${huge}`);
    log.info({ audit: { about: { key: huge } } }, 'audit');
    expect(bytes()).toBeLessThan(5_000);
  });
});
