import {
  databaseOf,
  StrandlineError,
  type IdListStore,
  type LogDoubt,
  type Offset,
  type OpenRequest,
  type Position,
  type SourceStream,
} from '@strandline/core';
import {
  decodeProgress,
  Tasks,
  type Background,
  type BackgroundWork,
  type EarlierLog,
  type Recording,
  type Recovery,
  type RecoveryStatus,
  type RepairPosition,
  type RunnerParts,
  type RunnerRecovery,
  type SavedProgress,
  type Session,
} from '@strandline/delivery';
import { DoubtError, LogDoubts } from './coverage/log-doubts.js';
import { FirstStart } from './first-start/first-start.js';
import { checkSnapshotOrder } from './first-start/snapshot-order.js';
import { watchBoundaries } from './history/boundaries.js';
import { removeSetup } from './ledger/starting-line.js';
import { Erasures } from './history/erasures.js';
import { Expiry } from './history/expiry.js';
import { HistoryNotes, listsOf } from './history/notes.js';
import { Ledger } from './ledger/ledger.js';
import { LAST_REPAIR, UNKNOWN_ORDER, type RepairRecord } from './ledger/records.js';
import { historyMarker, openHistory, type OpenedHistory } from './history/open-history.js';
import type { OwnedHistory } from './history/owned-history.js';
import { release } from './replay/reading/unfinished.js';
import { RebuiltEvents } from './history/rebuilt-events.js';
import { HistoryRecorder } from './history/recorder.js';
import { Pruning } from './prune/pruning.js';
import { RepairPlan } from './repair/plan.js';
import { Baseline } from './repair/baseline.js';
import { openStream } from './repair/open-stream.js';
import { StartPlan } from './repair/start-plan.js';
import { ReuseCheck, type ReuseCheckParts } from './reuse/reuse-check.js';
import { checkLetters } from './reuse/dead-letters.js';
import { restoreAnswers } from './reuse/lost-answers.js';
import { warnOfSecondBuild } from './start-from/first-start.js';
import { StartProgress } from './start-from/start-progress.js';
import { isUnproven } from './verify/change-of-server.js';
import { HorizonKeeper } from './verify/horizon-keeper.js';
import { readBy } from './verify/lost-events.js';
import { OnGap } from './verify/on-gap.js';

export const RECOVERY: Recovery = {
  forRunner: (runner) => new OwnerRecovery(runner),
  release,
  historyMarker,
};

/**
 * Thrown from `claim` to interrupt the opening of a source on a server whose log has not been checked. The source
 * passes it on as it would an error of the offset store, and `recover` then makes the check.
 */
class UncheckedServer extends StrandlineError {
  constructor() {
    super('PIPELINE_STATE', 'The server has changed.', 'Its log is checked before it is read.');
  }
}

/** Connects the history, repairs, `startFrom` and pruning to the runner of one log. `RunnerRecovery` describes each method. */
export class OwnerRecovery implements RunnerRecovery {
  readonly #runner: RunnerParts;
  readonly #repairOnly: boolean;
  readonly #lists: IdListStore | undefined;
  /** Undefined for the partition of a topic, which has no outbox table to compare with. */
  readonly #onGap: OnGap | undefined;
  readonly #firstStart: FirstStart;
  /** Only with `startFrom`. */
  readonly #start: StartProgress | undefined;
  readonly #doubts: LogDoubts;
  /** The doubt at which the source has stopped. The next attempt to open decides about it. */
  #doubt: LogDoubt | null = null;
  readonly #tasks = new Tasks();
  readonly #checked = new WeakSet<Session>();
  /** The history, the pruner and the check of the latest session. */
  #history: OpenedHistory | null = null;
  #pruning: Pruning | null = null;
  #keeper: HorizonKeeper | null = null;
  /** A new server has passed its check, and no session has run on it yet. */
  #isNewServer = false;
  #isRepairing = false;
  #lastRepair: RepairRecord | null = null;
  /** Where the last session ended at a gap. */
  #gapAt: Position | null = null;

  /** @param repairOnly delivers the rows of an unfinished repair, and nothing from the log */
  constructor(runner: RunnerParts, repairOnly = false) {
    const { config, signal, log } = runner;
    this.#runner = runner;
    this.#repairOnly = repairOnly;
    this.#lists = listsOf(config);
    this.#onGap = config.partition === undefined ? new OnGap(config, signal, log) : undefined;
    this.#doubts = new LogDoubts(config);
    this.#firstStart = new FirstStart(config, { pipeline: config.name, signal, log });
    this.#start = config.startFrom && this.#lists && new StartProgress(config, this.#lists, log);
  }

