import {
  recordOf,
  redactedFailure,
  withoutCredentials,
  type DeadLetterCounts,
  type DeadLetter,
  type EventRecord,
  type Failure,
} from '@strandline/core';
import { shortKey } from '@strandline/pipeline';
import { amount } from '../../output/text.js';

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

/** A dead letter as `list` prints it. Of the application's data it includes only the key, id and type. */
export interface LetterSummary extends Pick<DeadLetter, 'id' | 'place' | 'state' | 'reason' | 'parkedAt'> {
  readonly key: string;
  readonly event: string;
  readonly type: string | null;
  readonly position: string;
  readonly attempts: number;
  readonly lastFailedAt: string | null;
  readonly error: Omit<Failure['error'], 'stack'> | null;
}

export function letterSummary(letter: DeadLetter): LetterSummary {
  const { id, place, state, reason, parkedAt, event, failure } = letter;
  const { name, code, message, causes } = failure?.error ?? {};
  return {
    id,
    place,
    state,
    reason,
    parkedAt,
    key: shortKey(event.key),
    event: event.id,
    type: event.type,
    position: event.position,
    attempts: failure?.attempts ?? 0,
    lastFailedAt: failure?.lastFailedAt ?? null,
    error:
      name === undefined
        ? null
        : {
            name,
            code: code ?? null,
            message: withoutCredentials(message ?? ''),
            ...(causes !== undefined && { causes }),
          },
  };
}

/** `orders: 10 dead letters waiting in 2 keys, 1 skipped event` */
export function countsLine(pipeline: string, { keys, waiting, skipped }: DeadLetterCounts): string {
  return `${pipeline}: ${amount(waiting, 'dead letter')} waiting in ${amount(keys, 'key')}, ${amount(skipped, 'skipped event')}\n`;
}
