import { StrandlineError } from '@strandline/core';

/** The Kafka source's error codes, in addition to the connection errors. They are stable. */
export type KafkaSourceErrorCode =
  | 'KAFKA_CONFIG'
  /**
   * The group rejected this process, or still has members during `destroy`. Check `group`, `groupProtocol`, `instanceId` and
   * `sessionTimeout`.
   */
  | 'KAFKA_GROUP'
  /** The topic was recreated, or the offset belongs to another cluster. Correct the brokers or topic, or run `strandline offsets reset`. */
  | 'KAFKA_OFFSET_FOREIGN'
  /**
   * Records were deleted before they were handled. Raise the topic's retention, republish them, and set the offset
   * as the message describes.
   */
  | 'KAFKA_HISTORY_GONE'
  /**
   * The partition lost acknowledged records, as in an unclean leader election. Republish them, and set the offset as the
   * message describes.
   */
  | 'KAFKA_LOG_TRUNCATED'
  /** A record's value is not UTF-8, or a JSON path in it is unreadable. Correct `record`, or skip the event. */
  | 'KAFKA_RECORD'
  /** A record has no key. Set `nullKey: 'unordered'`, or skip the event. */
  | 'KAFKA_NULL_KEY'
  /**
   * A record batch is corrupt, or has an unsupported format or compression. Make an intact replica the leader, or set the
   * offset past the batch.
   */
  | 'KAFKA_BATCH'
  /** A position is malformed. Write the partition and offset, such as `3:1042`. */
  | 'KAFKA_POSITION'
  /** The start time is invalid. Use ISO 8601. */
  | 'KAFKA_START';

export class KafkaSourceError extends StrandlineError<KafkaSourceErrorCode> {
  override readonly name = 'KafkaSourceError';
}
