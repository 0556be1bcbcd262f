import {
  advise,
  givingUp,
  isUndeliverable,
  strandline,
  warning,
  type Logger,
  type OutboxEvent,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  PipelineError,
  firstRows,
  isRetryable,
  referenceOf,
  repairPosition,
  type CompleteHistory,
  type CompleteOutbox,
  type RepairPosition,
} from '@strandline/delivery';
import { deletedRows, plannedRowChecksum, planLost, type RepairPlan } from './plan.js';
import type { ReusedIds } from './reused-ids.js';
import { readStartPage } from './start-rows.js';
import { eventsLost } from '../support/events-lost.js';

/** Milliseconds. */
const RETRY_DELAY = 1_000;

export interface RepairRows {
  readonly plan: RepairPlan;
  readonly size: number;
  readonly reused: ReusedIds;
  /** Null only for a start from a history that has the payloads. */
  readonly outbox: CompleteOutbox | null;
  readonly history: CompleteHistory | undefined;
  /** The last row that is settled. */
  readonly after: RepairPosition;
  /** Whether the pipeline parks undeliverable rows. Otherwise they are left out. */
  readonly parks: boolean;
  /** Whether a start from a history passes over events whose rows are gone. */
  readonly allowsIncomplete: boolean;
  /** No operator's command delivers the repair, so a deleted row stops it until that loss is accepted. */
  readonly isUnattended?: boolean;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

type PageRequest = Pick<
  RepairRows,
  'plan' | 'reused' | 'outbox' | 'parks' | 'isUnattended' | 'signal' | 'log'
>;

/** The remaining events of a repair. It waits for an unreachable database, and ends silently when the signal aborts. */
export async function* readRepairRows(
  rows: RepairRows,
): AsyncGenerator<{ readonly events: readonly OutboxEvent[]; readonly isLast: boolean }> {
  const { plan, size, signal, log } = rows;
  const hasEnded = (): boolean => signal.aborted;
  for (let at = rows.after; at.row < size && !hasEnded();) {
    try {
      const page = await (plan.start === null ? readPage(at, rows) : readStartPage(plan.start, at, rows));
      at = { ...at, row: at.row + page.rows };
      yield { events: page.events, isLast: at.row >= size };
    } catch (error) {
      if (hasEnded()) return;
      if (!isRetryable(error)) throw error;
      log.warn({ err: errorFields(error) }, 'cannot read the rows of the repair; retrying');
      await pause(RETRY_DELAY, signal);
    }
  }
}

export async function readPage(at: RepairPosition, rows: PageRequest): ReturnType<typeof readStartPage> {
  const { plan, outbox } = rows;
  if (outbox === null) throw planLost(at);
  const references = (await plan.after(at)).map((id, index) => {
    const row = at.row + index + 1;
    return referenceOf(id, repairPosition({ ...at, row }), row);
  });
  const marks = await plan.marksAfter(at);
  const current = await firstRows(outbox, references);
  const hasChanged =
    marks?.some((mark, index) => current[index] && plannedRowChecksum(current[index]) !== mark) === true;
  const logged = hasChanged ? await rows.reused.after(at, outbox, rows.signal) : null;
  // After a failover, the log can have the inserts of the planned rows themselves. Only one that differs shows a new row.
  const isReused = references.some(
    ({ id }, index) => logged?.has(id) === true && logged.get(id) !== marks?.[index],
  );
  const found = current.map((row) => (row !== null && isReused && logged?.has(row.id) === true ? null : row));
  const gone = references[found.indexOf(null)]?.id;
  if (gone !== undefined && !(await plan.noteDeletedRows(gone)) && rows.isUnattended === true)
    throw new PipelineError(
      'PIPELINE_LOG_DOUBT',
      deletedRows(gone).problem,
      givingUp(
        advise`Restore them if you can, and stop the job that deletes rows. To continue without them, run ${strandline('verify', '--accept')}.`,
        'the events of the deleted rows',
      ),
    );
  const events = found.flatMap((row, index) => deliverable(row, references[index]?.id ?? '', rows));
  return { events, rows: found.length };
}

/**
 * The event to deliver for a planned row. Logs an error and returns none if the row is gone, or if it has become
 * undeliverable since the planning and the pipeline does not park such rows. `verify` goes on listing an undeliverable
 * row.
 */
function deliverable(event: OutboxEvent | null, id: string, { log, parks }: PageRequest): OutboxEvent[] {
  if (event === null)
    log.error(
      { id, ...eventsLost('If the event is needed, write it again.') },
      'a missing row was deleted before the repair could deliver it',
    );
  else if (isUndeliverable(event) && !parks)
    log.error(
      {
        id,
        err: errorFields(event.undeliverable('')),
        ...warning(
          'PIPELINE_UNDELIVERABLE',
          advise`Correct the row, stop the pipeline, and run ${strandline('verify', '--repair')}.`,
        ),
      },
      'the repair leaves out an undeliverable row',
    );
  else return [event];
  return [];
}
