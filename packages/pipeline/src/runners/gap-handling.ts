import { StrandlineError, type Offset, type Position } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { SavedProgress } from '../delivery/checkpoint/progress.js';
import { listsOf } from '../delivery/history/notes.js';
import { readRepairRecord, type RepairRecord } from '../recovery/repair/record.js';
import type { Session } from '../delivery/session/session.js';
import type { RunnerStatus } from '../status/status.js';
import { Tasks } from '../support/promises.js';
import type { Counters } from '../telemetry/counters.js';
import type { GapPolicy, ReadEvents } from '../recovery/repair/gap-policy.js';

/** Sources pass it on like the errors of the offset store. */
class UncheckedServer extends StrandlineError {
  constructor() {
    super('PIPELINE_STATE', 'The server has changed.', 'Its log is checked before it is read.');
  }
}

/** Passes a runner's errors to its gap policy, if it has one, and keeps the status of repairs. */
export class GapHandling {
  /** A new server has passed its check, and no session has run on it yet. */
  isNewServer = false;
  readonly #policy: GapPolicy | undefined;
  readonly #counters: Counters;
  readonly #tasks = new Tasks();
  readonly #checked = new WeakSet<Session>();
  #isRepairing = false;
  #last: RepairRecord | null = null;
  /** Where the last session ended at a gap. */
  #gapAt: Position | null = null;

  constructor(policy: GapPolicy | undefined, counters: Counters) {
    this.#policy = policy;
    this.#counters = counters;
  }

  /**
   * To be called when the source has accepted the offset. The claim would name the new server in it, after which no start would
   * check that server. This ends the open instead, and `recover` makes the check.
   */
  async beforeClaim(progress: SavedProgress): Promise<void> {
    if ((await this.#policy?.mustCheck(progress)) === true) throw new UncheckedServer();
  }

  /** Rethrows the error of an open, unless the next one may succeed: a new server has been checked, or a gap repaired. */
  async recover(error: unknown, failedAt: Offset | null): Promise<void> {
    if (!(error instanceof UncheckedServer)) return this.#repair(error, failedAt);
    this.#isRepairing = true;
    try {
      await this.#policy?.check();
      this.isNewServer = true;
    } catch (refutation) {
      await this.#repair(refutation, failedAt);
    } finally {
      this.#isRepairing = false;
    }
  }

  async #repair(error: unknown, failedAt: Offset | null): Promise<void> {
    const policy = this.#policy;
    if (policy === undefined || !isOwn(error) || !(await policy.mayRepair(error))) throw error;
    this.#isRepairing = true;
    try {
      const rows = await policy.repair(error, failedAt);
      if (rows === null) return;
      this.#gapAt = null;
      this.#counters.repairs += 1;
      this.#counters.repairedRows += rows;
    } finally {
      this.#isRepairing = false;
    }
  }

  /** Whether to open the source again, which finds the gap and repairs it. A gap that only reading finds would recur. */
  async reopensAfter(error: unknown, { executor }: Session): Promise<boolean> {
    if (!isOwn(error) || (await this.#policy?.mayRepair(error)) !== true) return false;
    const recurs = this.#gapAt === executor.progress.watermark;
    this.#gapAt = executor.progress.watermark;
    return !recurs;
  }

  /** Called after a session has ended, once the pipeline runs again in this process or another. */
  continued(last: Session | null): void {
    if (last === null || this.#checked.has(last)) return;
    this.#checked.add(last);
    const read = readBy(last);
    if (read !== null && this.#policy !== undefined) this.#tasks.add(this.#policy.continued(read));
  }

  idle(): Promise<void> {
    return this.#tasks.idle();
  }

  /** @param last the latest session of this process */
  async explain(error: unknown, last: Session | null): Promise<void> {
    if (isOwn(error)) await this.#policy?.explain(error, last && readBy(last));
  }

  /** To be called by a new owner: another process may have planned the latest repair. */
  async loadRecord(config: PipelineConfig): Promise<void> {
    const lists = listsOf(config);
    if (lists !== undefined) this.#last = await readRepairRecord(lists, config.name);
  }

  status(): Pick<RunnerStatus, 'repairing' | 'compared' | 'repairs' | 'lastRepair'> {
    const last = this.#last;
    const lastRepair = last && { at: last.at, code: last.code, rows: last.rows };
    const compared = this.#isRepairing && { compared: this.#policy?.compared ?? 0 };
    return { repairing: this.#isRepairing, ...compared, repairs: last?.number ?? 0, lastRepair };
  }
}

function isOwn(error: unknown): error is StrandlineError {
  return error instanceof StrandlineError;
}

/** Null without a history. */
function readBy({ recorder, stream, executor }: Session): ReadEvents | null {
  if (recorder === null) return null;
  const { after, events } = recorder.recent();
  const uncalled = new Set<Position>();
  for (const { position } of executor.progress.unsettledEvents()) uncalled.add(position);
  for (const { head, attempt } of executor.strands.values())
    if (attempt > 0) uncalled.delete(head.event.position);
  return {
    offset: { ...stream.offset, identity: stream.identity, watermark: executor.progress.watermark },
    after,
    events: events.filter(({ position }) => !uncalled.has(position)),
  };
}
