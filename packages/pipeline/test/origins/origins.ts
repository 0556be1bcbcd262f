import { PermanentError, SNAPSHOT_PREFIX, type OutboxEvent } from '@strandline/core';
import type { Pipeline } from '../../src/index.js';
import { repairOf } from '../../../delivery/src/support/position.js';
import { FILLER, PIPELINE, type Options, type Row, type OriginHarness } from './origin-harness.js';

export type OriginName = 'log' | 'snapshot' | 'dead letter' | 'overflow' | 'repair' | 'replay';

/** A way in which events reach the handler. */
export interface Origin {
  readonly name: OriginName;
  /** Options that the origin needs, in addition to those of the feature. */
  readonly options?: Options;
  /** Runs before the process under test is defined. */
  readonly prepare: (harness: OriginHarness, rows: readonly Row[]) => Promise<void>;
  /** Runs in the process under test, and again after each crash. */
  readonly deliver: (pipeline: Pipeline) => Promise<unknown>;
  /** Runs once, while the first process is delivering. */
  readonly feed?: (harness: OriginHarness, rows: readonly Row[]) => Promise<void>;
  /** Whether a handled event came from this origin. */
  readonly brought: (event: OutboxEvent, harness: OriginHarness) => boolean;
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
    prepare: (harness, rows) => {
      harness.source.startsWithSnapshot = true;
      harness.source.commit(harness.eventsOf(rows));
      return Promise.resolve();
    },
    deliver: run,
    brought: ({ position }) => position.startsWith(SNAPSHOT_PREFIX),
  },
  {
    name: 'dead letter',
    prepare: async (harness, rows) => {
      const handle = (): Promise<never> => Promise.reject(new PermanentError('an earlier release'));
      await runEarlier(harness, { handle }, async () => {
        harness.source.commit(harness.eventsOf(rows));
        await harness.until(() => harness.deadLetters('waiting').length === rows.length);
      });
      await harness.store.letters.desk().retry(PIPELINE, {});
    },
    deliver: run,
    brought: (event, harness) => harness.wasStored(event),
  },
  {
    name: 'overflow',
    options: { maxPerKey: 1, overflow: 'park' },
    prepare: (harness) => runEarlier(harness),
    deliver: run,
    feed: overflow,
    brought: (event, harness) => harness.wasStored(event),
  },
  {
    name: 'repair',
    options: HISTORY,
    prepare: async (harness, rows) => {
      await runEarlier(harness, HISTORY);
      harness.source.table.push(...harness.eventsOf(rows));
    },
    deliver: async (pipeline) => {
      // A repair returns while only held keys remain, and the operator repeats it.
      for (let state = 'blocked'; state === 'blocked';)
        ({ state } = await pipeline.repair({ review: () => undefined }));
    },
    brought: ({ position }) => repairOf(position) !== null,
  },
  {
    name: 'replay',
    prepare: (harness, rows) =>
      runEarlier(harness, {}, async () => {
        harness.source.commit(harness.eventsOf(rows));
        await harness.until(() => harness.pipeline.status().settled === rows.length);
      }),
    deliver: async (pipeline) => (await pipeline.replay({ from: 'earliest' })).finished,
    brought: (_, harness) => !harness.pipeline.status().owned,
  },
];

async function run(pipeline: Pipeline): Promise<void> {
  await pipeline.start();
  await pipeline.finished;
}

/** Runs an earlier process of the pipeline, and stops it gracefully. */
async function runEarlier(
  harness: OriginHarness,
  options: Options = {},
  work = () => harness.pass(200),
): Promise<void> {
  await harness.finish(harness.define(options).start());
  await work();
  await harness.finish(harness.pipeline.stop());
}

async function commitWhileStopped(harness: OriginHarness, rows: readonly Row[]): Promise<void> {
  await runEarlier(harness);
  harness.source.commit(harness.eventsOf(rows));
}

/** Each key is held with a filler as its one live event, so that all the rows overflow. */
async function overflow(harness: OriginHarness, rows: readonly Row[]): Promise<void> {
  const { control } = harness.pipeline;
  const keys = [...new Set(rows.map(({ key }) => key))];
  const ownHolds: string[] = [];
  await harness.until(() => harness.pipeline.status().owned);
  for (const key of keys) if ((await control.hold(key)).changed) ownHolds.push(key);
  const fillers = keys.map((key) => ({ name: FILLER, key, type: 'wanted' }));
  harness.source.commit(harness.eventsOf([...fillers, ...rows]));
  await harness.until(() => harness.pipeline.status().unsettled === keys.length);
  for (const key of ownHolds) await control.release(key);
}
