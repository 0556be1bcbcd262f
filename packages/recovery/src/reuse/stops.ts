import {
  advise,
  givingUp,
  question,
  resetting,
  strandline,
  type HistoryEntry,
  type OutboxEvent,
  type RememberedId,
  type Remedy,
  type RemedyLike,
} from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { listsOf, type Doubt, type HistoryNotes } from '../history/notes.js';
import { Ledger } from '../ledger/ledger.js';
import { REUSE, type Reuse } from '../ledger/records.js';
import { integerOf } from '../support/id-runs.js';

type ReuseAnswer = NonNullable<Reuse['answer']>['is'];

/** The error for an event whose id another insert has had. Its remedy is the question that only the operator can answer. */
export function idsReused(reuse: Reuse, pipeline: string, remedy?: RemedyLike): PipelineError {
  const { table, id } = reuse;
  return new PipelineError(
    'HISTORY_IDS_REUSED',
    `The id ${id} of ${table} belongs to an earlier event, and has come again for another insert. That happens after TRUNCATE, in a replaced table, ` +
      'after a failover that lost commits, or when an update moves a row to another partition. The event is not delivered, because a receiver would drop it by its idempotency key.',
    remedy ?? waysOut(reuse, pipeline),
  );
}

/** What an answer makes the pipeline do, as a sentence without its subject. */
function effectOf({ upTo, likeness }: Reuse, is: ReuseAnswer): string {
  return is === 'new'
    ? `delivers the rows that reuse the ids ${upTo === null ? 'of this table' : `up to ${upTo}`} under new idempotency keys.`
    : `leaves out the inserts until your answer that repeat an event's id and ${likeness === 'key' ? 'key' : 'content'}.`;
}

function waysOut(reuse: Reuse, pipeline: string): Remedy {
  const moved = [
    'an update has moved a delivered row to another Postgres partition, and the table was not truncated or replaced',
    givingUp(
      advise`stop the job that updates the rows, run ${strandline('verify', '--accept-moved')}, and start the pipeline. It ${effectOf(reuse, 'moved')}`,
      'any new event among them',
    ),
  ] as const;
  return question(
    'Is the row a new event?',
    [
      'it is a new event',
      advise`run ${strandline('verify', '--accept-reused')}, and start the pipeline. It ${effectOf(reuse, 'new')}`,
    ],
    ...(reuse.likeness === 'none' ? [] : [moved]),
    ['this database is for development or tests', resetting(pipeline)],
  );
}

/** The errors of the stops that no operator has answered. */
export async function openReuses(config: PipelineConfig): Promise<PipelineError[]> {
  const { name: pipeline } = config;
  const reuses = (await Ledger.read(listsOf(config), pipeline)).each(REUSE);
  return reuses.flatMap(([, reuse]) => (reuse.answer === undefined ? idsReused(reuse, pipeline) : []));
}

export function isStoppedAtReuse({ all }: HistoryNotes): boolean {
  return all.each(REUSE).some(([, { answer }]) => answer === undefined);
}

/** Whether the pipeline has ever stopped at an id that a new row may have. */
export function hasReusedIds({ all }: HistoryNotes): boolean {
  return all.each(REUSE).some(([, { answer }]) => answer?.is !== 'moved');
}

/**
 * Answers the stops that a pipeline has made so far, and no later one. A row with another key cannot be a moved one. Returns what it has
 * accepted, and whether no stop is left.
 */
export async function answerReuses(
  config: PipelineConfig,
  is: ReuseAnswer,
): Promise<{ readonly accepted: readonly Doubt[]; readonly isAnswered: boolean }> {
  if (!['new', 'moved'].includes(is))
    throw new PipelineError(
      'PIPELINE_CONFIG',
      "The option acceptReused of verify must be 'new' or 'moved'.",
      'Pass one of them, or leave the option out.',
    );
  const ledger = await Ledger.read(listsOf(config), config.name);
  const open = ledger.each(REUSE).filter(([, { answer }]) => answer === undefined);
  const answered = open.filter(([, { likeness }]) => is === 'new' || likeness !== 'none');
  for (const [name, reuse] of answered)
    await ledger.set(REUSE, { ...reuse, answer: { is, at: Math.max(Date.now(), reuse.committedAt) } }, name);
  const accepted = answered.map(([, reuse]): Doubt => ({
    code: 'reused-ids',
    problem: `The id ${reuse.id} of ${reuse.table} has come again. The pipeline ${effectOf(reuse, is)}`,
  }));
  return { accepted, isAnswered: open.length > 0 && answered.length === open.length };
}

/** Returns a test of whether a record precedes a reuse of its id, so that a row which fits it may be a new one all the same. */
export function outdatedBy(
  notes: HistoryNotes,
): (
  record: Pick<RememberedId, 'stamp'> & Partial<Pick<HistoryEntry, 'transaction'>>,
  row: OutboxEvent,
) => boolean {
  const reuses = notes.all.each(REUSE).flatMap(([, reuse]) => (reuse.answer?.is === 'moved' ? [] : reuse));
  return ({ stamp, transaction }, row) =>
    reuses.some(({ table, id: first, upTo, committedAt }) => {
      const id = table === row.table ? (integerOf(row.id, table) ?? NaN) : NaN;
      const time = stamp?.committedAt ?? (Date.parse(transaction?.commitTime ?? '') || 0);
      return (
        time < committedAt &&
        id >= (integerOf(first, table) ?? NaN) &&
        id <= (integerOf(upTo ?? '') ?? Infinity)
      );
    });
}
