import type { Offset, Position } from '@strandline/core';
import { v7 as uuidv7 } from 'uuid';
import { pinWhileUnfinished } from '../history/pin.js';
import { rebuildsLive, unmarkRebuilt } from '../replay/holds/half-rebuilt.js';
import { forgetOffset, taken } from '../replay/reading/open-replay.js';
import type { ReplayPlan } from '../replay/request/plan.js';
import { storedMode, withRange } from '../replay/request/range.js';
import type { IncompleteKey, KeyCounts } from '../replay/report/replay.js';
import type { Units, UnitsRequest } from '../replay/unit-loop.js';
import { requireSameStore } from '../replay/work/same-store.js';
import { nextGroupSize } from './group-size.js';
import { KeyGroup, type KeyGroupOptions } from './key-group.js';
import type { NameLock } from './name-lock.js';

interface KeyUnitsOptions extends UnitsRequest, Pick<KeyGroupOptions, 'inherited' | 'plan' | 'ranges'> {
  /**
   * Null if the replay holds no keys. Such a replay needs no lock: no owner finishes it, and a new attempt simply takes
   * it over.
   */
  readonly lock: NameLock | null;
  /** Called when the work has ended. */
  readonly release: () => Promise<void>;
}

/**
 * Divides the keys of a plan into groups, each with its own hold and range. Progress is saved by key: a key that was
 * interrupted stays held, and is replayed again from its start.
 */
export class KeyUnits implements Units {
  readonly start: Position;
  readonly #options: KeyUnitsOptions;
  /** The keys that earlier attempts have not finished. */
  readonly #remaining: ReadonlySet<string>;
  #group: KeyGroup | null = null;
  #size = 0;
  #begunAt: number | null = null;
  #isSaved = false;
  #epoch: number | null = null;

  constructor(options: KeyUnitsOptions) {
    this.#options = options;
    this.#remaining = options.plan.remaining();
    this.start = options.plan.settings.start.after;
  }

