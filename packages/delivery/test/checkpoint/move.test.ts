import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { OffsetStore, StoredOwner } from '@strandline/core';
import { fileOffsets } from '@strandline/stores/local';
import { expect, onTestFinished, test } from 'vitest';
import { saveMove } from '../../src/checkpoint/move.js';
import { OffsetClaim } from '../../src/checkpoint/offset-claim.js';
import type { PipelineConfig } from '../../src/config/config.js';
import { overlay } from '../../src/support/overlay.js';
import { fieldsOf, replacing } from '../../src/support/progress.js';

/** Offsets in files, and a SQL store. A pipeline without an offset starts at 99. */
class Stores {
  owner: StoredOwner | null = null;
  ownerOfBackup: StoredOwner | null = null;
  readonly directory: string;
  readonly backup: string;

  constructor(folder: string) {
    [this.directory, this.backup] = [path.join(folder, 'offsets'), path.join(folder, 'backup')];
  }

  get offsets(): OffsetStore {
    return fileOffsets({ directory: this.directory });
  }

  config(offsets = this.offsets): PipelineConfig {
    const deadLetters = { checkpoints: { load: () => Promise.resolve(this.owner) } };
    const source = { inspect: () => Promise.resolve({ identity: {}, compare: () => 1 }) };
    return { name: 'shop', offsets, deadLetters, source } as unknown as PipelineConfig;
  }
}

type Act = (stores: Stores) => unknown;

async function claim(stores: Stores) {
  const claiming = new OffsetClaim(stores.config());
  return claiming.claim((await claiming.load()) ?? { identity: {}, watermark: '99' });
}

const runsTo =
  (watermark: string): Act =>
  async (stores) => {
    const offset = await claim(stores);
    const [{ epoch }, revision] = [offset, offset.revision + 1];
    const id = `${String(epoch)}.${String(revision)}`;
    const checkpoint = { id, follows: `${String(epoch)}.0`, identity: {}, watermark };
    stores.owner = { pipeline: 'shop', epoch, checkpoint };
    const identity = fieldsOf({ checkpoint: id, lettersWait: 'yes', controls: { revision: 0, entries: 0 } });
    await stores.offsets.commit('shop', { ...offset, identity, watermark, revision });
  };

const moves =
  (watermark: string | null, offsets?: (store: OffsetStore) => OffsetStore): Act =>
  async (stores) => {
    const config = stores.config(offsets?.(stores.offsets));
    expect(await saveMove(config, ...(await changeTo(watermark, stores)))).toBe('replaced');
  };
const resets = moves(null);

const movesAs070 =
  (watermark: string | null): Act =>
  async (stores) =>
    stores.offsets.replace('shop', ...(await changeTo(watermark, stores)));

async function changeTo(watermark: string | null, { offsets }: Stores) {
  const read = await offsets.load('shop');
  return [
    read,
    watermark === null ? null : { identity: replacing(read, {}), watermark, completed: [] },
  ] as const;
}

const crashesInMove: Act = (stores) => {
  const failing = (store: OffsetStore) =>
    overlay(store, { replace: () => Promise.reject(new Error('crash')) });
  return expect(moves('70', failing)(stores)).rejects.toThrow('crash');
};

const backsUp: Act = async (stores) => {
  stores.ownerOfBackup = stores.owner;
  await cp(stores.directory, stores.backup, { recursive: true });
};
const losesOffsets: Act = ({ directory }) => rm(directory, { recursive: true });
const restoresOffsets: Act = async (stores) => {
  await losesOffsets(stores);
  await cp(stores.backup, stores.directory, { recursive: true });
};
const restoresSqlStore: Act = (stores) => (stores.owner = stores.ownerOfBackup);

const losesSqlStore: Act = (stores) => (stores.owner = null);

const RUNS = [runsTo('10'), runsTo('15'), runsTo('20')];
const OLD_MOVE = [...RUNS, moves('30'), backsUp, runsTo('40'), runsTo('50'), restoresOffsets];
const OLD_RESET = [...RUNS, resets, backsUp, runsTo('150'), restoresOffsets];

