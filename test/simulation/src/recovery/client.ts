import { PermanentError, SNAPSHOT_PREFIX, type HandlerContext, type OutboxEvent } from '@strandline/core';
import type { ReplayStart } from '@strandline/pipeline';
import { parsePipelineOptions, pipelineOf, type Pipeline } from '@strandline/pipeline/parsed';
import type { Row } from './database.js';
import { isDamaged, rowNumberOf } from './events.js';
import { withServerName } from './horizon.js';
import { nameOf, PIPELINE } from './oracle.js';
import type { Link, Process } from './process.js';
import { SHORT_RETENTION } from './scenario.js';
import { RecoverySource } from './source.js';
import type { World } from './world.js';

/** The methods of the SQL store that write. In the source database, each advances the log. */
const WRITES: ReadonlySet<string> = new Set([
  ...[
    'claim',
    'park',
    'skip',
    'handled',
    'remove',
    'failed',
    'unpark',
    'save',
    'write',
    'expire',
    'setNote',
    'setPage',
    'markErased',
    'addStories',
    'removeContent',
    'replaceKeys',
    'erase',
  ],
  'report',
  'replaceControls',
]);

/** Milliseconds. */
const LONG_RETENTION = 86_400_000;

/** A process that has defined a pipeline, to run it or for one command. */
export class Client {
  readonly process: Process;
  readonly pipeline: Pipeline;
  /** The rows that the replay handler has handled here. */
  readonly replayed: Row[] = [];
  /** The argument of `onReplayStart`, once it was called. */
  replayStart: ReplayStart | null = null;
  readonly #world: World;
  readonly #store: Link;
  readonly #recordsHistory: boolean;
  readonly #restoresAtStart: number;

  constructor(world: World, role: string, name: string = PIPELINE) {
    const { setup } = world.scenario;
    const process = world.newProcess(role);
    const failing = (): number => (world.isQuiet ? 0 : setup.failingCalls);
    const served = (method: string): void => {
      if (setup.sharedStore && WRITES.has(method)) world.database.commit([], world.clock.wall);
      if (method === 'write') world.keys.written();
    };
    const replaced = (method: string): void => {
      if (method === 'replace' && name === PIPELINE) world.offsetReplaced();
    };
    const store = withServerName(world, world.store.store({ state: setup.stateTables }));
    const offsets = name === PIPELINE ? world.offsets : world.neighbourOffsets;
    const history = { retention: setup.expires ? SHORT_RETENTION : LONG_RETENTION, payloads: setup.payloads };
    const onReplayStart = (start: ReplayStart): void => {
      this.replayStart = start;
    };
    this.process = process;
    this.#recordsHistory = world.hasHistory || name !== PIPELINE;
    this.#world = world;
    this.#restoresAtStart = world.storeRestores;
    this.#store = { code: 'LETTERS_UNAVAILABLE', failing: () => 0 };
    const config = parsePipelineOptions({
      name,
      source: new RecoverySource(world, process),
      offsets: process.remote(
        { code: 'OFFSETS_UNAVAILABLE', failing, served: replaced },
        () => offsets.store,
      ),
      deadLetters: process.remote({ code: 'LETTERS_UNAVAILABLE', failing, served }, () => store),
      history,
      ...(world.hasHistory && name === PIPELINE && { onGap: setup.onGap }),
      // An erasure would end with a rebuild through the live handler, whose effects no hook here can clear.
      ...(setup.onReplayStart && role !== 'erase' && { onReplayStart }),
      handle: (event: OutboxEvent, ctx: HandlerContext) =>
        name === PIPELINE ? this.#handle(event, ctx) : this.#note(name, event),
      handlers: { rebuild: (event: OutboxEvent, ctx: HandlerContext) => this.#rebuild(event, ctx) },
      onFailure: setup.onFailure,
      ...(setup.overflows && { maxPerKey: 2, overflow: 'park' as const }),
      onUndeliverable: 'park',
      breaker: false,
      parking: { poll: 250, schedule: null },
      drainTimeout: 500,
      log: world.loggerOf(process),
    });
    // A process of 0.7.0 may have no history, although its store keeps one.
    this.pipeline = pipelineOf(this.#recordsHistory ? config : { ...config, history: undefined });
  }

  /** The live handler. Its effect is a write to the SQL store, as with an inbox. */
  async #handle(event: OutboxEvent, ctx: HandlerContext): Promise<void> {
    const world = this.#world;
    const { process } = this;
    const { restoresAtOpen } = process;
    const earlier = new Set(world.effects);
    const isOvertaken = (): boolean =>
      world.owners.get(PIPELINE) !== process &&
      world.effects.some((effect) => !earlier.has(effect) && effect.row.key === event.key);
    const row = this.#rowOf(event);
    world.seen.calls += 1;
    world.seen.reused += Number(event.reuse !== undefined);
    this.#noteKey(row, event, ctx, restoresAtOpen);
    // Not at the start: its scan of the existing rows may still be running then.
    if (world.hasHistory && restoresAtOpen === world.storeRestores) world.recording();
    this.#checkHold(row);
    await process.wait(process.between(0, world.scenario.setup.slowest));
    world.oracle.read(PIPELINE, row);
    if (row.fate === 'poison' || (row.fate === 'flaky' && row.n >= world.healedBelow)) {
      world.failedLive.add(row);
      world.stories?.ended(row, event, ctx, true);
      world.say(() => `${process.name} fails ${nameOf(row)} at ${event.position}`);
      throw new PermanentError('The simulated handler has failed.');
    }
    await process.call(this.#store, () => {
      world.say(() => `${process.name} handles ${nameOf(row)} at ${event.position}`);
      const isRepaired = event.position.startsWith(SNAPSHOT_PREFIX);
      world.oracle.applying(row, restoresAtOpen !== world.storeRestores);
      world.seen.corrected += Number(isDamaged(row));
      world.seen.repaired += Number(isRepaired);
      world.effects.push({
        row,
        isReviewed: isRepaired && row.n < world.reviewedBelow,
        isLate: isOvertaken(),
      });
    });
    world.stories?.ended(row, event, ctx, false);
  }

