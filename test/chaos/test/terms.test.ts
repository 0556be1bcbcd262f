import { judge, type HistoryEntry } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { termsOf, withInterruptedStarts } from '../src/terms.js';

const rows = ['a', 'b', 'c'].map((id) => ({ id, key: id }));
const exit = { code: 0, signal: null };
const lives = [
  { run: 1, cuts: [100], freezes: [{ from: 100, to: 9_000 }], endedAt: 20_000, exit },
  { run: 2, cuts: [], freezes: [], endedAt: 20_000, exit },
];

/** Life 1 is frozen in its call of `a`, and life 2 takes over. Each line is a life, what it did, an id and the time. */
function faultsAfterThaw(...lines: string[]): string[] {
  const before = ['1 started a 50', '2 started b 5000', '2 succeeded b 5001'];
  const after = ['a', 'c'].flatMap((id) => [`2 started ${id} 15000`, `2 succeeded ${id} 15000`]);
  const written = [...before, ...lines, ...after].map((line) => {
    const [life, what, id, at] = line.split(' ');
    const call = { key: id, ids: [id], positions: [id], attempt: 1 };
    return { ...call, what, run: Number(life) * 10_000 + Number(life), at: Number(at) } as HistoryEntry;
  });
  const entries = withInterruptedStarts(lives, written);
  const { overlaps, strays } = judge(rows, entries, termsOf(lives, entries));
  return [...overlaps, ...strays].map(({ ids }) => ids.join());
}

test('the one call that a freeze has interrupted before its first statement is no overlap', () => {
  expect(faultsAfterThaw('1 started c 9001', '1 succeeded a 9002', '1 succeeded c 9002')).toEqual([]);
});

test.each([
  ['a second call', ['1 started c 9001', '2 started a 9001', '2 succeeded a 9001', '1 started b 9002'], 'b'],
  ['a call after the process has run again', ['1 succeeded a 9001', '1 started c 9002'], 'c'],
  ['a call long after the thaw', ['1 started c 11000'], 'c'],
])('%s is one', (_, lines, id) => {
  expect(faultsAfterThaw(...lines)).toEqual([id]);
});

test("a life is not over before its last entry, although its successor's has a later time", () => {
  const lines = ['2 started a 9003', '1 succeeded a 9002', '2 succeeded a 9004'];
  expect(faultsAfterThaw(...lines)).toEqual([]);
});
