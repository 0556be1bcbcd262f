import { brokerError } from '../../client/broker-error.js';
import type { ProduceResponse } from '../wire/produce.js';
/** The outcome of a batch, as inferred from the broker's response. */
export type BatchOutcome =
  /** All in-sync replicas have the batch, possibly from an earlier attempt. */
  | { readonly kind: 'written' }
  /**
   * The outcome is unknown, or the batch is not written yet. Resend the same bytes before anything else for the
   * partition.
   */
  | { readonly kind: 'retry'; readonly code: string }
  /** Like `retry`, but refresh the partition's leader first. */
  | { readonly kind: 'moved'; readonly code: string }
  /** Not written, and it never can be with this sequence number. */
  | { readonly kind: 'out-of-sequence'; readonly code: string }
  /** Not written, because the batch as a whole is too large. */
  | { readonly kind: 'too-large'; readonly code: string }
  /** Not written, because some records are invalid. `recordIndexes` is empty if the broker did not name them. */
  | { readonly kind: 'invalid'; readonly code: string; readonly recordIndexes: readonly number[] }
  /** Not written, and any other batch would be refused too. */
  | { readonly kind: 'refused'; readonly code: string };

export interface PartitionResult {
  /** The error's name in Kafka's protocol guide. Null on success. */
  readonly code: string | null;
  /** The indexes of the records that caused the error. */
  readonly recordIndexes: readonly number[];
}

const WRITTEN: BatchOutcome = { kind: 'written' };

const MOVED = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'KAFKA_STORAGE_ERROR',
  'REPLICA_NOT_AVAILABLE',
]);

/**
 * The batch does not match the broker's state for this producer, because the broker has lost records or forgotten the
 * producer (KIP-360). If an earlier copy of the batch had been written, the broker would have reported that instead.
 */
const OUT_OF_SEQUENCE = new Set([
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'PRODUCER_FENCED',
]);

const TOO_LARGE = new Set(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']);

/** Errors in individual records. */
const INVALID = new Set(['INVALID_RECORD', 'INVALID_TIMESTAMP']);

const REFUSED = new Set([
  'TOPIC_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'INVALID_TOPIC_EXCEPTION',
  'UNSUPPORTED_COMPRESSION_TYPE',
  'UNSUPPORTED_FOR_MESSAGE_FORMAT',
  'INVALID_REQUIRED_ACKS',
]);

/**
 * Classifies a response as the Java client does, with two differences. A batch that may have been written is never
 * abandoned, so there is no limit on attempts or time. And after `UNKNOWN_SERVER_ERROR` or an unrecognised code, the
 * batch may have been written.
 */
export function verdictOf({ code, recordIndexes }: PartitionResult): BatchOutcome {
  // A duplicate sequence number means that the batch was written so long ago that the broker no longer knows its
  // offset.
  if (code === null || code === 'DUPLICATE_SEQUENCE_NUMBER') return WRITTEN;
  if (MOVED.has(code)) return { kind: 'moved', code };
  if (OUT_OF_SEQUENCE.has(code)) return { kind: 'out-of-sequence', code };
  if (TOO_LARGE.has(code)) return { kind: 'too-large', code };
  if (REFUSED.has(code)) return { kind: 'refused', code };
  return INVALID.has(code) ? { kind: 'invalid', code, recordIndexes } : { kind: 'retry', code };
}

/** Indexes a produce response by partition. The lookup returns null for a partition that the response omits. */
export function resultsOf(
  response: ProduceResponse,
): (at: { readonly topic: string; readonly partition: number }) => PartitionResult | null {
  const byTopic = new Map(
    response.responses.map(({ name, partitionResponses }) => [name, partitionResponses]),
  );
  return ({ topic, partition }) => {
    const found = byTopic.get(topic)?.find(({ index }) => index === partition);
    if (found === undefined) return null;
    return {
      code: brokerError(found.errorCode)?.name ?? null,
      recordIndexes: found.recordErrors.map(({ batchIndex }) => batchIndex),
    };
  };
}
