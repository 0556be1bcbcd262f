import type { Unrestorable } from '../../delivery/history/restore.js';
import { type Stretch } from '../../delivery/history/stretches.js';
import { PipelineError, problemOf } from '../../support/errors.js';
import { recordedPosition } from '../../support/position.js';
import type { Omission } from '../coverage/coverage.js';

const ANYWAY = 'To replay what there is, add --allow-incomplete.';

/** Collects the omissions of a range. Unless the operator has allowed them, the first one refuses the replay. */
export class Omissions {
  readonly sentences: string[] = [];
  readonly #areAllowed: boolean;

  constructor(areAllowed: boolean) {
    this.#areAllowed = areAllowed;
  }

  add(error: PipelineError): void {
    if (!this.#areAllowed) throw error;
    this.sentences.push(problemOf(error));
  }
}

const OLDER_EVENTS = {
  'left out': 'Events from before the history are left out: they have expired, or it was turned on later.',
  'rows deleted': 'Outbox rows that are older than the history have been deleted.',
  'rows unknown':
    'Outbox rows may have been deleted before the history was turned on, or replaced by others with their ids.',
} as const;

/** The omissions of events that precede the history. A range without them is still whole from its start on. */
export function isOlder(omission: Omission): boolean {
  return omission.cause in OLDER_EVENTS;
}

export function omissionError(omission: Omission): PipelineError {
  if (omission.cause === 'gap') return gapError(omission.stretch);
  const problem =
    omission.cause === 'doubtful repair'
      ? `A repair in the range is incomplete. ${omission.problem}`
      : OLDER_EVENTS[omission.cause];
  return new PipelineError('REPLAY_INCOMPLETE', problem, ANYWAY);
}

export function sentenceOf(omission: Omission): string {
  return problemOf(omissionError(omission));
}

export function gapError({ after, through }: Stretch): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Neither the history nor the log has the events between ${recordedPosition(after)} and ${recordedPosition(through)}.`,
    'If the log was lost or the offset was moved forward, and no repair has followed, run strandline verify --repair. A range is also missing if it is ' +
      `past history.retention, history was off, or its rows were deleted. Use --to '${after}' or --from '${through}'. ${ANYWAY}`,
    { position: after },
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
    'Let it finish, and replay then.',
  );
}

/** Changes the remedy of `REPLAY_INCOMPLETE` for a resumed replay, whose range is fixed. */
export function adviseRestart(error: unknown): never {
  if (!(error instanceof PipelineError) || error.code !== 'REPLAY_INCOMPLETE') throw error;
  throw new PipelineError(
    'REPLAY_INCOMPLETE',
    `The interrupted replay cannot continue. ${problemOf(error)}`,
    `Start it from the beginning with restart (--restart). ${ANYWAY}`,
    { cause: error, key: error.key, position: error.position },
  );
}

/** The error for a range that has no gap, but may not begin with the pipeline's first event. */
export function partialRebuildError(omissions: readonly string[]): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `${omissions.join(' ')} onReplayStart did not run, because the replay could not restore all that it clears.`,
    `To take the older events from the outbox, add --from-table. ${ANYWAY}`,
  );
}

const REASONS: Readonly<Record<Unrestorable['why'], string>> = {
  'no table': 'it has no outbox row',
  deleted: 'its outbox row was deleted',
  changed: 'its outbox row has changed, or its id was reused',
};

/** @param others further such events in the same part of the range */
export function unrestorableError(
  { entry: { id, key, position }, why }: Unrestorable,
  others = 0,
): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `Event ${id} cannot be replayed: ${REASONS[why]}, and neither the history nor the log has its payload.` +
      (others === 0 ? '' : ` Later events that cannot be replayed either: ${String(others)}.`),
    `Choose a range without it. To replay such events in future, set history: { payloads: true }. ${ANYWAY}`,
    { key, position },
  );
}
