import {
  Places,
  shortError,
  StrandlineError,
  type Bookmark,
  type Finding,
  type HandlerParts,
  type JoinRequest,
  type Logger,
  type Membership,
  type OffsetStore,
  type OutboxEvent,
  type Source,
} from '@strandline/core';
import { NamedControlDesk, type ControlDesk } from '../operations/controls.js';
import { Happenings } from '../telemetry/key-history.js';
import { StrandDesk, type PayloadView } from '../operations/keys.js';
import { diagnosePipeline } from '../operations/diagnose.js';
import { errorFields } from '../support/error-fields.js';
import { pipelineError } from '../support/errors.js';
import { openHandlers } from '../engine/open-handlers.js';
import { tell } from '../telemetry/channels.js';
import { logOf } from '../telemetry/logger.js';
import { NamedBookmarkDesk, type BookmarkDesk } from '../operations/bookmarks.js';
import { NamedOffsetDesk, type OffsetDesk } from '../operations/offsets.js';
import type { PipelineState } from '../telemetry/states.js';
import { defaultLogger, type Pipeline } from '../api/pipeline.js';
import { raceWithAbort, withResolvers } from '../support/promises.js';
import type { PruneReport } from '../prune/prune-once.js';
import type { ReplayOptions } from '../replay/options.js';
import type { Replay } from '../replay/replay.js';
import { Replays } from '../replay/replays.js';
import { tail, type TailOptions } from '../replay/tail.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { InstanceReporter } from '../status/instance-reporter.js';
import type { KeyView } from '../status/key-view.js';
import type { Totals } from '../telemetry/counters.js';
import type { PipelineStatus } from '../status/status.js';
import type { StrandList, StrandQuery } from '../status/strand-list.js';
import { opensWhole } from '../replay/open-partitioned.js';
import { Parts } from './parts.js';
import type { PartitionedConfig } from './partitioned-config.js';
import { SharedWindow } from '../engine/shared-window.js';
import { mergeDetails } from '../status/aggregate.js';
import { WholeLetters } from '../operations/whole-letters.js';
import { WholeOffsets } from '../partitions/aggregate-offsets.js';
import { wholeStatus } from '../status/whole-status.js';

/** How a state is told as it begins. Those that end a run have a line with more to say, and who never ran says nothing. */
const LINES: Readonly<Partial<Record<PipelineState, string>>> = {
  ...{ starting: 'starting', running: 'running', stopping: 'stopping' },
  standby: 'standing by: other processes have all partitions',
};

/**
 * A pipeline over a log whose partitions are spread over processes: for each partition that this process has, a pipeline of its
 * own inside, and towards everybody else one. Its state is that of its parts:
 *
 *     idle ──start──► starting ──joined──► standby (no partition) ◄──► running (some)
 *                        └──────────────────────┴──────stop──────────────┴──► stopping ──► stopped
 *                    an error that can't be healed, from any part or the membership ──► failed
 */
export class PartitionedPipeline implements Pipeline {
  readonly source: Source;
  readonly offsets: OffsetStore;
  readonly deadLetters: WholeLetters | null;
  readonly offset: OffsetDesk;
  readonly bookmarks: BookmarkDesk;
  readonly control: ControlDesk;
  readonly log: Logger;
  readonly #config: PartitionedConfig;
  readonly #parts: Parts;
  readonly #strands: StrandDesk;
  readonly #replays: Replays;
  readonly #reporter: InstanceReporter;
  readonly #stopping = new AbortController();
  readonly #end = withResolvers();
  /** Rejects with what can't be healed. */
  readonly #fault = withResolvers();
  #state: PipelineState = 'idle';
  #hasWorked = false;
  /** What the pipeline has stopped with. */
  #failure: unknown = null;
  #main: Promise<void> | null = null;
  #started: () => void = () => undefined;
  #reconnectsSeen = 0;

