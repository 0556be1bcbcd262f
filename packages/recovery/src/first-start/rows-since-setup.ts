import {
  advise,
  AS_ADMINISTRATOR,
  databaseOf,
  givingUp,
  isUndeliverable,
  parseIdentity,
  question,
  strandline,
  StrandlineError,
  UNCHECKED_SERVERS,
  type LogReaderRequest,
  type OffsetSeed,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import {
  loadProgress,
  PipelineError,
  problemOf,
  repairPosition,
  type PipelineConfig,
} from '@strandline/delivery';
import { LogDoubts } from '../coverage/log-doubts.js';
import { RowOrder } from '../coverage/row-order.js';
import { applyBoundaries } from '../history/boundaries.js';
import { HistoryNotes } from '../history/notes.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { Ledger } from '../ledger/ledger.js';
import { UNKNOWN_ORDER, type StartingLine } from '../ledger/records.js';
import { idsOf, recordBaseline } from '../repair/baseline.js';
import { plannedRowChecksum, RepairPlan, type PlannedRow } from '../repair/plan.js';
import { readIds } from '../repair/unread-ids.js';
import { IdJoin } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { openContext, withRepairLock, type LockedContext, type VerifyContext } from '../verify/context.js';
import { amendLine, lineIn } from '../ledger/starting-line.js';
import { beginInTable } from '../start-from/table-start.js';
import { requireOrder } from './accepted-order.js';

/** Ids for each read of rows. */
const PAGE = 500;
/** The most logs that one start begins. */
const ATTEMPTS = 3;

/**
 * Gives a new pipeline with a starting line its first offset.
 *
 * Suppose that `setup` finds the rows 1 to 100, the application then writes 101 and 102, and the pipeline starts a day
 * later. Its log begins only now, so it lacks 101 and 102. Those rows, which neither the line nor the log has, are
 * stored as a plan and delivered as a repair's rows are. Unlike a start snapshot, that locks no table, and keeps a slot
 * that an administrator has created.
 *
 * The offset is saved last, so after a crash the next start does this again.
 *
 * @param checkLine checks for reused ids once the log has begun. A row that took a listed id just before then would be
 *   neither in the plan nor in the log.
 */
export async function planRowsSinceSetup(
  config: PipelineConfig,
  { signal, log }: Omit<LogReaderRequest, 'from'>,
  checkLine: () => Promise<void>,
): Promise<void> {
  const context = await openContext(config, signal, log);
  const { lists, offsets, pipeline, outbox } = context;
  try {
    await withRepairLock(context, async ({ confirmLock }) => {
      if ((await loadProgress(config)).offset !== null) return;
      if (config.startFrom !== undefined)
        await beginInTable(
          await Ledger.read(lists, pipeline),
          config.startFrom,
          databaseOf(config.source)?.settings().tables ?? [],
        );
      const ledger = await Ledger.read(lists, pipeline);
      const line = lineIn(ledger);
      if (line === null) return;
      const offset = line.offset ?? (await firstOffset({ ...context, confirmLock }, line, checkLine));
      await confirmLock();
      await amendLine(ledger, { offset });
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

/**
 * Throws the error that `planRowsSinceSetup` would throw for the rows that exist now. It reads the whole table, and
 * stores only what `requireOrder` has shown.
 */
export async function checkRowsSinceSetup(
  config: PipelineConfig,
  line: StartingLine,
  { signal, log }: Omit<LogReaderRequest, 'from'>,
): Promise<void> {
  const context = await openContext(config, signal, log);
  const join = new IdJoin();
  try {
    const order = await orderFor(context);
    await findRows(context, join, line, await existingSlot(context));
    const pages = plannedRows(context, join, order);
    while ((await pages.next()).done !== true);
    // An application that keeps writing would outgrow every answer. The start asks about those rows, and leaves later ones to its log.
    const shown = (await Ledger.read(context.lists, context.pipeline)).get(UNKNOWN_ORDER);
    if (shown?.isAccepted !== true) await checkOrder(context, order);
  } finally {
    await Promise.all([join.close(), context.outbox.close()]);
  }
}

async function firstOffset(
  context: LockedContext,
  line: StartingLine,
  checkLine: () => Promise<void>,
): Promise<OffsetSeed> {
  const { recovery, confirmLock } = context;
  const slot = await existingSlot(context);
  let seed = slot ?? (await startOfStop(context));
  for (let attempt = 1; ; attempt += 1) {
    seed ??= await recovery.restart();
    try {
      await checkLine();
      return { identity: seed.identity, watermark: await storePlan(context, line, seed) };
    } catch (error) {
      // A slot that nobody reads would retain the log. After a question about order it must, or the rows without one would grow.
      const isKept =
        seed === slot || (error instanceof PipelineError && error.code === 'PIPELINE_ORDER_UNKNOWN');
      if (!isKept)
        await confirmLock()
          .then(() => recovery.undoRestart())
          .catch(() => undefined);
      // The log only spares the table some rows, so one that is lost meanwhile is begun again.
      if (recovery.gapOf(error) !== 'lost' || attempt === ATTEMPTS) throw error;
      await confirmLock();
      seed = null;
    }
  }
}

/** Where the log began for an earlier start that has asked about order. Without a slot, only the record has that. */
async function startOfStop({ lists, pipeline, recovery }: VerifyContext): Promise<OffsetSeed | null> {
  const { start } = (await Ledger.read(lists, pipeline)).get(UNKNOWN_ORDER) ?? {};
  if (start === undefined || parseIdentity(start.identity).slot !== undefined) return null;
  const isSame = (await recovery.relate?.(start))?.kind === 'same' && !(await recovery.isUnproven(start));
  return isSame ? start : null;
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

/**
 * Finds the rows that neither the line nor the log has. They are left unmatched in the join, and the result is their
 * number.
 */
async function findRows(
  context: VerifyContext,
  join: IdJoin,
  { existing }: StartingLine,
  start: OffsetSeed | null,
): Promise<number> {
  const { source, outbox, lists, pipeline, signal, log } = context;
  const { counts } = await searchRows(context, join, {
    rows: outbox.scan('insertion'),
    log: async (logEnd) => {
      if (join.rows === 0 || start === null) return;
      const from = { after: start.watermark, identity: start.identity };
      try {
        const end = await logEnd();
        const reader = await source.reader({ pipeline, signal, log, from });
        await readIds(reader, end, (ids) => join.addKnown('pending', ids), signal);
      } catch (error) {
        // A host may withhold the privilege for a second reader. The log then repeats the newest rows of the plan.
        if (!(error instanceof StrandlineError) || error.code !== 'PG_PRIVILEGE') throw error;
        await new LogDoubts(context.config).refuse({
          name: UNCHECKED_SERVERS,
          problem: problemOf(error),
          remedy: error,
        });
      }
    },
    stored: async () => {
      if (existing === undefined) return;
      let listed = 0;
      for await (const ids of idsOf(lists, pipeline, existing.list)) {
        listed += ids.length;
        await join.addKnown('preexisting', ids);
      }
      if (listed !== existing.rows) throw listDamaged(pipeline);
    },
  });
  return join.rows - counts.pending - counts.preexisting;
}

function listDamaged(pipeline: string): Error {
  return new PipelineError(
    'HISTORY_CORRUPT',
    'The SQL store has only a part of the ids that the set-up has recorded, so old rows would be delivered.',
    question(
      'Is there a backup of the SQL store?',
      ['there is', 'restore all its tables from one backup.'],
      [
        'there is none',
        givingUp(
          advise`run ${strandline('setup', '--reset', '--pipeline', pipeline)}, ${AS_ADMINISTRATOR}.`,
          'every row that is in the outbox now',
        ),
      ],
    ),
  );
}

/** Resolves with the first watermark. */
async function storePlan(context: VerifyContext, line: StartingLine, start: OffsetSeed): Promise<Position> {
  const [{ lists, pipeline }, { watermark }] = [context, start];
  const join = new IdJoin();
  try {
    const order = await orderFor(context);
    if ((await findRows(context, join, line, start)) === 0) {
      await recordBaseline(context, line);
      return watermark;
    }
    const plan = new RepairPlan(lists, pipeline);
    await plan.begin();
    const size = await plan.write(plannedRows(context, join, order));
    await checkOrder(context, order, start);
    const notes = await HistoryNotes.read(lists, pipeline);
    await notes.setGap(plan.id, { state: 'compared', plan: plan.id, hasCheckedRows: true });
    await recordBaseline(context, line);
    await plan.finish(size);
    return repairPosition({ plan: plan.id, row: 0, log: watermark });
  } finally {
    await join.close();
  }
}

/** Call it before the scan. */
async function orderFor({ outbox, lists, pipeline }: VerifyContext): Promise<RowOrder> {
  return new RowOrder(await applyBoundaries(outbox, lists, pipeline));
}

function checkOrder(context: VerifyContext, rows: RowOrder, start?: OffsetSeed): Promise<void> {
  const found = { subject: 'The rows since the set-up', rows, order: context.outbox.order, start };
  return requireOrder(context.lists, context.pipeline, found);
}

/** Passes the rows through `order` too. */
async function* plannedRows(
  context: VerifyContext,
  join: IdJoin,
  order: RowOrder,
): AsyncGenerator<readonly PlannedRow[]> {
  for await (const ids of join.unmatched(PAGE)) {
    const planned = new Map<string, string>();
    for await (const [page] of rowsWithIds(context.outbox, ids)) {
      context.signal.throwIfAborted();
      const rows = page.filter((row) => row !== null);
      const keyed = rows.map((row) => ({ id: row.id, key: keyOf(row, context.config) }));
      await order.check(context.outbox, keyed);
      for (const row of rows) planned.set(row.id, plannedRowChecksum(row));
    }
    // A row that was deleted meanwhile stays in the plan, whose delivery reports it.
    yield ids.map((id) => ({ id, mark: planned.get(id) ?? '' }));
  }
}

/**
 * Null for an undeliverable row that the pipeline will park. Throws for any other undeliverable row, because the plan's
 * delivery would leave it out.
 */
function keyOf(row: OutboxEvent, { onUndeliverable }: PipelineConfig): string | null {
  if (!isUndeliverable(row)) return row.key;
  if (onUndeliverable === 'park') return null;
  throw row.undeliverable("Correct the row, or set onUndeliverable: 'park'.");
}
