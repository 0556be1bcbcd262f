import type { Consumer, RecordsBatch } from '@platformatic/kafka';
import type { fetchV17 } from '@platformatic/kafka/apis';

/** A record as it lies in a partition. */
export interface KafkaRecordRead {
  readonly partition: number;
  readonly offset: bigint;
  /** UTF-8, as is `value`. */
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: Readonly<Record<string, string>>;
  /** Milliseconds of the epoch. */
  readonly timestamp: number;
}

/** Bit of a batch's attributes: it is a mark of the end of a transaction, and none of its records is anybody's. */
const control = 1 << 5;
/** Bit of a batch's attributes: the broker has set the batch's time, which then applies to all of its records. */
const logAppendTime = 1 << 3;
/** The beginning of a partition, in place of a time. */
const earliest = -2n;

const bytesAtOnce = 4 * 1024 * 1024;

interface Partition {
  readonly index: number;
  readonly leader: number;
  next: bigint;
  readonly end: bigint;
}

/**
 * All records of a topic that are committed, up to where it ends now: partition by partition, each in its order.
 *
 * @param reader joins no group for it
 */
export async function readTopic(reader: Consumer, topic: string): Promise<KafkaRecordRead[]> {
  const { topics } = await reader.metadata({ topics: [topic] });
  const { id, partitions } = topics.get(topic) ?? { id: '', partitions: [] };
  const begins = (await reader.listOffsets({ topics: [topic], timestamp: earliest })).get(topic) ?? [];
  const ends = (await reader.listOffsets({ topics: [topic] })).get(topic) ?? [];
  const records: KafkaRecordRead[] = [];
  for (const [index, { leader }] of partitions.entries()) {
    const partition = { index, leader, next: begins[index] ?? 0n, end: ends[index] ?? 0n };
    while (partition.next < partition.end) records.push(...(await readOn(reader, id, partition)));
  }
  return records;
}

/** Goes on behind the last batch, whatever it has: after compaction it may have nothing. */
async function readOn(reader: Consumer, topicId: string, partition: Partition): Promise<KafkaRecordRead[]> {
  const { index, leader, next } = partition;
  const wanted = { partition: index, fetchOffset: next, partitionMaxBytes: bytesAtOnce };
  const response = await reader.fetch({
    node: leader,
    topics: [{ topicId, partitions: [{ ...wanted, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }] }],
  });
  const batches = batchesIn(response);
  const last = batches.at(-1);
  if (last === undefined) return [];
  partition.next = last.firstOffset + BigInt(last.lastOffsetDelta) + 1n;
  return batches
    .filter(({ attributes }) => (attributes & control) === 0)
    .flatMap((batch) => recordsOf(batch, index))
    .filter(({ offset }) => offset >= next && offset < partition.end);
}

function batchesIn({ responses }: fetchV17.FetchResponse): RecordsBatch[] {
  return responses.flatMap(({ partitions }) => partitions).flatMap(({ records }) => records ?? []);
}

function recordsOf(
  { attributes, firstOffset, firstTimestamp, maxTimestamp, records }: RecordsBatch,
  partition: number,
): KafkaRecordRead[] {
  return records.map(({ offsetDelta, timestampDelta, key, value, headers }) => ({
    partition,
    offset: firstOffset + BigInt(offsetDelta),
    key: key?.toString() ?? null,
    value: value?.toString() ?? null,
    headers: Object.fromEntries(headers.map((pair) => pair.map(String) as [string, string])),
    timestamp: Number((attributes & logAppendTime) === 0 ? firstTimestamp + timestampDelta : maxTimestamp),
  }));
}
