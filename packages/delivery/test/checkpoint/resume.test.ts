import type { Offset, OffsetChange, StoredCheckpoint } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, test } from 'vitest';
import { aheadOf } from '../../src/checkpoint/ahead.js';
import { OffsetClaim } from '../../src/checkpoint/offset-claim.js';
import type { PipelineConfig } from '../../src/config/config.js';
import { fieldsOf } from '../../src/support/progress.js';

const compare = (a: string, b: string): number => Number(a) - Number(b);
const SETTLED = [{ first: '30', last: '40' }];

/** The offset store, the SQL store and the log. Each can go back in time. */
class Stores {
  offsets = memoryOffsets();
  checkpoint: StoredCheckpoint | null = null;
  epoch = 0;
  server = 'a';
  earliest = '0';
  forkedAt: string | null = null;
  isNewServer = false;
  readonly checkpoints: StoredCheckpoint[] = [];

  config(): PipelineConfig {
    const { epoch, checkpoint, forkedAt: at } = this;
    const load = () => Promise.resolve(epoch === 0 ? null : { pipeline: 'shop', epoch, checkpoint });
    const source = {
      inspect: () => Promise.resolve({ identity: {}, earliest: this.earliest, compare }),
      recovery: () =>
        Promise.resolve({
          relate: () => Promise.resolve(at === null ? { kind: 'same' } : { kind: 'forked', at }),
        }),
    };
    const deadLetters = { checkpoints: { load, server: () => Promise.resolve(this.server) } };
    return { name: 'shop', offsets: this.offsets, deadLetters, source } as unknown as PipelineConfig;
  }

  async saved(): Promise<Offset> {
    return (await this.offsets.load('shop')) ?? this.offsets.claim('shop', { identity: {}, watermark: '0' });
  }

  async save(change: Partial<OffsetChange>): Promise<void> {
    const saved = await this.saved();
    await this.offsets.commit('shop', { ...saved, ...change, revision: saved.revision + 1 });
  }
}

type Act = (stores: Stores) => unknown;

const writesCheckpoint =
  (watermark: string, timeline = '1'): Act =>
  (stores) => {
    const [id, follows] = [`1.${String(stores.checkpoints.length + 1)}`, stores.checkpoint?.id ?? null];
    stores.checkpoint = { id, follows, watermark, identity: { timeline } };
    stores.checkpoints.push(stores.checkpoint);
    stores.epoch = 1;
  };

/** A whole commit, with the events 30 to 40 settled ahead of the watermark. */
const commits =
  (watermark: string, timeline = '1'): Act =>
  async (stores) => {
    await writesCheckpoint(watermark, timeline)(stores);
    const identity = { timeline, ...fieldsOf({ checkpoint: stores.checkpoint?.id }) };
    await stores.save({ identity, watermark, completed: SETTLED });
  };

/** A commit that shares the last checkpoint. */
const settlesUpTo50: Act = async (stores) => {
  const saved = await stores.saved();
  const ahead = aheadOf(stores.server, saved, { watermark: '50', completed: [] }, compare) ?? {};
  await stores.save({ identity: { ...saved.identity, ...fieldsOf(ahead) } });
};

const reserves25: Act = (stores) => {
  stores.checkpoint &&= { ...stores.checkpoint, reserved: { watermark: '25', fields: {} } };
};

const operatorMovesTo25: Act = async (stores) =>
  stores.offsets.replace('shop', await stores.saved(), {
    identity: { timeline: '1' },
    watermark: '25',
    completed: SETTLED,
  });

const operatorResets: Act = async (stores) => stores.offsets.replace('shop', await stores.saved(), null);
const offsetIsLost: Act = (stores) => (stores.offsets = memoryOffsets());
const storeGoesBack: Act = (stores) => (stores.checkpoint = stores.checkpoints[0] ?? null);

const RUNS = [commits('10'), commits('20')];

