import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { expect, test } from 'vitest';

function runSample(name: string, env: Record<string, string> = {}) {
  const vitest = path.resolve(import.meta.dirname, '../../../node_modules/vitest/vitest.mjs');
  const cwd = path.join(import.meta.dirname, 'harness-sample');
  return spawnSync(process.execPath, [vitest, 'run', '--no-cache', '-t', name], {
    cwd,
    env: { NO_COLOR: '1', ...env },
    encoding: 'utf8',
  });
}

test('tests whose server is unavailable are left out by name, and the run passes', () => {
  const { status, stderr } = runSample('needs the server');
  expect(stderr).toMatch(/skipped: 2 tests in outcomes\.sample\.ts\n {2}No MySQL 5\.7.*install micromamba/s);
  expect(status).toBe(0);
});

test('they fail when everything is required', () => {
  const { status, stderr } = runSample('needs the server', { STRANDLINE_TEST_REQUIRE: 'all' });
  expect(stderr).toMatch(/FAIL.*in a hook/);
  expect(stderr).toMatch(/FAIL.*itself/);
  expect(status).toBe(1);
});

test('any other failure stays one, and prints the seed that it ran with', () => {
  const { status, stderr } = runSample('false property', { STRANDLINE_TEST_SEED: '42' });
  expect(stderr).toContain('seed: 42,');
  expect(stderr).toContain('STRANDLINE_TEST_SEED=42');
  expect(status).toBe(1);
});
