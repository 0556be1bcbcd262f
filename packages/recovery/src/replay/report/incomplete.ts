import { advise, joined, strandline, type HistoryEntry, type RemedyLike } from '@strandline/core';
import { PipelineError, problemOf, recordedPosition } from '@strandline/delivery';
import { REFORMATTED, type Unrestorable } from '../../history/restore.js';
import type { Stretch } from '../../history/stretches.js';
import { isDoubt, type Omission } from '../../coverage/coverage.js';
import { NAME_THE_ORDER } from '../../coverage/row-order.js';
import {
  lastResort,
  LIST_MISSED,
  REPAIR_FIRST,
  sentenceFrom,
  splitAdvice,
  withoutDiscarded,
} from './advice.js';
import { commandLineOf, replayCommand } from '../request/command.js';
import type { ReplayMode, ReplayRequest } from '../request/options.js';

const UNKNOWN_ORDER = 'The order of outbox rows that are older than the history is unknown.';
const ANYWAY = 'add --allow-incomplete to replay what there is.';

/** The replay that meets an omission. */
export interface Asker {
  readonly mode: ReplayMode;
  readonly name: string;
}

/**
 * The last sentence of a remedy, which says how to go on without the missing events.
 *
 * `--allow-incomplete` is advised only for a replay, because a rebuild would clear more than the remaining events can
 * restore. A rebuild is pointed to the guide, which says what giving up costs.
 *
 * @param asker undefined outside a replay, because other commands do not have these flags
 */
function lastAdvice(asker: Asker | undefined, lenient = ANYWAY): RemedyLike {
  if (asker === undefined) return '';
  return asker.mode === 'replay' ? `Otherwise ${lenient}` : lastResort(asker.name);
}

/** Whether the omission counts as missing events. A doubt counts only in a rebuild, and is otherwise just reported. */
export function isMissing(omission: Omission, mode: ReplayMode): boolean {
  return mode === 'rebuild' || !isDoubt(omission);
}

/** Collects the omissions of a range. Unless the operator has allowed them, the first one refuses the replay. */
export class Omissions implements Asker {
  readonly sentences: string[] = [];
  readonly mode: ReplayMode;
  readonly name: string;

  constructor(
    { mode, name }: Asker,
    readonly areAllowed: boolean,
  ) {
    this.mode = mode;
    this.name = name;
  }

  add(error: PipelineError): void {
    if (!this.areAllowed) throw error;
    this.sentences.push(sentenceFrom(error));
  }

  judge(omission: Omission): void {
    if (isMissing(omission, this.mode)) this.add(omissionError(omission, this));
    else this.sentences.push(sentenceOf(omission));
  }
}

const OLDER_EVENTS = {
  'earlier repair':
    'A repair on a new server lies just before the range, and may have rows that committed within it. Start before that failover.',
  'late repair':
    'A repair may have delivered rows after newer events of their keys, and the history has them in the order of delivery. See docs/guides/verify.md#rows-that-were-passed-over.',
  'unchecked log':
    "Some events are taken from a part of the log that was delivered from a former server. The present server's log may omit others, or a repair may supply them after newer events of their keys.",
  'left out': 'Events from before the history are left out: they have expired, or it was turned on later.',
  'rows left out': 'The key has events that are older than the history.',
  'rows deleted':
    'Outbox rows that are older than the history have been deleted, or may have been during a gap.',
  'rows unknown': `Outbox rows may have been deleted before the history was turned on, or have changed, or were replaced by others with their ids. ${REFORMATTED.remedy}`,
  'rows untracked':
    'Outbox rows may have been deleted: version 0.2.0 has expired their events, and kept no record of deletions.',
} as const;

export function omissionError(omission: Omission, asker?: Asker): PipelineError {
  if (omission.cause === 'gap') return gapError(omission.stretch, asker);
  const { problem, advice } = splitAdvice(sentenceOf(omission));
  return new PipelineError('REPLAY_INCOMPLETE', problem, joined([advice, lastAdvice(asker)]));
}

export function sentenceOf(omission: Omission): string {
  if (omission.cause === 'gap') return `${problemOf(gapError(omission.stretch))} ${REPAIR_FIRST.remedy}`;
  if (omission.cause === 'doubtful repair') return `A repair in the range is incomplete. ${omission.problem}`;
  if (omission.cause === 'row missed')
    return `The outbox row ${omission.id} was never delivered, and its place among the events of its key is unknown. ${LIST_MISSED.remedy}`;
  if (omission.cause === 'order unknown')
    return `${UNKNOWN_ORDER} ${omission.problem} ${NAME_THE_ORDER} With --accept-order, they come in the order of ${omission.order}.`;
  return OLDER_EVENTS[omission.cause];
}

