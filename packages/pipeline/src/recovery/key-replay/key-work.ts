import { randomUUID } from 'node:crypto';
import type { LogReader, Offset, Position, SourceIdentity } from '@strandline/core';
import { checkpointsOf } from '../../delivery/checkpoint/progress.js';
import { pinWhileUnfinished } from '../../delivery/history/pin.js';
import { PipelineError } from '../../support/errors.js';
import type { LiveHold } from '../replay/live-hold.js';
import { forgetOffset, taken } from '../replay/open-replay.js';
import { withRange, type ReplayRange } from '../replay/range.js';
import type { IncompleteKey, KeyCounts, ReplayWork } from '../replay/replay.js';
import { KeyGroup, type KeyGroupOptions } from './key-group.js';
import { MAX_GROUP } from './plan.js';

/** Milliseconds for which a group should run. Confirming its hold takes about as long. */
const GROUP_DURATION = 2_000;
const FIRST_GROUP = 32;
const GROWTH = 4;

export interface KeyWorkOptions extends Omit<KeyGroupOptions, 'keys' | 'hold' | 'claim' | 'save'> {
  /** Null if the replay holds no keys. */
  readonly holdOf: ((keys: readonly string[], signal: AbortSignal) => LiveHold) | null;
  /** Whether the pipeline's next owner should finish a replay that was stopped. */
  readonly isDeployment: () => boolean;
  /** Called when the work has ended. */
  readonly release: () => Promise<void>;
}

/**
 * Replays the keys of a plan, one group after the other. Each group is an ordinary replay with its own hold and range.
 * The unit of progress is the key: one that was interrupted stays held, and is replayed again from its start.
 */
export class KeyWork implements ReplayWork {
  readonly #options: KeyWorkOptions;
  readonly #stopping = new AbortController();
  /** The counts of the groups that have ended. */
  readonly #counts = { skipped: 0, passedOver: 0, retries: 0 };
  #group: KeyGroup | null = null;
  #hold: LiveHold | null = null;
  #epoch: number | null = null;
  #position: Position;

  constructor(options: KeyWorkOptions) {
    this.#options = options;
    this.#position = options.plan.settings.start.after;
  }

  /** Takes the replay from any other process, which stops at its next commit. */
  async claim(): Promise<void> {
    const { after, identity } = this.#options.plan.settings.start;
    await this.#claim({ reader: { start: after, identity }, until: after });
  }

