import { SNAPSHOT_PREFIX, StrandlineError, type HistoryEntry, type Logger } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { Random } from '@strandline/test-kit/random';
import { Clock } from '../clock.js';
import { exempt } from '../exemptions.js';
import type { Client } from './client.js';
import { Database, type Row, type Taken } from './database.js';
import { finish } from './ending.js';
import { Erasures } from './erasures.js';
import { isDamaged, rowNumberOf } from './events.js';
import { Faults } from './faults.js';
import { limitEvidence } from './horizon.js';
import { IdempotencyKeys } from './idempotency.js';
import { Moves } from './moves.js';
import { OffsetServer } from './offset-server.js';
import { Operator } from './operator.js';
import { NEIGHBOUR, Oracle, PIPELINE, type Effect, type Facts } from './oracle.js';
import { pointOf } from './positions.js';
import { COMMAND_TIMEOUT, Process } from './process.js';
import { SHORT_RETENTION, type PlannedRow, type RecoveryScenario } from './scenario.js';
import { Service } from './service.js';
import { StoryOracle } from './stories.js';

/** How a command has ended. */
export type Outcome<T> =
  | { readonly kind: 'done'; readonly value: T }
  | {
      readonly kind: 'failed';
      readonly code: string;
      readonly message: string;
      readonly isTransient: boolean;
    }
  | { readonly kind: 'killed' };

/** Milliseconds for the first start, and for a whole schedule. */
const FIRST_START = 400;
const DELETION_LAPSE = 60_000;
const LONGEST = 600_000;
/** Milliseconds for which a pipeline with `checks` runs before the schedule begins. */
const LEAD = 4_500;

/** All that there is in one recovery schedule. */
export class World implements Facts {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly database: Database;
  readonly store = new MemorySqlStore(() => this.clock.wall);
  readonly offsets = new OffsetServer();
  readonly neighbourOffsets = new OffsetServer();
  readonly oracle: Oracle = new Oracle(this);
  readonly faults: Faults = new Faults(this);
  readonly moves: Moves = new Moves(this);
  readonly keys: IdempotencyKeys = new IdempotencyKeys(this);
  readonly operator: Operator = new Operator(this);
  readonly erasures: Erasures = new Erasures(this);
  readonly service: Service;
  readonly neighbour: Service = new Service(this, NEIGHBOUR, 1, ({ code }) => {
    if (code === 'HISTORY_IDS_REUSED') this.operator.acceptReuse(NEIGHBOUR);
  });
  readonly seen = {
    calls: 0,
    corrected: 0,
    repaired: 0,
    stops: 0,
    /** Calls for an event that has reused an id. */
    reused: 0,
    verdicts: 0,
    replays: 0,
    completeReplays: 0,
    pruned: 0,
    erased: 0,
    oldValues: 0,
    /** Comparisons that read only the recent rows, and those that had to read all after that. */
    bounded: 0,
    unbounded: 0,
    /** Recorded times of delivery, and stories with a failure. */
    times: 0,
    stories: 0,
  };
  /** Every row that has committed, by its number, and those that a failover has discarded. */
  readonly rows: Row[] = [];
  readonly discarded = new Set<Row>();
  /** The process that holds the lock on each pipeline's log. */
  readonly owners = new Map<string, Process>();
  /** The holder of the repair lock, and the incarnation of the server on which it took it. */
  repairLock: { readonly process: Process; readonly incarnation: number } | null = null;
  /** When each hold was acknowledged. */
  readonly holds = new Map<string, number>();
  /** The live handler's table in the SQL store. */
  effects: Effect[] = [];
  storeRestores = 0;
  /** Counts the failovers that have lost the end of the log, with or without events. */
  lostEnds = 0;
  /** A migration has rewritten the payloads of the rows below this number. */
  reformattedBelow = 0;
  /** A reformatting was undone. A repair may have recorded the texts that the rows had meanwhile. */
  wereTextsRestored = false;
  /** The operator has confirmed a repair that took reformatted rows for new ones. */
  wereTakenForNew = false;
  /** The table has had reformatted rows that were not accepted, and the pipeline has not stopped since. */
  hasUnaccepted = false;
  /** When a prune command last failed, and when the store last went back to a time at which one was running. */
  pruneFailedAt = -Infinity;
  #pruneUndoneAt = -Infinity;
  isPruning = false;
  /** Rows below these numbers are no longer flaky, and were covered by the review of a repair. */
  healedBelow = 0;
  /** The rows for which the live handler has failed. */
  readonly failedLive = new Set<Row>();
  /** The handler of replays has been corrected for poison rows that never reached the live one or were passed over, so that nobody could skip them. */
  isReplayHandlerFixed = false;
  reviewedBelow = 0;
  /** The operator has confirmed a repair that may deliver rows after newer events. */
  wasWarnedOfOrder = false;
  /** The same for one that suspects reused ids. */
  wasWarnedOfReuse = false;
  isRepairing = false;
  /** Calls to the stores do not fail. */
  isQuiet = true;
  /** The faults are over, and the pipeline has saved an offset behind the last row. */
  isCaughtUp = false;
  wasHistoryOff: boolean;
  readonly stories: StoryOracle | null;
  #hasHistory: boolean;
  #processes = 0;
  #error: Error | null = null;

