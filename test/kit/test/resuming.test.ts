import { appendFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { fingerprint } from '../src/harness/fingerprint.js';
import { Journal } from '../src/harness/journal.js';
import { SampleRepository } from './sample-repository.js';

test('an edited, added, renamed or deleted file changes the fingerprint, and its commit does not', () => {
  using sample = new SampleRepository({ b: 'one' });
  const { root } = sample;
  const seen: unknown[] = [undefined];
  const expectChanged = (): void => {
    const current = fingerprint(root);
    expect(seen).not.toContain(current);
    seen.push(current);
    sample.commit();
    expect(fingerprint(root)).toBe(current);
  };
  expectChanged();
  sample.write('b', 'two');
  expectChanged();
  sample.write('z');
  expectChanged();
  renameSync(path.join(root, 'b'), path.join(root, 'c'));
  expectChanged();
  rmSync(path.join(root, 'c'));
  expectChanged();

  sample.write('test/times.json', '{ "z": 1 }');
  sample.write('.cache/ignored');
  expect(fingerprint(root)).toBe(seen.at(-1));
  rmSync(path.join(root, '.git'), { recursive: true });
  expect(fingerprint(root)).toBeUndefined();
});

test.each([
  [{ version: 'v26.0.0' }, true],
  [{ env: { STRANDLINE_TEST_POSTGRES_VERSION: '19' } }, true],
  [{ env: { STRANDLINE_TEST_SERVERS: 'local' } }, true],
  [{ env: { TAKE_OVERS: '200' } }, true],
  [{ env: { STRANDLINE_TEST_REQUIRE: 'all', STRANDLINE_TEST_RUNS: 'runs', TERM: 'dumb' } }, false],
])('%j changes the fingerprint: %s', (change, isChanged) => {
  using sample = new SampleRepository({});
  const usual = { version: 'v20.19.0', env: {} };
  expect(fingerprint(sample.root, { ...usual, ...change }) !== fingerprint(sample.root, usual)).toBe(
    isChanged,
  );
});

test('a journal survives a line that was cut short, and does not count the time between calls', () => {
  using sample = new SampleRepository({});
  onTestFinished(() => void vi.useRealTimers());
  const file = path.join(sample.root, 'journal');
  vi.setSystemTime(5_000);
  new Journal(file, 1_000).append({ seed: '7' });
  appendFileSync(file, '\n{"result":{"fi');
  vi.setSystemTime(62_000);
  const second = new Journal(file, 60_000);
  second.append({ seed: '7' });
  expect(second.secondsOfCalls()).toEqual([4, 2]);
});