  constructor(config: PartitionedConfig) {
    const { name, partitioned, source, concurrency, window, deadLetters: store, parking } = config;
    this.#config = config;
    this.source = source;
    this.log = logOf(config.log ?? defaultLogger(), config.logKeys, name);
    this.#fault.promise.catch(() => undefined);
    const { log } = this;
    const { signal } = this.#stopping;
    const request = { pipeline: name, signal, log };
    const partitions = (): Promise<number> => partitioned.partitions(request);
    const offsets = new WholeOffsets({
      pipeline: name,
      store: partitioned.offsets(config.offsets),
      partitions,
      inspect: () => source.inspect(request),
    });
    this.offsets = offsets;
    this.deadLetters =
      store === undefined
        ? null
        : new WholeLetters({ pipeline: name, store, limits: parking.limits, partitions });
    const happenings = new Happenings();
    this.#parts = new Parts({
      config,
      shared: {
        ...{ places: new Places(concurrency), window: new SharedWindow(window) },
        ...{ releases: { count: 0 }, offsets: offsets.store, happenings },
        hasWorked: () => this.#hasWorked,
        changed: () => {
          this.#look();
        },
      },
      stopping: signal,
      log,
      failed: (partition, error) => {
        this.#fail(inPartition(error, partition));
      },
    });
    const desk = { name, source, offsets, signal, log, state: () => this.#state };
    this.offset = new NamedOffsetDesk(desk);
    this.bookmarks = new NamedBookmarkDesk(desk);
    const running = { name, offsets, runs: () => this.#parts.runs() };
    this.control = new NamedControlDesk(running);
    this.#strands = new StrandDesk({
      ...{ ...running, happenings, deadLetters: this.deadLetters },
      hasAll: async () => this.#parts.runs().length === (await partitions().catch(() => null)),
    });
    this.#replays = new Replays(config, log, opensWhole({ config, offsets, partitions }));
    this.#reporter = new InstanceReporter({
      ...{ register: offsets.instances, pipeline: name, log },
      look: () => ({ state: this.#state, epoch: this.status().epoch, details: this.#report() }),
    });
  }

  get name(): string {
    return this.#config.name;
  }

  get handlerParts(): readonly HandlerParts[] {
    return this.#config.handlerParts;
  }

  get finished(): Promise<void> {
    return this.#end.promise;
  }

  status(): PipelineStatus {
    const all = this.#parts.all;
    const outside = { name: this.name, state: this.#state, offsetsReached: this.#reporter.isHeard };
    return wholeStatus({ ...outside, notOpened: null }, this.#config, new Map(statuses(all)));
  }

  details(): InstanceDetails {
    const owned = [...this.#parts.all].filter(([, { term }]) => term !== null);
    return {
      ...mergeDetails(owned.map(([, part]) => part.details())),
      partitions: owned.map(([partition]) => partition),
      error: this.#failure === null ? null : shortError(this.#failure),
    };
  }

  totals(): Totals {
    return this.#parts.totals();
  }

  diagnose(): readonly Finding[] {
    return diagnosePipeline(this.#config);
  }

  bookmark(name: string): Promise<Bookmark> {
    return this.bookmarks.create(name);
  }

  /** There is no outbox whose rows could be deleted. */
  prune(): Promise<PruneReport> {
    return Promise.reject(
      pipelineError(
        'PIPELINE_CONFIG',
        `The source ${this.source.name} can't delete rows of its outbox.`,
        'Its own retention does that.',
      ),
    );
  }

  strands(query: StrandQuery = {}): Promise<StrandList> {
    return this.#strands.list(query);
  }

  key(key: string): Promise<KeyView> {
    return this.#strands.key(key);
  }

  payload(key: string, position: string, limit?: number): Promise<PayloadView> {
    return this.#strands.payload(key, position, limit);
  }

  replay(options: ReplayOptions): Promise<Replay> {
    return this.#replays.start(options);
  }

  tail(options: TailOptions = {}): AsyncIterable<OutboxEvent> {
    return tail(options, { ...this.#config, offsets: this.offsets }, this.#stopping.signal, this.log);
  }

  async start(): Promise<void> {
    if (this.#state !== 'idle') {
      throw pipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.name} is ${this.#state}.`,
        'A pipeline starts once. Define it again to run it again.',
      );
    }
    this.#become('starting');
    this.#reporter.start();
    const started = new Promise<void>((resolve) => {
      this.#started = resolve;
    });
    this.#main = this.#runAll();
    this.#main.then(this.#end.resolve, this.#end.reject);
    try {
      await Promise.race([started, this.#main]);
    } catch (error) {
      // Told here: nobody has to listen to `finished` for it too.
      this.#end.promise.catch(() => undefined);
      throw error;
    }
  }

  async stop(): Promise<void> {
    const inside = this.#parts.insideHandler || this.#replays.insideHandler;
    this.#stopping.abort();
    void this.#replays.close();
    if (this.#state === 'idle') {
      this.#become('stopped');
      const closed = this.#closeStores().then(this.#end.resolve);
      if (inside) closed.catch(this.#end.reject);
      else await closed;
      return;
    }
    this.#become('stopping');
    // How it ended is for `start` and `finished` to tell.
    if (!inside) await this.#main?.catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #runAll(): Promise<void> {
    let membership: Membership | null = null;
    try {
      await openHandlers(this.#config, this.log, this.#stopping.signal);
      membership = await this.#join();
      await raceWithAbort(this.#stopping.signal, this.#parts.started(), this.#fault.promise);
      this.#works();
      await raceWithAbort(this.#stopping.signal, this.#fault.promise);
    } catch (error) {
      // A fault of what is stopped anyhow tells nothing.
      if (!this.#stopping.signal.aborted || this.#failure !== null) this.#fail(error);
    }
    try {
      await membership?.leave();
      await this.#parts.end();
      if (this.#failure === null) {
        this.#become('stopped');
        this.log.info({}, 'stopped');
        return;
      }
      this.#become('failed');
      this.log.error({ err: errorFields(this.#failure) }, 'stopped by an error');
      // What a source or store threw is passed on as it is.
      // oxlint-disable-next-line typescript/only-throw-error
      throw this.#failure;
    } finally {
      await this.#reporter.end(this.#state === 'failed' ? 'failed' : 'left');
      await this.#closeStores();
    }
  }

  /** Null when the pipeline was stopped meanwhile. */
  async #join(): Promise<Membership | null> {
    const { partitioned, name } = this.#config;
    const { signal } = this.#stopping;
    const request: JoinRequest = {
      pipeline: name,
      assigned: (partition) => {
        this.log.info({ partition }, 'a partition is assigned to this process');
        this.#parts.assigned(partition);
      },
      revoked: async (partition) => {
        this.log.info({ partition }, 'a partition is wanted back: it drains');
        await this.#parts.revoked(partition);
      },
      failed: (error) => {
        this.#fail(error);
      },
      signal,
      log: this.log,
    };
    try {
      return await partitioned.join(request);
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    }
  }

  #works(): void {
    if (this.#stopping.signal.aborted) return;
    this.#hasWorked = true;
    this.#look();
    this.#started();
  }

  /** Once: what comes after it follows from it. */
  #fail(error: unknown): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    this.#fault.reject(error);
  }

  /** A part has changed. */
  #look(): void {
    if (!this.#hasWorked) return;
    const runs = [...this.#parts.all.values()].some(({ term }) => term !== null);
    const next = runs ? 'running' : 'standby';
    if (next !== this.#state) this.#become(next);
  }

  /** What is reported about once a second; what has happened since the last look is told. */
  #report(): InstanceDetails {
    const { reconnects } = this.totals();
    if (reconnects > this.#reconnectsSeen)
      tell('strandline:source:reconnected', () => ({ pipeline: this.name, replay: null, reconnects }));
    this.#reconnectsSeen = reconnects;
    return this.details();
  }

  async #closeStores(): Promise<void> {
    const { deadLetters, handlerParts } = this.#config;
    await this.#replays.close();
    for (const part of handlerParts) {
      try {
        await part.close?.();
      } catch (error) {
        // It is the user's, and what comes after it must be closed all the same.
        this.log.warn({ err: errorFields(error) }, 'a handler has not closed well');
      }
    }
    await this.offsets.close();
    await this.deadLetters?.close();
    await deadLetters?.close();
  }

  /** The one setter of the state. */
  #become(next: PipelineState): void {
    const before = this.#state;
    if (before === 'stopped' || before === 'failed') return;
    const isEnding = this.#stopping.signal.aborted && next !== 'stopped' && next !== 'failed';
    const state = isEnding ? 'stopping' : next;
    this.#state = state;
    if (state !== before) {
      const line = LINES[state];
      if (line !== undefined) this.log.info({}, line);
      tell('strandline:state:change', () => ({ pipeline: this.name, replay: null, state, before }));
    }
    this.#reporter.changed();
  }
}

function* statuses(
  parts: ReadonlyMap<number, Pick<Pipeline, 'status'>>,
): Generator<readonly [number, PipelineStatus]> {
  for (const [partition, part] of parts) yield [partition, part.status()];
}

/** Says which partition it is about; what is no error of ours is passed on as it is. */
function inPartition(error: unknown, partition: number): unknown {
  if (!(error instanceof StrandlineError)) return error;
  const { message, remedy, position, key, transient } = error;
  const problem = message.endsWith(` ${remedy}`) ? message.slice(0, -remedy.length - 1) : message;
  return new StrandlineError(String(error.code), `Partition ${String(partition)}: ${problem}`, remedy, {
    ...{ cause: error, position, key, transient },
  });
}
