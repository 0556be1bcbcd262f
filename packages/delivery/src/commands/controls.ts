import { advise, StrandlineError, type Controls, type HeldKey, type Order } from '@strandline/core';
import type { Intervention, InterventionOptions, SkipPlan } from '../session/interventions.js';
import { editControls, type Edit } from '../state/change-controls.js';
import { withHalfRebuilt } from '../state/half-rebuilt.js';
import {
  entryKey,
  halfRebuiltBy,
  NAMED_HANDLERS,
  replayHolds,
  takenFromProcess,
  type ReplayHold,
} from '../state/replay-holds.js';
import { PipelineError, problemOf } from '../support/errors.js';
import { isSameKey } from '../support/short-key.js';
import { requireSession, type OperationsContext } from './context.js';
import type { DeadLetterOperations } from './dead-letters.js';
import { checkKey, commandOf, withHeld, withoutHeld, type CommandOptions } from './control-limits.js';
import { planChanged, refusal } from './plans/plan.js';
import { processOf, replayEnded } from './running-replay.js';

/** The result of an operator command. */
export interface CommandResult {
  /** False if it was already in that state. The earlier command's name and note are then kept. */
  readonly changed: boolean;
  /**
   * True if this process owns the pipeline and has applied the command. Another owner applies it within about
   * a second.
   */
  readonly here: boolean;
}

interface Expected {
  /** The `at` of the pause or hold that is meant. If there is another one by now, the call throws `PLAN_CHANGED`. */
  readonly since?: string | undefined;
}

interface SkipOptions extends InterventionOptions {
  /** From `planSkip`. If its event is no longer the key's first live one, the call throws `PLAN_CHANGED`. */
  readonly plan?: SkipPlan;
}

/**
 * Operator commands. Holds and the pause are kept in the SQL store, and fail while it is down. They
 * work from any process that has the pipeline's definition, survive restarts, and are loaded by a new owner
 * before it calls a handler. `retry`, `park` and `skip` act on pending events, and work only in the owner. A
 * running handler is never interrupted.
 *
 * Throws the stores' errors, `PIPELINE_IDENTITY`, `PIPELINE_CONTROL` for an exceeded limit, and
 * `PIPELINE_CONTROLS_MOVED`.
 */
export interface ControlClient {
  /** Returns the stored pause and holds. */
  controls(): Promise<Controls>;
  /** Stops starting handlers, for live events and dead letters. The log is read until the window is full. */
  pause(options?: CommandOptions): Promise<CommandResult & { readonly paused: Order }>;
  /** Ends the pause. `was` is the pause that ended, or null. */
  resume(options?: Expected): Promise<CommandResult & { readonly was: Order | null }>;
  /**
   * Makes the key's events and dead letters wait, in order, until it is released; other keys continue. The
   * key need not have events yet. Its pending events occupy the window and hold back the offset; park the key
   * to free them.
   */
  hold(key: string, options?: CommandOptions): Promise<CommandResult & { readonly held: HeldKey }>;
  /**
   * Resumes a held key. With `replay:<name>` it abandons that replay: its keys resume, its progress is removed, and it no
   * longer keeps rows from being pruned. The keys of a rebuild are then reported as half rebuilt, until they are rebuilt.
   * A replay that is running is stopped first, and `REPLAY_BUSY` is thrown if that takes too long.
   * `was` is the hold that ended, or null.
   */
  release(key: string, options?: Expected): Promise<CommandResult & { readonly was: HeldKey | null }>;
  /**
   * Retries the first event of a key immediately. A halted key gets all its attempts again. Throws
   * `PIPELINE_KEY_UNKNOWN`, `PIPELINE_KEY_STATE` if there is nothing to retry, and `PIPELINE_NOT_OWNER`.
   */
  retry(key: string, options?: Pick<InterventionOptions, 'position'>): Promise<Intervention>;
  /**
   * Moves the key's pending and future events to the dead-letter table, in order, until an operator releases
   * it. It first waits for a running handler. Throws the errors of `retry`, and `PIPELINE_KEY_BUSY`,
   * `PIPELINE_NO_LETTERS` and `PIPELINE_LETTERS_FULL`.
   */
  park(key: string, options?: InterventionOptions): Promise<Intervention>;
  /**
   * Moves only the key's first event to the dead-letter table, and the key continues. Throws the errors of
   * `park`.
   */
  skip(key: string, options?: SkipOptions): Promise<Intervention>;
  /** Names the event that `skip` would give up, and changes nothing. */
  planSkip(key: string, options?: Pick<InterventionOptions, 'position'>): Promise<SkipPlan>;
}

