import { StrandlineError } from '@strandline/core';

/** The client's error codes. They are stable, so scripts and alerts may match on them. */
type KafkaErrorCode =
  /** An option is invalid, or two pipelines share one source object. Correct the option that the message names. */
  | 'KAFKA_CONFIG'
  /** A broker, coordinator or partition leader is unavailable. Check the brokers, network and TLS settings. A running pipeline retries. */
  | 'KAFKA_UNREACHABLE'
  /** The SASL credentials were rejected, or their function threw. Check `sasl`, and the token's expiry and scope. */
  | 'KAFKA_AUTHENTICATION'
  /** The user is not authorized for the topic or group. Add the ACL. */
  | 'KAFKA_PRIVILEGE'
  /** The brokers lack a required API or group protocol. Upgrade them, or set `groupProtocol: 'classic'`. */
  | 'KAFKA_VERSION'
  /** The topic does not exist. Create it, or correct its name. */
  | 'KAFKA_TOPIC_MISSING'
  /** A broker returned a malformed response or an unexpected error. Check the broker's log. */
  | 'KAFKA_PROTOCOL';

export class KafkaError extends StrandlineError<KafkaErrorCode> {
  override readonly name = 'KafkaError';
}
