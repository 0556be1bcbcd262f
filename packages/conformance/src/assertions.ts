import assert from 'node:assert/strict';
import type { Finding } from '@strandline/core';

/** Like `assert.deepEqual`, but an object may have fields that the expected one lacks, at any depth. */
export function assertFields(actual: unknown, expected: object, ...message: [message?: string]): void {
  // Node 26 refuses a message that is passed as undefined.
  assert.deepEqual(withFieldsOf(actual, expected), expected, ...message);
}

function withFieldsOf(actual: unknown, expected: unknown): unknown {
  if (typeof actual !== 'object' || actual === null || typeof expected !== 'object' || expected === null)
    return actual;
  if (Array.isArray(expected))
    return Array.isArray(actual) ? actual.map((item, index) => withFieldsOf(item, expected[index])) : actual;
  return Object.fromEntries(
    Object.entries(expected).map(([name, value]) => [name, withFieldsOf(Reflect.get(actual, name), value)]),
  );
}

export function assertOrder(
  actual: number | null | undefined,
  operator: '<' | '<=' | '>' | '>=',
  expected: number,
  message = '',
): void {
  const value = actual ?? NaN;
  const holds = {
    '<': value < expected,
    '<=': value <= expected,
    '>': value > expected,
    '>=': value >= expected,
  };
  assert.ok(holds[operator], `Expected ${String(actual)} ${operator} ${String(expected)}. ${message}`);
}

/** Checks that `strandline doctor` can print the finding, and that it contains no password. */
export function assertExplained({ check, result, found, why, remedy }: Finding): void {
  assert.match(check, /^[a-z0-9]+(-[a-z0-9]+)*$/);
  assert.ok(['pass', 'warn', 'fail'].includes(result), `${check} has an unknown result`);
  assert.ok(found !== '' && why !== '', `${check} needs both found and why`);
  assert.equal(remedy === null, result === 'pass', `${check} needs a remedy unless it passes`);
  assert.doesNotMatch([found, why, remedy].join(' '), /:\/\/[^/\s]*:[^/\s]*@/);
}
