import {
  callRecordOf,
  markAsSharing,
  PermanentError,
  setRouteCheck,
  type BatchContext,
  type HandlerContext,
  type Logger,
  type OffsetStore,
  type OutboxEvent,
} from '@strandline/core';
import type { ReplayStart } from '@strandline/pipeline';
import { parsePipelineOptions, pipelineOf } from '@strandline/pipeline/parsed';
import { exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { rowNumberOf } from '../../recovery/events.js';
import { nameOf, PIPELINE } from '../../recovery/oracle.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { World } from '../../recovery/world.js';
import { LONG_RETENTION, SHORT_RETENTION } from '../application.js';
import type { Instance } from '../supervisor.js';
import type { Command, Handlers, RebuildScenario } from './scenario.js';
import { Clearances } from './clearances.js';
import { PrunedSource } from './pruned-source.js';
import { paceOf, SharedTransaction } from './shared-transaction.js';
import { Table, type Caller, type Facts } from './table.js';

type Target = Command['handler'];

/** Lets a command see the calls in its process. */
export interface Probe {
  called(): void;
  /** Whether the handler fails for a row that it could handle elsewhere. */
  fails(row: Row): boolean;
  /** Whether the hook fails, after it has cleared these keys. */
  hookFails(keys: readonly string[]): boolean;
}

const BATCHES = { key: { max: 3 }, across: { across: 'keys', max: 4 } } as const;

/** Two projections: one behind the live handler, and one that only rebuilds through a named handler fill. */
export class Application {
  readonly tables: Readonly<Record<Target, Table>>;
  /** The rows that the live handler has applied with `ctx.replay === false`, each with the last caller that did. */
  readonly deliveredLive = new Map<Row, Caller>();
  /** How often a rebuild has done that. */
  handedOver = 0;
  /** The events that the live handler was given, also by rebuilds and replays, with their wall time. */
  readonly liveCalls: { readonly row: Row; readonly time: number }[] = [];
  readonly clearances: Clearances;
  readonly #world: World;
  readonly #facts: Facts;
  readonly #handlers: Handlers;
  readonly #scenario: RebuildScenario;
  readonly #records = new Set<string>();
  /** By run and key: whether its first event in that rebuild would tell a webhook's receiver to clear the key. */
  readonly #announced = new Map<string, boolean>();

  constructor(world: World, scenario: RebuildScenario, facts: Facts) {
    this.#world = world;
    this.#facts = facts;
    this.#handlers = scenario.handlers;
    this.#scenario = scenario;
    this.clearances = new Clearances(facts);
    this.tables = { live: new Table(facts), named: new Table(facts) };
  }

  /** A process that has defined the pipeline, to run it or for one command. */
  define(role: string, probe?: Probe): Instance {
    const world = this.#world;
    const { setup, pruneEvery: every, pruneDelay = 0 } = this.#scenario;
    const { batch, share, areRoutes } = this.#handlers;
    const process = world.newProcess(role);
    const store = world.store.store({ state: setup.stateTables });
    const slow = role === PIPELINE ? this.#scenario.slowCommits : undefined;
    const offsets = (): OffsetStore =>
      slow === undefined
        ? world.offsets.store
        : withSlowCommit(world.offsets.store, () => world.sleep(slow.delay));
    const handlerOf =
      (target: Target) =>
      (input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): Promise<void> =>
        this.#handle(target, 'key' in input ? [input] : input, ctx, process, probe);
    const options = {
      name: PIPELINE,
      source: new PrunedSource(world, process, pruneDelay),
      offsets: process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0 }, offsets),
      ...(slow && { commitInterval: slow.interval }),
      deadLetters: process.remote({ code: 'LETTERS_UNAVAILABLE', failing: () => 0 }, () => store),
      history: { retention: setup.expires ? SHORT_RETENTION : LONG_RETENTION, payloads: setup.payloads },
      handle: handlerOf('live'),
      handlers: { named: handlerOf('named') },
      onReplayStart: (start: ReplayStart) => this.#clear(start, process, probe),
      // Groups of two keys.
      concurrency: 2,
      onGap: setup.onGap,
      ...(every !== undefined && { prune: { keep: 0, every } }),
      onFailure: 'park',
      onUndeliverable: 'park',
      breaker: false,
      parking: { poll: 250, schedule: null },
      drainTimeout: 500,
      log: this.#loggerOf(process),
    } as const;
    if (share === true)
      for (const handler of [options.handle, options.handlers.named]) markAsSharing(handler, paceOf(process));
    const parsed = parsePipelineOptions(batch === 'none' ? options : { ...options, batch: BATCHES[batch] });
    if (areRoutes === true) {
      // A row that the live handler cannot handle is parked, pending or skipped, so none is a reason to refuse a rebuild.
      setRouteCheck(options.handle, (event) =>
        Promise.resolve(isBroken(this.#rowOf(event), world) ? 'it is broken' : null),
      );
      setRouteCheck(options.handlers.named, () => Promise.resolve(null));
    }
    return { process, pipeline: pipelineOf(parsed) };
  }

  /** An owner that gives up a killed rebuild leaves its keys waiting, so it must not do so where a restart would work. */
  #loggerOf(process: Process): Logger {
    const log = this.#world.loggerOf(process);
    const warn: Logger['warn'] = (fields, message) => {
      log.warn(fields, message);
      if (message.startsWith('Cannot resume') && JSON.stringify(fields).includes('replay cannot continue'))
        this.#world.oracle.broken('the owner does not finish a killed rebuild', process.name);
    };
    const own = { ...log, warn, child: (): Logger => own };
    return own;
  }

  #clear({ key, isLive, replay }: ReplayStart, process: Process, probe?: Probe): Promise<void> {
    const target = isLive ? 'live' : 'named';
    const keys = key === undefined ? KEYS : [key];
    probe?.called();
    return this.tables[target].exclusively(keys, process, async () => {
      await process.wait();
      this.#world.say(() => `${process.name} CLEARS ${target} ${keys.join(', ')}`);
      for (const one of keys) {
        this.clearances.check(target, one, { process, replay });
        this.tables[target].clear(one, { process, replay });
      }
      await process.wait();
      if (probe?.hookFails(keys) === true) throw new Error('The simulated hook has failed.');
    });
  }

  /** The effects and the inbox's records of a call are one transaction. A replay has none, since it would count events twice. */
  #handle(
    target: Target,
    events: readonly OutboxEvent[],
    ctx: HandlerContext,
    process: Process,
    probe?: Probe,
  ): Promise<void> {
    const world = this.#world;
    const { inbox, batch, reportsFailures } = this.#handlers;
    const keys = events.map(({ key }) => key);
    const { incarnation } = world.database;
    const call = callRecordOf(ctx)?.shared;
    const shared = call && new SharedTransaction(call, events, process);
    // Each effect that fails here does so permanently, so nothing is retried.
    if (this.#handlers.share === true && ctx.attempt > 1)
      this.#facts.broken('an event has spent an attempt without failing', `key ${keys.join()}`);
    probe?.called();
    if (target === 'live')
      for (const event of events) this.liveCalls.push({ row: this.#rowOf(event), time: world.clock.wall });
    const isReplay = ctx.pipeline !== PIPELINE && ctx.replayRun?.isRebuild !== true;
    // A replay through a named handler holds no keys.
    return this.tables[target].exclusively(isReplay && target === 'named' ? [] : keys, process, async () => {
      await process.wait(process.between(0, world.scenario.setup.slowest));
      if (isReplay) return;
      if (shared?.abandons(keys) === true) {
        await process.wait(process.between(0, 300));
        return;
      }
      const failedKeys = new Set<string>();
      const fresh: Row[] = [];
      for (const event of shared?.inTime() ?? events) {
        const row = this.#rowOf(event);
        if (failedKeys.has(row.key) || this.#records.has(this.#recordsOf(target, row, ctx)[0] ?? ''))
          continue;
        // The inbox passes on only the first of two copies in a batch.
        if (inbox !== 'none' && fresh.includes(row)) continue;
        if (!isBroken(row, world) && probe?.fails(row) !== true) {
          fresh.push(row);
          continue;
        }
        world.say(() => `${process.name} FAILS ${target} ${nameOf(row)}`);
        const error = new PermanentError('The simulated handler has failed.');
        if (this.#handlers.areRoutes === true) Object.assign(error, { code: 'EVENT_PAYLOAD' });
        if (shared !== undefined) {
          shared.failed(event, error);
          break;
        }
        if (batch === 'none' || !reportsFailures) throw error;
        (ctx as BatchContext).fail(event, error);
        failedKeys.add(row.key);
      }
      const replay = ctx.pipeline === PIPELINE ? null : ctx.pipeline;
      for (const row of fresh) {
        const own = shared?.contextOf(row) ?? ctx;
        world.say(() => `${process.name} APPLIES ${target} ${nameOf(row)}, replay: ${String(own.replay)}`);
        for (const record of this.#recordsOf(target, row, ctx)) this.#records.add(record);
        this.tables[target].apply(row, { process, replay, incarnation }, inbox === 'none');
        if (target === 'live' && replay !== null) this.#announce(row, own);
        if (target !== 'live' || own.replay) continue;
        this.#sendMail(row, { process, replay, incarnation });
        this.handedOver += Number(replay !== null);
      }
      await process.wait();
    });
  }

  /** A receiver that learns of a rebuild only from a key's second event clears the effect of the first. */
  #announce(row: Row, { replay, replayRun }: HandlerContext): void {
    if (replayRun?.isRebuild !== true) return;
    const name = JSON.stringify([replayRun.id, row.key]);
    const announces = replay || replayRun.isOvertaken === true;
    if (announces && this.#announced.get(name) === false)
      this.#facts.broken('a receiver learns of a rebuild after its first event', nameOf(row));
    if (!this.#announced.has(name)) this.#announced.set(name, announces);
  }

  /** An effect under `if (!ctx.replay)`. `Table` judges the repeats of the live pipeline, and this those of a rebuild. */
  #sendMail(row: Row, by: Caller): void {
    const before = this.deliveredLive.get(row);
    this.deliveredLive.set(row, by);
    if (before === undefined || by.replay === null) return;
    // As in `Table`: a repair has delivered the corrected row, and its dead letter without a key still waits.
    const isParkedToo =
      row.fate === 'keyless' && this.#facts.isParkedUnsaved(row) && this.#world.letterOf(row) === 'waiting';
    // A rebuild's process is dead after any command, so its own repeats cannot be told from those after a kill.
    if (
      before.replay === null &&
      !exempt('repeatedSuffix', this.#facts.hasCrashed(before)) &&
      !exempt('repeatedDeadLetter', isParkedToo)
    )
      this.#facts.broken('a rebuild gives a handled event as new', `${nameOf(row)} in ${by.process.name}`);
  }

  /** As the inbox of `@strandline/handlers`: the record that keeps the event out, and the live pipeline's that a rebuild adds. */
  #recordsOf(target: Target, { n }: Row, { pipeline, replayRun = null }: HandlerContext): string[] {
    if (this.#handlers.inbox === 'none') return [];
    const name = this.#handlers.inbox === 'named' ? target : null;
    const run = name === null || replayRun?.isRebuild === true ? replayRun : null;
    const rebuilds = run === null ? null : (name ?? run.rebuilds);
    const own = JSON.stringify([
      (run?.isRebuild === true ? rebuilds : null) ?? name ?? pipeline,
      run?.id ?? null,
      n,
    ]);
    return rebuilds === null ? [own] : [own, JSON.stringify([rebuilds, null, n])];
  }

  #rowOf(event: OutboxEvent): Row {
    const row = this.#world.rows[rowNumberOf(event)];
    if (row === undefined) throw new RangeError(`no row has the type ${String(event.type)}`);
    if (event.payloadText === null || event.key !== row.key)
      this.#world.oracle.broken('a handler is given an undeliverable event', nameOf(row));
    return row;
  }
}

function withSlowCommit(store: OffsetStore, delay: () => Promise<void>): OffsetStore {
  const commit: OffsetStore['commit'] = (...args) => delay().then(() => store.commit(...args));
  return new Proxy(store, {
    get: (_, name) => {
      const member: unknown = name === 'commit' ? commit : Reflect.get(store, name);
      return typeof member === 'function' ? (member.bind(store) as unknown) : member;
    },
  });
}

function isBroken({ fate, n }: Row, { healedBelow }: World): boolean {
  return fate === 'poison' || (fate === 'flaky' && n >= healedBelow);
}