export function gapError({ after, through }: Stretch, asker?: Asker): PipelineError {
  const around = `use --to '${after}' or --from '${through}', or add --allow-incomplete.`;
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Neither the history nor the log has the events between ${recordedPosition(after)} and ${recordedPosition(through)}.`,
    joined([
      REPAIR_FIRST,
      'A range is also missing if it is past history.retention, history was off, or its rows were deleted.',
      lastAdvice(asker, around),
    ]),
    { position: after },
  );
}

export function rowError(id: string, asker?: Asker): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The outbox row ${id} cannot be replayed: it is undeliverable, or was deleted just now.`,
    advise`Correct the row. ${lastAdvice(asker)}`,
  );
}

/** @param since the time from which the history is complete */
export function tooEarlyError(time: string, since: string | null): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Neither the history nor the log reaches back to ${time}.${since === null ? '' : ` The history is complete from ${since}.`}`,
    'Use a later time, or --from earliest. To reach further back in future, raise history.retention.',
  );
}

export function inSnapshotError(): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    'The pipeline has not finished reading rows from the table, for its start snapshot or a repair.',
    advise`Let it finish, and replay then. Start the pipeline if it is stopped. It also waits for the holds in ${strandline('keys', 'list')}.`,
  );
}

/** Changes the remedy of `REPLAY_INCOMPLETE` for a resumed replay, whose range is fixed. */
export function adviseRestart(error: unknown, asker?: Asker): never {
  if (!(error instanceof PipelineError) || error.code !== 'REPLAY_INCOMPLETE') throw error;
  const { problem, advice } = splitAdvice(sentenceFrom(error, error.key), { key: error.key });
  throw new PipelineError(
    'REPLAY_INCOMPLETE',
    `The interrupted replay cannot continue. ${problem}`,
    joined([advice, 'Start it from the beginning with restart (--restart).', lastAdvice(asker)]),
    { cause: error, key: error.key, position: error.position },
  );
}

/** Throws if one of the omissions is the unknown order of rows. */
export function refuseUnknownOrder(
  omissions: readonly string[],
  request: ReplayRequest,
  pipeline: string,
): void {
  const sentence = omissions.find((one) => one.startsWith(UNKNOWN_ORDER));
  if (sentence === undefined) return;
  const command = replayCommand({ ...commandLineOf(request), acceptOrder: true }, pipeline);
  throw new PipelineError('REPLAY_INCOMPLETE', sentence, advise`To accept that order, run ${command}.`);
}

/** The error for a range that has no gap, but may not begin with the pipeline's first event. */
export function partialRebuildError(
  omissions: readonly string[],
  { name }: Pick<Asker, 'name'>,
): PipelineError {
  const { problem, advice } = splitAdvice(omissions.join(' '));
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `${problem} Nothing was cleared, because the rebuild could not restore all of it.`,
    joined([advice, lastResort(name)]),
  );
}

const REASONS: Readonly<Record<Unrestorable['why'], string>> = {
  'no table': 'it has no outbox row',
  deleted: 'its outbox row was deleted',
  changed: 'its outbox row has changed, or its id was reused',
};

/** This advice names no command, because a pasted `erase` would also erase the key's other events. */
const ERASED_BY_HAND =
  'If its key was erased on purpose, record that: see docs/guides/erasing.md#if-you-have-deleted-the-rows-by-hand.';

/** @param others further such events in the same part of the range */
export function unrestorableError(
  { entry: { id, key, position }, why }: Unrestorable,
  others = 0,
  asker?: Asker,
): PipelineError {
  const future = 'To replay such events in future, set history: { payloads: true }.';
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Event ${id} cannot be replayed: ${REASONS[why]}, and neither the history nor the log has its payload.` +
      (others === 0 ? '' : ` Later events that cannot be replayed either: ${String(others)}.`),
    joined([
      why === 'changed' ? REFORMATTED : '',
      'Restore the row if you can.',
      why === 'no table' ? '' : ERASED_BY_HAND,
      future,
      lastAdvice(asker),
    ]),
    { key, position },
  );
}

export function unclearDiscardError({
  id,
  key,
  position,
}: Pick<HistoryEntry, 'id' | 'key' | 'position'>): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Several events of one key have the id ${id}. One was discarded before version 0.5.0, and its mark does not say which.`,
    advise`${withoutDiscarded(key)} Otherwise correct the key by hand: see docs/guides/projections.md#keys-that-cannot-be-rebuilt.`,
    { key, position },
  );
}

export function noTable(): Error {
  return new PipelineError(
    'REPLAY_CONFIG',
    'fromTable (--from-table) needs an outbox table, and a pipeline that has run with history.',
    "Leave it out. To deliver a whole table without a history, start a new pipeline with start: 'snapshot'.",
  );
}

export function neverRan(pipeline: string): Error {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The pipeline ${pipeline} has not recorded a history yet.`,
    'Start it with history first.',
  );
}
