import {
  createAPI,
  FindCoordinatorKeyTypes,
  Writer,
  type Admin,
  type GroupBase,
  type Reader,
} from '@platformatic/kafka';

/** A group as its coordinator sees it. */
export interface KafkaGroup {
  readonly protocol: 'classic' | 'consumer';
  /** As in `Stable`, `Empty`. */
  readonly state: string;
  /** Sorted by id. */
  readonly members: readonly KafkaGroupMember[];
}

export interface KafkaGroupMember {
  readonly id: string;
  readonly clientId: string;
  /** Partitions that it has, sorted, by their topics. */
  readonly assignment: Readonly<Record<string, readonly number[]>>;
}

/** Of both protocols: the library leaves out the new one unless it is asked for. */
export function listGroups(admin: Admin): Promise<Map<string, GroupBase>> {
  return admin.listGroups({ types: ['classic', 'consumer'] });
}

/** What a coordinator knows of a group; undefined where there is none of that name. */
export async function describeGroup(admin: Admin, group: string): Promise<KafkaGroup | undefined> {
  const listed = (await listGroups(admin)).get(group);
  if (listed === undefined) return undefined;
  const protocol = listed.groupType === 'consumer' ? 'consumer' : 'classic';
  const members = await (protocol === 'consumer' ? newMembers : classicMembers)(admin, group);
  return { protocol, state: listed.state, members: members.toSorted((a, b) => (a.id < b.id ? -1 : 1)) };
}

async function classicMembers(admin: Admin, group: string): Promise<KafkaGroupMember[]> {
  const described = (await admin.describeGroups({ groups: [group] })).get(group);
  return [...(described?.members.values() ?? [])].map(({ id, clientId, assignments }) => ({
    id,
    clientId,
    assignment: sorted([...(assignments?.values() ?? [])].map((each) => [each.topic, each.partitions])),
  }));
}

async function newMembers(admin: Admin, group: string): Promise<KafkaGroupMember[]> {
  const wanted = { keyType: FindCoordinatorKeyTypes.GROUP, keys: [group] };
  const nodes = (await admin.findCoordinator(wanted)).map(({ nodeId }) => nodeId);
  const [connection] = [...(await admin.connectToBrokers(nodes)).values()];
  return connection === undefined ? [] : consumerGroupDescribe.async(connection, group);
}

/**
 * ConsumerGroupDescribe of version 0. The library's own takes the topics of a member for one name and leaves out the tags
 * behind an assignment, so it fails on every group that has a member.
 */
const consumerGroupDescribe = createAPI<[group: string], KafkaGroupMember[]>(
  69,
  0,
  (group: string) =>
    Writer.create()
      .appendArray([group], (writer, name) => writer.appendString(name), true, false)
      .appendBoolean(false)
      .appendTaggedFields(),
  (_correlationId, _apiKey, _apiVersion, reader) => {
    reader.readInt32(); // throttled for
    return reader.readArray(membersOfGroup).flat();
  },
);

function membersOfGroup(reader: Reader): KafkaGroupMember[] {
  const error = reader.readInt16();
  const message = reader.readNullableString();
  if (error !== 0) throw new Error(`Kafka does not describe the group: ${String(error)} ${message ?? ''}`);
  for (let text = 0; text < 2; text += 1) reader.readString(); // name, state
  for (let epoch = 0; epoch < 2; epoch += 1) reader.readInt32(); // of the group, of the assignment
  reader.readString(); // assignor
  const members = reader.readArray(member);
  reader.readInt32(); // operations
  return members;
}

function member(reader: Reader): KafkaGroupMember {
  const id = reader.readString();
  for (let text = 0; text < 2; text += 1) reader.readNullableString(); // instance, rack
  reader.readInt32(); // epoch
  const clientId = reader.readString();
  reader.readString(); // host
  reader.readArray(() => reader.readString(), true, false); // topics that it wants
  reader.readNullableString(); // and those that fit
  const assignment = assigned(reader);
  assigned(reader); // what it is to have
  return { id, clientId, assignment: sorted(assignment) };
}

function assigned(reader: Reader): [topic: string, partitions: number[]][] {
  const topics = reader.readArray((): [string, number[]] => {
    reader.readUUID();
    return [reader.readString(), reader.readArray(() => reader.readInt32(), true, false)];
  });
  reader.readTaggedFields();
  return topics;
}

function sorted(
  assignment: readonly (readonly [topic: string, partitions: readonly number[]])[],
): Record<string, number[]> {
  return Object.fromEntries(
    assignment.map(([topic, partitions]) => [topic, partitions.toSorted((a, b) => a - b)]),
  );
}
