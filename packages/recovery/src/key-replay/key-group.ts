import { releaseOf, splitAdvice } from '../replay/report/advice.js';
import { advise, joined, type Offset, type OffsetSeed, type Position } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { errorFields, isRetryable, PipelineError, type AnyHandler } from '@strandline/delivery';
import { DryRunWork } from '../replay/work/dry-run-work.js';
import { HandlerWarnings } from '../replay/work/handler-warnings.js';
import { HandlerWork } from '../replay/work/handler-work.js';
import { Handover, selectionOf } from '../replay/handover/handover.js';
import { markHalfRebuilt } from '../replay/holds/half-rebuilt.js';
import type { LiveHold } from '../replay/holds/live-hold.js';
import type { InboxReplay } from '../replay/inbox/inbox-replay.js';
import type { EventSelection } from '../replay/reading/log-slice.js';
import { sieved, type OpenReplayRequest } from '../replay/reading/open-replay.js';
import { announceHolds, keysHeldIn } from '../replay/holds/operator-holds.js';
import { obeysHolds } from '../replay/request/options.js';
import { clearsKeys } from '../replay/request/plan-terms.js';
import type { ReplayRange } from '../replay/request/range.js';
import { RefusedEvents } from '../replay/handover/refused-events.js';
import { ReplayStream } from '../replay/reading/replay-stream.js';
import type { ReplayWork } from '../replay/report/replay.js';
import { callStartHook } from '../replay/work/start-hook.js';
import { Tally } from '../replay/report/tally.js';
import type { Unit } from '../replay/unit-loop.js';
import type { GroupRange, KeyRanges } from './key-ranges.js';
import { KeyStarts } from './key-starts.js';
import type { KeyPlan } from './plan.js';

/** Milliseconds between releases of the keys that are finished. */
const RELEASE_INTERVAL = 250;

const NO_EVENTS = 'The history has no event of this key.';
const HAS_SPACES = `${NO_EVENTS} The spaces around it belong to the key; psql prints none with -At.`;
const HELD = 'An operator holds this key. Release it, or name it with --key.';
const HALF_REBUILT = 'An earlier attempt may have rebuilt a part of the key.';

export interface KeyGroupOptions extends OpenReplayRequest {
  readonly keys: readonly string[];
  /** The keys that an earlier attempt has left held, and perhaps half rebuilt. */
  readonly inherited: ReadonlySet<string>;
  readonly plan: KeyPlan;
  readonly ranges: KeyRanges;
  readonly hold: LiveHold | null;
  readonly tally: Tally;
  readonly inbox: InboxReplay | null;
  /** Gives the replay's offset a new range. */
  readonly claim: (start: OffsetSeed, until: Position) => Promise<{ offset: Offset; range: ReplayRange }>;
  /** Saves the plan's progress. */
  readonly save: () => Promise<void>;
}

/**
 * Replays one group of keys in one session, and releases each key as soon as it is finished.
 *
 * A key whose events are not all available is reported and left alone, unless the request allows incomplete keys. A
 * rebuild makes an exception for an inherited key, which an earlier attempt has left held. Suppose that the
 * attempt cleared the key a and crashed, and a row of a was deleted since. Releasing a would let live events run on a
 * half-built projection. So a stays held, and the replay fails once the group's other keys are finished.
 */
export class KeyGroup implements Unit {
  readonly keys: readonly string[];
  readonly starts: KeyStarts;
  readonly hold: LiveHold | null;
  work: ReplayWork | null = null;
  handover: Handover | null = null;
  readonly #options: KeyGroupOptions;
  readonly #wanted: Set<string>;
  /** Keys that may be half rebuilt, and cannot be finished. A rebuild keeps them held, and fails after the others. */
  readonly #stuck = new Map<string, Error>();
  /** Keys that have an event in the range. */
  readonly #seen = new Set<string>();
  /** Ends the session. The request's signal would also close its reader. */
  readonly #stopping = new AbortController();
  #until = '';
  #interruption: unknown = null;

