import {
  isUndeliverable,
  parseIdentity,
  type LogReaderRequest,
  type OffsetSeed,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import { loadProgress, PipelineError, repairPosition, type PipelineConfig } from '@strandline/delivery';
import { RowOrder } from '../coverage/row-order.js';
import { HistoryNotes } from '../history/notes.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { Ledger } from '../ledger/ledger.js';
import { SET_UP } from '../ledger/records.js';
import { recordEmptyBaseline } from '../repair/baseline.js';
import { markOf, RepairPlan, type PlannedRow } from '../repair/plan.js';
import { readIds } from '../repair/unread-ids.js';
import { IdJoin } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { openContext, withRepairLock, type VerifyContext } from '../verify/context.js';

/** Ids for each read of rows. */
const PAGE = 500;

/**
 * Gives a new pipeline its first offset, if every row of the outbox was written after the set-up. The log begins now, and the rows
 * that precede it are delivered as those of a repair are. Unlike a start snapshot, that locks no table and keeps a slot that an
 * administrator has created. The offset is saved last, so a crash starts this over.
 */
export async function planRowsSinceSetup(
  config: PipelineConfig,
  { signal, log }: Omit<LogReaderRequest, 'from'>,
): Promise<void> {
  const context = await openContext(config, signal, log);
  const { lists, offsets, pipeline, outbox } = context;
  try {
    await withRepairLock(context, async ({ confirmLock }) => {
      if ((await loadProgress(config)).offset !== null) return;
      const ledger = await Ledger.read(lists, pipeline);
      const note = ledger.get(SET_UP);
      if (note === null) return;
      const offset = note.offset ?? (await firstOffset(context, confirmLock));
      await confirmLock();
      await ledger.set(SET_UP, { ...note, offset });
      await offsets.claim(pipeline, offset, -1);
      log.info(
        { position: offset.watermark },
        'first start of this pipeline, with all rows since its set-up',
      );
    });
  } finally {
    await outbox.close();
  }
}

async function firstOffset(context: VerifyContext, confirmLock: () => Promise<void>): Promise<OffsetSeed> {
  const { recovery } = context;
  const prepared = await existingSlot(context);
  const seed = prepared ?? (await recovery.restart());
  const watermark = await storePlan(context, seed).catch(async (error: unknown) => {
    // A slot that nobody reads would retain the log.
    if (prepared === null)
      await confirmLock()
        .then(() => recovery.undoRestart())
        .catch(() => undefined);
    throw error;
  });
  return { identity: seed.identity, watermark };
}

async function existingSlot({
  source,
  recovery,
  pipeline,
  signal,
  log,
}: VerifyContext): Promise<OffsetSeed | null> {
  try {
    const { identity, earliest } = await source.inspect({ pipeline, signal, log });
    return parseIdentity(identity).slot === undefined || earliest === null
      ? null
      : { identity, watermark: earliest };
  } catch (error) {
    if (recovery.gapOf(error) === null) throw error;
    return null;
  }
}

/** Resolves with the first watermark. */
async function storePlan(context: VerifyContext, { identity, watermark }: OffsetSeed): Promise<Position> {
  const { source, outbox, lists, pipeline, signal, log } = context;
  const join = new IdJoin();
  try {
    const { counts } = await searchRows(context, join, {
      rows: outbox.scan('insertion'),
      log: async (logEnd) => {
        if (join.rows === 0) return;
        const end = await logEnd();
        const reader = await source.reader({ pipeline, signal, log, from: { after: watermark, identity } });
        await readIds(reader, end, (ids) => join.addKnown('pending', ids), signal);
      },
      stored: () => Promise.resolve(),
    });
    if (counts.pending === join.rows) {
      await recordEmptyBaseline(lists, pipeline);
      return watermark;
    }
    const plan = new RepairPlan(lists, pipeline);
    await plan.begin();
    const size = await plan.write(plannedRows(context, join));
    await (await HistoryNotes.read(lists, pipeline)).setGap(plan.id, { state: 'compared', plan: plan.id });
    await recordEmptyBaseline(lists, pipeline);
    await plan.finish(size);
    return repairPosition({ plan: plan.id, row: 0, log: watermark });
  } finally {
    await join.close();
  }
}

/** Throws if two rows of one key have no order. */
async function* plannedRows(context: VerifyContext, join: IdJoin): AsyncGenerator<readonly PlannedRow[]> {
  const order = new RowOrder(context, false);
  for await (const ids of join.unmatched(PAGE)) {
    const planned = new Map<string, string>();
    for await (const [page] of rowsWithIds(context.outbox, ids)) {
      context.signal.throwIfAborted();
      const rows = page.filter((row) => row !== null);
      await order.check(rows.map((row) => ({ id: row.id, key: keyOf(row, context.config) })));
      for (const row of rows) planned.set(row.id, markOf(row));
    }
    // A row that was deleted meanwhile stays in the plan, whose delivery reports it.
    yield ids.map((id) => ({ id, mark: planned.get(id) ?? '' }));
  }
  const problem = order.hasPair ? order.problem : null;
  if (problem === null) return;
  // No delivered rows can vouch for a column yet, so it is trusted as in a start snapshot.
  if (problem === order.columnProblem) {
    context.log.warn({ problem }, 'the rows since the set-up may not be in commit order');
    return;
  }
  throw new PipelineError(
    'PIPELINE_CONFIG',
    `The rows that were written since the set-up cannot be delivered in order. ${problem}`,
    "To accept the order of outbox.snapshotOrder, give the source start: 'snapshot'. To skip these rows, give it start: 'now'. On MySQL and MariaDB the option is firstStart.",
  );
}

/** A repair would leave out a row that the pipeline does not park. */
function keyOf(row: OutboxEvent, { onUndeliverable }: PipelineConfig): string | null {
  if (!isUndeliverable(row)) return row.key;
  if (onUndeliverable === 'park') return null;
  throw row.undeliverable("Correct the row, or set onUndeliverable: 'park'.");
}
