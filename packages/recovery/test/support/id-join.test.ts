import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { testRandom } from '@strandline/test-kit/seed';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { IdJoin, REASONS } from '../../src/support/id-join.js';

const { signal } = new AbortController();

afterEach(() => {
  vi.unstubAllEnvs();
});

test.each([
  ['in memory', undefined],
  ['over a file and several levels of partitions', { joined: 700, buffer: 100 }],
  ['with subpartitions that reuse their space in the file', { joined: 900, buffer: 0 }],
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

/** Their combinations differ only in case, padding, encoding or length, in every position within a word. */
const PIECES = [
  '',
  '0',
  '1',
  '-',
  'a',
  'A',
  ' ',
  ':',
  '\0',
  '\u00ff',
  '\u0100',
  '\u0161',
  '\ud800',
  '9007199254740993',
  'x'.repeat(700),
];

test('any ids are joined as a map would join them', async () => {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(testRandom() * from.length)] as T;
  const some = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: testRandom() * (most + 1) }, make);
  const ids = (): string[] => some(60, () => some(4, () => pick(PIECES)).join(''));
  for (let run = 0; run < 40; run += 1) {
    const join = new IdJoin({ joined: pick([30, 2 ** 21]), buffer: pick([20, 2 ** 15]) });
    const rows = some(4, ids);
    const known = some(8, () => ({ reason: pick(REASONS), page: ids() }));
    for (const page of rows) await join.addRows(page);
    for (const { reason, page } of known) await join.addKnown(reason, page);
    const reasonOf = (id: string): string | undefined =>
      REASONS.find((first) => known.some(({ reason, page }) => reason === first && page.includes(id)));
    const having = (reason?: string): string[] => rows.flat().filter((id) => reasonOf(id) === reason);

    expect(await join.join(signal)).toEqual(
      Object.fromEntries(REASONS.map((one) => [one, having(one).length])),
    );
    const unmatched: string[] = [];
    for await (const page of join.unmatched(7)) unmatched.push(...page);
    expect(unmatched).toEqual(having());
    await join.close();
  }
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
  const join = new IdJoin({ joined: 10, buffer: 0 });
  await expect(join.addRows(['1'])).rejects.toMatchObject({ code: 'VERIFY_TEMPORARY_FILES' });
  await join.close();
});
