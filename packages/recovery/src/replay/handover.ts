import { eventsIn, isUndeliverable, type LogReader, type OutboxEvent, type Position } from '@strandline/core';
import {
  CallContext,
  callInParts,
  errorFields,
  handleOnly,
  NOT_CALLED,
  type AnyHandler,
  type PipelineConfig,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { LEFT, marksOf, RebuiltEvents } from '../history/rebuilt-events.js';
import { LiveBacklog } from './live-backlog.js';
import type { LiveHold } from './live-hold.js';
import { readOptionsOf, type EventSelection } from './log-slice.js';
import type { OpenReplayRequest } from './open-replay.js';
import { isRebuild } from './options.js';
import { Repeats } from './repeats.js';
import { afterFailures } from './skipped-live.js';

interface HandoverOptions extends OpenReplayRequest {
  readonly reader: Pick<LogReader, 'compare' | 'identity' | 'start'>;
  readonly until: Position;
  /** Undefined for all keys. */
  readonly keys: readonly string[] | undefined;
  readonly hold: LiveHold | null;
}

/**
 * Divides the parked and pending events of a unit between its rebuild and the live pipeline, so that each takes effect once.
 * The rebuild delivers them, and tells the live pipeline so. If one fails, it leaves that one and the key's later ones to the
 * live pipeline, which can park them.
 */
export class Handover {
  /** Keys that have ended at an event that the live pipeline has not handled either. */
  readonly leftKeys = new Set<string>();
  readonly #options: HandoverOptions;
  readonly #backlog: LiveBacklog;
  readonly #rebuilt: RebuiltEvents;
  readonly #repeats: Repeats | null;
  readonly #marks = new Map<string, Set<string>>();
  /** Failed events that the live pipeline is certain to deliver. */
  readonly #leavable = new WeakMap<OutboxEvent, 'parked' | 'pending'>();
  /** Keys whose live handler was still running when the backlog was read. */
  readonly #busy: Set<string>;
  /** The latest commit time of a marked event. */
  #committedBy = '';
  #run: string | undefined;

  /** Null unless the request is a rebuild of a pipeline with a history and a table. Call it once the hold is confirmed. */
  static async open(options: HandoverOptions): Promise<Handover | null> {
    const { config, request, reader, keys } = options;
    const lists = isRebuild(request) && config.partitioned === undefined ? listsOf(config) : undefined;
    if (lists === undefined || (await config.history?.store.state(config.name)) === null) return null;
    const rebuilt = new RebuiltEvents(lists, config.name, (a, b) => reader.compare(a, b));
    await rebuilt.load();
    const repeats = request.isStrict ? await Repeats.read(config, keys) : null;
    // What it has seen is only in memory.
    if (repeats?.arePossible === true && request.keys === undefined) await options.hold?.spoil();
    if (request.isLive) await options.hold?.liveProgressSaved();
    options.signal.throwIfAborted();
    return new Handover(options, await LiveBacklog.read(options, reader, keys), rebuilt, repeats);
  }

  private constructor(
    options: HandoverOptions,
    backlog: LiveBacklog,
    rebuilt: RebuiltEvents,
    repeats: Repeats | null,
  ) {
    this.#repeats = repeats;
    this.#options = options;
    this.#backlog = backlog;
    this.#rebuilt = rebuilt;
    this.#busy = new Set(options.keys?.filter((key) => options.hold?.isRunning(key)));
  }

  /** Leaves out the events that were discarded, and those that the rebuild has had. */
  readonly narrow = async (events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> => {
    const kept = new Set(await this.#backlog.withoutDiscarded(events));
    // A repair can repeat a discarded event, which would then follow the later events of its key.
    for (const event of kept.size === events.length || this.#options.request.dryRun ? [] : events)
      if (!kept.has(event) && (this.#isOwed(event) || this.#mayRepeat(event))) this.#mark(event);
    return [...kept].filter((event) => this.#repeats?.isCopy(event) !== true);
  };

  /** Wraps the handler itself. */
  guard(handle: AnyHandler): AnyHandler {
    return async (input, ctx) => {
      const events = eventsIn(input);
      const mayBeOwed = events.filter((event) => this.#isOwed(event) || this.#mayRepeat(event));
      if (mayBeOwed.length === 0) return handleOnly(handle, events.filter(this.#isWanted), [input, ctx]);
      await this.#forbidResuming();
      if (!(await this.#catchUp(mayBeOwed, ctx.signal))) return NOT_CALLED;
      const owed = new Set(mayBeOwed.filter((event) => this.#isOwed(event)));
      return callInParts(handle, [input, ctx], {
        events: events.filter(this.#isWanted),
        kindOf: (event) => owed.has(event),
        begin: (isOwed) => {
          if (ctx instanceof CallContext) ctx.setReplay(!isOwed);
        },
        succeeded: (event, isOwed) => {
          if (isOwed || this.#mayRepeat(event)) this.#mark(event);
        },
      });
    };
  }

  /**
   * Wraps the whole call, so that `leave` and `isParked` can answer for an event that fails in it. Only a strict replay leaves
   * events, because only its records can be continued by the live pipeline's inbox.
   */
  watch(handle: AnyHandler): AnyHandler {
    if (!this.#options.request.isStrict) return handle;
    return afterFailures(handle, async (failed) => {
      try {
        // `leave` ends the key there, which a resumed attempt would not know.
        if (!this.#options.request.isLive && failed.some(isUndeliverable)) await this.#forbidResuming();
        const unknown = failed.filter((event) => this.#isOwed(event) && !this.#leavable.has(event));
        if (unknown.length === 0) return;
        await this.#forbidResuming();
        if (!(await this.#catchUp(unknown))) return;
        // An operator may have skipped or discarded them since.
        await this.#backlog.refresh([...new Set(unknown.map(({ key }) => key))]);
        for (const event of unknown) {
          const state = await this.#backlog.willDeliver(event);
          if (state !== null) this.#leavable.set(event, state);
        }
      } catch (error) {
        this.#options.log.warn(
          { err: errorFields(error) },
          'Cannot find out whether a failed event is still pending.',
        );
      }
    });
  }

  /** Such an event has failed before, and gets no retries. */
  isParked(event: OutboxEvent): boolean {
    return this.#leavable.get(event) === 'parked';
  }

  /** For an event that is out of retries. Returns whether its key ends here. */
  leave(event: OutboxEvent, run: string | undefined): boolean {
    const { request, log } = this.#options;
    // Nothing delivers it to another handler later, but stopping would leave all keys half rebuilt.
    if (!(request.isLive ? this.#leavable.has(event) : request.isStrict && isUndeliverable(event)))
      return false;
    if (!this.leftKeys.has(event.key))
      log.warn(
        { key: event.key, id: event.id },
        'This key is rebuilt up to an event that the live pipeline has not handled either.',
      );
    this.leftKeys.add(event.key);
    this.#run = run;
    if (request.isLive)
      this.#marks.set(event.key, (this.#marks.get(event.key) ?? new Set<string>()).add(LEFT));
    return true;
  }

  /**
   * Tells the live pipeline which of its events are delivered. Call it before the finished keys are released, and
   * after an interruption, so that the next attempt repeats those events as a replay.
   */
  async save(isFinished: (key: string) => boolean = () => true): Promise<void> {
    const marks = new Map([...this.#marks].filter(([key]) => isFinished(key)));
    await this.#rebuilt.add(marks, {
      until: this.#options.until,
      committedBy: this.#committedBy,
      run: this.#run,
    });
    for (const key of marks.keys()) this.#marks.delete(key);
  }

  #mark(event: OutboxEvent): void {
    const { key, transaction } = event;
    for (const mark of marksOf(event))
      this.#marks.set(key, (this.#marks.get(key) ?? new Set<string>()).add(mark));
    if (transaction.commitTime > this.#committedBy) this.#committedBy = transaction.commitTime;
  }

  /** Whether the live pipeline would call the same handler with the event. */
  #isOwed(event: OutboxEvent): boolean {
    return this.#options.request.isLive && this.#backlog.has(event) && !this.#rebuilt.has(event);
  }

  /** The live pipeline has handled such an event, so it is delivered as a replay, but must not follow the rebuild once more. */
  #mayRepeat(event: OutboxEvent): boolean {
    return this.#options.request.isLive && this.#backlog.mayRepeat(event) && !this.#rebuilt.has(event);
  }

  /** A skipped dead letter that is retried waits behind events that were handled, and those still belong to the rebuild. */
  readonly #isWanted = (event: OutboxEvent): boolean =>
    !this.leftKeys.has(event.key) || (this.#options.request.isLive && !this.#isOwed(event));

  /** The marks and the left keys are only in memory, so an interrupted unit cannot resume from here on. */
  async #forbidResuming(): Promise<void> {
    if (this.#options.request.keys === undefined) await this.#options.hold?.spoil();
  }

  /** Reads the backlog again for keys whose live handler has ended since. Resolves with false if the replay stops first. */
  async #catchUp(events: readonly OutboxEvent[], signal?: AbortSignal): Promise<boolean> {
    const { hold } = this.#options;
    const keys = new Set(events.map(({ key }) => key));
    const ended = [...keys].filter((key) => this.#busy.has(key) && hold?.isRunning(key) === false);
    if (ended.length === 0) return true;
    if ((await hold?.liveProgressSaved(signal)) === false) return false;
    await this.#backlog.refresh(ended);
    for (const key of ended) this.#busy.delete(key);
    return true;
  }
}

/** What a unit reads. A rebuild leaves out discarded events, and must not stop at an undeliverable one after its hook. */
export function selectionOf(config: PipelineConfig, handover: Handover | null): EventSelection {
  const ofRebuild = handover && {
    undeliverable: 'include' as const,
    narrow: handover.narrow,
  };
  return { ...readOptionsOf(config), pipelineFilter: config.filter, ...ofRebuild };
}
