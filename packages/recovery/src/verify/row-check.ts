import {
  isReusableId,
  isUndeliverable,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  recordedTimeOf,
  type DeadLetter,
  type HistoryEntry,
  type OutboxEvent,
  type RecordedId,
  type RememberedId,
} from '@strandline/core';
import { readAhead } from '@strandline/core/timing';
import {
  AlreadySettled,
  differs,
  inLog,
  isIdentical,
  isSameLog,
  rowPages,
  ROWS_PER_QUERY,
  UNKNOWN_KEY,
  type MappingChanges,
} from '@strandline/delivery';
import { rowsWithIds } from '../history/recorded-rows.js';
import { asAccepted, changedChecksumOf, recordsOfId, wasUndeliverable } from '../history/entries.js';
import { erasedRecords, withoutErased } from '../history/erasure-marks.js';
import { readKeyFilter, type KeyFilter } from '../history/expired-keys.js';
import type { Step } from '../history/sequence.js';
import { hasExpired } from '../history/spans.js';
import { entriesOf, type Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import type { OpenGap } from '../coverage/gaps.js';
import { RecentEntries } from '../coverage/row-order.js';
import type { RowCounts } from '../ledger/records.js';
import { isSameRecord } from '../reuse/inserts.js';
import { hasReusedIds, outdatedBy } from '../reuse/stops.js';
import type { CheckProgress } from './check-progress.js';
import type { CheckedOffset, VerifyContext } from './context.js';

/** The facts about a log that does not continue the saved offset. */
interface LostLog {
  readonly offset: CheckedOffset;
  /** The ids of the events that have a waiting dead letter. */
  readonly waiting: ReadonlySet<string>;
  /** The ids of recorded events that an unfinished repair had still to repeat. */
  readonly unrepeated: ReadonlySet<string>;
}

/** The records that a check reads, if it does not read all. */
export interface HistoryPart {
  readonly stretches: readonly (Stretch & { readonly step: Step })[];
  readonly hasExpiredIds: boolean;
}

export function wholeHistory({ steps }: Timeline): HistoryPart {
  const stretches = steps.map((step) => ({
    step,
    after: step.isTable ? step.span.after : step.start,
    through: step.end,
  }));
  return { stretches, hasExpiredIds: true };
}

/**
 * Compares each recorded event with the row that has its id now.
 *
 * After a gap, an id alone does not show that its row was delivered. Suppose that event 7 was delivered, and during the
 * gap the table was truncated and got a new row 7. The history has that id, so only the fingerprint shows the difference.
 * Row 7 may also have been updated, which looks the same. It counts as missing until an operator has decided.
 *
 * Reading the rows also shows whether the outbox deletes them. If recorded rows are gone, rows of the gap may be gone
 * too, and a repair cannot bring those back.
 */
export class RowCheck {
  /** The ids that have a record from which their row differs, and those of them that have no record which it fits. */
  readonly reused = new Set<string>();
  readonly changed = new Set<string>();
  counts: RowCounts = { entries: 0, kept: 0, keptBeforeGaps: 0, gone: 0, deleted: 0 };
  /** The number of entries iterated so far, including those whose rows an earlier process has checked. */
  #passed = 0;
  readonly #recent = new RecentEntries();
  readonly #firstGap: number;
  readonly #changes: MappingChanges;
  readonly #context: VerifyContext;
  readonly #timeline: Timeline;
  readonly #lost: LostLog | null;
  /** The keys with a recorded event that a repair will repeat. */
  readonly #repairedKeys = new Set<string>();
  #unsettled: ReadonlySet<string> = new Set();
  #mayHaveExpired: KeyFilter | null = null;
  readonly #isOutdated: (record: RememberedId, row: OutboxEvent) => boolean;

  constructor(context: VerifyContext, timeline: Timeline, gaps: readonly OpenGap[], lost: LostLog | null) {
    this.#lost = lost;
    this.#firstGap = Math.min(...gaps.map(({ span, isCovered }) => (isCovered ? Infinity : span)));
    this.#changes = timeline.notes.mappingChanges(context.config.source.keyMapping);
    const precedesReuse = outdatedBy(timeline.notes);
    // Rows that equal their records may all be newer than an earlier gap, and then do not show that no id was reused in it.
    const hasEarlierGap = this.#firstGap !== Infinity;
    this.#isOutdated = (record, row) =>
      precedesReuse(record, row) ||
      (hasEarlierGap &&
        record.checksum === UNDELIVERABLE_CHECKSUM &&
        !isUndeliverable(row) &&
        isReusableId(row.id));
    this.#context = context;
    this.#timeline = timeline;
  }

  /**
   * The id of a row that counts as delivered, and may be a new one. If ids have started over, a new row can equal its record, or
   * have one that lacks a part of its fingerprint. So all rows are in doubt if one has changed, or if none is certainly the same.
   * So is one that fits only a record from before a reuse at which the pipeline has stopped, or after an earlier gap only that of
   * an undeliverable row.
   */
  get unsure(): string | null {
    return this.changed.size > 0 || this.counts.hasIdentical !== true
      ? (this.counts.firstKept ?? null)
      : (this.counts.outdated ?? null);
  }

  /** Whether a job that deletes rows by age may have reached those of a gap. Pruning spares them. */
  get mayHaveAgedOut(): boolean {
    const deletes = this.counts.gone > 0 || this.#timeline.notes.hasDeletedRows;
    return deletes && this.counts.keptBeforeGaps === 0 && this.#context.config.prune === undefined;
  }

  /**
   * Whether the log was lost while it repeated events whose entries had expired, so that nothing lists those that had yet to come.
   * After such a move back, a newer span approaches the expired one, and has not reached it. The settled ranges show nothing, because
   * they also cover positions without events beyond unsettled ones that have no entry yet.
   */
  get lacksRepeats(): boolean {
    if (this.#lost === null) return false;
    const [{ steps, compare }, { watermark, identity }] = [this.#timeline, inLog(this.#lost.offset)];
    return steps.some(
      ({ span, generation, followsGap, start }, index) =>
        generation === 0 &&
        followsGap &&
        hasExpired(span) &&
        span.id < (steps[index - 1]?.span.id ?? 0) &&
        isSameLog(span.identity, identity, 'any') &&
        compare(watermark, start) < 0,
    );
  }

  /** After `settledIds`: the newest entries of the log whose rows are still there, in commit order. */
  get recent(): readonly HistoryEntry[] {
    return this.#recent.entries;
  }

  get beforeRecent(): HistoryEntry | undefined {
    return this.#recent.before;
  }

  /**
   * After a loss of the log, the repair also needs the rows of events that were read and never settled, such as a held
   * key's. This counts those that have been deleted.
   */
  async checkUnsettled(): Promise<void> {
    const { outbox, history, pipeline } = this.#context;
    for (const ids of chunksOf([...this.#unsettled])) {
      const existing = new Set(await outbox.existing(ids));
      const gone = ids.filter((id) => !existing.has(id));
      this.counts.deleted += gone.length;
      if (gone.length === 0) continue;
      const marked = new Set((await history.erased(pipeline, gone)).map(({ id }) => id));
      if (marked.size === 0 && !this.#timeline.hasLostCommits) continue;
      for (const [id, recorded] of await history.lookUp(pipeline, gone, { entries: true })) {
        const { entries = [] } = recorded;
        // A row that is gone because a failover has lost its commit does not count as deleted.
        const isLost = entries.length > 0 && entries.every((entry) => this.#timeline.isLost(entry));
        const records = marked.has(id) ? recordsOfId(id, recorded) : [];
        const isErased =
          records.length > 0 && (await erasedRecords(history, pipeline, records)).size === records.length;
        if (isLost || isErased) this.counts.deleted -= 1;
      }
    }
  }

  /** The ids of the settled events that are still the rows of the table, in pages. */
  async *settledIds(
    onRecorded: (ids: readonly string[]) => void,
    progress: CheckProgress | undefined,
    { stretches, hasExpiredIds }: HistoryPart = wholeHistory(this.#timeline),
  ): AsyncGenerator<readonly string[]> {
    const { history, pipeline } = this.#context;
    this.#unsettled = new Set(await history.pendingIds(pipeline));
    const parts = stretches.map(({ step, after, through }) => [step.span.id, after, through]);
    const subject = JSON.stringify([
      this.#lost?.offset.watermark,
      this.#lost?.offset.completed.length,
      this.#firstGap,
      parts,
    ]);
    this.counts = (await progress?.load(subject)) ?? this.counts;
    /**
     * Checks a page of records with `read`, which returns those whose rows are still there. A page that an earlier
     * process has checked is returned as it is.
     */
    const kept = async <T>(
      records: readonly T[],
      span: number,
      read: () => Promise<readonly T[]>,
    ): Promise<readonly T[]> => {
      this.#passed += records.length;
      if (this.#passed <= this.counts.entries) return records;
      const found = await read();
      this.counts.entries = this.#passed;
      if (span < this.#firstGap) this.counts.keptBeforeGaps += found.length;
      if (this.reused.size === 0) await progress?.saveIfDue(this.counts);
      return found;
    };
    const settled = (records: readonly { readonly id: string }[]): string[] =>
      records.map(({ id }) => id).filter((id) => !this.#unsettled.has(id));
    for (const stretch of stretches) {
      const { step } = stretch;
      const owedAmong = this.#owedIn(step);
      for await (const { entries, rows } of readAhead(this.#withRows(stretch, onRecorded))) {
        const owed = new Set(owedAmong(entries));
        const found = await kept(entries, step.span.id, async () =>
          rows === 'identical' ? this.#keepAll(entries) : this.#matching(entries, rows, owed),
        );
        if (!step.isTable) this.#recent.add(found);
        yield settled(found.filter((entry) => !owed.has(entry)));
      }
    }
    if (!hasExpiredIds) return;
    // The expired ids are read last. An entry that expires during the check moves to them, and so is still found.
    for await (const page of history.rememberedChecksums(pipeline)) {
      onRecorded(page.map(({ id }) => id));
      for (const records of chunksOf(page))
        yield settled(await kept(records, 0, () => this.#matchingExpired(records)));
    }
  }

  /** Compares records from outside the history, such as dead letters, and returns whether any row differs. */
  async checkOthers(records: readonly RememberedId[]): Promise<boolean> {
    // They may never have been delivered, and so do not show that the outbox keeps delivered rows.
    const { kept, oldest } = this.counts;
    for await (const [rows, from] of rowsWithIds(
      this.#context.outbox,
      records.map(({ id }) => id),
    ))
      await this.#fitting(records.slice(from, from + rows.length), rows);
    this.counts = { ...this.counts, kept, oldest };
    return records.some(({ id }) => this.reused.has(id));
  }

  /**
   * Whether an unmatched row is missing although its id is recorded. That is so if the record is of another row with
   * that id, or of a commit that a failover has lost.
   */
  isRefuted(id: string, recorded: RecordedId | undefined): boolean {
    return (
      this.reused.has(id) || (recorded !== undefined && recorded.spans.length > 0 && !this.#unsettled.has(id))
    );
  }

  /** Whether the history has several events with this id, of which the row fits one and not all. */
  isReplaced(id: string): boolean {
    return this.reused.has(id) && !this.changed.has(id);
  }

  /**
   * The ids of the dead letters that account for their rows: only those whose rows are undeliverable, so that no repair
   * could deliver them.
   *
   * Any other dead letter that the history lacks was stored just before a crash. Its row counts as missing, and the
   * repair delivers it again with its neighbours, as the log would have done. That keeps its key in order.
   */
  async deadLetterIds(letters: readonly DeadLetter[]): Promise<readonly string[]> {
    const { outbox, config } = this.#context;
    // A repair parks an undeliverable row again, and so puts it into the history.
    if (config.onUndeliverable !== 'stop') return [];
    const events = letters.map(({ event }) => event).filter(({ id }) => !this.reused.has(id));
    const ids: string[] = [];
    for await (const [rows] of rowPages(outbox, events))
      for (const row of rows) if (row !== null && isUndeliverable(row)) ids.push(row.id);
    return ids;
  }

  /**
   * Returns a filter for the entries of a step that the repair of a lost log must deliver again, although the history
   * has them as settled. The filter must be called for all entries, in order.
   *
   * Suppose that a key's events 1 and 2 were delivered, and an operator has moved the offset back. The pipeline repeats
   * 1, and then the log is lost. Unless the repair repeats 2, the key ends on the older event. An event is therefore
   * delivered again in these cases:
   *
   * - The log would have repeated it, because the offset has gone back. That includes a checkpoint in place of a lost
   *   offset, because the checkpoint does not show whether an operator had moved the offset back.
   * - An unfinished repair would have repeated it for that reason.
   * - It is a dead letter or a row of a later repair, and an earlier event of its key is repeated. `ParkedKeys` puts a
   *   dead letter behind that event.
   */
  #owedIn({ span, generation, isTable }: Step): (entries: readonly HistoryEntry[]) => HistoryEntry[] {
    if (this.#lost === null) return () => [];
    const { steps, compare } = this.#timeline;
    const { offset, waiting, unrepeated } = this.#lost;
    const isOfOffset =
      generation === steps.at(-1)?.generation &&
      isSameLog(span.identity, offset.identity, 'any') &&
      // In an earlier generation, the offset's position is comparable only if it is known to belong there: an owner has
      // saved it, or it is from before a move, and so of the checkpoint's generation. An operator may have set any
      // other offset in a newer generation that has no span yet.
      (generation === 0 || offset.progress.isCommitted || offset.wasSetBeforeMove === true);
    const settled = isOfOffset && !isTable ? new AlreadySettled(inLog(offset), compare) : null;
    const { watermark } = inLog(offset);
    return (entries) => {
      // Testing only the page's last entry saves time: each comparison parses both positions, and nearly all entries
      // precede the offset.
      const isPassed = settled === null || compare(entries.at(-1)?.position ?? watermark, watermark) <= 0;
      return entries.filter(({ id, key, position }) => {
        const isRepeated = unrepeated.has(id) || (!isPassed && settled.lookUp(position) === 'new');
        if (key !== UNKNOWN_KEY && (isRepeated || (this.#unsettled.has(id) && waiting.has(id))))
          this.#repairedKeys.add(key);
        return isRepeated || ((isTable || waiting.has(id)) && this.#repairedKeys.has(key));
      });
    };
  }

  /**
   * The entries of a stretch with their rows. Those that an earlier process has checked come without rows, and so do those whose rows
   * are known to be identical.
   */
  async *#withRows(
    stretch: Stretch,
    onRecorded: (ids: readonly string[]) => void,
  ): AsyncGenerator<{
    entries: readonly HistoryEntry[];
    rows: readonly (OutboxEvent | null)[] | 'identical';
  }> {
    let checked = this.counts.entries - this.#passed;
    for await (const page of readAhead(entriesOf(this.#timeline, stretch, { content: true }))) {
      onRecorded(page.map(({ id }) => id));
      const entries = page.filter(hasId);
      const passed = entries.splice(0, checked);
      checked -= passed.length;
      if (passed.length > 0) yield { entries: passed, rows: [] };
      if (await this.#areIdentical(entries)) yield { entries, rows: 'identical' };
      else
        for await (const [rows, from] of rowPages(this.#context.outbox, entries))
          yield { entries: entries.slice(from, from + rows.length), rows };
    }
  }

  /**
   * Whether the server's fingerprints show that each record's row is there and identical to it, which saves reading the rows. Any
   * other finding needs the rows themselves. After a reuse, even an identical row may be newer than its record.
   */
  async #areIdentical(records: readonly RememberedId[]): Promise<boolean> {
    if (hasReusedIds(this.#timeline.notes)) return false;
    const found = await this.#context.outbox.fingerprints?.(records.map(({ id }) => id));
    return records.every((record) => {
      const row = found?.get(record.id);
      return row !== undefined && isIdentical(record, row);
    });
  }

  async #matching(
    entries: readonly HistoryEntry[],
    rows: readonly (OutboxEvent | null)[],
    owed: ReadonlySet<HistoryEntry>,
  ): Promise<readonly HistoryEntry[]> {
    const { config, history, pipeline } = this.#context;
    const { retention, payloads } = config.history;
    // Pruning deletes a row once no replay needs it.
    const prunedBefore = Date.now() - (payloads ? (config.prune?.keep ?? retention) : retention);
    const gone = entries.filter((_, index) => rows[index] === null);
    // An erased row is no evidence that the outbox deletes other rows.
    const unexplained = await withoutErased(history, pipeline, gone);
    this.counts.gone += unexplained.length;
    this.counts.deleted += unexplained.filter(
      (entry) => owed.has(entry) || Date.parse(recordedTimeOf(entry.transaction)) > prunedBefore,
    ).length;
    const found = await this.#fitting(entries, rows);
    // The row of an unsettled event is gone too if another row has taken its id.
    for (const entry of owed.size === 0 ? [] : owed.difference(new Set([...found, ...gone])))
      if (this.reused.has(entry.id)) this.counts.deleted += 1;
    return found;
  }

  async #matchingExpired(records: readonly RememberedId[]): Promise<readonly RememberedId[]> {
    const { outbox, history, pipeline } = this.#context;
    if (records.every(({ stamp }) => stamp !== undefined) && (await this.#areIdentical(records)))
      return this.#keepAll(records);
    const found: RememberedId[] = [];
    for await (const [rows, from] of rowsWithIds(
      outbox,
      records.map(({ id }) => id),
    )) {
      const some = records.slice(from, from + rows.length);
      const gone = some.filter((_, index) => rows[index] === null);
      this.counts.gone += (await withoutErased(history, pipeline, gone)).length;
      found.push(...(await this.#fitting(some, rows)));
      for (const [index, record] of some.entries()) await this.#checkUnstamped(record, rows[index] ?? null);
    }
    return found;
  }

  /** An id that expired under an earlier release has no key. Its row is in doubt if no event of the row's key has ever expired. */
  async #checkUnstamped({ stamp, checksum }: RememberedId, row: OutboxEvent | null): Promise<void> {
    if (stamp !== undefined || row === null || !isReusableId(row.id) || this.counts.outdated !== undefined)
      return;
    // The list has no unordered keys, and an undeliverable row may have got its key since.
    if (checksum === UNDELIVERABLE_CHECKSUM || isUndeliverable(row) || keyChecksumOf(row.key) === 0) return;
    if (this.#mayHaveExpired?.(row.key) === true) return;
    const { lists, history: store, pipeline } = this.#context;
    // The id may have expired since the list was last read.
    this.#mayHaveExpired = await readKeyFilter({ lists, store, pipeline });
    if (!this.#mayHaveExpired(row.key)) this.counts.outdated = row.id;
  }

  /** The records whose rows, at the same index, exist and do not differ from them, or were accepted by an operator. */
  async #fitting<Record extends RememberedId>(
    records: readonly Record[],
    rows: readonly (OutboxEvent | null)[],
  ): Promise<readonly Record[]> {
    const { history, pipeline } = this.#context;
    const others = new Map<Record, OutboxEvent>();
    const outdated: OutboxEvent[] = [];
    for (const [index, record] of records.entries()) {
      const row = rows[index] ?? null;
      if (row === null) continue;
      if (this.#isOutdated(record, row) && !differs(record, row, this.#changes)) outdated.push(row);
      if (isIdentical(record, row)) this.#keep(row, true);
      else if (differs(record, row, this.#changes)) others.set(record, row);
      else this.#keep(row, false);
    }
    const ids = [...others.keys(), ...outdated].map(({ id }) => id);
    const accepted = ids.length === 0 ? undefined : await history.accepted(pipeline, ids);
    const known = ids.length === 0 ? undefined : await history.lookUp(pipeline, ids, { entries: true });
    for (const row of outdated) {
      const ofId = known?.get(row.id);
      const isCurrent = (one: RememberedId): boolean =>
        !this.#isOutdated(one, row) && !differs(one, row, this.#changes);
      if (ofId === undefined || !recordsOfId(row.id, ofId).some(isCurrent)) this.counts.outdated ??= row.id;
    }
    for (const [record, row] of others) {
      const fits = (one: RememberedId): boolean =>
        !differs(asAccepted(one, row, accepted), row, this.#changes);
      if (fits(record) || accepted?.get(row.id) === changedChecksumOf(row)) {
        others.delete(record);
        this.#keep(row, true);
        continue;
      }
      this.reused.add(record.id);
      // The row may have been recorded again, with its present content.
      const ofId = known?.get(record.id);
      if (this.#isOfLostCommit(record, ofId)) continue;
      if (ofId === undefined || !recordsOfId(record.id, ofId).some(fits)) this.changed.add(record.id);
    }
    return records.filter((record, index) => rows[index] !== null && !others.has(record));
  }

  /** A dead letter outlasts a commit that a failover has lost. Any row with its id is then new, which leaves nothing to decide. */
  #isOfLostCommit(
    { transaction }: Partial<Pick<HistoryEntry, 'id' | 'transaction'>>,
    ofId?: RecordedId,
  ): boolean {
    const own = transaction && ofId?.entries?.find((entry) => isSameRecord(entry.transaction, transaction));
    return own !== undefined && this.#timeline.isLost(own);
  }

  #keepAll<Record extends RememberedId>(records: readonly Record[]): readonly Record[] {
    for (const { id } of records) this.#keepId(id, true, true);
    return records;
  }

  #keep(row: OutboxEvent, isCertain: boolean): void {
    this.#keepId(row.id, isCertain, !isUndeliverable(row));
  }

  #keepId(id: string, isCertain: boolean, isDeliverable: boolean): void {
    this.counts.kept += 1;
    this.counts.oldest ??= id;
    // A repair could not deliver an undeliverable row either.
    if (!isReusableId(id) || !isDeliverable) return;
    this.counts.firstKept ??= id;
    if (isCertain) this.counts.hasIdentical = true;
  }
}

/**
 * False for an undeliverable row without an id, whose entry has its position as the id. Such a row cannot be looked up,
 * so it must not count as deleted.
 */
function hasId(entry: HistoryEntry): boolean {
  return !wasUndeliverable(entry) || entry.id !== entry.position;
}

function chunksOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / ROWS_PER_QUERY) }, (_, index) =>
    items.slice(index * ROWS_PER_QUERY, (index + 1) * ROWS_PER_QUERY),
  );
}
