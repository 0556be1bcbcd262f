import type { Offset, OffsetChange, SourceIdentity, StoredOwner } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, test } from 'vitest';
import { carryOver, readFormer } from '../../src/checkpoint/moved-progress.js';
import type { FormerPlace } from '../../src/config/config.js';

const LOG = { source: 'postgres', system: '1', database: 'shop', slot: 'orders__shop' };
const completed = [{ first: '30', last: '40' }];

const offsetWith = (fields: SourceIdentity = {}): Offset => ({
  identity: { ...LOG, ...fields },
  watermark: '20',
  completed,
  epoch: 2,
  revision: 9,
  savedAt: '',
});

const owner: StoredOwner = {
  pipeline: 'orders',
  epoch: 2,
  checkpoint: { id: '2.5', follows: '2.4', watermark: '10', identity: LOG },
};

const placeOf = (saved: Offset | null, replaced: OffsetChange | null = null): FormerPlace => ({
  name: 'orders/shop.1',
  load: () => Promise.resolve(saved),
  replaced: () => Promise.resolve(replaced),
  bookmarks: () => Promise.resolve([]),
  list: () =>
    Promise.resolve([
      { pipeline: 'mail', offset: offsetWith({ checkpoint: '1.1' }) },
      { pipeline: 'orders-replay', offset: offsetWith({ replay: '{}' }) },
    ]),
});

const naming = (checkpoint: string): Offset => offsetWith({ checkpoint });

test.each([
  ['names the checkpoint', naming('2.5'), null, { watermark: '10', completed }],
  ['names the one before, after a crash', naming('2.4'), null, { watermark: '10', completed }],
  ['names a later one', naming('2.6'), null, null],
  ['names an older one', naming('2.3'), null, null],
  ["names another database's of that id", offsetWith({ checkpoint: '2.5', database: 'other' }), null, null],
  ['is lost', null, null, null],
  ['was placed after the checkpoint', offsetWith(), naming('2.5'), { watermark: '20', completed }],
  ['was placed after a later one', offsetWith(), naming('2.6'), null],
  ['was placed twice', offsetWith(), offsetWith(), { watermark: '20', completed: [] }],
])('what a moved database keeps of an offset that %s', async (_, saved, replaced, expected) => {
  const { carried } = await readFormer(placeOf(saved, replaced), owner);
  expect(carried && { watermark: carried.watermark, completed: carried.completed }).toEqual(expected);
});

test('the events since the checkpoint stay bound to their server', async () => {
  const ahead = JSON.stringify({ server: 'first', completed: [{ first: '30', last: '50' }] });
  const { carried } = await readFormer(placeOf(offsetWith({ checkpoint: '2.4', ahead })), owner);
  expect(carried).toMatchObject({ identity: { checkpoint: '2.5', ahead }, completed });
});

async function copiedTo(here: SourceIdentity, offsets = memoryOffsets()): Promise<string[]> {
  const former = { place: placeOf(null), isUnconfirmed: false, saved: null, carried: null };
  await carryOver({ name: 'orders', offsets }, former, { saved: null, owner }, { ...LOG, ...here });
  return (await offsets.list()).map(({ pipeline }) => pipeline);
}

test('a replay is copied unless the database may be a dump on the same server', async () => {
  expect(await copiedTo({ system: '2' })).toEqual(['orders-replay']);
  expect(await copiedTo({ database: 'store' })).toEqual(['orders-replay']);
  expect(await copiedTo({ database: 'store', slot: 'orders__store' })).toEqual([]);
});

test("a replay that has finished since does not come back with another pipeline's move", async () => {
  const offsets = memoryOffsets();
  await copiedTo({ system: '2' }, offsets);
  await offsets.replace('orders-replay', await offsets.load('orders-replay'), null);
  expect(await copiedTo({ system: '2' }, offsets)).toEqual([]);
});
