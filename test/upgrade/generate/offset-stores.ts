import type { OffsetStore, PipelineOffsets } from '@strandline/core';
import { startRedis } from '@strandline/servers';
import { Redis } from 'ioredis';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Kind, Library } from '../database.js';
import {
  PIPELINE,
  readRecords,
  type DatabaseFixture,
  type Fixtures,
  type PipelineRecords,
  type RecoveryFixture,
  type StoredPipeline,
} from '../fixtures.js';
import { dumpFiles, dumpRedis } from '../raw-stores.js';
import { released } from './release.js';

const AT = '2026-01-02T03:04:05.678Z';
const CENTURY = 100 * 365 * 86_400_000;

type Databases = Readonly<Record<Kind, DatabaseFixture>>;
type Recoveries = readonly (readonly [name: string, fixture: RecoveryFixture])[];

/**
 * Has a release write every kind of record to Redis and to files, with the positions of real runs.
 *
 * @param scoped a pipeline with `defaults`, whose offset has its database in its name
 */
export async function storeFixtures(
  checkout: string,
  databases: Databases,
  recoveries: Recoveries,
  scoped: StoredPipeline,
): Promise<Pick<Fixtures, 'redis' | 'files'>> {
  const library = await released<Library>(checkout, 'strandline');
  await using server = await startRedis({ exclusive: true });
  const client = new Redis(server.url);
  const directory = mkdtempSync(path.join(tmpdir(), 'strandline-golden-'));
  try {
    await using redis = library.redisOffsets({ url: server.url });
    await using files = library.fileOffsets({ directory });
    return {
      redis: {
        records: await fill(redis, databases, recoveries, scoped),
        raw: await dumpRedis(client, 'strandline:'),
      },
      files: { records: await fill(files, databases, recoveries, scoped), raw: dumpFiles(directory) },
    };
  } finally {
    client.disconnect();
    rmSync(directory, { recursive: true });
  }
}

async function fill(
  store: OffsetStore,
  databases: Databases,
  recoveries: Recoveries,
  scoped: StoredPipeline,
): Promise<Record<string, PipelineRecords>> {
  for (const [name, { offset, positions }] of Object.entries(databases)) {
    const [watermark = '', single = '', first = '', last = ''] = positions;
    const claimed = await store.claim(name, { identity: offset.identity, watermark });
    await store.commit(name, {
      ...claimed,
      revision: 7,
      completed: [
        { first: single, last: single },
        { first, last },
      ],
    });
  }
  const unfinished = recoveries.flatMap(([kind, { replaying, repairing }]) =>
    Object.entries({ ...replaying.offsets, repairing: repairing.offsets[PIPELINE] }).flatMap(
      ([name, offset]) => (offset === undefined ? [] : [{ name: `${kind}-${name}`, offset }]),
    ),
  );
  for (const { name, offset } of unfinished)
    await store.commit(name, { ...offset, epoch: (await store.claim(name, offset)).epoch });
  for (const [name, offset] of Object.entries(scoped.offsets)) {
    await store.claim(name, offset);
    for (const bookmark of scoped.bookmarks ?? []) await store.bookmarks.create(name, bookmark);
  }
  const { identity, watermark } = databases.postgres.offset;
  const seed = { identity, watermark: 'snapshot:["42"]' };
  await store.claim('Odd {name} %#3', seed);
  await store.replace('set', await store.claim('set', seed), { identity, watermark, completed: [] });
  await store.replace('reset', await store.claim('reset', seed), null);
  await store.bookmarks.create('postgres', {
    name: 'before',
    position: watermark,
    identity,
    committedAt: AT,
    createdAt: AT,
  });
  const command = { by: 'operator', at: AT, note: 'maintenance' };
  // Only releases up to 0.7.0 keep these in the offset store.
  const state = store.instances && (store as PipelineOffsets);
  await state?.controls.change('postgres', await state.controls.load('postgres'), {
    paused: command,
    held: [{ key: 'ключ', ...command }],
  });
  await state?.instances.report(
    'postgres',
    {
      id: 'i1',
      host: 'worker',
      pid: 1,
      state: 'running',
      epoch: 1,
      startedAt: AT,
      reportedAt: AT,
      details: {},
    },
    CENTURY,
  );
  const records: Record<string, PipelineRecords> = {};
  for (const name of [
    ...Object.keys(databases),
    ...unfinished.map((one) => one.name),
    ...Object.keys(scoped.offsets),
    'Odd {name} %#3',
    'set',
    'reset',
  ])
    records[name] = await readRecords(store, name);
  return records;
}
