/*
 * The rules of the recovery simulation. `replay-oracle.ts` checks the one for replays, `erasures.ts` the one for erasures, and
 * `idempotency.ts` those for idempotency keys.
 *
 * - Every committed event has its effect, and each key ends on its newest event, unless the operator skipped it or was told of the
 *   loss or the order.
 * - When `verify` or a repair says `complete`, no row is undelivered and out of reach.
 * - A complete replay has every event that the live handler took, in order, and no commit that a failover discarded.
 * - A move of the offset applies once (`moves.ts`).
 * - Pruning deletes no row that either pipeline has not read.
 * - An erasure deletes only the rows that it has listed. Their events are never delivered or stored again, and do not count as lost.
 *   If it reports that nothing remains, no history or dead letter has its key.
 * - A crash, a prepared failover or a lost offset needs no operator, and `verify` stays `complete`. Nor does a lost log with `onGap:
 *   'repair'`, if the rows are kept. A whole history can be replayed.
 *
 * A schedule runs one or two pipeline processes and an operator's commands against a log, an outbox table, an offset store and a SQL
 * store, all in memory. The log is a slot, which is released when it is confirmed, or a binlog. The SQL store is separate or part of
 * the source database, and holds the handler's effects, as with an inbox. When the pipeline stops, the operator repairs it and starts
 * it again.
 *
 * A third of the schedules have `onGap: 'repair'` and lose the log at least once. In some, rows have transaction ids as on Postgres,
 * so that the owner stores a horizon. Those ids can look wrapped, and the rows that a log omits can look old. The faults and commands
 * are:
 *
 * - The log fails over, with or without a synchronous standby. It is lost or purged in part, or moves to a cluster with smaller
 *   positions.
 * - The SQL store is restored from a backup, or taken back by a failover. Its history expires.
 * - The offset store is restored from a backup, or lost.
 * - The application writes old ids and times, deletes its rows, truncates the table and reuses ids, or runs a second pipeline that
 *   stops.
 * - The pipeline, a repair or a replay is killed. A store call is lost, or applied without a reply.
 * - The operator verifies, repairs, accepts, prunes, erases, replays, holds, retries, skips, moves the offset and switches the
 *   history.
 */
import { allowFor, exempt } from '../exemptions.js';
import type { Row } from './database.js';

export const PIPELINE = 'orders';
export const NEIGHBOUR = 'billing';

/** A successful call of the live handler, as the SQL store has it. */
export interface Effect {
  readonly row: Row;
  /** It came from a repair whose review had warned the operator of the order. */
  readonly isReviewed: boolean;
  /** Its process had lost the log while the handler ran, and the next owner has handled the key meanwhile. */
  readonly isLate: boolean;
}

/** The present state of the world, as far as the oracle needs it. */
export interface Facts {
  /** In the order of their commits. A restore of the SQL store takes the newest back. */
  readonly effects: readonly Effect[];
  /** `repaired` waits too, but a repair has stored it, perhaps behind newer events. */
  letterOf(row: Row): 'waiting' | 'repaired' | 'skipped' | null;
  isDeadLetterOfNeighbour(row: Row): boolean;
  isInTable(row: Row): boolean;
  isRecorded(row: Row): boolean;
  /** The log still has it, or an unfinished repair may deliver it. */
  isComing(row: Row): boolean;
  /** The application deletes its rows as a rule, or a row of the history is gone. */
  showsDeletions(): boolean;
  /** It has the id of a row whose content is not recorded. A repair then leaves it out, and must not claim success. */
  isDisguised(row: Row): boolean;
  readonly hasNeighbour: boolean;
  readonly wasWarnedOfOrder: boolean;
  readonly wasWarnedOfReuse: boolean;
  /** A pruner without a history knows of a move only by the offset store, which has lost something. */
  readonly mayHaveForgottenMove: boolean;
}

/**
 * Why a row need not be delivered. `passed`: the operator has moved the offset past it. `declared`: a command has said
 * that rows may be lost. `accepted`: the operator has accepted that.
 */
