import { partOf } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { describe, expect, it } from 'vitest';
import { AggregateOffsets } from '../../src/partitions/aggregate-offsets.js';
import {
  compareAggregates,
  identityIn,
  splitPosition,
  aggregateIdentity,
  joinPositions,
} from '../../src/partitions/aggregate-position.js';
import { earlierPosition } from '../../src/support/position.js';

const compare = (a: string, b: string): number =>
  compareAggregates(a, b, (_, one, other) => Number(one.split(':')[1]) - Number(other.split(':')[1]));

describe('an aggregate position', () => {
  it('can have positions of an earlier log', () => {
    const positions = new Map([
      [0, earlierPosition(1, '0:-1')],
      [1, '1:7'],
      [2, earlierPosition(3, '2:4')],
    ]);
    expect(splitPosition(joinPositions(positions))).toEqual(positions);
  });

  it('lists the partitions in order, and can be parsed back', () => {
    const positions = new Map([
      [10, '10:4'],
      [2, '2:-1'],
    ]);
    expect(joinPositions(positions)).toBe('2:-1 10:4');
    expect(splitPosition('2:-1 10:4')).toEqual(positions);
  });

  it.each(['', '3', '3:', 'x:1', '3:1  4:1', '3:1 3:2', '16/B374D848:3', 'abc'])('is not %j', (text) => {
    expect(splitPosition(text)).toBeNull();
  });

  it.each([
    ['0:1 1:1', '0:1 1:1', 0],
    ['0:1 1:2', '0:1 1:1', 1],
    ['0:0 1:1', '0:1 1:1', -1],
    ['1:5', '0:9 1:4', 1],
  ] as const)('%s and %s', (a, b, order) => {
    expect(Math.sign(compare(a, b))).toBe(order);
  });

  it.each([
    ['0:2 1:1', '0:1 1:2'],
    ['0:1', '1:1'],
  ] as const)('%s and %s have no order', (a, b) => {
    expect(() => compare(a, b)).toThrow(expect.objectContaining({ code: 'PIPELINE_POSITION' }));
  });

  it('has an identity that lists shared fields once', () => {
    const identities = new Map([
      [0, { cluster: 'c', partition: '0' }],
      [3, { cluster: 'c', partition: '3', extra: 'x' }],
    ]);
    const aggregate = aggregateIdentity(identities);
    expect(aggregate).toEqual({ cluster: 'c', 'partition@0': '0', 'partition@3': '3', 'extra@3': 'x' });
    for (const [partition, identity] of identities)
      expect(identityIn(aggregate, partition)).toEqual(identity);
  });
});

describe('the replaced aggregate offset', () => {
  it('includes only the partitions of the last change', async () => {
    const store = memoryOffsets();
    const replacedAt = new Map<string, string>();
    const aggregate = new AggregateOffsets({
      pipeline: 'orders',
      store: Object.assign(Object.create(store) as typeof store, {
        name: store.name,
        bookmarks: store.bookmarks,
        load: (name: string) => store.load(name),
        replaced: (name: string) => {
          const at = replacedAt.get(name);
          const offset = { identity: {}, watermark: `${name.slice(-1)}:7`, completed: [] };
          return Promise.resolve(at === undefined ? null : { offset, replacedAt: at });
        },
      }),
      partitions: () => Promise.resolve(4),
      inspect: () => Promise.reject(new Error('this test inspects no log')),
    });
    expect(await aggregate.replaced('orders')).toBeNull();
    replacedAt.set(partOf('orders', 0), '2026-01-01T00:00:00.000Z');
    replacedAt.set(partOf('orders', 1), '2026-01-02T00:00:00.000Z');
    replacedAt.set(partOf('orders', 3), '2026-01-02T00:00:01.000Z');
    expect(await aggregate.replaced('orders')).toMatchObject({
      offset: { watermark: '1:7 3:7' },
      replacedAt: '2026-01-02T00:00:01.000Z',
    });
  });
});
