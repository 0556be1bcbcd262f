import type { Offset, SourceIdentity } from '@strandline/core';
import { KafkaSourceError } from './errors.js';

/** Identifies a partition's log. The topic id distinguishes a recreated topic from the original. */
export function identityOf(
  cluster: string,
  topic: string,
  topicId: string,
  partition: number,
): SourceIdentity {
  return { kind: 'kafka', cluster, topic, topicId, partition: String(partition) };
}

/**
 * Throws `KAFKA_OFFSET_FOREIGN` on a mismatch. An offset that another tool committed has no identity, and is accepted.
 */
export function checkIdentity(saved: Pick<Offset, 'identity'>, identity: SourceIdentity): void {
  const differs = Object.keys(saved.identity).filter((name) => saved.identity[name] !== identity[name]);
  if (differs.length === 0) return;
  const { topic = '' } = identity;
  throw differs.length === 1 && differs[0] === 'topicId' ? topicReplaced(topic) : anotherLog(topic, differs);
}

/** The topic's id has changed, so the saved offsets refer to other records. */
export function topicReplaced(topic: string): KafkaSourceError {
  return new KafkaSourceError(
    'KAFKA_OFFSET_FOREIGN',
    `The topic ${topic} was deleted and recreated, and the saved offsets belong to the old topic.`,
    'Its unhandled records are lost. To read the new topic from the beginning, run `strandline offsets reset`.',
  );
}

/** The offset was saved for another cluster, topic or partition. */
function anotherLog(topic: string, differs: readonly string[]): KafkaSourceError {
  return new KafkaSourceError(
    'KAFKA_OFFSET_FOREIGN',
    `The saved offset does not belong to the topic ${topic} on this cluster (different: ${differs.join(', ')}).`,
    'Correct the brokers or the topic. To switch to this topic, run `strandline offsets reset`.',
  );
}