/** As `Recovery.release`. */
type ReleaseReplay = (replay: string, isAbandoned: (wasPinned: boolean) => boolean) => Promise<boolean>;

export class ControlOperations implements ControlClient {
  readonly #context: OperationsContext;
  readonly #deadLetters: Pick<DeadLetterOperations, 'aroundRelease'> | null | undefined;
  readonly #releaseReplay: ReleaseReplay;

  constructor(
    context: OperationsContext,
    releaseReplay: ReleaseReplay,
    deadLetters?: Pick<DeadLetterOperations, 'aroundRelease'> | null,
  ) {
    this.#deadLetters = deadLetters;
    this.#context = context;
    this.#releaseReplay = releaseReplay;
  }

  async controls(): Promise<Controls> {
    const { name, offsets } = this.#context;
    return offsets.controls.load(name);
  }

  async pause(options: CommandOptions = {}): Promise<CommandResult & { readonly paused: Order }> {
    const command = commandOf(options);
    let paused = command;
    const { changed, here } = await this.#stop('pause', (read) => {
      paused = read.paused ?? command;
      return read.paused === null ? { paused: command, held: read.held } : null;
    });
    return { paused, changed, here };
  }

  async #stop(what: 'pause' | 'hold', edit: Edit): Promise<CommandResult> {
    try {
      await this.#context.identity.check('stop');
      return await this.#change(edit);
    } catch (error) {
      // The SQL store is usually in the source's database, whose outage may show first.
      if (
        !(error instanceof StrandlineError) ||
        !/^LETTERS_|^(PG|MYSQL)_UNREACHABLE$/.test(String(error.code))
      )
        throw error;
      throw new StrandlineError(
        error.code,
        `Cannot save the ${what}, so the pipeline ${this.#context.name} may keep delivering. ${problemOf(error)}`,
        advise`To stop delivery now, stop all of the pipeline's processes, standbys too. ${error}`,
        { transient: error.transient, cause: error },
      );
    }
  }

  async resume({ since }: Expected = {}): Promise<CommandResult & { readonly was: Order | null }> {
    await this.#context.identity.check();
    let was: Order | null = null;
    const { changed, here } = await this.#change(({ paused, held }) => {
      checkSame(paused, since, 'pause');
      was = paused;
      return paused === null ? null : { paused: null, held };
    });
    return { was, changed, here };
  }

  async hold(key: string, options: CommandOptions = {}): Promise<CommandResult & { readonly held: HeldKey }> {
    checkKey(key);
    const command = { key, ...commandOf(options) };
    let held: HeldKey = command;
    const { changed, here } = await this.#stop('hold', (read) => {
      const known = read.held.find((one) => isSameKey(one.key, key));
      held = known ?? command;
      return known === undefined ? withHeld(read, command) : null;
    });
    return { held, changed, here };
  }

  async release(
    key: string,
    { since }: Expected = {},
  ): Promise<CommandResult & { readonly was: HeldKey | null }> {
    await this.#context.identity.check();
    const release = (): ReturnType<ControlClient['release']> => this.#release(key, since);
    return this.#deadLetters?.aroundRelease(key, release) ?? release();
  }

  async #release(key: string, since: string | undefined): ReturnType<ControlClient['release']> {
    await this.#stopReplay(key, since);
    let was: HeldKey | null = null;
    const edit: Edit = (read) => {
      was = read.held.find((one) => isSameKey(one.key, key)) ?? null;
      checkSame(was, since, 'hold');
      if (was !== null) return withoutHeld(read, was.key);
      const ofReplay = holdsNamed(key, read);
      const entries = new Set(ofReplay.map(({ entry }) => entry));
      was = ofReplay[0]?.entry ?? null;
      checkSame(was, since, 'hold');
      return was && { paused: read.paused, held: read.held.filter((entry) => !entries.has(entry)) };
    };
    const result = await this.#change((read) => {
      const next = edit(read);
      return (
        next && { ...next, held: withHalfRebuilt(next.held, halfRebuiltBy(holdsNamed(key, read), true)) }
      );
    });
    const [, replay] = /^replay:([^:]+)/.exec((was as HeldKey | null)?.key ?? key) ?? [];
    if (replay === undefined) return { ...result, was };
    const { name, offsets } = this.#context;
    if (!result.changed) {
      const marks = halfRebuiltBy(holdsNamed(key, await offsets.controls.load(name + NAMED_HANDLERS)), false);
      if (marks.length > 0)
        await this.#change(({ paused, held }) => ({ paused, held: withHalfRebuilt(held, marks) }));
      await editControls(offsets.controls, name + NAMED_HANDLERS, [], edit);
    }
    const wasHeld = (was as HeldKey | null) !== null;
    const isWhole = key === entryKey(replay, undefined);
    // Any keys that it still holds keep a pin of their own.
    const wasPinned = await this.#releaseReplay(replay, (hadPin) => isWhole && (wasHeld || hadPin));
    return { ...result, was, changed: wasPinned || wasHeld };
  }

  /** Takes the named holds from a run that is still going, which makes it stop. They go on holding their keys. */
  async #stopReplay(key: string, since: string | undefined): Promise<void> {
    const [hold] = key.startsWith('replay:') ? holdsNamed(key, await this.controls()) : [];
    if (hold === undefined || (await processOf(this.#context, hold.replay)) === undefined) return;
    await this.#change((read) => {
      const entries = holdsNamed(key, read).map(({ entry }) => entry);
      checkSame(entries[0] ?? null, since, 'hold');
      const taken = new Set(entries);
      const held = read.held.map((entry) => (taken.has(entry) ? takenFromProcess(entry) : entry));
      return { paused: read.paused, held };
    });
    await replayEnded(this.#context, hold.replay);
  }

  async retry(key: string, options: Pick<InterventionOptions, 'position'> = {}): Promise<Intervention> {
    return (await requireSession(this.#context, key)).interventions.retry(key, options);
  }

  async park(key: string, options: InterventionOptions = {}): Promise<Intervention> {
    return (await requireSession(this.#context, key)).interventions.giveUp(key, 'park', options);
  }

  async skip(key: string, { plan, ...options }: SkipOptions = {}): Promise<Intervention> {
    const { interventions } = await requireSession(this.#context, key);
    if (plan === undefined) return interventions.giveUp(key, 'skip', options);
    const { position } = plan;
    if (
      typeof position !== 'string' ||
      !isSameKey(plan.key, key) ||
      (options.position ?? position) !== position
    )
      throw refusal('The plan is for another key or event.', 'Pass the plan as it was returned.');
    return interventions.giveUp(key, 'skip', { ...options, position }).catch((error: unknown) => {
      const hasMoved = error instanceof PipelineError && /^PIPELINE_KEY_(UNKNOWN|STATE)$/.test(error.code);
      throw hasMoved ? planChanged('skip') : error;
    });
  }

  async planSkip(key: string, { position }: Pick<InterventionOptions, 'position'> = {}): Promise<SkipPlan> {
    return (await requireSession(this.#context, key)).interventions.planSkip(key, position);
  }

  async #change(edit: Edit): Promise<CommandResult> {
    const { name, offsets, runner } = this.#context;
    const sessions = runner.sessions();
    const outcome = { changed: false };
    await editControls(offsets.controls, name, sessions, (read) => {
      const by = edit(read);
      outcome.changed = by !== null;
      return by;
    });
    // A session that has begun meanwhile may have read the controls before this change.
    const current = runner.sessions();
    return { ...outcome, here: current.length > 0 && current.every((one) => sessions.includes(one)) };
  }
}

/** The holds of replays that releasing this name ends: one entry, or all those of one replay. */
function holdsNamed(name: string, controls: Controls): ReplayHold[] {
  return replayHolds(controls).filter(
    ({ entry, replay }) => isSameKey(entry.key, name) || entryKey(replay, undefined) === name,
  );
}

function checkSame(found: Order | null, since: string | undefined, what: 'pause' | 'hold'): void {
  if (found === null || (since ?? found.at) === found.at) return;
  throw new PipelineError(
    'PLAN_CHANGED',
    `That ${what} has ended already, and the present one is from ${found.at}. Nothing was changed.`,
    `Read who made the present ${what}, and why, before you end it.`,
  );
}