/** Opens as a source does, whose log ends at 99. */
async function start(stores: Stores, betweenLoadAndClaim: readonly Act[] = []) {
  const claim = new OffsetClaim(stores.config(), stores.isNewServer);
  const loaded = await claim.load();
  for (const act of betweenLoadAndClaim) await act(stores);
  const { watermark, completed, identity, epoch } = await claim.claim(
    loaded ?? { identity: {}, watermark: '99' },
  );
  const ranges = completed.map(({ first, last }) => `${first}-${last}`).join();
  return { watermark, ranges, behind: claim.progress.behind, timeline: identity['timeline'], epoch };
}

async function tell(story: readonly Act[]): Promise<Stores> {
  const stores = new Stores();
  for (const act of story) await act(stores);
  return stores;
}

test.each<[string, readonly Act[], object]>([
  ['it is the first', [], { watermark: '99', ranges: '', behind: null, epoch: 1 }],
  ['the last owner has stopped', RUNS, { watermark: '20', ranges: '30-40', behind: null, epoch: 2 }],
  [
    'it crashed between its checkpoint and its offset',
    [...RUNS, writesCheckpoint('25')],
    { watermark: '25', ranges: '30-40', behind: null },
  ],
  ['its last commits shared a checkpoint', [...RUNS, settlesUpTo50], { watermark: '20', ranges: '20-50' }],
  [
    'they did, and the SQL store has failed over, perhaps without their effects',
    [...RUNS, settlesUpTo50, (stores) => (stores.server = 'b')],
    { watermark: '20', ranges: '30-40', behind: null },
  ],
  [
    'they did, and the log is on a new server, which was checked only up to the checkpoint',
    [...RUNS, settlesUpTo50, (stores) => (stores.isNewServer = true)],
    { watermark: '20', ranges: '30-40' },
  ],
  [
    'the offset is lost, and with it the epoch that the SQL store has seen',
    [...RUNS, offsetIsLost],
    { watermark: '20', ranges: '', behind: 'offset store', epoch: 2 },
  ],
  ['an operator has reset the offset', [...RUNS, operatorResets], { watermark: '99', behind: null }],
  [
    'the SQL store was restored, and the source must still learn how far the log was read',
    [commits('10'), commits('20', '2'), storeGoesBack],
    { watermark: '10', ranges: '', behind: 'SQL store', timeline: '2' },
  ],
  [
    'it was restored, and the log has forked before that checkpoint',
    [commits('10'), commits('20', '2'), storeGoesBack, (stores) => (stores.forkedAt = '5')],
    { watermark: '10', ranges: '', behind: 'SQL store', timeline: '1' },
  ],
  ['an operator has moved the offset', [...RUNS, operatorMovesTo25], { watermark: '25', ranges: '30-40' }],
  [
    'the SQL store was restored after that move, and may lack the dead letters of the ranges',
    [...RUNS, operatorMovesTo25, storeGoesBack],
    { watermark: '25', ranges: '', behind: null },
  ],
  [
    'the last stop has released the log up to a reserved position, and the offset is lost',
    [...RUNS, reserves25, (stores) => (stores.earliest = '25'), offsetIsLost],
    { watermark: '25' },
  ],
  ['that release did not take place', [...RUNS, reserves25, offsetIsLost], { watermark: '20' }],
])('where a start resumes when %s', async (_, story, resumed) => {
  expect(await start(await tell(story))).toMatchObject(resumed);
});

test('a start is refused when the SQL store has no checkpoint at all', async () => {
  const stores = await tell([...RUNS, (emptied) => Object.assign(emptied, { epoch: 0, checkpoint: null })]);
  await expect(start(stores)).rejects.toMatchObject({ code: 'PIPELINE_STORE_BEHIND' });
});

test('a claim has the positions that the former owner has saved since the load', async () => {
  const stores = await tell(RUNS);
  const former: Act = (same) => same.save({ watermark: '25' });
  expect(await start(stores, [former])).toMatchObject({ watermark: '25' });
});
