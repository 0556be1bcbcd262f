import { advise, databaseOf, givingUp, question, strandline, type IdListStore } from '@strandline/core';
import {
  checkpointsOf,
  DELIVER_AGAIN,
  hasLostStore,
  loadProgress,
  PARKED_EVENTS,
  PipelineError,
  repairOf,
  type PipelineConfig,
} from '@strandline/delivery';
import { HistoryNotes, listsOf, type Doubt } from '../history/notes.js';
import { readIfPresent } from '../ledger/starting-line.js';
import { BASELINE, GAP, REPAIR } from '../ledger/records.js';
import { recordBaseline } from '../repair/baseline.js';
import type { VerifyContext } from '../verify/context.js';
import type { VerifyReport } from '../verify/report.js';

/*
 * A parked event counts as settled, so the offset passes it. If the SQL store is then lost, a key with the dead letters 2 and 3 would
 * go on with 4. Nothing shows any more which keys were parked, so a start refuses until an operator has chosen:
 *
 * - A repair compares the table with the empty history, and so delivers every row again: 1, 2, 3, and then 4 from the log.
 * - A move of the offset gives them up. It removes the offset's reference to its checkpoint, which was the sign of the loss, so it
 *   first notes a doubt in the new store. The start refuses until that is accepted, or a repair is planned after all.
 */

const NAME = 'lost store';

const GIVEN_UP: Doubt = {
  code: 'lost-store',
  problem:
    'The SQL store was lost, and the offset was set past its dead letters. A key that was parked would continue without its waiting events.',
};

const REPAIRED: Doubt = {
  code: 'lost-store',
  problem:
    'The SQL store was lost, and a repair has taken its dead letters from the table. Any whose rows had been deleted are lost, and cannot be listed.',
};

export const REPEATS_TABLE =
  'The SQL store was lost, so it delivers every row of the table, including those that were handled, discarded or older than the pipeline. An inbox that had its records in that store will apply them again.';

/** Whether the SQL store was lost, and no operator has chosen a repair or accepted the loss. */
export async function isStoreLost(config: PipelineConfig): Promise<boolean> {
  return hasLostStore(await loadProgress(config)) || awaitsAcceptance(config);
}

/** To be called before an operator's move of the offset, if `isStoreLost`. */
export async function noteLostStore(config: PipelineConfig): Promise<void> {
  const lists = listsWithTable(config);
  if (lists === undefined) return;
  await lists.prepare();
  await (await HistoryNotes.read(lists, config.name)).setDoubt(NAME, GIVEN_UP, { isAccepted: false });
}

/** To be called before the offset moves to the plan of a repair. Its rows are not older than the history, so the baseline is empty. */
export async function noteRepairOfStore(context: VerifyContext): Promise<void> {
  const notes = await HistoryNotes.read(context.lists, context.pipeline);
  await notes.setDoubt(NAME, REPAIRED, { isAccepted: false });
  // With a history, even an empty one, the repair can be continued after a crash.
  const [{ pipeline }, { store, ...settings }] = [context, context.config.history];
  if ((await store.state(pipeline)) === null) await store.claim({ pipeline, epoch: 0 }, settings);
  if (notes.all.ids(BASELINE).length === 0) await recordBaseline(context, { tables: [] });
}

export async function refuseLostStore(config: PipelineConfig): Promise<void> {
  if (!(await awaitsAcceptance(config))) return;
  throw new PipelineError(
    'PIPELINE_STORE_BEHIND',
    GIVEN_UP.problem,
    question(
      'Are those events to be delivered?',
      ['they are', DELIVER_AGAIN],
      ['they are not', givingUp(advise`run ${strandline('verify', '--accept')}.`, PARKED_EVENTS)],
    ),
  );
}

/** The result of `verify` while the loss awaits its acceptance, and otherwise null. There is no history to compare the rows with. */
export async function verifyLostStore({ config, outbox }: VerifyContext): Promise<VerifyReport | null> {
  if (!(await awaitsAcceptance(config))) return null;
  const preexistingAt = new Date().toISOString();
  let rows = 0;
  for await (const ids of outbox.scan('all')) rows += ids.length;
  return {
    verdict: 'unknown',
    doubts: [GIVEN_UP],
    table: outbox.table,
    rows,
    delivered: 0,
    deadLetters: 0,
    pending: 0,
    preexisting: rows,
    preexistingAt,
    unknown: 0,
    missing: 0,
    undeliverable: 0,
    missingRows: [],
    order: outbox.order,
    gap: null,
    risks: [],
  };
}

export async function acceptLostStore({ lists, pipeline }: VerifyContext): Promise<void> {
  const notes = await HistoryNotes.read(lists, pipeline);
  // A repair that failed at its last step has left an empty baseline. Without one, the start lists the existing rows.
  for (const id of notes.all.ids(BASELINE)) await notes.all.list(BASELINE, id).remove();
  await notes.setGap(NAME, { isAccepted: true });
}

async function awaitsAcceptance(config: PipelineConfig): Promise<boolean> {
  const lists = listsWithTable(config);
  if (lists === undefined || (await checkpointsOf(config)?.load(config.name))?.checkpoint) return false;
  const ledger = await readIfPresent(lists, config.name);
  if (ledger.get(GAP, NAME)?.isAccepted !== false) return false;
  // Only a repair that was planned since the loss has its plan in this store.
  const plan = repairOf((await config.offsets.load(config.name))?.watermark)?.plan;
  return plan === undefined || !ledger.has(REPAIR, plan);
}

/** Undefined unless `verify` can run. Any other pipeline gives the events up with the move of its offset. */
function listsWithTable(config: PipelineConfig): IdListStore | undefined {
  return (databaseOf(config.source)?.settings().tables.length ?? 0) > 0 ? listsOf(config) : undefined;
}