  constructor(options: KeyGroupOptions) {
    const { config, request, plan, ranges, signal, log } = options;
    this.#options = options;
    this.keys = options.keys;
    this.hold = options.hold;
    this.#wanted = new Set(options.keys);
    this.starts = new KeyStarts((key) => {
      const complete = ranges.omissions.length === 0 && !plan.incomplete.has(key);
      const call = { from: plan.settings.start.after, to: this.#until, key, complete, signal, log };
      return callStartHook(config, request, call);
    });
  }

  async prepare(previous: LiveHold | null): Promise<void> {
    await (this.hold?.place(previous) ?? previous?.release());
    await this.hold?.own();
  }

  /** Marks the finished keys in the plan. The caller saves that, and releases the keys that are still held. */
  async run(lost: AbortSignal): Promise<void> {
    const { request, ranges, keys, hold } = this.#options;
    if (keys.length === 0) return;
    lost.addEventListener('abort', () => {
      this.#interrupt(lost.reason);
    });
    const opened = await ranges.open(keys);
    const { reader, until } = opened;
    this.#until = until;
    try {
      await this.#leaveOut(opened);
      if (clearsKeys(request) && this.#wanted.size > 0) await hold?.begin();
      this.handover = await Handover.open({ ...this.#options, reader, until });
      if (this.handover !== null) await this.#checkRoutes(until);
      await this.#checkInbox(until);
      const work = await (request.dryRun ? this.#count(opened) : this.#handle(opened));
      if (this.#interruption !== null) throw this.#interruption as unknown;
      if (work.isDone) await this.#finishRest();
    } finally {
      await reader.close();
    }
    const failure = this.starts.failure ?? this.#stuck.values().next().value;
    if (failure !== undefined) throw failure;
  }

  stop(): void {
    this.#stopping.abort();
    this.hold?.stop();
    this.work?.stop();
  }

  /** Reports the keys that cannot get all their events, and leaves them out unless the request allows that. */
  async #leaveOut({ incomplete }: GroupRange): Promise<void> {
    const { config, request, plan, ranges, keys, inherited } = this.#options;
    const held = obeysHolds(request) ? (await keysHeldIn(config)).filter((key) => this.#wanted.has(key)) : [];
    // A key that may be half rebuilt has to be finished, however long it waits.
    const refused = new Set(held.filter((key) => request.mode === 'rebuild' && !inherited.has(key)));
    if (request.mode === 'replay' && !request.dryRun) announceHolds(this.#options, held);
    // An inherited key comes here even if the plan has left it out, and its problem may have been solved since. One
    // without events must not stay held for ever, so `#finishRest` releases it.
    const shown = request.plan?.leftOut.filter(
      ({ key, reason }) => inherited.has(key) && !reason.startsWith(NO_EVENTS),
    );
    const planned = new Map(shown?.map(({ key, reason }) => [key, reason]));
    for (const key of keys) {
      // An earlier attempt reported this key as incomplete and left it alone, but ended before it could release the
      // key.
      if (plan.untouched.has(key)) {
        this.#wanted.delete(key);
        continue;
      }
      const reason = refused.has(key)
        ? HELD
        : (ranges.problemOf(key) ?? incomplete.get(key) ?? planned.get(key));
      if (reason === undefined) continue;
      this.#report(key, reason, !request.allowIncomplete || refused.has(key) || planned.has(key));
    }
  }

  /** Reads the range once before any hook, and leaves out the keys that the handler's route would stop at. */
  async #checkRoutes(until: Position): Promise<void> {
    const refused = RefusedEvents.of(this.#options);
    if (refused === null || this.#wanted.size === 0) return;
    const { config, request, ranges } = this.#options;
    await using reader = (await ranges.open([...this.#wanted])).reader;
    const dry = { ...this.#options, request: { ...request, dryRun: true }, hold: null };
    const handover = await Handover.open({ ...dry, reader, until, refused });
    const selection = {
      ...selectionOf(config, handover, reader),
      hasKey: (key: string): boolean => this.#wanted.has(key),
    };
    const { isDone } = await this.#runWork(
      new DryRunWork(reader, { until, before: null }, selection, new Tally()),
    );
    if (!isDone) return;
    // With `allowIncomplete`, a key that is left out would count as a success, so the whole replay is refused instead.
    if (request.allowIncomplete) refused.refuse();
    for (const [key, reason] of refused.reasons()) this.#report(key, reason, true);
  }

  /** Reads the range once, and leaves out the keys that the handler's inbox must not get. */
  async #checkInbox(until: Position): Promise<void> {
    const { config, ranges, inbox, hold } = this.#options;
    if (inbox === null || this.#wanted.size === 0) return;
    const keys = [...this.#wanted];
    const refused = await inbox.checkKeys(this.#options, keys, hold, async (sieve) => {
      await using reader = (await ranges.open(keys)).reader;
      const hasKey = (key: string): boolean => this.#wanted.has(key);
      const selection = sieved(
        { ...selectionOf(config, null, reader), hasKey },
        { ...this.#options, sieve },
        reader,
      );
      await this.#runWork(new DryRunWork(reader, { until, before: null }, selection, new Tally()));
    });
    for (const [key, reason] of refused) this.#report(key, reason, true);
  }

  #report(key: string, reason: string, isLeftOut: boolean): void {
    const { request, plan, inherited } = this.#options;
    if (isLeftOut) this.#wanted.delete(key);
    if (isLeftOut && inherited.has(key) && request.mode === 'rebuild' && !request.dryRun) {
      const { problem, advice } = splitAdvice(reason, { replay: request.name, key });
      const giveUp = request.isLive
        ? advise`run ${releaseOf(request.name)}.`
        : 'use another name (--as) from now on.';
      this.#stuck.set(
        key,
        new PipelineError(
          'REPLAY_INCOMPLETE',
          `The rebuild ${request.name} cannot finish one of its keys, which stays held. ${problem} ${HALF_REBUILT}`,
          joined([
            advise`Restore what the key lacks, and repeat this command with --restart. To leave the unfinished keys as they are, ${giveUp}`,
            advice,
          ]),
          { key },
        ),
      );
    } else if (isLeftOut) plan.leaveOut(key, reason);
    else plan.report(key, reason);
  }

  #selection(reader: GroupRange['reader']): EventSelection {
    const hasKey = (key: string): boolean => this.#wanted.has(key) && this.#seen.add(key).size > 0;
    const { config, tally, inbox } = this.#options;
    const selection = { ...selectionOf(config, this.handover, reader), hasKey, tally };
    return sieved(selection, { ...this.#options, sieve: inbox?.sieve(tally, this.keys) }, reader);
  }

  async #runWork(work: ReplayWork): Promise<ReplayWork> {
    this.work = work;
    if (this.#stopping.signal.aborted) work.stop();
    await work.run();
    return work;
  }

  #count({ reader, until }: GroupRange): Promise<ReplayWork> {
    const { tally } = this.#options;
    const warnings = new HandlerWarnings(this.#options, reader, tally);
    return this.#runWork(
      new DryRunWork(reader, { until, before: null }, this.#selection(reader), tally, warnings),
    );
  }

  async #handle({ reader, until }: GroupRange): Promise<ReplayWork> {
    const { hold, claim, plan } = this.#options;
    const { starts, handover } = this;
    const claimed = await claim({ watermark: reader.start, identity: reader.identity }, until);
    const stream = new ReplayStream({ ...claimed, reader, filter: this.#selection(reader) });
    const guard = (handle: AnyHandler): AnyHandler =>
      hold?.guard(starts.guard(handle)) ?? starts.guard(handle);
    const failed = (key: string, error: Error): void => {
      starts.fail(key, error);
      if (starts.isTouched(key)) plan.failed.add(key);
    };
    const work = new HandlerWork({ ...this.#options, stream, handover, group: { guard, failed } });
    const ended = new AbortController();
    const releasing = this.#releaseFinished(work, ended.signal);
    try {
      await this.#runWork(work);
    } finally {
      ended.abort();
      await releasing;
    }
    this.#markFinished(work);
    return work;
  }

  /**
   * Periodically saves the progress and releases the finished keys. Never rejects. The last key stays held until the
   * next group has its hold, so that a crash always leaves a hold to find.
   */
  async #releaseFinished(work: HandlerWork, ended: AbortSignal): Promise<void> {
    const { plan, hold, save, keys, log } = this.#options;
    const held = new Set(keys);
    for (;;) {
      await pause(RELEASE_INTERVAL, ended);
      if (ended.aborted) return;
      this.#markFinished(work);
      const finished = [...held].filter((key) => !plan.pending.has(key));
      if (finished.length === 0 || plan.pending.size === 0) continue;
      try {
        await save();
        await hold?.releaseKeys(finished);
        for (const key of finished) held.delete(key);
      } catch (error) {
        if (isRetryable(error))
          log.warn({ err: errorFields(error) }, 'Cannot release the finished keys; retrying.');
        else this.#interrupt(error);
      }
    }
  }

  #markFinished(work: HandlerWork): void {
    const { plan } = this.#options;
    // Without its hold, live events of a key may have come between the replayed ones.
    if (this.#interruption !== null) return;
    for (const key of plan.pending)
      if (this.#wanted.has(key) ? this.starts.isIntact(key) && work.hasFinished(key) : !this.#stuck.has(key))
        this.#finish(key);
  }

  /**
   * Finishes the keys for which no handler was called. If the filter has dropped all events of a key, the start hook
   * still runs, because the key's projection must end up empty. So it does for a key that is known to have lost all its
   * events, if the request allows that, and for one whose events are erased.
   */
  async #finishRest(): Promise<void> {
    const { config, request, plan, hold, ranges, inherited } = this.#options;
    const unseen = [...plan.pending].filter((key) => this.#wanted.has(key) && !this.#seen.has(key));
    for (const key of await ranges.erasedAmong(unseen)) this.#seen.add(key);
    for (const key of plan.pending) {
      if (this.#stuck.has(key)) continue;
      const hasEvents = this.#seen.has(key) || (this.#wanted.has(key) && plan.incomplete.has(key));
      if (hasEvents && !request.dryRun) {
        if (this.#stopping.signal.aborted || !(await (hold?.keyEnded(key) ?? true))) return;
        await this.starts.begin([key]);
        if (!this.starts.isIntact(key)) continue;
      }
      if (!hasEvents && request.from === 'earliest')
        plan.leaveOut(key, key === key.trim() ? NO_EVENTS : HAS_SPACES);
      // An earlier attempt has found events of this key, unless it was mistyped, and may have applied a part of them.
      if (
        !hasEvents &&
        this.#wanted.has(key) &&
        inherited.has(key) &&
        request.mode === 'rebuild' &&
        !request.dryRun
      )
        await markHalfRebuilt(config, request, key);
      this.#finish(key);
    }
  }

  #finish(key: string): void {
    const { plan } = this.#options;
    if (this.starts.isIntact(key)) plan.setUnsettled(key, this.handover?.leftKeys.has(key) === true);
    plan.finish(key);
  }

  #interrupt(error: unknown): void {
    this.#interruption ??= error;
    this.stop();
  }
}