type Excuse = 'passed' | 'declared' | 'accepted';

export interface Violation {
  readonly rule: string;
  readonly detail: string;
}

/** What must be true of the live handler's effects, of `verify` and of pruning. It imports nothing from the product. */
export class Oracle {
  violation: Violation | null = null;
  /** The rows since the first start that no failover has discarded, in commit order. */
  owed: readonly Row[] = [];
  readonly excuses = new Map<Row, Excuse>();
  /** The rows that were gone when a repair began, at which time nothing showed that rows get deleted. */
  readonly traceless = new Set<Row>();
  /** Rows below this number were committed, or may have been read, while the history was off. */
  unrecordedBelow = 0;
  readonly #facts: Facts;
  readonly #passed = new Set<Row>();
  readonly #handedOver = new Set<Row>();
  /** The other rows with the excuse `accepted` have left no trace. */
  readonly #acceptedByOperator = new Set<Row>();
  /** Rows that a pipeline has ever handled or stored, whatever a restore has made of that. */
  readonly #read = new Set<string>();
  /** The command that has reported each row as safe. */
  readonly #vouchedBy = new Map<Row, string>();

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  broken(rule: string, detail: string): void {
    this.violation ??= { rule, detail };
  }

  committed(rows: readonly Row[]): void {
    this.owed = [...this.owed, ...rows];
  }

