import { PermanentError, type HandlerContext, type OutboxEvent } from '@strandline/core';
import type { StartFromOptions } from '@strandline/pipeline';
import { parsePipelineOptions, pipelineOf, type Pipeline } from '@strandline/pipeline/parsed';
import { rowNumberOf } from '../recovery/events.js';
import { nameOf } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';
import { RecoverySource } from '../recovery/source.js';
import type { World } from '../recovery/world.js';
import type { Projection } from './projection.js';

/** Milliseconds. */
const SHORT_RETENTION = 1_500;
const LONG_RETENTION = 86_400_000;
const RESTART = 40;

export interface Application {
  readonly name: string;
  readonly projection: Projection;
  readonly startFrom?: StartFromOptions;
}

export interface Instance {
  readonly process: Process;
  readonly pipeline: Pipeline;
}

/** A process that has defined the pipeline, to run it or for one command. */
export function define(world: World, role: string, { name, projection, startFrom }: Application): Instance {
  const { setup } = world.scenario;
  const process = world.newProcess(role);
  const store = world.store.store({ state: setup.stateTables });
  const handle = (event: OutboxEvent, { replayRun }: HandlerContext): Promise<void> =>
    projection.exclusively(event.key, process, async () => {
      const row = world.rows[rowNumberOf(event)];
      await process.wait(process.between(0, setup.slowest));
      if (row === undefined || row.fate === 'poison' || (row.fate === 'flaky' && row.n >= world.healedBelow))
        throw new PermanentError('The simulated handler has failed.');
      world.say(() => `${process.name} handles ${nameOf(row)}`);
      projection.apply(row, replayRun?.id);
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
      onReplayStart: ({ key = '' }) =>
        projection.exclusively(key, process, async () => {
          await process.wait();
          world.say(() => `${process.name} clears key ${key}`);
          projection.clear(key);
        }),
      // Groups of two keys.
      concurrency: 2,
      onFailure: 'park',
      breaker: false,
      parking: { poll: 250 },
      drainTimeout: 500,
      log: world.loggerOf(process),
    }),
  );
  return { process, pipeline };
}

/** Keeps one process of an application running, until it fails for good. */
export class Supervisor {
  instance: Instance | null = null;
  crashes = 0;
  /** The code of the error that has stopped it. */
  failure: string | null = null;
  readonly #world: World;
  readonly #application: Application;

  constructor(world: World, application: Application) {
    this.#world = world;
    this.#application = application;
    this.#startSoon();
  }

  crash(): void {
    if (this.instance === null) return;
    this.#world.say(() => `${this.#application.name} is killed`);
    this.instance.process.isDead = true;
    this.instance = null;
    this.crashes += 1;
    if (this.failure === null) this.#startSoon();
  }

  #startSoon(): void {
    const world = this.#world;
    world.clock.after(RESTART, () => {
      const instance = define(world, this.#application.name, this.#application);
      const failed = (error: unknown): void => {
        if (this.instance !== instance || !world.isExpected(error)) return;
        world.say(() => error.message);
        if (!error.transient) this.failure = error.code;
        this.crash();
      };
      this.instance = instance;
      world.clock.answer(instance.process, 0, () => {
        instance.pipeline.finished.catch(failed);
        instance.pipeline.start().catch(failed);
      });
    });
  }
}