  async beforeOpen(): Promise<boolean> {
    if (this.#doubt !== null) await this.#pass(this.#doubt);
    const { environment, startFrom } = this.#runner.config;
    if (environment !== undefined || startFrom !== undefined) {
      await this.#firstStart.prepare();
      await this.#start?.load();
    }
    return this.#isNewServer;
  }

  open(request: OpenRequest, progress: () => SavedProgress): Promise<SourceStream> {
    return openStream(this.#runner.config, {
      ...request,
      repairOnly: this.#repairOnly,
      checkOrder: (tables) => checkSnapshotOrder(tables, this.#runner.config, request),
      // The command that delivers a repair reads no log, and reports the doubts itself.
      onDoubt: this.#repairOnly ? undefined : this.#doubts.stop,
      load: async () => {
        const offset = await request.load();
        this.#firstStart.loaded(progress());
        return offset;
      },
      // A new server's log must be checked before the claim. The claim writes that server into the offset, after which
      // no start could tell that the server has changed.
      claim: async (seed, server) => {
        const mayHaveChanged =
          server?.isUnproven === undefined || (await isUnproven(server, progress()).catch(() => true));
        if (mayHaveChanged && (await this.#onGap?.mustCheck(progress())) === true)
          throw new UncheckedServer();
        return request.claim(seed, server);
      },
    });
  }

  async recover(error: unknown, failedAt: Offset | null): Promise<void> {
    if (this.#isAtDoubt(error)) return;
    if (!(error instanceof UncheckedServer)) return this.#repair(error, failedAt);
    this.#isRepairing = true;
    try {
      await this.#onGap?.check();
      this.#isNewServer = true;
    } catch (refutation) {
      await this.#repair(refutation, failedAt);
    } finally {
      this.#isRepairing = false;
    }
  }

  async isStartPlan(plan: string): Promise<boolean> {
    return (this.#lists && (await StartPlan.load(this.#lists, this.#runner.config.name)))?.note.plan === plan;
  }

  async isEmptyPlan(at: RepairPosition): Promise<boolean> {
    const lists = this.#lists;
    return (
      lists !== undefined && (await new RepairPlan(lists, this.#runner.config.name, at.plan).size(at)) === 0
    );
  }

  async keysChanged(): Promise<void> {
    await this.#lists?.prepare();
    await (await HistoryNotes.read(this.#lists, this.#runner.config.name)).setKeysChanged();
  }

  async record(stream: SourceStream, earlier: EarlierLog): Promise<Recording | null> {
    const { config, signal } = this.#runner;
    const lists = this.#lists;
    let recorder: HistoryRecorder | undefined;
    const partsOf = (
      owned: OwnedHistory,
      notes: HistoryNotes,
      firstSpan: number,
    ): ReuseCheckParts | undefined =>
      lists &&
      config.history && {
        pipeline: config.name,
        history: config.history,
        config,
        lists,
        notes,
        stream,
        seen: owned.ids,
        spans: () => owned.spans,
        firstSpan,
        unwritten: (wanted) => recorder?.unwritten(wanted) ?? [],
      };
    const history = await openHistory(config, stream, earlier, async (owned, notes, firstSpan) => {
      const parts = partsOf(owned, notes, firstSpan);
      if (parts === undefined) return;
      await restoreAnswers(parts);
      await checkLetters(config, parts, signal);
    });
    this.#history = history;
    if (history === null) return null;
    const parts = partsOf(history.owned, history.notes, history.firstSpan);
    const rebuilt =
      this.#lists && new RebuiltEvents(this.#lists, config.name, (a, b) => stream.compare(a, b));
    return {
      historyMark: history.historyMark,
      rebuilt,
      erased: await new Erasures(config, stream.identity).forOwner(),
      noteLate: history.owned.late?.addKeysOf,
      ids: parts && new ReuseCheck(parts),
      recorderFor: (context) => (recorder = new HistoryRecorder(context, history, rebuilt)),
    };
  }

  async claimed({ offset }: SourceStream, background: Background): Promise<void> {
    const [{ config, log }, lists] = [this.#runner, this.#lists];
    this.#isNewServer = false;
    if (lists !== undefined) {
      const ledger = await Ledger.read(lists, config.name);
      this.#doubts.learn(ledger);
      // Another process may have planned the latest repair.
      this.#lastRepair = ledger.get(LAST_REPAIR);
      // The pipeline has a checkpoint now, so the starting line is no longer needed.
      await removeSetup(lists, ledger, config.name);
      if (ledger.has(UNKNOWN_ORDER) && decodeProgress(offset).at.kind !== 'snapshot')
        await ledger.list(UNKNOWN_ORDER).remove();
    }
    await this.#start?.load();
    await warnOfSecondBuild(config, offset, log);
    this.#firstStart.claimed();
    if (lists === undefined || this.#history === null) return;
    const baseline = new Baseline({ pipeline: config.name, config, lists, log });
    await baseline.start(offset, this.#history.continues, background);
  }

  continued(last: Session): void {
    if (this.#checked.has(last)) return;
    this.#checked.add(last);
    const read = readBy(last);
    if (read !== null && this.#onGap !== undefined) this.#tasks.add(this.#onGap.continued(read));
  }

  workBeside(session: Session): readonly BackgroundWork[] {
    const [{ config, log }, history, start] = [this.#runner, this.#history, this.#start];
    const [{ name: pipeline, prune, source }, lists] = [config, this.#lists];
    this.#pruning = prune ? new Pruning({ ...config, pipeline, config: prune, log }) : null;
    const work: (BackgroundWork | null | undefined)[] = [
      this.#pruning?.run,
      history &&
        lists &&
        databaseOf(source) &&
        ((signal) => watchBoundaries(source.given, lists, { pipeline, signal, log })),
      start && ((signal) => start.follow(session, signal)),
      history &&
        ((signal) => new Expiry({ config, stream: session.stream, log }, history.owned, signal).run()),
      history &&
        this.#lists &&
        this.#onGap &&
        ((signal) => (this.#keeper = new HorizonKeeper(config, session, signal, log)).run()),
    ];
    return work.flatMap((one) => one ?? []);
  }

  /**
   * After a session has ended at a gap, the source is opened again, because opening finds the gap and repairs it. If
   * the next session ends at the same watermark, only reading finds that gap, and another attempt would fail too.
   */
  async reopensAfter(error: unknown, { executor }: Session): Promise<boolean> {
    if (this.#isAtDoubt(error)) return true;
    if (!isOwn(error) || (await this.#onGap?.mayRepair(error)) !== true) return false;
    const recurs = this.#gapAt === executor.progress.watermark;
    this.#gapAt = executor.progress.watermark;
    return !recurs;
  }

  async close(error: unknown, last: Session | null): Promise<void> {
    if (isOwn(error)) this.#firstStart.explain(error);
    await this.#tasks.idle();
    if (isOwn(error)) await this.#onGap?.explain(error, last && readBy(last));
  }

  status(session: Session | null): RecoveryStatus {
    const [last, startFrom] = [this.#lastRepair, this.#start?.status(session)];
    const undelivered = this.#keeper?.undelivered;
    return {
      prune: this.#pruning?.status ?? null,
      repairing: this.#isRepairing,
      ...(this.#isRepairing && { compared: this.#onGap?.compared ?? 0 }),
      repairs: last?.number ?? 0,
      lastRepair: last && { at: last.at, code: last.code, rows: last.rows },
      ...(startFrom && { startFrom }),
      ...(undelivered !== undefined && { undelivered }),
    };
  }

  #isAtDoubt(error: unknown): boolean {
    if (error instanceof DoubtError) this.#doubt = error.doubt;
    return error instanceof DoubtError;
  }

  /** Throws unless an operator has accepted the doubt, or the table settles it. */
  async #pass(doubt: LogDoubt): Promise<void> {
    try {
      await this.#doubts.refuse(doubt);
    } catch (error) {
      const maySettle = error instanceof DoubtError && doubt.occurrence !== undefined;
      if (!maySettle || (await this.#onGap?.lacksNoRow()) !== true) throw error;
      await this.#doubts.accept(doubt);
    }
    this.#doubt = null;
  }

  async #repair(error: unknown, failedAt: Offset | null): Promise<void> {
    const [onGap, { counters }] = [this.#onGap, this.#runner];
    if (onGap === undefined || !isOwn(error) || !(await onGap.mayRepair(error))) throw error;
    this.#isRepairing = true;
    try {
      const rows = await onGap.repair(error, failedAt);
      if (rows === null) return;
      this.#gapAt = null;
      counters.repairs += 1;
      counters.repairedRows += rows;
    } finally {
      this.#isRepairing = false;
    }
  }
}

function isOwn(error: unknown): error is StrandlineError {
  return error instanceof StrandlineError;
}
