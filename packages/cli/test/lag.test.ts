import type { LogState, Offset } from '@strandline/core';
import type { InstanceDetails } from '@strandline/pipeline';
import { expect, test } from 'vitest';
import type { PipelineSnapshot } from '../src/inspect/collect.js';
import { hasReleasedKeys, lagOf } from '../src/inspect/lag.js';

const log = {
  identity: { topicId: 'new' },
  bytesBehind: () => null,
  eventsBehind: () => 0,
} as unknown as LogState;

test.each([
  [{ topicId: 'new' }, 0],
  [{}, 0],
  [{ topicId: 'old' }, null],
])('the lag of an offset of %j is %s events', (identity, events) => {
  expect(lagOf({ identity, watermark: '0:9' } as Offset, log, null)).toMatchObject({ events });
});

const AT_END = { identity: {}, watermark: '0:9' } as Offset;

test('an offset that a start refuses is not reported as caught up', () => {
  expect(lagOf(AT_END, log, null, false, true)).toMatchObject({ events: null, bytes: null, seconds: null });
});

test('the lag counts the events that an owner has on their way in the dead-letter table', () => {
  const owner = { unsettled: 2, storedEvents: 11_700, oldest: { age: 1_200 }, source: null, paused: null };
  expect(lagOf(AT_END, log, owner as unknown as InstanceDetails)).toMatchObject({
    events: 11_702,
    seconds: 1_200,
  });
});

test.each([
  ['parked', 1, [], 0],
  ['held', 0, [{ key: 'a' }], 0],
  ['overflowing', 0, [], null],
])(
  'without an owner, a key in the table that is %s is lag of unknown size, or none',
  (_, parkedKeys, held, events) => {
    const snapshot = {
      letters: { value: { keys: 1 } },
      parkedKeys,
      stored: [{ key: 'a', releaseAt: parkedKeys === 0 ? new Date(0).toISOString() : null }],
      controls: { value: { held } },
    } as unknown as PipelineSnapshot;
    expect(lagOf(AT_END, log, null, hasReleasedKeys(snapshot))).toMatchObject({ events, seconds: events });
  },
);
