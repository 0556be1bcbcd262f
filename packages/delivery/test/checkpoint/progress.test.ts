import type { Offset, StoredOwner } from '@strandline/core';
import { expect, test } from 'vitest';
import { aheadOf } from '../../src/checkpoint/ahead.js';
import { progressOf, resumingOn } from '../../src/checkpoint/progress.js';
import { fieldsOf } from '../../src/support/progress.js';

const completed = [{ first: '30', last: '40' }];

const offsetNaming = (checkpoint?: string): Offset => ({
  identity: { system: '1', lastEvent: 'of the offset', ...(checkpoint !== undefined && { checkpoint }) },
  watermark: '20',
  completed,
  epoch: 2,
  revision: 9,
  savedAt: '',
});

const ownerAt = (id: string, follows: string | null, system = '1'): StoredOwner => ({
  pipeline: 'shop',
  epoch: 2,
  checkpoint: { id, follows, watermark: '10', identity: { system, lastEvent: 'of the checkpoint' } },
});

const withoutCheckpoint = (epoch: number): StoredOwner => ({ pipeline: 'shop', epoch, checkpoint: null });

test.each([
  ['both agree', offsetNaming('2.5'), ownerAt('2.5', '2.4'), null, '20', completed, 'of the offset'],
  [
    'an operator has set the offset',
    { ...offsetNaming(), epoch: 3, revision: 0 },
    ownerAt('2.5', '2.4'),
    null,
    '20',
    completed,
    'of the offset',
  ],
  [
    'a crash came between the two writes',
    offsetNaming('2.4'),
    ownerAt('2.5', '2.4'),
    null,
    '10',
    completed,
    'of the checkpoint',
  ],
  [
    'the offset is old',
    offsetNaming('1.99'),
    ownerAt('2.5', '2.4'),
    'offset store',
    '10',
    [],
    'of the checkpoint',
  ],
  [
    'the offset is from before the pipeline had a SQL store',
    offsetNaming(),
    ownerAt('3.5', '3.4'),
    'offset store',
    '10',
    [],
    'of the checkpoint',
  ],
  [
    'a restore has brought back a move',
    { ...offsetNaming(), revision: 0 },
    ownerAt('3.0', null),
    'offset store',
    '10',
    [],
    'of the checkpoint',
  ],
  [
    'it has brought back a move that its owner had just claimed',
    { ...offsetNaming(), revision: 0 },
    ownerAt('2.1', null),
    'offset store',
    '10',
    [],
    'of the checkpoint',
  ],
  [
    'the owner of a move crashed before it saved an offset',
    { ...offsetNaming(), watermark: '10', revision: 0 },
    ownerAt('2.0', null),
    null,
    '10',
    completed,
    'of the offset',
  ],
  [
    'an old move has come back under the owner of another',
    { ...offsetNaming(), revision: 0 },
    ownerAt('2.0', null),
    'offset store',
    '10',
    [],
    'of the checkpoint',
  ],
  ['the offset is gone', null, ownerAt('2.5', '2.4'), 'offset store', '10', [], 'of the checkpoint'],
  ['the store is old', offsetNaming('2.10'), ownerAt('2.9', '2.8'), 'SQL store', '10', [], 'of the offset'],
  [
    'the store is from before a move',
    offsetNaming('2.10'),
    ownerAt('1.9', '1.8', '0'),
    'SQL store',
    '10',
    [],
    'of the checkpoint',
  ],
  [
    'an older release has claimed since',
    offsetNaming('2.5'),
    withoutCheckpoint(3),
    null,
    '20',
    completed,
    'of the offset',
  ],
  [
    'the store is from before the upgrade',
    offsetNaming('2.5'),
    withoutCheckpoint(1),
    'SQL store',
    '20',
    completed,
    'of the offset',
  ],
])('where to resume when %s', (_, saved, owner, behind, watermark, ranges, lastEvent) => {
  expect(progressOf(saved, owner)).toMatchObject({
    behind,
    offset: { watermark, completed: ranges, identity: { lastEvent } },
  });
});

const later = [{ first: '60', last: '70' }];

test.each([
  ['the same server', 'a', ownerAt('2.5', '2.4'), [{ first: '20', last: '50' }, ...later]],
  ['another server', 'b', ownerAt('2.5', '2.4'), completed],
  ['a server without a name', null, ownerAt('2.5', '2.4'), completed],
  ['a store that has lost the checkpoint', 'a', ownerAt('2.4', '2.3'), []],
])('what has settled since the checkpoint, for a start on %s', (_, server, owner, ranges) => {
  const saved = offsetNaming('2.5');
  const identity = {
    ...saved.identity,
    ...fieldsOf(
      aheadOf('a', saved, { watermark: '50', completed: later }, (a, b) => Number(a) - Number(b)) ?? {},
    ),
  };
  const { offset } = resumingOn(server, progressOf({ ...saved, identity }, owner));
  expect(offset?.completed).toEqual(ranges);
  expect(offset?.identity).not.toHaveProperty('ahead');
});
