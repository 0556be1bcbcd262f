import {
  advise,
  OwnershipLostError,
  strandline,
  warning,
  type CheckpointStore,
  type Controls,
  type Position,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import { storedAs } from '../config/config.js';
import type { RenumberedDeadLetters } from '../dead-letters/renumbered.js';
import type { CommitPrerequisite, Positions } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import type { Recorder } from '../engine/recorder.js';
import { errorFields } from '../support/error-fields.js';
import { isRetryable } from '../support/errors.js';
import {
  checkpointId,
  ownerIdentity,
  recordsOf,
  unbound,
  type ControlsVersion,
  type Records,
} from '../support/progress.js';
import { aheadOf } from './ahead.js';
import { isVersionOf, versionOf } from './control-memory.js';
import type { FirstCheckpoint } from './first-checkpoint.js';
import { CheckpointSchedule } from './schedule.js';

/** Milliseconds that a commit waits for a store that only has dead letters, and between attempts while that is unreachable. */
const OUTAGE_WAIT = 1_000;

interface Written {
  readonly id: string;
  readonly watermark: Position;
  /** Changes whenever the offset comes to depend on more of the store. */
  readonly version: string;
  readonly witnesses?: string | undefined;
}

/**
 * Writes the history and then a checkpoint before the offset moves past an event. Without a history, an unreachable store does
 * not stop the offset: it then names a checkpoint that the store lacks, and a start would resume from the last stored one.
 */
export class Checkpointer implements CommitPrerequisite {
  readonly firstRanges: Positions['completed'];
  readonly #context: SessionContext;
  readonly #store: CheckpointStore;
  readonly #server: string | null;
  readonly #schedule: CheckpointSchedule;
  readonly #recorder: Recorder | null;
  readonly #controls: () => Controls;
  readonly #renumbered: RenumberedDeadLetters | undefined;
  #stored: Written;
  /** The checkpoint that the next offset names, and the one that the saved offset names. */
  #named: string;
  #acknowledged: string | null;
  #isOffsetBehind: boolean;
  #records: Records;
  #savedControls: ControlsVersion | undefined;
  /** The count of events when the offset last moved. */
  #covered: number;
  #writing: Promise<void> | null = null;
  #hasFailed = false;

  constructor(
    context: SessionContext,
    first: FirstCheckpoint,
    recorder: Recorder | null,
    controls: () => Controls,
    renumbered?: RenumberedDeadLetters,
  ) {
    this.#context = context;
    this.firstRanges = first.ranges;
    this.#store = first.store;
    this.#server = first.server;
    this.#schedule = new CheckpointSchedule(context.config.commitInterval);
    this.#covered = this.#events;
    this.#recorder = recorder;
    this.#controls = controls;
    this.#renumbered = renumbered;
    this.#stored = { id: first.id, watermark: context.stream.offset.watermark, version: this.#version() };
    this.#named = first.id;
    this.#acknowledged = first.follows;
    this.#isOffsetBehind = first.isOffsetBehind;
    this.#records = { ...recordsOf(first.identity), checkpoint: first.id };
    this.#savedControls = this.#records.controls;
  }

  /** The log may be released up to here, once the offset is saved too. */
  get watermark(): Position {
    return this.#stored.watermark;
  }

  get needsCommit(): boolean {
    if (this.#isOffsetBehind) return true;
    if (this.#recorder?.needsCommit === true || !isVersionOf(this.#controls(), this.#savedControls))
      return true;
    // Commit at once: an offset that names no checkpoint would be mistaken for one that an operator has set.
    return this.#acknowledged === null || this.#isDue(this.#context.executor.progress.watermark);
  }

  get isFailing(): boolean {
    return this.#hasFailed;
  }

  mayWait(): boolean {
    const isCurrent = this.#acknowledged === this.#stored.id && this.#named === this.#stored.id;
    const isEarly = this.#schedule.mayWait(this.#events, this.#covered);
    return isEarly && isCurrent && this.#recorder?.needsCommit !== true;
  }

  ahead(saved: Positions, now: Positions): Records | null {
    const { stream, witnesses } = this.#context;
    return aheadOf(this.#server, saved, now, (a, b) => stream.compare(a, b), witnesses.text);
  }

  async beforeCommit(watermark: Position, revision: number): Promise<Records> {
    const { settled } = this.#context.executor.progress;
    const events = this.#events;
    // Before any wait, or they would include effects of events that this offset does not cover.
    const { text: witnesses, revision: witnessed } = this.#context.witnesses;
    const recorded = await this.#recorder?.beforeCommit(watermark, revision);
    const version = this.#version(settled, witnessed);
    const records = {
      ...recorded,
      keyTypes: this.#context.keyTypes?.text,
      ...this.#renumbered?.recordsAt(watermark),
      controls: versionOf(this.#controls()),
    };
    if (version !== this.#stored.version || this.#isDue(watermark)) {
      const id = checkpointId(this.#context.stream.offset.epoch, revision);
      await (this.#recorder === null
        ? this.#saveIfReachable({ id, watermark, version, witnesses }, records)
        : this.#save({ id, watermark, version, witnesses }, records));
      this.#named = id;
    }
    this.#covered = events;
    return (this.#records = { ...records, checkpoint: this.#named });
  }

  unchanged(): Records {
    return { ...this.#records, controls: versionOf(this.#controls()) };
  }

  saved({ checkpoint, controls }: Records): void {
    this.#acknowledged = checkpoint ?? null;
    this.#savedControls = controls;
    this.#isOffsetBehind = false;
  }

  async close(): Promise<void> {
    await within(OUTAGE_WAIT, this.#writing ?? Promise.resolve());
    await this.#recorder?.close();
  }

  get #events(): number {
    const { executor, counters } = this.#context;
    return executor.progress.settled + counters.filtered;
  }

  #version(settled = 0, witnessed = 0): string {
    return `${String(settled)} ${String(witnessed)} ${String(this.#recorder?.revision)}`;
  }

  #isDue(watermark: Position): boolean {
    const schedule = this.#schedule;
    if (this.#named !== this.#stored.id)
      return this.#writing === null && (!this.#hasFailed || schedule.waited >= OUTAGE_WAIT);
    const from = this.#stored.watermark;
    return (
      watermark !== from &&
      schedule.isDueWhileIdle(this.#context.stream.bytesBetween?.(from, watermark) ?? null)
    );
  }

  async #save(written: Written, records: Records): Promise<void> {
    const { config, stream } = this.#context;
    const { id, watermark, witnesses } = written;
    const identity = unbound(ownerIdentity(stream, records));
    this.#schedule.attempted();
    const fence = { pipeline: storedAs(config), epoch: stream.offset.epoch };
    try {
      if (
        (await this.#store.save(fence, {
          id,
          follows: this.#acknowledged,
          identity,
          watermark,
          ...(witnesses !== undefined && { witnesses }),
        })) === 'fenced'
      )
        throw new OwnershipLostError(
          'The SQL store has a newer owner, or may have lost writes in a failover or restore.',
        );
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
    this.#hasFailed = false;
    this.#stored = written;
  }

  async #saveIfReachable(written: Written, records: Records): Promise<void> {
    const { log, signals } = this.#context;
    const mustWait = this.#hasFailed && this.#schedule.waited < OUTAGE_WAIT;
    if (this.#writing !== null || mustWait) return;
    const wasFailing = this.#hasFailed;
    const failed = (error: unknown): void => {
      if (error instanceof OwnershipLostError) signals.lost(error);
      else if (!isRetryable(error)) signals.failed(error);
      else if (!wasFailing)
        log.warn(
          {
            err: errorFields(error),
            ...warning('LETTERS_UNAVAILABLE', advise`If this lasts, run ${strandline('doctor')}.`),
          },
          'cannot save the checkpoint in the SQL store; delivery continues, and a restart would repeat the events from now on',
        );
    };
    this.#writing = this.#save(written, records)
      .then(() => {
        if (wasFailing) log.info({ watermark: written.watermark }, 'the SQL store accepts checkpoints again');
      }, failed)
      .finally(() => {
        this.#writing = null;
      });
    if (!wasFailing) await within(OUTAGE_WAIT, this.#writing);
  }
}