test.each<[string, readonly Act[], string]>([
  ['a move', [...RUNS, moves('30')], '30'],
  ['a move, and two starts that crash', [...RUNS, moves('30'), claim, claim], '30'],
  ['a restore of a move that was never applied', [...RUNS, moves('30'), backsUp, restoresOffsets], '30'],
  ['a restore of a move that was applied', OLD_MOVE, '50'],
  ['that restore, and a start that crashes', [...OLD_MOVE, claim], '50'],
  ['that restore, and a new move', [...OLD_MOVE, moves('70')], '70'],
  ['that restore, and a crash during a new move', [...OLD_MOVE, crashesInMove], '50'],
  ['a restore of both stores to just after a move', [...OLD_MOVE, restoresSqlStore], '30'],
  [
    'a restore of a move that had just been claimed',
    [...RUNS, moves('30'), claim, backsUp, runsTo('40'), restoresOffsets],
    '40',
  ],
  [
    'a restore of the older of two moves',
    [...RUNS, moves('30'), backsUp, runsTo('40'), moves('5'), runsTo('8'), restoresOffsets],
    '8',
  ],
  ['a restore of a move from before the first start', [moves('5'), backsUp, ...RUNS, restoresOffsets], '20'],
  ['a move in an emptied store', [...RUNS, losesOffsets, moves('30')], '30'],
  ['a crash during that move', [...RUNS, losesOffsets, crashesInMove], '20'],
  [
    'a restore of that move',
    [...RUNS, losesOffsets, moves('30'), backsUp, runsTo('40'), restoresOffsets],
    '40',
  ],
  [
    'a move, and a restore of the SQL store to before it',
    [runsTo('10'), backsUp, runsTo('20'), moves('30'), restoresSqlStore],
    '30',
  ],
  [
    'a move that was applied, and a restore of the SQL store to before it',
    [...RUNS, backsUp, moves('30'), runsTo('40'), restoresSqlStore],
    '20',
  ],
  ['a reset', [...RUNS, resets], '99'],
  ['a reset in an emptied store', [...RUNS, losesOffsets, resets], '99'],
  ['a move after a reset', [...RUNS, resets, moves('30')], '30'],
  ['a restore of a reset that was applied', OLD_RESET, '150'],
  [
    'a restore of a reset before the first checkpoint',
    [claim, resets, backsUp, ...RUNS, restoresOffsets],
    '20',
  ],
  ['that restore, and a new reset', [...OLD_RESET, resets], '99'],
  ['a move by 0.7.0', [...RUNS, movesAs070('30')], '30'],
  ['a move by 0.7.0 before the first start', [movesAs070('5')], '5'],
  ['a move by 0.7.0 to the checkpoint, in an emptied store', [...RUNS, losesOffsets, movesAs070('20')], '20'],
  ['a move by 0.7.0 that is repeated', [...RUNS, losesOffsets, movesAs070('30'), moves('30')], '30'],
  ['a reset by 0.7.0 that is repeated', [...RUNS, losesOffsets, movesAs070(null), resets], '99'],
  ['a reset by 0.7.0 that is withdrawn', [...RUNS, losesOffsets, movesAs070(null), moves('20')], '20'],
  ['a move that gives up a lost SQL store', [...RUNS, losesSqlStore, moves('30'), claim], '30'],
  [
    'a restore of the first start after a reset',
    [...RUNS, resets, claim, backsUp, runsTo('150'), restoresOffsets],
    '150',
  ],
])('where a start resumes after %s', async (_, story, watermark) => {
  expect(await claim(await after(story))).toMatchObject({ watermark });
});

test.each<[string, readonly Act[], RegExp]>([
  ['a move by 0.7.0 in an emptied store', [...RUNS, losesOffsets, movesAs070('5')], /set 20`[^]*set 5`/],
  [
    'a reset by 0.7.0 in an emptied store',
    [...RUNS, losesOffsets, movesAs070(null)],
    /set 20`[^]*offsets reset`/,
  ],
  [
    'a move by 0.7.0 in a restored store',
    [runsTo('1'), backsUp, ...RUNS, restoresOffsets, movesAs070('5')],
    /set 20`[^]*set 5`/,
  ],
  [
    'a reset by 0.7.0 in a restored store',
    [runsTo('1'), backsUp, ...RUNS, restoresOffsets, movesAs070(null)],
    /set 20`[^]*offsets reset`/,
  ],
  ['a move, and a lost SQL store', [...RUNS, moves('30'), losesSqlStore], /has no record/],
  ['a move by 0.7.0, and a lost SQL store', [...RUNS, movesAs070('30'), losesSqlStore], /has no record/],
  ['two such moves', [...RUNS, movesAs070('30'), movesAs070('40'), losesSqlStore], /has no record/],
])('a start stops after %s', async (_, story, message) => {
  await expect(claim(await after(story))).rejects.toThrow(message);
});

async function after(story: readonly Act[]): Promise<Stores> {
  const folder = await mkdtemp(path.join(tmpdir(), 'strandline-move-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const stores = new Stores(folder);
  for (const act of story) await act(stores);
  return stores;
}
