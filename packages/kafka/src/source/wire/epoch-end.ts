import { createAPI, type Reader } from '@platformatic/kafka';
import { offsetForLeaderEpochV4 } from '@platformatic/kafka/apis';
import type { Api } from '../../client/api.js';
import { Bytes } from './bytes.js';

export interface EpochEnd {
  readonly leaderEpoch: number;
  /** The offset after the epoch's last record. */
  readonly end: number;
}

type Response = readonly (EpochEnd & { readonly errorCode: number })[];

/** https://kafka.apache.org/protocol#The_Messages_OffsetForLeaderEpoch */
function parse(_id: number, _key: number, _version: number, reader: Reader): Response {
  const bytes = new Bytes(reader.buffer.slice(reader.position));
  bytes.int32();
  const topics = bytes.compactArray(() => {
    bytes.slice(bytes.compactLength());
    const partitions = bytes.compactArray(() => {
      const errorCode = bytes.int16();
      bytes.int32();
      const found = { errorCode, leaderEpoch: bytes.int32(), end: bytes.int64() };
      bytes.skipTaggedFields();
      return found;
    });
    bytes.skipTaggedFields();
    return partitions;
  });
  return topics.flat();
}

type Arguments = Parameters<typeof offsetForLeaderEpochV4.createRequest>;

export const EPOCH_END: readonly Api<Arguments, Response>[] = [
  createAPI<Arguments, Response>(23, 4, offsetForLeaderEpochV4.createRequest, parse),
];
