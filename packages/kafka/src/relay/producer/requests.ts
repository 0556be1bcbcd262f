import type { BatchesByTopic } from '../wire/produce.js';
import type { PartitionQueue } from './partition-queue.js';

export interface Request {
  readonly leader: number;
  readonly queues: readonly PartitionQueue[];
  readonly batchesByTopic: BatchesByTopic;
}

interface Draft {
  readonly leader: number;
  readonly queues: PartitionQueue[];
  readonly batchesByTopic: Map<string, Map<number, Buffer>>;
  bytes: number;
}

/**
 * Builds a request for each idle broker, with one batch from each ready partition. A partition whose batch does not fit
 * stays in `ready`, and comes first in the next request. Partitions that were sent or are empty are removed from
 * `ready`.
 */
export function requestsOf(
  ready: Set<PartitionQueue>,
  busy: ReadonlySet<number>,
  maxBytes: number,
): readonly Request[] {
  const drafts = new Map<number, Draft>();
  for (const queue of ready) {
    const { leader, topic, partition } = queue;
    if (leader === null || queue.idAndEpoch === null || busy.has(leader)) continue;
    const draft: Draft = drafts.get(leader) ?? { leader, queues: [], batchesByTopic: new Map(), bytes: 0 };
    if (draft.bytes >= maxBytes) continue;
    const batch = queue.seal();
    if (batch === null) {
      if (queue.length === 0) ready.delete(queue);
      continue;
    }
    // The first batch is sent even if it exceeds the limit.
    if (draft.queues.length > 0 && draft.bytes + batch.length > maxBytes) continue;
    ready.delete(queue);
    queue.sent();
    drafts.set(leader, draft);
    draft.queues.push(queue);
    draft.bytes += batch.length;
    const batches = draft.batchesByTopic.get(topic) ?? new Map<number, Buffer>();
    draft.batchesByTopic.set(topic, batches.set(partition, batch));
  }
  return [...drafts.values()];
}
