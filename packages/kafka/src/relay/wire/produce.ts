import { Writer, type Connection } from '@platformatic/kafka';
import { produceV9 } from '@platformatic/kafka/apis';
import type { Api } from '../../client/api.js';

export type ProduceResponse = ReturnType<typeof produceV9.parseResponse>;

export type BatchesByTopic = ReadonlyMap<string, ReadonlyMap<number, Buffer>>;

/** acks=all: the leader responds when all in-sync replicas have the batch. */
const ALL = -1;
const KEY = 0;
/**
 * The newest version whose response has no tagged fields. From version 10, a former leader
 * uses them to name the new leader.
 */
const VERSION = 9;

/** The library's produce request encodes the records on every attempt. This one sends encoded batches unchanged. */
export const PRODUCE: readonly Api<[timeout: number, batchesByTopic: BatchesByTopic], ProduceResponse>[] = [
  {
    key: KEY,
    version: VERSION,
    async: (connection: Connection, timeout: number, batchesByTopic: BatchesByTopic) =>
      new Promise((resolve, reject) => {
        const encode = (): Writer => encodeRequest(timeout, batchesByTopic);
        connection.send(KEY, VERSION, encode, produceV9.parseResponse, true, true, (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else reject(error ?? new Error('No answer.'));
        });
      }),
  },
];

function encodeRequest(timeout: number, batchesByTopic: BatchesByTopic): Writer {
  return Writer.create()
    .appendString(null)
    .appendInt16(ALL)
    .appendInt32(timeout)
    .appendArray([...batchesByTopic], (writer, [topic, batches]) => {
      writer.appendString(topic).appendArray([...batches], (inner, [partition, batch]) => {
        inner
          .appendInt32(partition)
          .appendUnsignedVarInt(batch.length + 1)
          .append(batch);
      });
    })
    .appendTaggedFields();
}