  #note(pipeline: string, event: OutboxEvent): Promise<void> {
    this.#world.oracle.read(pipeline, this.#rowOf(event));
    return Promise.resolve();
  }

  async #rebuild(event: OutboxEvent, ctx: HandlerContext): Promise<void> {
    const row = this.#rowOf(event);
    this.#noteKey(row, event, ctx, this.#restoresAtStart);
    await this.process.wait();
    this.#world.say(() => `${this.process.name} replays ${nameOf(row)} at ${event.position}`);
    const { isReplayHandlerFixed, failedLive, oracle } = this.#world;
    const isGivenUp = oracle.excuses.has(row) && this.#world.letterOf(row) === null;
    const isFixed = isReplayHandlerFixed && (!failedLive.has(row) || isGivenUp);
    if (row.fate === 'poison' && !isFixed) throw new PermanentError('The simulated handler has failed.');
    this.replayed.push(row);
  }

  #noteKey(row: Row, event: OutboxEvent, ctx: HandlerContext, restores: number): void {
    const { wasHistoryOff, store, storeRestores } = this.#world;
    // A replay has no history until an owner has begun one.
    const isEarly = ctx.replay && wasHistoryOff && store.history.spans(PIPELINE).length === 0;
    const knowsHistory = this.#recordsHistory && restores === storeRestores && !isEarly;
    this.#world.keys.given(row, event, ctx, knowsHistory ? (ctx.sessionId ?? '') : null);
  }

  /** A session reads the holds before its first call. */
  #checkHold(row: Row): void {
    const { holds, oracle } = this.#world;
    if ((holds.get(row.key) ?? Infinity) < this.process.openedAt)
      oracle.broken('a held key is handled', nameOf(row));
  }

  #rowOf(event: OutboxEvent): Row {
    const row = this.#world.rows[rowNumberOf(event)];
    if (row === undefined) throw new RangeError(`no row has the type ${String(event.type)}`);
    this.#world.erasures.delivering(row, this.#recordsHistory);
    if (event.payloadText === null)
      this.#world.oracle.broken('a handler is given an undeliverable event', nameOf(row));
    if (row.id !== event.id || row.key !== event.key)
      this.#world.oracle.broken(
        'an event is made of two rows',
        `${nameOf(row)} comes with the key ${event.key}`,
      );
    return row;
  }
}
