import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rankOf } from '../src/harness/longest-first.js';
import { readTimes, recordTimes, timeKey } from '../src/harness/times.js';

test('recording replaces the times of files that ran, keeps the others, and drops those of deleted files', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'strandline-times-'));
  onTestFinished(() => {
    rmSync(root, { recursive: true });
  });
  mkdirSync(path.join(root, 'test'));
  for (const file of ['added', 'kept', 'ran']) writeFileSync(path.join(root, file), '');
  const before = {
    ran: 1,
    [timeKey('ran', 'variants')]: 2,
    kept: 3,
    gone: 4,
    [timeKey('gone', 'variants')]: 5,
  };
  writeFileSync(path.join(root, 'test', 'times.json'), JSON.stringify(before));

  recordTimes({ ran: 6, added: 7 }, root);

  expect(Object.entries(readTimes(root))).toEqual([
    ['added', 7],
    ['kept', 3],
    ['ran', 6],
    ['ran (variants)', 2],
  ]);
});

test('readers of a whole log start first, then long files by time, then the demo, then short files as they were', () => {
  const seconds = { short: 1, demo: 300, long: 20, 'less-short': 9, 'kafka-demo': 90, 'log-reader-mysql': 5 };
  const fileOf = (name: string): string => `test/${name}.test.ts`;
  const times = Object.fromEntries(Object.entries(seconds).map(([name, time]) => [fileOf(name), time]));
  expect(Object.keys(times).toSorted((a, b) => rankOf(b, times) - rankOf(a, times))).toEqual(
    ['log-reader-mysql', 'kafka-demo', 'long', 'demo', 'short', 'less-short'].map(fileOf),
  );
});

test('without a recorded time, a suite on real servers starts among the long files, and a unit suite does not', () => {
  const times = { 'test/long.test.ts': 20 };
  const files = ['packages/core/test/new.test.ts', 'test/long.test.ts', 'test/integration/cli/new.test.ts'];
  expect(files.toSorted((a, b) => rankOf(b, times) - rankOf(a, times))).toEqual(files.toReversed());
});
