import { consumerGroupHeartbeatV1 } from '@platformatic/kafka/apis';
import type { Cluster } from '../../client/cluster.js';

/**
 * Version 1 has the client choose its member id, so a join whose answer was lost is repeated as the same member.
 * https://cwiki.apache.org/confluence/display/KAFKA/KIP-848 (the protocol), KIP-1082 (the id)
 */
export const HEARTBEAT: readonly [typeof consumerGroupHeartbeatV1.api] = [consumerGroupHeartbeatV1.api];

/** The epochs that announce a departure: permanent, or temporary for a static member. */
export const LEAVING = -1;
export const LEAVING_TEMPORARILY = -2;
export const JOINING = 0;

/**
 * The rebalance timeout, set to the protocol's maximum of 24 days. After a shorter one, the broker would reassign a
 * partition while its handlers still run here, and a key would run in two processes. The session timeout detects dead
 * processes.
 */
const REBALANCE_TIMEOUT = 2 ** 31 - 1;

interface HeartbeatRequest {
  readonly group: string;
  readonly member: string;
  readonly epoch: number;
  readonly instanceId: string | null;
  readonly topic: string;
  readonly owned: { readonly topicId: string; readonly partitions: readonly number[] };
}

export interface HeartbeatResponse {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly epoch: number;
  /** Milliseconds until the next heartbeat. */
  readonly interval: number;
  /** The member's new partitions, by topic id. Null if they are unchanged. */
  readonly assignment: ReadonlyMap<string, readonly number[]> | null;
}

export async function heartbeat(
  cluster: Cluster,
  request: HeartbeatRequest,
  timeout: number,
): Promise<HeartbeatResponse> {
  const { group, member, epoch, instanceId, topic, owned } = request;
  const partitions =
    owned.partitions.length === 0 ? [] : [{ topicId: owned.topicId, partitions: [...owned.partitions] }];
  const coordinator = await cluster.coordinator(group);
  const response = await cluster.send(
    coordinator,
    HEARTBEAT,
    [group, member, epoch, instanceId, null, REBALANCE_TIMEOUT, [topic], null, null, partitions],
    { purpose: 'group', timeout },
  );
  const given = response.assignment?.topicPartitions ?? null;
  return {
    errorCode: response.errorCode,
    errorMessage: response.errorMessage ?? null,
    epoch: response.memberEpoch,
    interval: response.heartbeatIntervalMs,
    assignment: given && new Map(given.map((one) => [one.topicId, one.partitions])),
  };
}
