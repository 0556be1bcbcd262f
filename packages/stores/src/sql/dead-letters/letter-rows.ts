import {
  eventFingerprint,
  joinCauses,
  recordedTimeOf,
  restoreEvent,
  splitCauses,
  type DeadLetter,
  type Failure,
  type DeadLetterReason,
  type DeadLetterState,
  type NewDeadLetter,
  type OutboxEvent,
  type PayloadFormat,
} from '@strandline/core';
import type { Row, Value } from '../database/dialect.js';
import { asUndeliverable, columnsIn, historyOf } from './damaged.js';
import type { Owner } from './owner-row.js';
import { integerOf, textOf, textOrNull } from '../database/row.js';
import { fromStored, hashOf, toStored, toStoredOrNull } from '../database/text.js';

/** A dead letter with its sequence number (`place`) and state, ready to insert. */
interface NumberedLetter extends NewDeadLetter {
  readonly owner: Pick<Owner, 'id' | 'pipeline'>;
  readonly fingerprint: Buffer;
  readonly place: number;
  readonly state: DeadLetterState;
  readonly parkedAt: string;
}

/** Identifies an event, however often it is read from the log. */
export function fingerprintHash(pipeline: string, event: OutboxEvent): Buffer {
  return hashOf(pipeline, event.key, ...eventFingerprint(event));
}

/** Replaces the fingerprint of a dead letter that no event can repeat any more. */
export function unmatchedHash(id: string): Buffer {
  return hashOf('repositioned', id);
}

/** The columns that hold a failure. */
export const FAILURE = [
  'error_name',
  'error_message',
  'error_code',
  'error_stack',
  'attempts',
  'first_failed_at',
  'last_failed_at',
  'failure_history',
] as const;

/** The columns from which a dead letter is read. */
const READ = [
  'place',
  'state',
  'reason',
  'parked_at',
  'event_key',
  'event_id',
  'event_type',
  'payload',
  'payload_format',
  'headers',
  'extra_columns',
  'log_position',
  'event_table',
  'transaction_id',
  'ordinal',
  'commit_time',
  'bytes',
  ...FAILURE,
] as const;

export const INSERTED = ['pipeline', 'identity_hash', 'key_hash', ...READ] as const;
export const SELECTED = ['id', ...READ].join(', ');

/** The columns that can be large, with the values of an event that has none. */
const NO_CONTENT: Readonly<Record<string, string>> = {
  payload: 'null',
  headers: 'null',
  extra_columns: "'{}'",
};

export const SELECTED_WITHOUT_CONTENT = ['id', ...READ]
  .map((column) => (column in NO_CONTENT ? `${String(NO_CONTENT[column])} as ${column}` : column))
  // Short ones are read nevertheless, so that a listing shows their damage.
  .concat('case when octet_length(extra_columns) <= 4096 then extra_columns end as short_columns')
  .join(', ');

export function toRow({ event, owner, ...letter }: NumberedLetter): Value[] {
  const { transaction } = event;
  return [
    owner.id,
    letter.fingerprint,
    hashOf(owner.pipeline, event.key),
    letter.place,
    letter.state,
    letter.reason,
    letter.parkedAt,
    toStored(event.key),
    toStored(event.id),
    toStoredOrNull(event.type),
    toStoredOrNull(event.payloadText),
    event.payloadFormat,
    toStoredOrNull(event.headersText),
    toStored(JSON.stringify(event.columns)),
    toStored(event.position),
    toStored(event.table),
    toStored(transaction.id),
    transaction.ordinal,
    toStored(recordedTimeOf(transaction)),
    event.bytes,
    ...toFailureColumns(letter.failure),
  ];
}

export function toFailureColumns(failure: Failure | null): Value[] {
  if (failure === null) return FAILURE.map(() => null);
  const { error, attempts, firstFailedAt, lastFailedAt, history } = failure;
  return [
    toStored(error.name),
    // With its causes, so that the filters and the overview cover them.
    toStored(joinCauses(error)),
    toStoredOrNull(error.code),
    toStored(error.stack),
    attempts,
    firstFailedAt,
    lastFailedAt,
    toStored(JSON.stringify(history)),
  ];
}

/** Never throws for a damaged row. */
export function fromRow(row: Row): DeadLetter {
  const columns = columnsIn(textOf(row, 'extra_columns'));
  const letter = {
    id: String(row['id']),
    place: integerOf(row, 'place'),
    event: eventOf(row, columns ?? {}),
    reason: textOf(row, 'reason') as DeadLetterReason,
    state: textOf(row, 'state') as DeadLetterState,
    failure: failureOf(row),
    parkedAt: textOf(row, 'parked_at'),
  };
  const short = row['short_columns'];
  const isDamaged = columns === null || (typeof short === 'string' && columnsIn(fromStored(short)) === null);
  return isDamaged ? asUndeliverable(letter, 'extra_columns') : letter;
}

function eventOf(row: Row, columns: OutboxEvent['columns']): OutboxEvent {
  return restoreEvent({
    id: textOf(row, 'event_id'),
    key: textOf(row, 'event_key'),
    type: textOrNull(row, 'event_type'),
    payloadText: textOrNull(row, 'payload'),
    payloadFormat: textOf(row, 'payload_format') as PayloadFormat,
    headersText: textOrNull(row, 'headers'),
    columns,
    position: textOf(row, 'log_position'),
    table: textOf(row, 'event_table'),
    transaction: {
      id: textOf(row, 'transaction_id'),
      ordinal: integerOf(row, 'ordinal'),
      commitTime: textOf(row, 'commit_time'),
    },
    bytes: integerOf(row, 'bytes'),
  });
}

export function failureOf(row: Row): Failure | null {
  if (row['attempts'] === null) return null;
  return {
    error: splitCauses({
      name: textOf(row, 'error_name'),
      message: textOf(row, 'error_message'),
      code: textOrNull(row, 'error_code'),
      stack: textOf(row, 'error_stack'),
    }),
    attempts: integerOf(row, 'attempts'),
    firstFailedAt: textOf(row, 'first_failed_at'),
    lastFailedAt: textOf(row, 'last_failed_at'),
    history: historyOf(row),
  };
}
