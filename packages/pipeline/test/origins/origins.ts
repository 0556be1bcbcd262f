import { PermanentError, SNAPSHOT_PREFIX, type OutboxEvent } from '@strandline/core';
import type { Pipeline } from '../../src/index.js';
import { parseRepairPosition } from '../../src/support/repair-position.js';
import { FILLER, PIPELINE, type Options, type Row, type World } from './world.js';

export type OriginName = 'log' | 'snapshot' | 'dead letter' | 'overflow' | 'repair' | 'replay';

/** A way in which events reach the handler. */
export interface Origin {
  readonly name: OriginName;
  /** Options that the origin needs, in addition to those of the feature. */
  readonly options?: Options;
  /** Runs before the process under test is defined. */
  readonly prepare: (world: World, rows: readonly Row[]) => Promise<void>;
  /** Runs in the process under test, and again after each crash. */
  readonly deliver: (pipeline: Pipeline) => Promise<unknown>;
  /** Runs once, while the first process is delivering. */
  readonly feed?: (world: World, rows: readonly Row[]) => Promise<void>;
  /** Whether a handled event has come this way. */
  readonly brought: (event: OutboxEvent, world: World) => boolean;
}

const HISTORY: Options = { history: { retention: '1d' } };

export const origins: readonly Origin[] = [
  {
    name: 'log',
    prepare: commitWhileStopped,
    deliver: run,
    brought: ({ position }) => !position.startsWith(SNAPSHOT_PREFIX),
  },
  {
    name: 'snapshot',
    prepare: (world, rows) => {
      world.source.startsWithSnapshot = true;
      world.source.commit(world.eventsOf(rows));
      return Promise.resolve();
    },
    deliver: run,
    brought: ({ position }) => position.startsWith(SNAPSHOT_PREFIX),
  },
  {
    name: 'dead letter',
    prepare: async (world, rows) => {
      const handle = (): Promise<never> => Promise.reject(new PermanentError('an earlier release'));
      await runEarlier(world, { handle }, async () => {
        world.source.commit(world.eventsOf(rows));
        await world.until(() => world.deadLetters('waiting').length === rows.length);
      });
      await world.store.letters.desk().retry(PIPELINE, {});
    },
    deliver: run,
    brought: (event, world) => world.wasStored(event),
  },
  {
    name: 'overflow',
    options: { maxPerKey: 1, overflow: 'park' },
    prepare: (world) => runEarlier(world),
    deliver: run,
    feed: overflow,
    brought: (event, world) => world.wasStored(event),
  },
  {
    name: 'repair',
    options: HISTORY,
    prepare: async (world, rows) => {
      await runEarlier(world, HISTORY);
      world.source.table.push(...world.eventsOf(rows));
    },
    deliver: async (pipeline) => {
      // A repair returns while only held keys remain, and the operator repeats it.
      for (let state = 'blocked'; state === 'blocked';)
        ({ state } = await pipeline.repair({ review: () => undefined }));
    },
    brought: ({ position }) => parseRepairPosition(position) !== null,
  },
  {
    name: 'replay',
    prepare: (world, rows) =>
      runEarlier(world, {}, async () => {
        world.source.commit(world.eventsOf(rows));
        await world.until(() => world.pipeline.status().settled === rows.length);
      }),
    deliver: async (pipeline) => (await pipeline.replay({ from: 'earliest' })).finished,
    brought: (_, world) => !world.pipeline.status().owned,
  },
];

async function run(pipeline: Pipeline): Promise<void> {
  await pipeline.start();
  await pipeline.finished;
}

/** Runs an earlier process of the pipeline, and stops it gracefully. */
async function runEarlier(world: World, options: Options = {}, work = () => world.pass(200)): Promise<void> {
  await world.finish(world.define(options).start());
  await work();
  await world.finish(world.pipeline.stop());
}

async function commitWhileStopped(world: World, rows: readonly Row[]): Promise<void> {
  await runEarlier(world);
  world.source.commit(world.eventsOf(rows));
}

/** Each key is held with a filler as its one live event, so that all the rows overflow. */
async function overflow(world: World, rows: readonly Row[]): Promise<void> {
  const { control } = world.pipeline;
  const keys = [...new Set(rows.map(({ key }) => key))];
  const ownHolds: string[] = [];
  await world.until(() => world.pipeline.status().owned);
  for (const key of keys) if ((await control.hold(key)).changed) ownHolds.push(key);
  const fillers = keys.map((key) => ({ name: FILLER, key, type: 'wanted' }));
  world.source.commit(world.eventsOf([...fillers, ...rows]));
  await world.until(() => world.pipeline.status().unsettled === keys.length);
  for (const key of ownHolds) await control.release(key);
}