  /**
   * @param trace receives the lines of the trace
   * @param script replaces the scenario's own schedule
   */
  constructor(
    readonly scenario: RecoveryScenario,
    private readonly trace: ((line: string) => void) | null = null,
    private readonly script?: () => Promise<void>,
  ) {
    const random = new Random(~scenario.seed);
    this.chance = () => random.unit();
    limitEvidence(scenario);
    this.database = new Database(scenario.setup);
    this.store.history.keepsStamps = scenario.setup.forgetsKeys !== true;
    this.store.history.erases = scenario.commands.some(({ kind }) => kind === 'erase');
    this.store.history.keepsStories = scenario.hasStories === true;
    this.stories = scenario.hasStories === true ? new StoryOracle(this) : null;
    this.#hasHistory = scenario.setup.history;
    this.wasHistoryOff = !this.#hasHistory;
    this.oracle.unrecordedBelow = this.#hasHistory ? 0 : Infinity;
    this.service = new Service(this, PIPELINE, scenario.setup.standby ? 2 : 1, (error) => {
      const { code } = error;
      this.seen.stops += 1;
      if (code === 'HISTORY_IDS_REUSED') {
        this.keys.stopped(error.message);
        this.operator.acceptReuse(PIPELINE);
        return;
      }
      // Without a history of the time before the change, nothing can check a new server.
      if (code === 'PIPELINE_LOG_DOUBT' && error.message.includes('The server has changed')) {
        if (!this.wasHistoryOff) this.oracle.broken('the pipeline stops needlessly', error.message);
        this.operator.acceptUnchecked();
        return;
      }
      this.faults.reported(code, error.message);
      this.faults.said(error.message);
      const asks =
        this.hasUnaccepted &&
        /The automatic repair was refused|differs from its record|cannot be told from/.test(error.message);
      const omitted = /it omits row (\S+)\./.exec(error.message)?.[1];
      const differing = /row (\S+) differs from its record/.exec(error.message)?.[1];
      const moved = /row (\S+) is not where it was/.exec(error.message)?.[1];
      const isUnrecorded = this.effects.some(({ row }) => row.id === moved && !this.isRecorded(row));
      const isUndeleted = [...this.faults.undeleted].some(
        (row) => row.id === omitted && (this.mayBeForgotten(row) || row.n < this.oracle.unrecordedBelow),
      );
      if (
        !this.faults.needsOperator &&
        !exempt('unacceptedReformat', asks) &&
        !exempt('undeletedRow', isUndeleted) &&
        !exempt(
          'unrecordedId',
          this.keys.hasMistakenLateId && error.message.includes('cannot be told from'),
        ) &&
        !exempt(
          'unrecordedRange',
          isUnrecorded && this.scenario.faults.some(({ kind, down }) => kind === 'crash' || down > 0),
        ) &&
        // The table was truncated during the check. The reuse would have stopped the pipeline anyway.
        !exempt(
          'outdatedAnswer',
          this.rows.some((row) => row.id === (omitted ?? differing) && this.hasOldId(row)),
        )
      )
        this.oracle.broken('the pipeline stops needlessly', error.message);
      this.hasUnaccepted &&= this.reformattedBelow > 0;
      this.operator.recover(code);
    });
  }

