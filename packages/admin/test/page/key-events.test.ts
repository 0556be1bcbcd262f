import { expect, test } from 'vitest';
import { eventsOf } from '../../page/views/key-events.ts';

const at = (n: number, id = String(n)) => ({
  id,
  type: 'paid',
  position: `0/${String(n)}`,
  committedAt: new Date(n * 1_000).toISOString(),
});
const recorded = (n: number, state: 'delivered' | 'pending' | 'parked') => ({
  ...at(n),
  transaction: '1',
  state,
});
const letter = (event: ReturnType<typeof at>) => ({
  ...{
    id: `L${event.id}`,
    state: 'waiting',
    reason: 'behind',
    parkedAt: '',
    attempts: 0,
    lastFailedAt: null,
    error: null,
    history: [],
  },
  event,
  committedAt: event.committedAt,
});
const story = (...sources: Parameters<typeof eventsOf>) =>
  eventsOf(...sources).map(({ id, state }) => `${id} ${state}`);

test('an event that is in several places has one row, with its latest state', () => {
  const key = {
    strand: null,
    letters: [at(4), { ...at(3), position: 'moved' }].map(letter),
    waiting: [{ ...at(2), inFlight: true }],
  };
  expect(story([recorded(1, 'delivered'), recorded(2, 'pending'), recorded(3, 'pending')], key)).toEqual([
    '1 delivered',
    '2 running',
    '3 dead letter',
    '4 dead letter',
  ]);
});

test('a dead letter older than the listed history comes first, and a reused id is another event', () => {
  const key = { strand: null, letters: [at(1), at(9, '5')].map(letter), waiting: [] };
  expect(story([recorded(5, 'delivered')], key)).toEqual(['1 dead letter', '5 delivered', '5 dead letter']);
});

test.each([120, 300])(
  'the %i events of one transaction stay in order, although only some are listed',
  (count) => {
    const all = Array.from({ length: count }, (_, n) => ({ ...at(n + 1), committedAt: at(1).committedAt }));
    const newest = all.slice(-100).map((event) => ({ ...event, transaction: '1', state: 'parked' as const }));
    const letters = all.slice(0, 50).map((event, place) => ({ ...letter(event), place }));
    const ids = eventsOf(newest, { strand: null, letters, waiting: [] }).map(({ id }) => Number(id));
    expect(ids).toEqual(all.map(({ id }) => Number(id)).filter((id) => id <= 50 || id > count - 100));
  },
);

test('an event that is not recorded yet follows a full list of delivered ones with the same time', () => {
  const same = (n: number) => ({ ...at(n), committedAt: at(1).committedAt });
  const newest = Array.from({ length: 100 }, (_, n) => ({ ...recorded(n, 'delivered'), ...same(n) }));
  expect(story(newest, { strand: null, letters: [letter(same(100))], waiting: [] }).at(-1)).toBe(
    '100 dead letter',
  );
});
