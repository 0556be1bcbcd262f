import { recordOf, redactedFailure, type DeadLetter, type EventRecord, type Failure } from '@strandline/core';

/** The JSON form of a dead letter, including its payload, as `show` and `export` print it. */
export interface LetterRecord extends Pick<DeadLetter, 'id' | 'place' | 'state' | 'reason' | 'parkedAt'> {
  readonly failure: Failure | null;
  readonly event: EventRecord;
}

export function letterRecord({
  id,
  place,
  state,
  reason,
  parkedAt,
  failure,
  event,
}: DeadLetter): LetterRecord {
  return {
    id,
    place,
    state,
    reason,
    parkedAt,
    failure: failure && redactedFailure(failure),
    event: recordOf(event),
  };
}
