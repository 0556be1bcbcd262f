import {
  heartbeatV4,
  joinGroupV6,
  joinGroupV7,
  joinGroupV8,
  joinGroupV9,
  leaveGroupV4,
  leaveGroupV5,
  syncGroupV4,
  syncGroupV5,
} from '@platformatic/kafka/apis';
import type { Cluster } from '../../../client/cluster.js';
import type { MemberFence } from '../group-member.js';

const JOIN = [joinGroupV6.api, joinGroupV7.api, joinGroupV8.api, joinGroupV9.api] as const;
const SYNC = [syncGroupV4.api, syncGroupV5.api] as const;
const HEARTBEAT = [heartbeatV4.api] as const;
const LEAVE = [leaveGroupV4.api, leaveGroupV5.api] as const;

/**
 * Brokers and tools understand only the protocol type `consumer`. The protocol name is Strandline's own. All members
 * must support it, so no other client's assignor can lead the group.
 */
const TYPE = 'consumer';
const PROTOCOL = 'strandline-cooperative';

/**
 * Join and sync requests get their own connection, because the coordinator holds them until the other members respond.
 */
export const REBALANCE = 'rebalance';

interface JoinGroupRequest {
  readonly group: string;
  /** Empty for a member that has no id yet. */
  readonly member: string;
  readonly instanceId: string | null;
  /** In milliseconds. */
  readonly sessionTimeout: number;
  readonly rebalanceTimeout: number;
  readonly subscription: Buffer;
}

export interface JoinGroupResult {
  readonly errorCode: number;
  readonly member: string;
  readonly generation: number;
  /** The members to assign partitions to. Null if another member leads, or the current assignment is kept. */
  readonly members: readonly JoinedMember[] | null;
}

export interface JoinedMember {
  readonly member: string;
  readonly instanceId: string | null;
  readonly subscription: Buffer;
}

/** @param timeout milliseconds; must exceed the rebalance timeout */
export async function joinGroup(
  cluster: Cluster,
  request: JoinGroupRequest,
  timeout: number,
): Promise<JoinGroupResult> {
  const { group, member, instanceId, sessionTimeout, rebalanceTimeout, subscription } = request;
  const response = await cluster.send(
    await cluster.coordinator(group),
    JOIN,
    [
      group,
      sessionTimeout,
      rebalanceTimeout,
      member,
      instanceId,
      TYPE,
      [{ name: PROTOCOL, metadata: subscription }],
      null,
    ],
    { purpose: REBALANCE, timeout },
  );
  const isLeader = response.leader === response.memberId && !response.skipAssignment;
  return {
    errorCode: response.errorCode,
    member: response.memberId,
    generation: response.generationId,
    members: isLeader ? response.members.map(memberOf) : null,
  };
}

/**
 * @param assignments by member id; empty unless this member is the leader
 * @param timeout the same as for `joinGroup`
 */
export async function syncGroup(
  cluster: Cluster,
  group: string,
  { member, epoch, instanceId }: MemberFence,
  assignments: ReadonlyMap<string, Buffer>,
  timeout: number,
): Promise<{ readonly errorCode: number; readonly assignment: Buffer }> {
  const { errorCode, assignment } = await cluster.send(
    await cluster.coordinator(group),
    SYNC,
    [
      group,
      epoch,
      member,
      instanceId,
      TYPE,
      PROTOCOL,
      [...assignments].map(([memberId, one]) => ({ memberId, assignment: one })),
    ],
    { purpose: REBALANCE, timeout },
  );
  return { errorCode, assignment };
}

/** Resolves with the response's error code. */
export async function classicHeartbeat(
  cluster: Cluster,
  group: string,
  { member, epoch, instanceId }: MemberFence,
  timeout: number,
): Promise<number> {
  const coordinator = await cluster.coordinator(group);
  const args = [group, epoch, member, instanceId] as [string, number, string, string | null];
  return (await cluster.send(coordinator, HEARTBEAT, args, { purpose: 'group', timeout })).errorCode;
}

export async function leaveGroup(
  cluster: Cluster,
  group: string,
  memberId: string,
  timeout: number,
): Promise<void> {
  const coordinator = await cluster.coordinator(group);
  const members = [{ memberId, groupInstanceId: null, reason: null }];
  await cluster.send(coordinator, LEAVE, [group, members], { purpose: 'group', timeout });
}

function memberOf(joined: {
  readonly memberId: string;
  readonly groupInstanceId?: string | null | undefined;
  readonly metadata: Buffer | null;
}): JoinedMember {
  const { memberId: member, groupInstanceId, metadata } = joined;
  return { member, instanceId: groupInstanceId ?? null, subscription: metadata ?? Buffer.alloc(0) };
}
