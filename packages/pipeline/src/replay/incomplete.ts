import type { Position } from '@strandline/core';
import type { Coverage } from '../history/coverage.js';
import type { Unrestorable } from '../history/restore.js';
import { pipelineError, type PipelineError } from '../support/errors.js';

const GAP_CAUSES =
  'A range is missing if it is past history.retention, history was off, the offset was moved forward or the log was lost.';

/** @param gap neither the history nor the log has what follows it */
export function gapError(gap: Position, coverage: Coverage): PipelineError {
  const next = coverage.resumesAfter(gap);
  const missing = next === undefined ? `after ${gap}` : `between ${gap} and ${next}`;
  const advice =
    next === undefined
      ? `To replay what precedes it, use --to '${gap}'.`
      : `To replay what follows it, use --from '${next}'.`;
  return pipelineError(
    'REPLAY_INCOMPLETE',
    `Neither the history nor the log has the events ${missing}.`,
    `${GAP_CAUSES} ${advice}`,
    { position: gap },
  );
}

export function tooEarlyError(time: string, coverage: Coverage): PipelineError {
  const since = coverage.spans[0]?.since ?? null;
  return pipelineError(
    'REPLAY_INCOMPLETE',
    `Neither the history nor the log reaches back to ${time}.${since === null ? '' : ` The history is complete from ${since}.`}`,
    'Use a later time, or --from earliest. To reach further back in future, raise history.retention.',
  );
}

export function inSnapshotError(): PipelineError {
  return pipelineError(
    'REPLAY_INCOMPLETE',
    'The pipeline has not finished reading rows from the table, for its start snapshot or a repair.',
    'Let it finish, and replay then.',
  );
}

const REASONS: Readonly<Record<Unrestorable['why'], string>> = {
  'no table': 'it has no outbox row',
  deleted: 'its outbox row was deleted',
  changed: 'the payload of its outbox row has changed',
};

export function unrestorableError({ entry: { id, key, position }, why }: Unrestorable): PipelineError {
  return pipelineError(
    'REPLAY_INCOMPLETE',
    `Event ${id} cannot be replayed: ${REASONS[why]}, and neither the history nor the log has its payload.`,
    'Choose a range without it. To replay such events in future, set history: { payloads: true }.',
    { key, position },
  );
}
