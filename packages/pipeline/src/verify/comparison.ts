import { isUndeliverable, type DeadLetter, type OffsetChange, type OutboxEvent } from '@strandline/core';
import type { BaselineList } from '../repair/baseline.js';
import { RepairPlan } from '../repair/plan.js';
import { parseRepairPosition } from '../support/repair-position.js';
import { referencesOf } from '../repair/rows.js';
import { loadBaseline, loadOffset, unavailable, type VerifyContext } from './context.js';
import { IdJoin } from './id-join.js';
import { readAfter, readRemainingLog, type RemainingLog } from './remaining-log.js';
import type { MissingRow, VerifyOptions, VerifyReport } from './report.js';

/** Rows and dead letters are read with their payloads, so few at a time. */
const PAGE = 100;
const REPORTED_ROWS = 100;

/**
 * One comparison of the outbox with everything that accounts for a row. The order of reading makes it exact beside a
 * running pipeline: the table, the end of the log, the log after the saved offset, and then the history. A row of the table
 * lies before that end. If it lies before the offset too, the history had settled it before the offset was saved.
 */
export class Comparison {
  readonly #context: VerifyContext;
  readonly #join = new IdJoin();

  constructor(context: VerifyContext) {
    this.#context = context;
  }

  /** @param restarted the checked offset, and the start of a new log that replaces what follows it */
  async run(
    onMissing: VerifyOptions['onMissing'],
    restarted?: RemainingLog & { readonly resume: OffsetChange },
  ): Promise<{ readonly report: VerifyReport; readonly log: RemainingLog }> {
    const context = this.#context;
    const { outbox, history, pipeline, signal } = context;
    const join = this.#join;
    // Both are checked again below; this only saves a scan that would be useless.
    await loadOffset(context);
    await loadBaseline(context);
    for await (const ids of outbox.scan('insertion')) await join.addRows(ids);
    const end = await outbox.logEnd();
    const onIds = (ids: readonly string[]): Promise<void> => join.addKnown('pending', ids);
    if (restarted !== undefined) await readAfter(context, restarted.resume, end, onIds);
    const log = restarted ?? (await readRemainingLog(context, end, onIds));
    await this.#addUnfinishedRepair(log);
    for await (const ids of history.settledIds(pipeline)) {
      signal.throwIfAborted();
      await join.addKnown('delivered', ids);
    }
    for await (const letters of deadLetterPages(context))
      await join.addKnown(
        'deadLetters',
        letters.map(({ event }) => event.id),
      );
    const preexistingAt = await this.#addBaseline();
    const counts = await join.join(signal);
    const missing = await this.#listMissing(onMissing);
    // The remainder was settled or deleted while the comparison ran.
    const rows = Object.values(counts).reduce((sum, count) => sum + count, missing.missing);
    const { table, order } = outbox;
    return { report: { table, rows, ...counts, preexistingAt, ...missing, order, gap: log.gap }, log };
  }

  /** After `run`: the missing rows as they are now, in the order of the scan. */
  async *missing(): AsyncGenerator<readonly MissingRow[]> {
    const { outbox, history, pipeline } = this.#context;
    for await (const candidates of this.#join.unmatched(PAGE)) {
      // The history is not read in one snapshot: an entry can have expired or settled between two of its pages.
      const recorded = await history.lookUp(pipeline, candidates);
      const ids = [...new Set(candidates)].filter((id) => recorded.get(id)?.pending !== false);
      const events = await outbox.read(referencesOf(ids, { plan: '', row: 0, log: '' }));
      yield events.filter((event) => event !== null).map(missingRowOf);
    }
  }

  close(): Promise<void> {
    return this.#join.close();
  }

  /** After a gap, its remaining rows are missing again. */
  async #addUnfinishedRepair({ offset, gap }: RemainingLog): Promise<void> {
    let at = parseRepairPosition(offset.watermark);
    if (at === null || gap !== null) return;
    const plan = new RepairPlan(this.#context.lists, this.#context.pipeline, at.plan);
    for (const size = await plan.size(at); at.row < size;) {
      const ids = await plan.after(at);
      await this.#join.addKnown('pending', ids);
      at = { ...at, row: at.row + ids.length };
    }
  }

  /** Resolves with the time of the latest scan. */
  async #addBaseline(): Promise<string> {
    const { lists, history, pipeline } = this.#context;
    // The history knows that these were read and never settled.
    const unsettled = new Set(await history.pendingIds(pipeline));
    const baseline = await loadBaseline(this.#context);
    for (const { list } of baseline) {
      for (let page = 0; ; page += 1) {
        const ids = await lists.page(pipeline, list, page);
        if (ids === null) break;
        await this.#join.addKnown(
          'preexisting',
          ids.filter((id) => !unsettled.has(id)),
        );
      }
    }
    const names = (all: readonly BaselineList[]): string =>
      all
        .map(({ list }) => list)
        .sort()
        .join();
    if (names(await loadBaseline(this.#context)) !== names(baseline))
      throw unavailable('it has just recorded the existing rows again', 'Run `strandline verify` again.');
    return (
      baseline
        .map(({ takenAt }) => takenAt ?? '')
        .sort()
        .at(-1) ?? ''
    );
  }

  async #listMissing(
    onMissing: VerifyOptions['onMissing'],
  ): Promise<Pick<VerifyReport, 'missing' | 'undeliverable' | 'missingRows'>> {
    const found = { missing: 0, undeliverable: 0, missingRows: [] as MissingRow[] };
    for await (const rows of this.missing()) {
      found.missing += rows.length;
      found.undeliverable += rows.filter(({ undeliverable }) => undeliverable !== null).length;
      found.missingRows.push(...rows.slice(0, REPORTED_ROWS - found.missingRows.length));
      if (rows.length > 0) await onMissing?.(rows);
    }
    return found;
  }
}

/** The dead letters in every state. */
export async function* deadLetterPages({
  deadLetters,
  pipeline,
  signal,
}: VerifyContext): AsyncGenerator<readonly DeadLetter[]> {
  const desk = deadLetters.desk();
  try {
    for (let after: string | null = null; ;) {
      signal.throwIfAborted();
      const letters = await desk.list(pipeline, {}, { after, limit: PAGE });
      const last = letters.at(-1);
      if (last === undefined) return;
      yield letters;
      after = last.id;
    }
  } finally {
    await desk.close();
  }
}

function missingRowOf(event: OutboxEvent): MissingRow {
  const { id, key, type } = event;
  if (isUndeliverable(event)) return { id, key: null, type, undeliverable: event.undeliverable('').code };
  // An unordered row's key is made from its position, which it has only in a repair.
  return { id, key: key === `unordered:${event.position}` ? null : key, type, undeliverable: null };
}