  /**
   * Takes the replay over from any other process, which stops at its next commit, and stores the plan if it is new.
   * Make every check that can refuse the replay before this call, because the plan that is replaced is the only list of
   * the other attempt's keys.
   *
   * @param epoch the offset's epoch when the inherited keys were read. If another attempt has claimed the offset since,
   * as the owner does after a crash, that attempt may hold other keys by now. It then keeps the replay, and this method
   * throws `REPLAY_TAKEN`.
   */
  async claim(epoch: number | null): Promise<void> {
    const { config, request, plan, lock } = this.#options;
    this.#epoch = epoch;
    // An attempt that has been overtaken need not wait for the lock.
    await this.#loadOwnOffset();
    await lock?.take();
    const saved = await this.#loadOwnOffset();
    // Another attempt has finished the plan that this one has loaded, and has removed it.
    if (!plan.isDraft && saved === null && (epoch ?? 0) > 0) throw taken(request.name);
    if (plan.isDraft) {
      // Raise the epoch, but keep the offset's old range until the new plan is stored. If the range changed first and
      // the process crashed, the new range would be resumed with the old plan's progress.
      if (saved !== null)
        this.#epoch = (
          await config.offsets.claim(request.name, { identity: saved.identity, watermark: saved.watermark })
        ).epoch;
      await plan.store();
    }
    const { after, identity } = plan.settings.start;
    await this.#claim({ watermark: after, identity }, after);
  }

  async next(stopping: AbortSignal): Promise<KeyGroup | null> {
    const { config, plan, holdOf, signal } = this.#options;
    const [handling, now] = [this.#group?.starts.duration ?? 0, performance.now()];
    this.#size = nextGroupSize(config, { size: this.#size, handling, holding: now - (this.#begunAt ?? now) });
    this.#begunAt = now;
    const isOver = plan.isDone || stopping.aborted;
    // An inherited key is replayed first, and comes up again at its place in the plan. If that is in the very next
    // group, the key is not replayed again: both groups would share one hold on it, which ends with the first group.
    const previous = new Set(this.#group?.keys.filter((key) => !plan.pending.has(key)));
    const taken = isOver ? [] : plan.take(this.#size);
    for (const key of taken) if (previous.has(key)) plan.finish(key);
    const keys = taken.filter((key) => !previous.has(key) && !this.#isLeftOut(key));
    await this.#save();
    if (isOver) return null;
    const hold = keys.length === 0 ? null : (holdOf?.(keys, AbortSignal.any([signal, stopping])) ?? null);
    this.#group = new KeyGroup({ ...this.#options, keys, hold, claim: this.#claim, save: this.#save });
    return this.#group;
  }

  /** Saves the progress, and releases the keys whose projection cannot be half rebuilt. */
  async close(): Promise<void> {
    const { plan, inherited, request, isDeployment, release } = this.#options;
    const group = this.#group;
    await group?.handover?.save().catch(() => undefined);
    if (!plan.isDone || !this.#isSaved) await this.#save().catch(() => undefined);
    const mustStay = (key: string): boolean =>
      (plan.pending.has(key) || !this.#isSaved) &&
      (inherited.has(key) || group?.starts.isTouched(key) === true);
    // At a shutdown the keys stay held, because the next owner finds the replay by its hold.
    const free =
      (isDeployment() && request.isLive) || plan.isDone
        ? []
        : (group?.keys.filter((key) => !mustStay(key)) ?? []);
    if (free.length > 0) await group?.hold?.releaseKeys(free).catch(() => undefined);
    await release();
  }

  async forget(): Promise<void> {
    const { plan } = this.#options;
    if (this.#epoch !== null) await forgetOffset(this.#options, this.#epoch, () => plan.remove());
  }

  async unlock(): Promise<void> {
    await this.#options.lock?.release();
  }

  get isDone(): boolean {
    return this.#options.plan.isDone && this.#isSaved;
  }

  get keys(): readonly string[] {
    return this.#options.plan.keys;
  }

  covered(): Pick<ReplayPlan, 'keys' | 'leftOut' | 'omissions'> {
    const { untouched, incomplete, settings } = this.#options.plan;
    return {
      keys: [...this.#remaining].filter((key) => !untouched.has(key)),
      leftOut: [...untouched].flatMap((key) => incomplete.get(key) ?? []),
      omissions: settings.omissions,
    };
  }

  get leftOut(): number {
    return this.#options.plan.untouched.size;
  }

  get keyCounts(): KeyCounts {
    const { keys, incomplete, finished, pending } = this.#options.plan;
    const reported = incomplete.size - [...pending].filter((key) => incomplete.has(key)).length;
    return { total: keys.length, replayed: Math.max(0, finished - reported), incomplete: reported };
  }

  get incompleteKeys(): readonly IncompleteKey[] {
    return [...this.#options.plan.incomplete.values()];
  }

  get leftKeys(): readonly string[] {
    return [...this.#options.plan.unsettled];
  }

  /**
   * Reports a key that is known to be incomplete. Such a key is never held. An inherited key is held already, so it is
   * left to its group.
   */
  #isLeftOut(key: string): boolean {
    const { plan, ranges, request, inherited } = this.#options;
    if (inherited.has(key)) return false;
    const problem = request.allowIncomplete ? null : ranges.problemOf(key);
    if (problem !== null) plan.leaveOut(key, problem);
    if (!plan.untouched.has(key)) return false;
    plan.finish(key);
    return true;
  }

  /**
   * Saves the plan's progress. Throws if another process has claimed the offset, or if the SQL store has failed over or
   * restarted: the effects of the finished keys may then be lost.
   */
  readonly #save = async (): Promise<void> => {
    const { request, plan } = this.#options;
    this.#isSaved = request.dryRun;
    if (request.dryRun) return;
    await this.#loadOwnOffset();
    await requireSameStore(this.#options, plan.settings.server);
    await this.#group?.handover?.save((key) => !plan.pending.has(key));
    await this.#confirmFinished();
    await this.#options.handledKeys?.save();
    await plan.save();
    this.#isSaved = true;
  };

  /**
   * Removes the marks of the finished keys that are still held. Throws `REPLAY_TAKEN` if an operator has released them since the
   * last check, because live events may then have come between the replayed ones. A key that this replay has released is no longer
   * its concern: another rebuild may have cleared and abandoned it.
   */
  async #confirmFinished(): Promise<void> {
    const { config, request, plan } = this.#options;
    const { keys = [], starts, hold } = this.#group ?? {};
    const finished = new Set(
      keys.filter(
        (key) => starts?.isIntact(key) === true && !plan.pending.has(key) && hold?.has(key) === true,
      ),
    );
    if (finished.size === 0) return;
    await hold?.confirm();
    await unmarkRebuilt(config, request, (key) => key !== null && finished.has(key));
    if (rebuildsLive(request)) await this.#options.ranges.setRebuilt(finished);
  }

  readonly #claim: KeyGroupOptions['claim'] = async ({ watermark, identity }, until) => {
    const { config, request, plan } = this.#options;
    const { asked, server } = plan.settings;
    const range = {
      asked,
      server,
      after: watermark,
      until,
      before: null,
      run: uuidv7(),
      mode: storedMode(request),
    };
    const seed = { identity: withRange(identity, range), watermark };
    const saved = await this.#loadOwnOffset();
    if (
      saved !== null &&
      (await config.offsets.replace(request.name, saved, { ...seed, completed: [] })) === 'changed'
    )
      throw taken(request.name);
    const offset = await config.offsets.claim(request.name, seed);
    this.#epoch = offset.epoch;
    await pinWhileUnfinished(config, request.name);
    return { offset, range };
  };

  async #loadOwnOffset(): Promise<Offset | null> {
    const { config, request } = this.#options;
    const saved = await config.offsets.load(request.name);
    if (this.#epoch !== null && (saved?.epoch ?? 0) > this.#epoch) throw taken(request.name);
    return saved;
  }
}
