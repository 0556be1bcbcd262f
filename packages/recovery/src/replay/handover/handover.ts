import {
  eventsIn,
  isUndeliverable,
  recordedTimeOf,
  warning,
  type IdListStore,
  type LogReader,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import {
  CallContext,
  callInParts,
  errorFields,
  handleOnly,
  NOT_CALLED,
  UNKNOWN_KEY,
  type AnyHandler,
  type PipelineConfig,
} from '@strandline/delivery';
import { listsOf } from '../../history/notes.js';
import { LEFT, rebuiltDigestOf, RebuiltEvents } from '../../history/rebuilt-events.js';
import { LiveBacklog } from './live-backlog.js';
import type { LiveHold } from '../holds/live-hold.js';
import { readOptionsOf, type EventSelection } from '../reading/log-slice.js';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import type { RefusedEvents } from './refused-events.js';
import { Repeats } from './repeats.js';
import { afterFailures } from './skipped-live.js';
import { Erasures } from '../../history/erasures.js';

interface HandoverOptions extends OpenReplayRequest {
  readonly reader: Pick<LogReader, 'compare' | 'identity' | 'start'>;
  readonly until: Position;
  /** Undefined for all keys. */
  readonly keys: readonly string[] | undefined;
  readonly hold: LiveHold | null;
  /** Receives each event whose failure would stop the rebuild. */
  readonly refused?: RefusedEvents | null;
}

/**
 * Where the live pipeline stands with an event that a rebuild delivers through the live handler.
 *
 * | standing     | the live pipeline                                      | `ctx.replay` | marked once delivered |
 * | ------------ | ------------------------------------------------------ | ------------ | --------------------- |
 * | `done`       | has handled it, or has a mark from an earlier rebuild  | true         | no                    |
 * | `repeatable` | has handled it after its checkpoint, and may repeat it | true         | yes                   |
 * | `owed`       | has yet to deliver it: it is parked or pending         | false        | yes                   |
 */
type Standing = 'done' | 'repeatable' | 'owed';

/**
 * Decides whether a rebuild or the live pipeline delivers each parked or pending event. A pending event is one that has
 * committed, and that the live pipeline has not settled.
 *
 * Both read these events, so without an agreement each would be applied twice. The rebuild delivers them, and stores a
 * mark for each, which makes the live pipeline settle the event without a handler call. If one of them fails, the
 * rebuild _leaves_ the key: the failed event and the key's later events go to the live pipeline, which can park them.
 *
 * Invariant: without a crash, each event takes effect once after its key was cleared, and has `ctx.replay` false once.
 * So an event's standing is read only after the owner has saved its progress, and a key's marks are stored before the
 * key is released.
 *
 * For example, the live handler has had event 1 of a key, 2 is parked, and 3 waits behind it. The rebuild delivers 1 as
 * a replay, and 2 as new, and marks 2. Event 3 fails, so the key is left there. After a retry, the live pipeline
 * settles 2 by its mark, and delivers 3.
 */
export class Handover {
  /** Keys that have ended at an event that the live pipeline has not handled either. */
  readonly leftKeys = new Set<string>();
  readonly #options: HandoverOptions;
  readonly #backlog: LiveBacklog;
  readonly #rebuilt: RebuiltEvents;
  #repeats: Repeats | null = null;
  readonly #marks = new Map<string, Set<string>>();
  /** Failed events that the live pipeline is certain to deliver. */
  readonly #leavable = new WeakMap<OutboxEvent, 'parked' | 'pending'>();
  /** Keys whose live handler was still running when the backlog was read. */
  #busy = new Set<string>();
  /** The latest commit time of a marked event. */
  #committedBy = '';
  #run: string | undefined;

  /** Null unless the request is a rebuild of a pipeline with a history and a table. Call it once the hold is confirmed. */
  static async open(options: HandoverOptions): Promise<Handover | null> {
    const { config, request } = options;
    const lists =
      request.mode === 'rebuild' && config.partitioned === undefined ? listsOf(config) : undefined;
    if (lists === undefined || (await config.history?.store.state(config.name)) === null) return null;
    const handover = new Handover(options, lists);
    await handover.#load();
    return handover;
  }

  private constructor(options: HandoverOptions, lists: IdListStore) {
    this.#options = options;
    this.#backlog = new LiveBacklog(options, options.reader, options.hold);
    this.#rebuilt = new RebuiltEvents(lists, options.config.name, (a, b) => options.reader.compare(a, b));
  }

  async #load(): Promise<void> {
    const { config, request, keys, hold, signal } = this.#options;
    await this.#rebuilt.load();
    this.#repeats = await Repeats.read(config, keys);
    if (this.#repeats.arePossible) await this.#forbidResuming();
    if (request.isLive) await hold?.liveProgressSaved();
    signal.throwIfAborted();
    this.#busy = new Set(keys?.filter((key) => hold?.isRunning(key)));
    await this.#backlog.open(keys);
  }

  /** Leaves out the events that were discarded, and the copies of events that this rebuild has already read (`Repeats`). */
  readonly narrow = async (events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> => {
    const kept = new Set(await this.#backlog.discarded.without(events, this.#backlog));
    // Mark a discarded event that the live pipeline may still read. A repair could otherwise deliver it after the later
    // events of its key.
    for (const event of kept.size === events.length || this.#options.request.dryRun ? [] : events)
      if (!kept.has(event) && this.#standingOf(event) !== 'done') this.#mark(event);
    const wanted = [...kept].filter((event) => this.#repeats?.isCopy(event) !== true);
    await this.#options.refused?.check(wanted.filter((event) => this.#standingOf(event) !== 'owed'));
    return wanted;
  };

  /**
   * Wraps the handler. It sets `ctx.replay` by each event's standing, marks the delivered events, and drops those that
   * were left to the live pipeline.
   */
  guard(handle: AnyHandler): AnyHandler {
    return async (input, ctx) => {
      const events = eventsIn(input);
      const mayBeOwed = events.filter(
        (event) => this.#standingOf(event) !== 'done' || this.#backlog.isSkipped(event),
      );
      if (mayBeOwed.length === 0) return handleOnly(handle, events.filter(this.#isWanted), [input, ctx]);
      await this.#forbidResuming();
      if (!(await this.#catchUp(mayBeOwed, ctx.signal))) return NOT_CALLED;
      const owed = new Set(mayBeOwed.filter((event) => this.#standingOf(event) === 'owed'));
      const run = ctx.replayRun;
      return callInParts(handle, [input, ctx], {
        events: events.filter(this.#isWanted),
        kindOf: (event) => {
          if (!owed.has(event)) return this.#backlog.isSkippedBehindPending(event) && 'owed';
          return this.#backlog.isOvertaken(event) ? 'overtaken' : 'owed';
        },
        begin: (kind) => {
          if (!(ctx instanceof CallContext)) return;
          const isOwed = kind !== false;
          ctx.setReplay(!isOwed);
          ctx.setReplayRun(kind === 'overtaken' && run ? { ...run, isOvertaken: true } : undefined);
        },
        succeeded: (event) => {
          const isOwed = owed.has(event);
          if (isOwed || this.#standingOf(event) !== 'done') this.#mark(event);
        },
      });
    };
  }

  /**
   * Wraps the whole call, outside all other wrappers. When an event fails, this finds out whether the live pipeline
   * will deliver it, so that `leave` and `isParked` can answer synchronously.
   *
   * A lenient run leaves no events, because the live pipeline's inbox could not continue its records.
   */
  watch(handle: AnyHandler): AnyHandler {
    if (this.#options.request.former === 'lenient') return handle;
    return afterFailures(handle, async (failed) => {
      try {
        // `leave` ends the key there, which a resumed attempt would not know.
        if (!this.#options.request.isLive && failed.some(isUndeliverable)) await this.#forbidResuming();
        const unknown = failed.filter(
          (event) => this.#standingOf(event) === 'owed' && !this.#leavable.has(event),
        );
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

  /** Whether a failed event is parked in the live pipeline. It has failed there before, so the rebuild does not retry it. */
  isParked(event: OutboxEvent): boolean {
    return this.#leavable.get(event) === 'parked';
  }

  /**
   * Whether the rebuild must leave the key at a failed event, although the live pipeline has skipped that event.
   *
   * This applies to an undeliverable row that the log or a repair has yet to bring. If the row is corrected first, no
   * mark would match it, and the live pipeline would deliver it after the key's later events. Those must therefore stay
   * behind it.
   */
  mustLeave(event: OutboxEvent): boolean {
    return isUndeliverable(event) && event.key !== UNKNOWN_KEY && this.#leavable.get(event) === 'pending';
  }

  /**
   * Marks a skipped event that has failed again. The live pipeline may still read it from the log, and would otherwise
   * deliver it after the later events of its key.
   */
  passOver(event: OutboxEvent): void {
    if (!isUndeliverable(event) && this.#standingOf(event) !== 'done') this.#mark(event);
  }

  /**
   * Takes an event that is out of retries. Returns true if the rebuild of its key ends at this event, and false if the
   * failure must be treated as an error.
   */
  leave(event: OutboxEvent, run: string | undefined): boolean {
    const { request, log } = this.#options;
    // With a handler other than the live one, nothing delivers the rest of the key later. An undeliverable event still
    // ends only its own key, because stopping would leave all keys half rebuilt.
    if (!(request.isLive ? this.#leavable.has(event) : isUndeliverable(event))) return false;
    const isOvertaken = this.#backlog.isOvertaken(event);
    if (!this.leftKeys.has(event.key))
      log.warn(
        {
          key: event.key,
          id: event.id,
          ...(isOvertaken &&
            warning(
              'REPLAY_FAILED',
              'Once its retry has succeeded, rebuild the key again to restore commit order.',
            )),
        },
        isOvertaken
          ? 'This parked event has failed again. If later events of its key were handled, they are rebuilt without it, and its retry follows them.'
          : 'This key is rebuilt up to an event that the live pipeline has not handled either.',
      );
    this.leftKeys.add(event.key);
    this.#run = run;
    if (request.isLive) this.#addMark(event.key, LEFT);
    return true;
  }

  /**
   * Tells the live pipeline which of its events are delivered. Call it before the finished keys are released, and
   * after an interruption, so that the next attempt repeats those events as a replay.
   */
  async save(isFinished: (key: string) => boolean = () => true): Promise<void> {
    const marks = new Map([...this.#marks].filter(([key]) => isFinished(key)));
    const { until } = this.#options;
    await this.#rebuilt.add(marks, { until, committedBy: this.#committedBy, run: this.#run });
    for (const key of marks.keys()) this.#marks.delete(key);
  }

  #mark(event: OutboxEvent): void {
    const { key, transaction } = event;
    this.#addMark(key, rebuiltDigestOf(event));
    const time = recordedTimeOf(transaction);
    if (time > this.#committedBy) this.#committedBy = time;
  }

  #addMark(key: string, mark: string): void {
    this.#marks.set(key, (this.#marks.get(key) ?? new Set<string>()).add(mark));
  }

  #standingOf(event: OutboxEvent): Standing {
    if (!this.#options.request.isLive) return 'done';
    const isOwed = this.#backlog.has(event);
    if (!(isOwed || this.#backlog.mayRepeat(event)) || this.#rebuilt.has(event)) return 'done';
    return isOwed ? 'owed' : 'repeatable';
  }

  /**
   * Whether the rebuild still delivers the event. After it has left a key, it delivers only the events that the live
   * pipeline has handled. There can be such events: if 2 was skipped and awaits a retry, 3 may have been handled
   * already.
   */
  readonly #isWanted = (event: OutboxEvent): boolean =>
    !this.leftKeys.has(event.key) || (this.#options.request.isLive && this.#standingOf(event) !== 'owed');

  /** The marks, the left keys and the repeats are only in memory, so an interrupted unit cannot resume from here on. */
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

/** What a unit reads: no erased event. A rebuild leaves out discarded ones too, and must not stop at an undeliverable one after its hook. */
export function selectionOf(
  config: PipelineConfig,
  handover: Handover | null,
  { identity }: Pick<LogReader, 'identity'>,
): EventSelection {
  const { without } = new Erasures(config, identity);
  const ofRebuild: EventSelection | null = handover && {
    undeliverable: 'include',
    narrow: async (events) => handover.narrow(await without(events)),
  };
  return { ...readOptionsOf(config), pipelineFilter: config.filter, narrow: without, ...ofRebuild };
}
