import { createAPI, type Reader } from '@platformatic/kafka';
import { fetchV13, fetchV15 } from '@platformatic/kafka/apis';
import type { Api } from '../../client/api.js';
import { Bytes } from './bytes.js';

export interface FetchedPartition {
  readonly partition: number;
  readonly errorCode: number;
  /** The end of the records that all in-sync replicas have. */
  readonly highWatermark: number;
  /** The start of the oldest open transaction. A fetch of committed records stops there. */
  readonly lastStable: number;
  readonly logStart: number;
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[];
  /** Record batches. The last one may be truncated. */
  readonly records: Buffer;
}

export interface FetchResponse {
  readonly errorCode: number;
  readonly partitions: readonly FetchedPartition[];
}

const EMPTY = Buffer.alloc(0);

/** From version 13, a fetch names topics by id, so a recreated topic is not mistaken for the old one. */
const parse = (_id: number, _key: number, _version: number, reader: Reader): FetchResponse =>
  readFetchResponse(reader.buffer.slice(reader.position));

type FetchArguments = Parameters<typeof fetchV13.createRequest>;

export const FETCH: readonly Api<FetchArguments, FetchResponse>[] = [
  createAPI<FetchArguments, FetchResponse>(1, 13, fetchV13.createRequest, parse),
  createAPI<FetchArguments, FetchResponse>(1, 15, fetchV15.createRequest, parse),
];

/** https://kafka.apache.org/protocol#The_Messages_Fetch, versions 13 to 17. Each request names only one topic. */
export function readFetchResponse(buffer: Buffer): FetchResponse {
  const bytes = new Bytes(buffer);
  // Skip the throttle time: the broker has already waited when the response arrives.
  bytes.int32();
  const errorCode = bytes.int16();
  bytes.int32();
  const topics = bytes.compactArray(() => {
    bytes.uuid();
    const partitions = bytes.compactArray(() => readPartition(bytes));
    bytes.skipTaggedFields();
    return partitions;
  });
  return { errorCode, partitions: topics.flat() };
}

function readPartition(bytes: Bytes): FetchedPartition {
  const partition = bytes.int32();
  const errorCode = bytes.int16();
  const highWatermark = bytes.int64();
  const lastStable = bytes.int64();
  const logStart = bytes.int64();
  const aborted = bytes.compactArray(() => {
    const transaction = { producerId: bytes.int64(), firstOffset: bytes.int64() };
    bytes.skipTaggedFields();
    return transaction;
  });
  // Skip the preferred read replica: this client always reads from the leader.
  bytes.int32();
  const length = bytes.compactLength();
  const records = length > 0 ? bytes.slice(length) : EMPTY;
  bytes.skipTaggedFields();
  return { partition, errorCode, highWatermark, lastStable, logStart, aborted, records };
}
