import type { HistorySpan, HistoryState, Offset, PipelineOffsets, SourceIdentity } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { leftBehind } from '../../src/prune/blockers.js';
import { idFor, isContinuous } from '../../src/prune/history-guard.js';
import { PipelineRegistry, type KnownPipeline, type RegistryStores } from '../../src/prune/registry.js';

const HERE = { source: 'postgres', system: '2', database: 'shop', table: 'public.outbox' };
const OLD = { ...HERE, system: '1' };

function offsetOf(watermark: string, identity: SourceIdentity = HERE): Offset {
  return { identity, watermark, completed: [], epoch: 1, revision: 1, savedAt: '' };
}

describe('a history is continuous', () => {
  const span = (id: number, after: string, through: string, more?: Partial<HistorySpan>): HistorySpan => ({
    id,
    after,
    through,
    identity: HERE,
    since: null,
    obsolete: false,
    ...more,
  });

  test.each([
    ['with one span', true, [span(1, 'a', 'b')]],
    ['after a start snapshot', true, [span(1, 'snapshot:start', 'a'), span(2, 'a', 'b')]],
    ['with spans that touch', true, [span(1, 'a', 'b'), span(2, 'b', 'b'), span(3, 'b', 'c')]],
    ['with a gap', false, [span(1, 'a', 'b'), span(2, 'c', 'd')]],
    ['with a repaired gap', false, [span(1, 'a', 'b'), span(2, 'snapshot:r', 'c'), span(3, 'c', 'd')]],
    ['once a span has expired', false, [span(2, 'b', 'c')]],
    ['after a move', false, [span(1, 'a', 'b', { obsolete: true, identity: OLD }), span(2, 'b', 'c')]],
    ['before the log', false, [span(1, 'snapshot:start', 'snapshot:1')]],
  ])('%s: %s', (_, expected, spans) => {
    const state: HistoryState = { spans, epoch: 1, revision: 1, retention: 1, payloads: false };
    expect(isContinuous(state, offsetOf('z'))).toBe(expected);
  });
});

test.each([
  [{ table: 's.a' }, { table: 's.a' }, '1', '1'],
  [{ table: 's.a' }, { table: '', outboxes: '[]' }, '1', 's.a:1'],
  [{ table: '', outboxes: '[]' }, { table: 's.a' }, 's.a:1', '1'],
  [{ table: '', outboxes: '[]' }, { table: 's.a' }, 's.b:1', 's.b:1'],
  [{ table: 's.a', outboxes: '[]' }, { table: 's.b', outboxes: '[]' }, '1', 's.a:1'],
  [{ table: 's.a', outboxes: '[]' }, { table: 's.b', outboxes: '[]' }, 's.c:1', 's.c:1'],
])('a row read by %j and %j has the ids %s and %s', (own, other, id, expected) => {
  expect(idFor(other, own, id)).toBe(expected);
});

test('a pipeline whose checkpoint is behind its offset counts at its checkpoint', async () => {
  const offset = offsetOf('9', { ...HERE, checkpoint: '1.7' });
  const checkpoint = { id: '1.3', follows: null, identity: HERE, watermark: '4' };
  const stores = {
    offsets: { list: () => Promise.resolve([{ pipeline: 'billing', offset }]) } as unknown as PipelineOffsets,
    checkpoints: { list: () => Promise.resolve([{ pipeline: 'billing', epoch: 1, checkpoint }]) },
  };
  const found = await new PipelineRegistry(stores as unknown as RegistryStores, []).all();
  expect(found).toMatchObject([{ pipeline: 'billing', offset: { watermark: '4' }, atCheckpoint: true }]);
});

test('after a move, only the readers of this table on the former cluster are left behind', async () => {
  const identities = {
    mails: HERE,
    billing: OLD,
    shard: { ...HERE, system: '3' },
    audit: { ...OLD, table: 'public.audit' },
  };
  const found = Object.entries(identities).map(([pipeline, identity]): KnownPipeline => ({
    pipeline,
    identity,
    offset: offsetOf('1', identity),
    atCheckpoint: false,
  }));
  const relationOf = ({ system, table }: SourceIdentity): 'reads' | 'other' =>
    system === HERE.system && table === HERE.table ? 'reads' : 'other';
  const left = (knowsAll: boolean): Promise<readonly string[]> => {
    const register = {
      pastServers: () => Promise.resolve([OLD, HERE]),
      mayLackServers: (_: string, hasMoved: boolean) => Promise.resolve(hasMoved && !knowsAll),
    };
    return leftBehind({ relationOf }, register, found, 'mails');
  };
  expect(await left(true)).toEqual(['billing']);
  expect(await left(false), 'without a record of all former servers').toEqual(['billing', 'shard']);
});