  /** Whether the config has `history`. It applies to the processes that start from now on. */
  get hasHistory(): boolean {
    return this.#hasHistory;
  }

  set hasHistory(isOn: boolean) {
    this.#hasHistory = isOn;
    this.wasHistoryOff = true;
    this.oracle.unrecordedBelow = Infinity;
  }

  /** A session that records has begun: what commits from now on is in reach of the history. */
  recording(): void {
    this.oracle.unrecordedBelow = Math.min(this.oracle.unrecordedBelow, this.rows.length);
  }

  /** A repair runs, or the offset or the checkpoint is in one. */
  get isInRepair(): boolean {
    const isPlanned = this.repairLock?.process.isDead === false;
    const progress = [this.offsets.saved(PIPELINE), this.store.letters.checkpoint(PIPELINE)];
    return (
      this.isRepairing || isPlanned || progress.some((one) => one?.watermark.startsWith(SNAPSHOT_PREFIX))
    );
  }

  /** A command has replaced an offset. If that is the pipeline's and begins a repair, the earlier rows are left to the repair. */
  offsetReplaced(): void {
    this.moves.replaced();
    const log = /^snapshot:\["repair","\w+","0","(.+)"\]$/.exec(
      this.offsets.saved(PIPELINE)?.watermark ?? '',
    )?.[1];
    if (log === undefined) return;
    const { system } = this.database;
    this.oracle.leftToRepair(this.rows.filter((row) => row.system !== system || row.point <= pointOf(log)));
  }