  /** Returns whether the pipeline had been given one of the rows. */
  discarded(rows: readonly Row[]): boolean {
    this.owed = this.owed.filter((row) => !rows.includes(row));
    return rows.some((row) => this.#handedOver.has(row));
  }

  /** An operator has confirmed the erasure of these rows. */
  givenUp(rows: readonly Row[]): void {
    this.owed = this.owed.filter((row) => !rows.includes(row));
  }

  /** Earlier reports say nothing about a loss that follows them. */
  damaged(): void {
    this.#vouchedBy.clear();
  }

  handedOver(pipeline: string, row: Row): void {
    if (pipeline === PIPELINE) this.#handedOver.add(row);
  }

  read(pipeline: string, row: Row): void {
    this.#read.add(`${pipeline} ${String(row.n)}`);
  }

  /**
   * The live handler's effect is about to be stored.
   *
   * @param missedRestore its session began before a restore and cannot know of it yet, so its events must come again
   */
  applying(row: Row, missedRestore: boolean): void {
    // A repair takes its rows from the table.
    if (!missedRestore) this.#handedOver.add(row);
    if (!this.owed.includes(row)) return;
    for (const earlier of this.#unsettled().filter((one) => one.key === row.key && one.n < row.n)) {
      const isWaiting = this.#facts.letterOf(earlier) === 'waiting';
      if (!isWaiting && this.excuses.has(earlier)) continue;
      // Without a history, nothing refuses a move back to before a repair.
      if (exempt('beforeHistory', this.excuses.has(earlier) && row.n < this.unrecordedBelow)) continue;
      // A move back has stored the skipped row behind newer dead letters, and the repair repeats those.
      if (exempt('confirmedRepair', this.excuses.get(earlier) === 'passed' && this.#facts.wasWarnedOfOrder))
        continue;
      if (exempt('keylessRow', !isOrdered(earlier))) continue;
      if (exempt('unnoticedRestore', missedRestore)) continue;
      const detail = `${nameOf(row)} is handled without ${nameOf(earlier)}`;
      this.broken(isWaiting ? 'a dead letter is overtaken' : this.#lossOf(earlier), detail);
    }
  }

  /** The rows that have still to be handled. */
  outstanding(): Row[] {
    return this.#unsettled().filter((row) => !this.excuses.has(row));
  }

  /** No row has still to be handled or repeated. */
  get isAtRest(): boolean {
    return this.outstanding().length === 0 && this.#unrepeated().length === 0;
  }

  /** An operator's command may pass over these rows, or undo part of their redelivery. */
  passed(rows: readonly Row[]): void {
    for (const row of rows) this.#passed.add(row);
    for (const row of rows) if (this.excuses.get(row) !== 'accepted') this.excuses.set(row, 'passed');
  }

  /**
   * A verdict of `verify` or of a repair.
   *
   * @param rows those that had committed when the command began
   * @param missing the ids that it has listed and not delivered
   */
  verdict(command: string, verdict: string, rows: readonly Row[], missing: ReadonlySet<string>): void {
    const open = this.#unsettled().filter((row) => rows.includes(row) && this.#facts.letterOf(row) === null);
    if (verdict === 'unknown')
      this.doubted(
        [...open, ...this.#unrepeated()].filter((row) => !missing.has(row.id) || !this.#facts.isInTable(row)),
        'declared',
      );
    if (verdict !== 'complete') return;
    for (const row of open) {
      // Success is no violation yet while the row can still come.
      const accepts = this.#facts.isComing(row) ? allowFor : exempt;
      if (!this.#isJudged(row, accepts)) continue;
      if (this.#isTraceless(row, accepts)) {
        this.excuses.set(row, 'accepted');
        continue;
      }
      if (!this.#facts.isComing(row))
        this.broken(
          `${command} reports success over a gap${this.#kindOf(row)}`,
          `${nameOf(row)} is not delivered`,
        );
      this.excuses.delete(row);
      this.#vouchedBy.set(row, command);
    }
  }

  /** The operator was told that rows may be lost. That does not cover those that are still on their way. */
  doubted(rows: readonly Row[], excuse: 'declared' | 'accepted'): void {
    for (const row of [...this.#unsettled(), ...this.#unrepeated()]) {
      const isLost = this.excuses.has(row) || !this.#facts.isComing(row);
      if (!rows.includes(row) || !isLost || this.excuses.get(row) === 'accepted') continue;
      this.excuses.set(row, excuse);
      if (excuse === 'accepted') this.#acceptedByOperator.add(row);
    }
  }

  /** A repair cannot deliver a deleted row, or tell one from before the history. It must then not claim success. */
  repairing(): void {
    for (const row of [...this.#unsettled(), ...this.#unrepeated()]) {
      const isOutOfReach = !this.#facts.isInTable(row) || row.n < this.unrecordedBelow;
      const excuse = isOutOfReach || this.#facts.isDisguised(row) ? 'declared' : undefined;
      if (excuse !== undefined && !this.excuses.has(row)) this.excuses.set(row, excuse);
    }
  }

  /** An automatic repair may pass over no row, except those that `verify` cannot see either. */
  repairingAutomatically(): void {
    for (const row of this.#unsettled())
      if (this.#isTraceless(row, allowFor)) this.excuses.set(row, 'accepted');
  }

  /** A repair has moved the offset past these rows, so the log will not deliver them. */
  leftToRepair(rows: readonly Row[]): void {
    for (const row of rows) if (this.#isDeletedWithoutTrace(row, allowFor)) this.traceless.add(row);
    for (const row of this.#unsettled())
      if (rows.includes(row) && this.traceless.has(row) && this.#facts.letterOf(row) === null)
        this.excuses.set(row, 'accepted');
  }

  pruned(row: Row): void {
    if (!this.owed.includes(row)) return;
    const hasRead = (pipeline: string): boolean => this.#read.has(`${pipeline} ${String(row.n)}`);
    const isAwaited =
      this.#facts.hasNeighbour && !hasRead(NEIGHBOUR) && !this.#facts.isDeadLetterOfNeighbour(row);
    if (isAwaited && !exempt('beforeHistory', this.#facts.mayHaveForgottenMove))
      this.broken('prune deletes a row that another pipeline has not read', nameOf(row));
    if (hasRead(PIPELINE) || this.#facts.letterOf(row) !== null || !this.#isJudged(row, exempt)) return;
    // A pruner without a history knows nothing of a loss that was reported before.
    if (exempt('beforeHistory', this.excuses.get(row) === 'declared' && row.n < this.unrecordedBelow)) return;
    this.broken('prune deletes an unread row', nameOf(row));
  }

  /** Everything has settled. */
  finished(): void {
    const [lost] = this.outstanding();
    if (lost !== undefined) this.broken(this.#lossOf(lost), `${nameOf(lost)} is never handled`);
    for (const key of new Set(this.owed.map((row) => row.key))) {
      const effects = this.effectsOf(key).filter(({ row }) => isOrdered(row));
      const newest = this.owed.findLast((row) => effects.some((effect) => effect.row === row));
      const last = effects.at(-1);
      if (last === undefined || newest === undefined || last.row === newest || this.excuses.has(newest))
        continue;
      if (exempt('overlapWithFormerOwner', last.isLate)) continue;

      // A retry can bring a row that the repair has left out, as its review said, because it fits the dead letter.
      const wasLeftOut = this.#facts.wasWarnedOfReuse && this.#facts.isDisguised(last.row);
      if (!exempt('confirmedRepair', last.isReviewed || wasLeftOut))
        this.broken('a key ends on an old event', `${nameOf(last.row)} is handled after ${nameOf(newest)}`);
    }
  }

  /** Without the rows that a failover has discarded. */
  effectsOf(key: string): Effect[] {
    return this.#facts.effects.filter(({ row }) => row.key === key && this.owed.includes(row));
  }

  #unsettled(): Row[] {
    const applied = new Set(this.#facts.effects.map(({ row }) => row));
    return this.owed.filter((row) => !applied.has(row) && this.#facts.letterOf(row) !== 'skipped');
  }

  /** The rows that were handled, and are due again because an older row of their key has been repeated since, or waits for that. */
  #unrepeated(): Row[] {
    const last = new Map(this.#facts.effects.map(({ row }) => [row.key, row.n]));
    for (const row of this.owed)
      if (this.#facts.letterOf(row) === 'waiting')
        last.set(row.key, Math.min(row.n, last.get(row.key) ?? row.n));
    return this.owed.filter(
      (row) =>
        row.n > (last.get(row.key) ?? Infinity) && this.#facts.effects.some((effect) => effect.row === row),
    );
  }

  /** A row that the operator has passed over is still missing, if the table and the history can show that. */
  #isJudged(row: Row, accepts: typeof exempt): boolean {
    const excuse = this.excuses.get(row);
    if (excuse === 'passed')
      return this.#facts.isInTable(row) && !accepts('beforeHistory', row.n < this.unrecordedBelow);
    // A later doubt does not bring back the record of a row that was passed over without a history.
    if (excuse === 'declared')
      return !accepts('beforeHistory', row.n < this.unrecordedBelow && this.#passed.has(row));
    return excuse !== 'accepted' || (this.#acceptedByOperator.has(row) && !accepts('acceptedLoss', true));
  }

  #isTraceless(row: Row, accepts: typeof exempt): boolean {
    return !this.#facts.isComing(row) && this.#isDeletedWithoutTrace(row, accepts);
  }

  #isDeletedWithoutTrace(row: Row, accepts: typeof exempt): boolean {
    const facts = this.#facts;
    return accepts(
      'deletedWithoutTrace',
      !facts.isInTable(row) && !facts.isRecorded(row) && !facts.showsDeletions(),
    );
  }

  #kindOf(row: Row): string {
    if (!this.#facts.isInTable(row)) return ' of deleted rows';
    return row.n < this.unrecordedBelow ? ' from before the history' : '';
  }

  #lossOf(row: Row): string {
    const command = this.#vouchedBy.get(row);
    return command === undefined
      ? 'an event is lost silently'
      : `${command} reports success over a gap${this.#kindOf(row)}`;
  }
}

/** A row without a key cannot hold up the later rows of the key that its correction gives it. */
export function isOrdered({ wasReadKeyless }: Row): boolean {
  return wasReadKeyless !== true;
}

export function nameOf({ n, id, key }: Row): string {
  return `row ${String(n)} (id ${id}, key ${key})`;
}
