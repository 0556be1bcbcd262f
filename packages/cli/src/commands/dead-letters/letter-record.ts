import { withoutCredentials, type DeadLetterCounts, type DeadLetter, type Failure } from '@strandline/core';
import { shortKey } from '@strandline/pipeline';
import { amount } from '../../output/text.js';

/** A dead letter as `list` prints it. Of the application's data it includes only the key, id, type and group. */
export interface LetterSummary extends Pick<DeadLetter, 'id' | 'place' | 'state' | 'reason' | 'parkedAt'> {
  readonly key: string;
  readonly event: string;
  readonly type: string | null;
  /** Present with the option `groups`. */
  readonly group?: string;
  readonly position: string;
  readonly attempts: number;
  readonly lastFailedAt: string | null;
  readonly error: Omit<Failure['error'], 'stack'> | null;
}

export function letterSummary(letter: DeadLetter, group?: string): LetterSummary {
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
    ...(group !== undefined && { group: shortKey(group) }),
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
