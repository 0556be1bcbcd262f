import type { HeldKey } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { beginTurn, joinQueue, type Holder } from '../../src/replay/holds/hold-queue.js';
import { noteOf } from '../../src/replay/request/hold-note.js';

const by = (process: string): string => `replay process ${process}`;

/** @param name `<replay>` for all keys, or `<replay>:<key>` */
function entry(name: string, process: string, note: object = {}): HeldKey {
  const text = JSON.stringify({ from: 'earliest', to: 'now', automatic: true, ...note });
  return { key: `replay:${name}`, by: by(process), at: 'noon', note: text };
}

/** The process `me` rebuilds key k as the replay `mine`. */
function holder(request: Partial<Holder['request']> = {}): Holder {
  return {
    by: by('me'),
    request: { name: 'mine', mode: 'rebuild', isLive: true, handlerName: '', ...request },
    entries: new Map([['k', entry('mine:k', 'me')]]),
  };
}

const QUEUED = { queued: true };
const placed = entry('mine:k', 'me');

describe('joining the queue', () => {
  test.each([
    { story: 'a rebuild of the same key comes first', other: entry('a:k', 'a', QUEUED), waits: true },
    { story: 'so does one of all keys', other: entry('a', 'a', QUEUED), waits: true },
    { story: 'one of another key runs beside it', other: entry('a:j', 'a', QUEUED), waits: false },
    { story: 'one that has only placed its hold comes later', other: entry('a:k', 'a'), waits: false },
    {
      story: 'an earlier attempt with other keys must end',
      other: entry('mine:j', 'a', QUEUED),
      waits: true,
    },
    {
      story: 'another named handler has its own projection',
      other: entry('a:k', 'a', { ...QUEUED, handler: 'search' }),
      request: { isLive: false, handlerName: 'totals' },
      waits: false,
    },
  ])('$story', ({ other, request, waits }) => {
    expect(joinQueue([other, placed], holder(request))).toMatchObject({ earlier: waits ? [by('a')] : [] });
  });

  test('it takes the entry of an earlier attempt, and stays spoiled', () => {
    const joined = joinQueue([entry('mine:k', '(ended)', { spoiledBy: by('a') })], holder());
    const held = typeof joined === 'object' ? joined?.held : [];
    expect(held?.map((one) => [one.by, noteOf(one)?.spoiledBy])).toEqual([[by('me'), by('a')]]);
  });

  test.each([
    { story: 'an operator has released the key', held: [], result: 'lost' },
    { story: 'and another attempt has held it again', held: [{ ...placed, at: 'later' }], result: 'lost' },
    { story: 'the edit is repeated after a lost reply', held: [entry('mine:k', 'me', QUEUED)], result: null },
  ])('$story', ({ held, result }) => {
    expect(joinQueue(held, holder())).toBe(result);
  });
});

describe('beginning a turn', () => {
  const others = [entry('a', 'a'), entry('b:j', 'b')];
  const overtaken = entry('mine:k', 'me', { spoiledBy: by('a') });
  const me = by('me');

  test.each([
    {
      story: 'a rebuild spoils those of its key, and itself until a clean stop',
      own: placed,
      spoiled: [me, me, undefined],
    },
    {
      story: 'a partial replay of 0.7.0 that clears can resume after a crash',
      own: placed,
      request: { mode: 'replay' as const },
      spoiled: [undefined, me, undefined],
    },
    { story: 'an overtaken one must open its range again', own: overtaken, spoiled: by('a') },
    { story: 'and then begins', own: overtaken, known: by('a'), spoiled: [me, me, undefined] },
    {
      story: 'a group of keys has no progress to spoil',
      own: overtaken,
      request: { keys: ['k'] },
      spoiled: [by('a'), me, undefined],
    },
  ])('$story', ({ own, request, known, spoiled }) => {
    const turn = beginTurn([own, ...others], holder(request), known);
    expect(typeof turn === 'string' ? turn : turn?.map((one) => noteOf(one)?.spoiledBy)).toEqual(spoiled);
  });
});
