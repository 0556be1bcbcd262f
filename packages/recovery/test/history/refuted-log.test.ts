import type { LogRelation } from '@strandline/core';
import { expect, test } from 'vitest';
import { withoutRefuted } from '../../src/history/timeline.js';

test.each<[LogRelation, string]>([
  [{ kind: 'same' }, '50'],
  [{ kind: 'forked', at: '60' }, '50'],
  [{ kind: 'forked', at: '40' }, '40'],
  [{ kind: 'unrelated' }, '10'],
])(
  'a log from 10 that was refuted up to 50, and is now %j, serves a replay from %s',
  async (relation, earliest) => {
    const source = { recovery: () => ({ relate: () => relation }) };
    const state = { earliest: '10', identity: {}, compare: (a: string, b: string) => Number(a) - Number(b) };
    const notes = { refutedThrough: { identity: {}, watermark: '50' } };
    expect((await withoutRefuted({ source } as never, state as never, notes as never)).earliest).toBe(
      earliest,
    );
  },
);
