import type { Offset, SourceIdentity } from '@strandline/core';
import { kafkaSourceError, type KafkaSourceError } from './errors.js';

/** What tells a partition's log from any other: a topic that was made anew has another id. */
export function identityOf(
  cluster: string,
  topic: string,
  topicId: string,
  partition: number,
): SourceIdentity {
  return { kind: 'kafka', cluster, topic, topicId, partition: String(partition) };
}

/** Throws `KAFKA_OFFSET_FOREIGN`. What another tool has committed has no identity, and is believed. */
export function checkIdentity(saved: Pick<Offset, 'identity'>, identity: SourceIdentity): void {
  const differs = Object.keys(saved.identity).filter((name) => saved.identity[name] !== identity[name]);
  if (differs.length === 0) return;
  const { topic = '' } = identity;
  throw differs.length === 1 && differs[0] === 'topicId' ? topicReplaced(topic) : anotherLog(topic, differs);
}

/** The topic has another id than before: its offsets are others, whatever their numbers. */
export function topicReplaced(topic: string): KafkaSourceError {
  return kafkaSourceError(
    'KAFKA_OFFSET_FOREIGN',
    `The topic ${topic} was deleted and made anew: the saved offsets are those of the old one.`,
    'Whatever it held and was not handled is lost. To read the new one from its beginning, reset the offset.',
  );
}

/** The offset was saved over another cluster, topic or partition. */
function anotherLog(topic: string, differs: readonly string[]): KafkaSourceError {
  return kafkaSourceError(
    'KAFKA_OFFSET_FOREIGN',
    `The offset is not one of ${topic} on this cluster: ${differs.join(', ')} differ from where it was saved.`,
    'Connect to where it was saved; for another log reset the offset, or give the pipeline another name.',
  );
}