  async run(): Promise<void> {
    const { config, plan, release } = this.#options;
    const smallest = Math.min(config.concurrency, FIRST_GROUP);
    try {
      for (let size = smallest; !plan.isDone && !this.#isStopped();) {
        const keys = plan.take(size).filter((key) => !this.#isLeftOut(key));
        await this.#save();
        const duration = keys.length === 0 ? 0 : await this.#runGroup(keys);
        const fitting = Math.floor((size * GROUP_DURATION) / Math.max(1, duration));
        size = Math.max(smallest, Math.min(MAX_GROUP, GROWTH * size, fitting));
        // The next keys may all be left out, which would take long.
        if (keys.length === 0) await this.#releaseHold();
      }
      if (!plan.isDone) return;
      await this.#save();
      await this.#releaseHold();
    } catch (error) {
      if (!this.#isStopped() || error instanceof PipelineError) throw error;
    } finally {
      await this.#keepUnfinished();
      await release();
    }
  }

  async forget(): Promise<void> {
    const { plan } = this.#options;
    if (this.#epoch !== null) await forgetOffset(this.#options, this.#epoch, () => plan.remove());
  }

  stop(): void {
    this.#stopping.abort();
    this.#group?.stop();
  }

  get isDone(): boolean {
    return this.#options.plan.isDone && this.#hold === null;
  }

  get position(): Position {
    return this.#group?.work?.position ?? this.#position;
  }

  get skipped(): number {
    return this.#count('skipped');
  }

  get passedOver(): number {
    return this.#count('passedOver');
  }

  get retries(): number {
    return this.#count('retries');
  }

  get heldKeys(): number {
    return this.#group?.work?.heldKeys ?? 0;
  }

  get insideHandler(): boolean {
    return this.#group?.work?.insideHandler ?? false;
  }

  get keyCounts(): KeyCounts {
    const { keys, incomplete, finished, pending } = this.#options.plan;
    const reported = incomplete.size - [...pending].filter((key) => incomplete.has(key)).length;
    return { total: keys.length, replayed: Math.max(0, finished - reported), incomplete: reported };
  }

  get incompleteKeys(): readonly IncompleteKey[] {
    return [...this.#options.plan.incomplete.values()];
  }

  #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  #count(name: 'skipped' | 'passedOver' | 'retries'): number {
    return this.#counts[name] + (this.#group?.work?.[name] ?? 0);
  }

  /** Reports a key that is known to be incomplete. It is not held, unless an earlier attempt has left it so. */
  #isLeftOut(key: string): boolean {
    const { plan, ranges, request, inherited } = this.#options;
    const problem = ranges.problemOf(key);
    if (problem === null || request.allowIncomplete || inherited.has(key)) return false;
    plan.report(key, problem);
    plan.finish(key);
    return true;
  }

  /** Returns the milliseconds for which its handlers ran. */
  async #runGroup(keys: readonly string[]): Promise<number> {
    const { holdOf, signal } = this.#options;
    const previous = this.#hold;
    const hold = holdOf?.(keys, AbortSignal.any([signal, this.#stopping.signal])) ?? null;
    const group = new KeyGroup({ ...this.#options, keys, hold, claim: this.#claim, save: this.#save });
    for (const name of ['skipped', 'passedOver', 'retries'] as const) this.#counts[name] = this.#count(name);
    this.#position = this.position;
    [this.#group, this.#hold] = [group, hold];
    try {
      await hold?.place(async () => previous?.release());
    } catch (error) {
      await previous?.release().catch(() => undefined);
      throw error;
    }
    await hold?.own();
    if (!this.#isStopped()) await group.run();
    return group.starts.duration;
  }

  async #releaseHold(): Promise<void> {
    await this.#hold?.release();
    this.#hold = null;
  }

  /** Leaves those keys held whose projection may be half rebuilt. Never rejects. */
  async #keepUnfinished(): Promise<void> {
    const { plan, inherited, isDeployment, log } = this.#options;
    const [hold, group] = [this.#hold, this.#group];
    if (plan.isDone && hold === null) return;
    const isSaved = await this.#save().then(
      () => true,
      () => false,
    );
    if (hold === null || group === null) return;
    const mustStay = (key: string): boolean =>
      (plan.pending.has(key) || !isSaved) && (inherited.has(key) || group.starts.isTouched(key));
    // The next owner finds the replay by its hold.
    const free = isDeployment() ? [] : group.keys.filter((key) => !mustStay(key));
    await hold.releaseKeys(free).catch(() => undefined);
    if (await hold.keep(isDeployment()))
      log.warn(
        { remedy: hold.abandonAdvice },
        'The replay is unfinished, and live events of its keys keep waiting.',
      );
  }

  /** The progress counts only on the server that has the effects, and only for the process that has the offset. */
  readonly #save = async (): Promise<void> => {
    const { config, request, plan } = this.#options;
    if (request.dryRun) return;
    await this.#loadOwnOffset();
    if ((await checkpointsOf(config)?.server?.()) !== plan.settings.server)
      throw new PipelineError(
        'REPLAY_EFFECTS_LOST',
        `The SQL store failed over or restarted during the replay ${request.name}, and may have lost effects that the replay had applied.`,
        'Run the same replay again. It starts over.',
      );
    await plan.save();
  };

  readonly #claim = async ({
    reader,
    until,
  }: {
    readonly reader: Pick<LogReader, 'start' | 'identity'>;
    readonly until: Position;
  }): Promise<{ offset: Offset; range: ReplayRange }> => {
    const { config, request, plan } = this.#options;
    const { asked, server } = plan.settings;
    const range = { asked, server, after: reader.start, until, before: null, run: randomUUID() };
    const identity: SourceIdentity = withRange(reader.identity, range);
    const seed = { identity, watermark: range.after };
    const saved = await this.#loadOwnOffset();
    if (
      saved !== null &&
      (await config.offsets.replace(request.name, saved, { ...seed, completed: [] })) === 'changed'
    )
      throw taken(request.name);
    const offset = await config.offsets.claim(request.name, seed);
    this.#epoch = offset.epoch;
    await pinWhileUnfinished(config, request.name, true);
    return { offset, range };
  };

  async #loadOwnOffset(): Promise<Offset | null> {
    const { config, request } = this.#options;
    const saved = await config.offsets.load(request.name);
    if (this.#epoch !== null && (saved?.epoch ?? 0) > this.#epoch) throw taken(request.name);
    return saved;
  }
}
