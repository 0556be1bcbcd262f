import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { IdJoin } from '../../src/support/id-join.js';

const { signal } = new AbortController();

afterEach(() => {
  vi.unstubAllEnvs();
});

test.each([
  ['in memory', undefined],
  ['over a file and several levels of partitions', { lines: 70, buffer: 400 }],
  ['with subpartitions that reuse their space in the file', { lines: 90, buffer: 0 }],
])('unmatched rows are found in their order, %s', async (_, limits) => {
  const directory = mkdtempSync(path.join(tmpdir(), 'id-join-'));
  onTestFinished(() => {
    rmSync(directory, { recursive: true });
  });
  vi.stubEnv('TMPDIR', directory);
  const odd = ['', ' ', 'a b', 'a\nb', '"', '\ud800', '😀', 'A', 'a', '01'];
  const ids = [...Array.from({ length: 6_990 }, (_, n) => String((n * 7_919) % 100_003)), ...odd];
  const having = (...rests: number[]): string[] => ids.filter((_, index) => rests.includes(index % 7));
  const join = new IdJoin(limits);
  await join.addRows(ids.slice(0, 3_000));
  await join.addRows(ids.slice(3_000));
  await join.addKnown('preexisting', having(0, 1, 2, 3));
  await join.addKnown('delivered', [...having(0), ...having(0), 'deleted']);
  await join.addKnown('pending', having(0, 1, 2));
  await join.addKnown('deadLetters', having(1));

  expect(await join.join(signal)).toEqual({
    delivered: 1_000,
    deadLetters: 1_000,
    pending: 1_000,
    preexisting: 1_000,
  });
  const unmatched: string[] = [];
  for await (const page of join.unmatched(128)) unmatched.push(...page);
  expect(unmatched).toEqual(having(4, 5, 6));
  // Before the join is closed, so a process that is killed leaves nothing either.
  expect(readdirSync(directory)).toEqual([]);
  await join.close();
});

test('no two pairs of neighbouring ids are taken for each other', async () => {
  const balanced: number[] = [];
  for (let n = 0; n < 300; n += 1) {
    const join = new IdJoin();
    await join.addRows([n, n + 3].map(String));
    await join.addKnown('pending', (n % 100 === 0 ? [n + 3, n] : [n + 1, n + 2]).map(String));
    if (join.isBalanced) balanced.push(n);
  }
  expect(balanced).toEqual([0, 100, 200]);
});

test('a temporary directory that cannot be written is a clear error', async () => {
  vi.stubEnv('TMPDIR', path.join(tmpdir(), 'does', 'not', 'exist'));
  const join = new IdJoin({ lines: 10, buffer: 0 });
  await expect(join.addRows(['1'])).rejects.toMatchObject({ code: 'VERIFY_TEMPORARY_FILES' });
  await join.close();
});
