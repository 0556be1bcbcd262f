import { initProducerIdV3, initProducerIdV4, initProducerIdV5 } from '@platformatic/kafka/apis';
import { KafkaError } from '../../client/errors.js';
import { brokerError } from '../../client/broker-error.js';
import { notAllowed, type Cluster } from '../../client/cluster.js';
import type { ProducerIdAndEpoch } from './partition-queue.js';

const INIT_PRODUCER_ID = [initProducerIdV3.api, initProducerIdV4.api, initProducerIdV5.api] as const;

/** The broker requires a transaction timeout, in milliseconds, although the relay starts no transactions. */
const TRANSACTION_TIMEOUT = 60_000;
/** An epoch is a signed 16-bit integer. */
const LAST_EPOCH = 32_767;
const NO_PRODUCER_ID: ProducerIdAndEpoch = { producerId: -1n, epoch: -1 };

/** Another producer has taken a later epoch of the transactional id. */
export class Fenced extends Error {}

/**
 * Returns a producer id and epoch that supersede `before`.
 *
 * With a transactional id, the cluster assigns them. Each new producer gets a later epoch, and a partition refuses
 * batches of earlier epochs once it has one of a later epoch. A former owner's requests therefore cannot land after its
 * successor's records. The batches are still not part of a transaction. A producer that presents its current epoch gets
 * the next one only if no other producer has started since (KIP-360).
 *
 * @throws KafkaError, or Fenced
 */
export async function nextIdAndEpoch(
  cluster: Cluster,
  transactionalId: string | null,
  before: ProducerIdAndEpoch | null,
): Promise<ProducerIdAndEpoch> {
  if (transactionalId === null) {
    if (before !== null && before.epoch < LAST_EPOCH)
      return { producerId: before.producerId, epoch: before.epoch + 1 };
    const response = await cluster.send('any', INIT_PRODUCER_ID, [
      null,
      0,
      NO_PRODUCER_ID.producerId,
      NO_PRODUCER_ID.epoch,
    ]);
    return idAndEpochOf(response, 'any producer');
  }
  const coordinator = await cluster.coordinator(transactionalId, 'transaction');
  const { producerId, epoch } = before ?? NO_PRODUCER_ID;
  try {
    const response = await cluster.send(coordinator, INIT_PRODUCER_ID, [
      transactionalId,
      TRANSACTION_TIMEOUT,
      producerId,
      epoch,
    ]);
    return idAndEpochOf(response, transactionalId);
  } catch (error) {
    cluster.forgetCoordinator(transactionalId, 'transaction');
    throw error;
  }
}

function idAndEpochOf(
  response: { readonly errorCode: number; readonly producerId: bigint; readonly producerEpoch: number },
  id: string,
): ProducerIdAndEpoch {
  const error = brokerError(response.errorCode);
  if (error === null) return { producerId: response.producerId, epoch: response.producerEpoch };
  switch (error.name) {
    case 'PRODUCER_FENCED':
    case 'INVALID_PRODUCER_EPOCH':
    case 'INVALID_PRODUCER_ID_MAPPING':
      throw new Fenced(error.name);
    case 'CLUSTER_AUTHORIZATION_FAILED':
      throw notAllowed('publish with idempotence (IDEMPOTENT_WRITE on the cluster, or WRITE on a topic)');
    case 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED':
      throw notAllowed(`use the transactional id ${id} (WRITE on it)`);
    default:
      throw new KafkaError(
        'KAFKA_PROTOCOL',
        `The broker did not assign a producer id (${error.name}).`,
        "The request is retried. See the brokers' log.",
        { transient: true },
      );
  }
}
