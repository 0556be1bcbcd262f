import {
  mismatchOf,
  parseIdentity,
  type IdentityMismatch,
  type IdentityRequest,
  type PartitionedSource,
  type Source,
} from '@strandline/core';
import { parseKafkaOptions, type KafkaOptions } from './config.js';
import type { KafkaSource } from './kafka-source.js';
import { GroupOffsets, type PartitionCommits } from './offsets/group-offsets.js';

/**
 * Creates a source that reads a Kafka topic: `definePipeline({ source: kafka({ brokers, topic }), … })`. A
 * consumer group spreads the partitions over the pipeline's processes, and keys within a partition run in
 * parallel.
 *
 * Throws `KAFKA_CONFIG` for invalid options. The client library is loaded on first use.
 */
export function kafka(options: KafkaOptions): PartitionedSource {
  const config = parseKafkaOptions(options);
  let loading: Promise<KafkaSource> | undefined;
  const loaded = (): Promise<KafkaSource> =>
    (loading ??= import('./kafka-source.js').then(({ KafkaSource }) => new KafkaSource(config)));
  const commits: PartitionCommits = {
    fetch: async (pipeline, partition) => (await loaded()).fetch(pipeline, partition),
    resume: async (pipeline, partition, replacedAt) =>
      (await loaded()).resume(pipeline, partition, replacedAt),
    save: async (pipeline, commit) => (await loaded()).save(pipeline, commit),
    set: async (pipeline, commit) => (await loaded()).set(pipeline, commit),
    clear: async (pipeline, partition) => (await loaded()).clear(pipeline, partition),
    close: async () => (await loading)?.close(),
  };
  return {
    name: 'kafka',
    address: `kafka://${config.brokers.map(({ host, port }) => `${host}:${String(port)}`).join(',')}/${config.topic}`,
    partitions: async () => (await loaded()).partitions(),
    partition: (partition) => ({
      name: 'kafka',
      open: async (request) => (await loaded()).partition(partition).open(request),
      reader: async (request) => (await loaded()).partition(partition).reader(request),
      inspect: async (request) => (await loaded()).partition(partition).inspect(request),
      compareIdentity: async (request) =>
        compareIdentity((await loaded()).partition(partition), config.topic, request),
    }),
    offsets: (store) => new GroupOffsets(store, commits, config.metadataBytes),
    join: async (request) => (await loaded()).join(request),
    resources: async (request) => (await loaded()).resources(request),
    diagnose: async (request) => (await loaded()).diagnose(request),
  };
}

/** A topic that was deleted and created again still belongs to the same pipeline, so its id is not compared. */
async function compareIdentity(
  partition: Pick<Source, 'inspect'>,
  topic: string,
  request: IdentityRequest,
): Promise<IdentityMismatch | null> {
  const { cluster } = parseIdentity(request.connect ? (await partition.inspect(request)).identity : {});
  return mismatchOf(request.saved.identity, { source: 'kafka', cluster, topic });
}
