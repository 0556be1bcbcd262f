import { PermanentError, type HandlerContext, type OutboxEvent } from '@strandline/core';
import type { ReplayStart, StartFromOptions } from '@strandline/pipeline';
import { parsePipelineOptions, pipelineOf } from '@strandline/pipeline/parsed';
import type { Row } from '../recovery/database.js';
import { rowNumberOf } from '../recovery/events.js';
import { nameOf } from '../recovery/oracle.js';
import { RecoverySource } from '../recovery/source.js';
import type { World } from '../recovery/world.js';
import type { Projection } from './projection.js';
import type { Instance } from './supervisor.js';

/** Milliseconds. */
export const SHORT_RETENTION = 1_500;
export const LONG_RETENTION = 86_400_000;

export interface Application {
  readonly name: string;
  readonly projection: Projection;
  readonly startFrom?: StartFromOptions;
  /** Gets the rows that the handler `copy` is given. Such a config has no `onReplayStart`, which would refuse a replay. */
  readonly copies?: Row[];
}

/** A process that has defined the pipeline, to run it or for one command. */
export function define(world: World, role: string, application: Application): Instance {
  const { name, projection, startFrom, copies } = application;
  const { setup } = world.scenario;
  const process = world.newProcess(role);
  const store = world.store.store({ state: setup.stateTables });
  const work = async (event: OutboxEvent): Promise<Row> => {
    const row = world.rows[rowNumberOf(event)];
    await process.wait(process.between(0, setup.slowest));
    if (row === undefined || row.fate === 'poison' || (row.fate === 'flaky' && row.n >= world.healedBelow))
      throw new PermanentError('The simulated handler has failed.');
    world.say(() => `${process.name} handles ${nameOf(row)}`);
    return row;
  };
  const handle = (event: OutboxEvent, { replayRun }: HandlerContext): Promise<void> =>
    projection.exclusively(event.key, process, async () => {
      projection.apply(await work(event), replayRun?.id);
    });
  const copy = async (event: OutboxEvent): Promise<void> => {
    copies?.push(await work(event));
  };
  const onReplayStart = ({ key = '' }: ReplayStart): Promise<void> =>
    projection.exclusively(key, process, async () => {
      await process.wait();
      world.say(() => `${process.name} clears key ${key}`);
      projection.clear(key);
    });
  const pipeline = pipelineOf(
    parsePipelineOptions({
      name,
      source: new RecoverySource(world, process),
      offsets: process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0 }, () => world.offsets.store),
      deadLetters: process.remote({ code: 'LETTERS_UNAVAILABLE', failing: () => 0 }, () => store),
      history: { retention: setup.expires ? SHORT_RETENTION : LONG_RETENTION, payloads: setup.payloads },
      ...(startFrom && { startFrom }),
      handle,
      ...(copies === undefined ? { onReplayStart } : { handlers: { copy } }),
      // Groups of two keys.
      concurrency: 2,
      onFailure: 'park',
      breaker: false,
      parking: { poll: 250, schedule: null },
      drainTimeout: 500,
      log: world.loggerOf(process),
    }),
  );
  return { process, pipeline };
}
