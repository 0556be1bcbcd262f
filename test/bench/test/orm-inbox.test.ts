import { expect, test } from 'vitest';
import { figuresOf } from '../src/orm-inbox/figures.js';
import { entriesOf } from '../src/orm-inbox/lanes.js';
import { Ledger } from '../src/orm-inbox/ledger.js';

/** Plays steps of one key: `a1` runs event 1 in the ORM's transaction `a`, and `+1` settles it. */
function played(steps: string): Ledger {
  const ledger = new Ledger();
  const transactions = { a: {}, b: {} };
  for (const [kind, digit] of steps.split(' ')) {
    const effect = { key: 7, ordinal: Number(digit) };
    if (kind === '+') ledger.settle(effect);
    else ledger.run(transactions[kind as 'a' | 'b'], effect);
  }
  return ledger;
}

test.each([
  ['effects that were rolled back may run again', 'a1 a2 b1 b2 b3 +1 +2 +3', { runs: 5, transactions: 1 }],
  [
    "an ORM's transaction may commit its events one by one",
    'a1 +1 a2 +2 a3 +3',
    { runs: 3, transactions: 1 },
  ],
  [
    "an ORM's transaction that fails keeps its earlier commits",
    'a1 +1 a2 b2 +2 b3 +3',
    { runs: 4, transactions: 2 },
  ],
])('%s', (_, steps, counts) => {
  const ledger = played(steps);
  ledger.check(3);
  expect(ledger.counts).toMatchObject(counts);
});

test('events that commit together share one moment', () => {
  expect(new Set(played('a1 a2 a3 +1 +2 +3').moments).size).toBe(1);
});

test.each([
  ['a swap within a transaction', 'a2 a1 +1 +2', 'ran event 2 where 1 was due'],
  ['a swap of two commits', 'a1 a2 +2 +1', 'committed event 2 where 1 was due'],
  ['a key in two transactions at once', 'a1 b2 +1 +2', 'ran event 2 while another transaction'],
  ['a repeated effect', 'a1 +1 b1 +1', 'ran event 1 where 2 was due'],
  ['the commit of an effect that was rolled back', 'a1 a2 b1 +1 +2', 'committed event 2 without running it'],
  ['a missing effect', 'a1 +1', '1 effects have committed, for 2 events'],
])('%s fails the check', (_, steps, message) => {
  expect(() => {
    played(steps).check(2);
  }).toThrow(message);
});

test('the workload distant has processes of its own, on Postgres only', () => {
  const words = ['prisma', 'inbox', 'shared', 'many-keys', 'distant'];
  expect(entriesOf('postgres', words)).toMatchObject([
    { contestant: 'inbox', workloads: ['many-keys'] },
    { contestant: 'inbox', workloads: ['distant'] },
    { contestant: 'shared', workloads: ['many-keys'] },
  ]);
  expect(entriesOf('mysql', ['distant'])).toEqual([]);
});

test('--lane narrows only the lists that it names', () => {
  expect(entriesOf('mysql', ['prisma', 'latency'])).toEqual(
    ['inbox', 'unchained', 'shared', 'skip-locked'].map((contestant) => ({
      orm: 'prisma',
      contestant,
      workloads: ['latency'],
    })),
  );
});

test('a ratio is reported only if both of its lanes ran', () => {
  const rates: Record<string, number[]> = { shared: [900, 800], bare: [300, 400] };
  const drain = { events: 1, cpu: 1, perTransaction: 1, repeated: 0 };
  const figures = figuresOf('Prisma', 'postgres', (name) =>
    (rates[name] ?? []).map((rate) => ({ 'many-keys': { ...drain, rate } })),
  );
  expect(figures.filter(({ unit }) => unit === 'ratio')).toMatchObject([
    { rounds: [3, 2], goal: { bound: 1, isLimit: true } },
  ]);
});
