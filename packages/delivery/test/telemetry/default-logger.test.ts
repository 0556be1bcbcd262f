import { afterEach, expect, test, vi } from 'vitest';
import { errorFields } from '../../src/support/error-fields.js';
import { defaultLogger } from '../../src/telemetry/logger.js';
import { stderrQueue } from '../../src/telemetry/stderr.js';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const error = new RangeError('too far', { cause: new Error('the cause') });

test("the default logger leaves out the values in an ORM's error that a handler logs itself", () => {
  vi.stubEnv('LOG_LEVEL', 'info');
  const write = vi.spyOn(stderrQueue(), 'write').mockReturnValue();
  const failed = Object.assign(new Error('deadlock detected'), { parameters: ['private'] });
  defaultLogger().warn({ err: failed, error: failed }, 'failed');
  expect(String(write.mock.calls[0]?.[0])).toMatch(/^(?!.*private).*deadlock detected/);
});

test.each([
  ['the fields of an error', errorFields(error), { type: 'RangeError', message: 'too far: the cause' }],
  ['an error', error, { type: 'RangeError', message: 'too far: the cause' }],
  ['a text', 'refused', 'refused'],
])('the default logger prints %s', (_, err, printed) => {
  vi.stubEnv('LOG_LEVEL', 'info');
  const write = vi.spyOn(stderrQueue(), 'write').mockReturnValue();
  defaultLogger().child({}).warn({ err }, 'failed');
  expect(JSON.parse(String(write.mock.calls[0]?.[0]))).toMatchObject({ err: printed });
});
