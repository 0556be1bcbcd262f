import { expect, test } from 'vitest';
import { figuresOf } from '../src/orm-inbox/figures.js';
import { entriesOf } from '../src/orm-inbox/lanes.js';
import { Ledger } from '../src/orm-inbox/ledger.js';

/** Runs these events of one key in a new transaction. */
function transactionOf(ledger: Ledger, ordinals: readonly number[]): object {
  const transaction = {};
  for (const ordinal of ordinals) ledger.run(transaction, { key: 7, ordinal });
  return transaction;
}

test('effects that were rolled back may run again', () => {
  const ledger = new Ledger();
  transactionOf(ledger, [1, 2]);
  ledger.commit(transactionOf(ledger, [1, 2, 3]));
  ledger.check(3);
  expect(ledger.counts).toMatchObject({ runs: 5, committed: 3, transactions: 1 });
});

test.each([
  ['a swap within a transaction', [[2, 1]], 'event 2 where 1 was due'],
  ['a swap of two commits', [[2], [1]], 'event 2 where 1 was due'],
  ['a repeated effect', [[1], [1]], 'event 1 where 2 was due'],
  ['a missing effect', [[1]], '1 effects have committed, for 2 events'],
])('%s fails the check', (_, commits, message) => {
  const ledger = new Ledger();
  for (const ordinals of commits) ledger.commit(transactionOf(ledger, ordinals));
  expect(() => {
    ledger.check(2);
  }).toThrow(message);
});

test('--lane narrows only the lists that it names', () => {
  expect(entriesOf('mysql', ['prisma', 'latency'])).toEqual(
    ['inbox', 'shared', 'skip-locked'].map((contestant) => ({
      orm: 'prisma',
      contestant,
      workloads: ['latency'],
    })),
  );
});

test('a ratio is reported only if both of its lanes ran', () => {
  const rates: Record<string, number[]> = { shared: [900, 800], bare: [300, 400] };
  const drain = { events: 1, cpu: 1, perTransaction: 1, repeated: 0 };
  const figures = figuresOf('Prisma', (name) =>
    (rates[name] ?? []).map((rate) => ({ 'many-keys': { ...drain, rate } })),
  );
  expect(figures.filter(({ unit }) => unit === 'ratio')).toMatchObject([
    { rounds: [3, 2], goal: { bound: 1, isLimit: true } },
  ]);
});
