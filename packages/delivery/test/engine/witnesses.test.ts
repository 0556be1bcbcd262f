import type { DueWitnesses, Witness } from '@strandline/core';
import { Random } from '@strandline/test-kit/random';
import { expect, test } from 'vitest';
import { SessionWitnesses } from '../../src/engine/witnesses.js';

function witness(digest: number, kind: Witness['kind'] = 'applied', inbox = '1'): Witness {
  return { inbox, home: 'h', digest: String(digest), at: 2, since: 1, kind };
}

function digestsOf({ witnesses }: DueWitnesses): number[] {
  return witnesses.map(({ digest }) => Number(digest));
}

test("a transaction checks few witnesses, of which one has committed no earlier than its key's last effect", () => {
  const random = new Random(1);
  const witnesses = new SessionWitnesses();
  /** A digest is the number of its commit, so a database that goes back loses the highest. */
  const open = new Map<string, { due: DueWitnesses; digest?: number }>();
  const last = new Map<string, number>();
  let [commits, checked] = [0, 0];
  while (commits < 5_000) {
    const key = String(random.between(1, 32));
    const transaction = open.get(key);
    if (transaction === undefined) {
      const due = witnesses.due([{ key }]);
      expect(Math.max(0, ...digestsOf(due))).toBeGreaterThanOrEqual(last.get(key) ?? 0);
      checked += due.witnesses.length;
      open.set(key, { due });
    } else if (transaction.digest === undefined) transaction.digest = commits += 1;
    else {
      witnesses.add(witness(transaction.digest), transaction.due);
      last.set(key, transaction.digest);
      open.delete(key);
    }
  }
  expect(checked / commits).toBeLessThan(5);
  const inherited = new SessionWitnesses(witnesses.text).due([{ key: 'another' }]);
  expect(Math.max(...digestsOf(inherited))).toBe(Math.max(...last.values()));
});

test('skipped events replace no witness and stay few, and only a late witness replaces a late one', () => {
  const witnesses = new SessionWitnesses();
  const add = (one: Witness): void => {
    witnesses.add(one, witnesses.due([{ key: 'a' }, { key: 'b' }]));
  };
  const all = (): number[] => digestsOf(new SessionWitnesses(witnesses.text).due([]));
  add(witness(1));
  add(witness(2, 'late'));
  for (let digest = 100; digest < 1_000; digest += 1) add(witness(digest, 'found'));
  expect([all().slice(0, 3), all().length]).toEqual([[1, 2, 936], 66]);
  add(witness(3));
  expect(all()).toEqual([2, 3]);
  add(witness(4, 'late'));
  expect(all()).toEqual([3, 4]);
});