  /** Throws the first violation. */
  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(0, () => void (this.script?.() ?? this.#run()).then(() => (progress.isOver = true)));
    await this.clock.play(
      () => progress.isOver || this.oracle.violation !== null || this.#error !== null,
      LONGEST,
    );
    if (this.#error !== null)
      throw new Error(`an unexpected error: ${String(this.#error)}`, { cause: this.#error });
    if (!progress.isOver) this.oracle.broken('the schedule does not end', 'a command hangs');
    const { violation } = this.oracle;
    if (violation !== null) throw new Error(`${violation.rule}: ${violation.detail}`);
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  /** Any other error than one of Strandline's own codes ends the schedule. */
  isExpected(error: unknown): error is StrandlineError {
    if (error instanceof StrandlineError && error.code !== 'INVARIANT') return true;
    this.fail(error as Error);
    return false;
  }

  say(line: () => string): void {
    this.trace?.(
      `${(this.clock.now - FIRST_START - (this.scenario.setup.checks ? LEAD : 0)).toFixed(1).padStart(8)}  ${line()}`,
    );
  }

  sleep(delay: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.after(delay, resolve);
    });
  }

  newProcess(role: string): Process {
    this.#processes += 1;
    const random = new Random(this.scenario.seed + Math.imul(this.#processes, 0x9e3779b1));
    return new Process(`${role} #${String(this.#processes)}`, this.clock, random);
  }

  loggerOf({ name }: Process): Logger {
    const write = (fields: object, message: string): void => {
      this.faults.said(message);
      this.seen.bounded += Number('isBounded' in fields && fields.isBounded === true);
      this.seen.unbounded += Number(message.endsWith('comparing all rows'));
      this.say(() => `${name} logs: ${message} ${JSON.stringify(fields)}`);
    };
    const log: Logger = { debug: () => undefined, info: write, warn: write, error: write, child: () => log };
    return log;
  }

  /** Runs a command in a client's process, which ends with it or is killed after `timeout` milliseconds. */
  runIn<T>(
    { process, pipeline }: Pick<Client, 'process' | 'pipeline'>,
    timeout: number,
    command: (pipeline: Pipeline) => Promise<T>,
  ): Promise<Outcome<T>> {
    const { lostEnds } = this;
    return new Promise((resolve) => {
      const end = (outcome: Outcome<T>): void => {
        if (!process.isDead) this.say(() => `${process.name} ends: ${JSON.stringify(outcome)}`);
        process.isDead = true;
        this.clock.after(0, () => {
          resolve(outcome);
        });
      };
      const began = this.clock.now;
      const lapse = Math.max(this.pruneFailedAt, this.#pruneUndoneAt) + DELETION_LAPSE - began;
      const hangs = (): boolean => !process.isDead && timeout === COMMAND_TIMEOUT;
      const kill = (): void => {
        if (hangs() && !exempt('outdatedAnswer', this.lostEnds > lostEnds))
          this.oracle.broken('a command hangs', process.name);
        end({ kind: 'killed' });
      };
      this.clock.after(timeout, () => {
        const mayWait = lapse > 0 && process.name.startsWith('replay');
        if (hangs() && mayWait && this.excusesWaitAt(began)) this.clock.after(lapse, kill);
        else kill();
      });
      this.clock.answer(process, 0, () => {
        command(pipeline).then(
          (value) => {
            end({ kind: 'done', value });
          },
          (error: unknown) => {
            if (!this.isExpected(error)) return;
            end({ kind: 'failed', code: error.code, message: error.message, isTransient: error.transient });
          },
        );
      });
    });
  }

  /** Whether a replay that is overdue may have been waiting at that time for a deletion by pruning that never ended. */
  excusesWaitAt(time: number): boolean {
    return (
      exempt('failedDeletion', time < this.pruneFailedAt + DELETION_LAPSE) ||
      exempt('undoneDeletion', time < this.#pruneUndoneAt + DELETION_LAPSE)
    );
  }

  /** Returns a function that restores the SQL store, with the handler's effects. */
  backUpStore(): () => void {
    const restore = this.store.backUp();
    const [effects, { isPruning }] = [[...this.effects], this];
    const undoErasures = this.erasures.backUp();
    const undoKeys = this.keys.backUp();
    return () => {
      undoErasures();
      undoKeys();
      if (isPruning) this.#pruneUndoneAt = this.clock.now;
      for (const row of this.rows) if (this.letterOf(row) !== null) this.oracle.read(PIPELINE, row);
      restore();
      this.effects = effects;
      if (this.wasHistoryOff) this.oracle.unrecordedBelow = Infinity;
      this.storeRestores += 1;
    };
  }

  letterOf(row: Row): ReturnType<Facts['letterOf']> {
    const letters = this.store.letters.all(PIPELINE).filter(({ event }) => rowNumberOf(event) === row.n);
    if (letters.some(({ state }) => state === 'skipped')) return 'skipped';
    const waiting = letters.find(({ state }) => state === 'waiting');
    if (waiting === undefined) return null;
    return waiting.event.transaction.id === row.transaction ? 'waiting' : 'repaired';
  }

  /** Whether a damaged row can be mapped as it was inserted. Where the operator cannot correct the row, the mapping changes. */
  isMappable(row: Row): boolean {
    return row.n < this.healedBelow && !this.isInTable(row);
  }

  isDeadLetterOfNeighbour(row: Row): boolean {
    return this.store.letters.all(NEIGHBOUR).some(({ event }) => rowNumberOf(event) === row.n);
  }

  isInTable(row: Row): boolean {
    return this.database.contents.table.get(row.id) === row;
  }

  /** Whether the history has an entry that can only be this row's. One that was read from the table names no transaction. */
  isRecorded(row: Row): boolean {
    const isOnlyRow = !this.rows.some((other) => other.id === row.id && other !== row);
    const isOfRow = ({ id, position, transaction }: HistoryEntry): boolean =>
      id === row.id &&
      (position.startsWith(SNAPSHOT_PREFIX) ? isOnlyRow : transaction.id === row.transaction);
    return this.store.history.all(PIPELINE).some(isOfRow);
  }

  /** The retention counts from when a row was recorded, which is after its commit. */
  mayHaveExpired({ time }: Row): boolean {
    return this.scenario.setup.expires && time <= this.clock.wall - SHORT_RETENTION;
  }

  hasOldId({ id, n }: Row): boolean {
    return this.rows.slice(0, n).some((row) => row.id === id);
  }

  isInLog(row: Row): boolean {
    const { database } = this;
    if (database.omitted.has(row) || row.system !== database.system) return false;
    return row.point > (database.earliest(PIPELINE) ?? Infinity);
  }

  isComing(row: Row): boolean {
    if (this.isInRepair && this.isInTable(row)) return true;
    if (!this.isInLog(row)) return false;
    const saved = this.offsets.saved(PIPELINE);
    // An offset that is ahead of a restored store or a forked log is not where the pipeline resumes.
    const mayGoBack = this.faults.count > 0 && !this.isCaughtUp;
    return saved === undefined || mayGoBack || row.point > pointOf(saved.watermark);
  }

  showsDeletions(): boolean {
    const { table } = this.database.contents;
    const isVoid = ({ id, transaction }: HistoryEntry): boolean =>
      [...this.discarded].some((row) => row.id === id && row.transaction === transaction.id);
    const entries = this.store.history.all(PIPELINE);
    return (
      this.scenario.setup.deletesRows ||
      entries.some((entry) => !table.has(entry.id) && !isVoid(entry) && !this.erasures.mayHaveMarked(entry))
    );
  }

  /** A failover has undone its deletion, and not the expiry of its entry. With a shared store, that write can be on its way. */
  mayBeForgotten(row: Row): boolean {
    return this.scenario.setup.expires && this.faults.undeleted.has(row);
  }

  isDisguised({ id, key, n }: Row): boolean {
    const { oldRows, forgetsKeys = false } = this.scenario.setup;
    const older = this.rows.slice(0, Math.min(n, Math.max(oldRows, this.oracle.unrecordedBelow)));
    // The record of an undeliverable row has no checksum.
    const damaged = this.rows.slice(0, n).filter(isDamaged);
    const alike = damaged.filter((row) => forgetsKeys || row.fate === 'keyless' || row.key === key);
    return [...older, ...alike].some((row) => row.id === id);
  }

  get mayHaveForgottenMove(): boolean {
    const hasLostOffsets = this.scenario.faults.some(({ kind }) => kind.endsWith(' offsets'));
    return !this.hasHistory && this.database.system > 1 && hasLostOffsets;
  }

  get hasNeighbour(): boolean {
    return this.scenario.setup.neighbour;
  }

  async #run(): Promise<void> {
    const { setup, commits, faults, commands } = this.scenario;
    const old = Array.from({ length: setup.oldRows }, (): PlannedRow => ({ key: 'a', fate: 'ok' }));
    this.rows.push(...this.database.commit(old, this.clock.wall));
    this.service.resume();
    if (setup.neighbour) this.neighbour.resume();
    await this.sleep(FIRST_START);
    const lead = setup.checks ? LEAD : 0;
    if (setup.checks)
      for (const at of [0, 600])
        this.clock.after(at, () => {
          this.#commit([{ key: 'x', fate: 'ok' }]);
        });
    for (const { at, rows, open, isOld } of commits) {
      this.seen.oldValues += Number(isOld === true);
      let begun = isOld && this.database.reserve(this.clock.wall);
      if (open !== undefined)
        this.clock.after(Math.max(0, lead + at - open), () => (begun = this.database.begin(this.clock.wall)));
      this.clock.after(lead + at, () => {
        this.#commit(rows, begun);
      });
    }
    if (lead > 0) await this.sleep(lead);
    this.isQuiet = false;
    for (const fault of faults) this.faults.schedule(fault);
    for (const command of commands)
      this.clock.after(command.at, () => {
        this.operator.run(command);
      });
    await this.sleep(1 + Math.max(0, ...[...commits, ...faults, ...commands].map(({ at }) => at)));
    this.say(() => 'the faults are over');
    // A session notices a restored store when it next writes to it.
    this.#commit([{ key: 'z', fate: 'ok' }]);
    this.isQuiet = true;
    await finish(this);
  }

  #commit(planned: readonly PlannedRow[], begun?: Taken): void {
    const rows = this.database.commit(planned, this.clock.wall, begun);
    this.say(
      () =>
        `commits ${rows.map(({ n, id, key, fate, point }) => `row ${String(n)} (id ${id}, key ${key}, ${fate}, at ${String(point)})`).join(', ')}`,
    );
    this.rows.push(...rows);
    this.oracle.committed(rows);
    if (this.isRepairing) this.oracle.repairing();
  }
}
