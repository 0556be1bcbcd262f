import { memoryOffsets } from '@strandline/stores/local';
import { expect, test } from 'vitest';
import type { PipelineConfig } from '../../src/config/config.js';
import { OffsetClaim } from '../../src/checkpoint/offset-claim.js';

const seedOf = (database: string) => ({ identity: { database }, watermark: `start of ${database}` });

test.each([
  ['without', {}],
  ['with', { history: {} }],
])('two first starts under one name leave the whole offset of the first, %s a history', async (_, more) => {
  const offsets = memoryOffsets();
  const config = { name: 'orders', offsets, source: {}, ...more } as unknown as PipelineConfig;
  const [first, second] = [new OffsetClaim(config), new OffsetClaim(config)];
  expect([await first.load(), await second.load()]).toEqual([null, null]);

  const [, late] = await Promise.all([first.claim(seedOf('a')), second.claim(seedOf('b'))]);
  expect(late.watermark, 'from which its source learns that it must start over').toBe('start of a');
  expect(await offsets.load('orders')).toMatchObject(seedOf('a'));
});

test.each([{}, { history: {} }])('a first start may claim again with another identity: %j', async (more) => {
  const offsets = memoryOffsets();
  const claim = new OffsetClaim({
    name: 'orders',
    offsets,
    source: {},
    ...more,
  } as unknown as PipelineConfig);
  await claim.load();
  expect(await claim.claim(seedOf('a'))).toMatchObject({ epoch: 1 });
  await claim.claim({ ...seedOf('a'), identity: { database: 'a', snapshot: '1' } });
  expect((await offsets.load('orders'))?.identity).toMatchObject({ snapshot: '1' });
});

test('every claim after the restore of an offset from before the SQL store resumes at the checkpoint', async () => {
  const offsets = memoryOffsets();
  const seed = { identity: {}, watermark: '10' };
  await offsets.commit('orders', { ...(await offsets.claim('orders', seed)), revision: 4 });
  const checkpoint = { id: '5.2', follows: '5.1', identity: {}, watermark: '100' };
  const deadLetters = { checkpoints: { load: () => Promise.resolve({ epoch: 5, checkpoint }) } };
  const config = { name: 'orders', offsets, source: {}, deadLetters } as unknown as PipelineConfig;
  for (const claim of [new OffsetClaim(config), new OffsetClaim(config)]) {
    expect(await claim.load()).toMatchObject({ watermark: '100' });
    expect(await claim.claim({ ...seed, watermark: '100' })).toMatchObject({ watermark: '100' });
  }
});
