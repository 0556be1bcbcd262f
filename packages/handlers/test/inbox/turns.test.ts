import { expect, test } from 'vitest';
import { Turns, type Turn } from '../../src/inbox/common/turns.js';

const owner = {};
const hasBegun = async ({ ready }: Turn): Promise<boolean> =>
  ready === null ||
  Promise.race([
    ready.then(() => true),
    Promise.resolve()
      .then(() => undefined)
      .then(() => false),
  ]);

/** Two running turns, and three that wait. */
function queue(): Turn[] {
  const turns = Turns.of({}, 3, true);
  return Array.from({ length: 5 }, () => turns.take({ owner }));
}

const states = (turns: readonly Turn[]): Promise<boolean[]> => Promise.all(turns.slice(2).map(hasBegun));

test('a turn that is handed over begins one other, and no more when its holder ends', async () => {
  const turns = queue();
  expect(turns[0]?.reserve(owner)?.handOver()).toBe(true);
  turns[0]?.end();
  expect(await states(turns)).toEqual([true, false, false]);
  turns[2]?.end();
  expect(await states(turns)).toEqual([true, true, false]);
});

test('a reserved turn is passed over, and keeps its place when the reservation is canceled', async () => {
  const turns = queue();
  const reservation = turns[0]?.reserve(owner);
  turns[1]?.end();
  expect(await states(turns)).toEqual([false, true, false]);
  reservation?.cancel();
  expect(reservation?.handOver()).toBe(false);
  turns[0]?.end();
  expect(await states(turns)).toEqual([true, true, false]);
});

test('a canceled reservation begins its turn if there is room by then', async () => {
  const turns = queue();
  const reservation = turns[0]?.reserve(owner);
  for (const index of [3, 4, 1]) turns[index]?.end();
  reservation?.cancel();
  expect(await states(turns)).toEqual([true, false, false]);
});

test('a reserved turn that has ended is not handed over', async () => {
  const turns = queue();
  const reservation = turns[0]?.reserve(owner);
  turns[2]?.end();
  expect(reservation?.handOver()).toBe(false);
  turns[0]?.end();
  expect(await states(turns)).toEqual([false, true, false]);
});

test("another inbox's turn is not overtaken", () => {
  expect(queue()[0]?.reserve({})).toBeNull();
});
