import { advise, givingUp, question, strandline, type Offset, type SourceIdentity } from '@strandline/core';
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
    givingUp(
      advise`Run ${strandline('offsets', 'reset')}, and the pipeline reads the new topic as at its first start.`,
      'the unhandled records of the old topic',
    ),
  );
}

/** The offset was saved for another cluster, topic or partition. */
function anotherLog(topic: string, differs: readonly string[]): KafkaSourceError {
  return new KafkaSourceError(
    'KAFKA_OFFSET_FOREIGN',
    `The saved offset does not belong to the topic ${topic} on this cluster (different: ${differs.join(', ')}).`,
    question(
      'Is the pipeline meant to switch to this topic?',
      ['it is not', 'correct the brokers or the topic.'],
      [
        'it is',
        givingUp(advise`run ${strandline('offsets', 'reset')}.`, 'the unhandled records of the former topic'),
      ],
    ),
  );
}
