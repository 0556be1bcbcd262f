import type { Admin } from '@platformatic/kafka';
import type { KafkaClient } from './kafka-client.js';
import { listGroups } from './kafka-groups.js';
import { waitUntil } from './wait-until.js';

/** A member that was killed is missed after its session, which the broker sets to 6 s by default. */
const groupsEmptyWithinMs = 10_000;

/**
 * Deletes all topics and groups whose names begin with that of a test.
 *
 * @param deadlineMs of the last member
 * @throws where a member stays in one of the groups, with its name.
 */
export async function removePart(
  client: KafkaClient,
  name: string,
  deadlineMs = groupsEmptyWithinMs,
): Promise<void> {
  await client.asAdmin((admin) => removeTopics(admin, name));
  let left: string[] = [];
  const look = async (): Promise<boolean> => {
    left = await client.asAdmin((admin) => removeEmptyGroups(admin, name));
    return left.length === 0;
  };
  try {
    await waitUntil('all groups are empty', look, { deadlineMs, everyMs: 100 });
  } catch (error) {
    if (left.length === 0) throw error;
    throw new Error(`The test left members in ${left.join(', ')}.`, { cause: error });
  }
}

async function removeTopics(admin: Admin, name: string): Promise<void> {
  const topics = (await admin.listTopics()).filter((topic) => topic.startsWith(name));
  if (topics.length > 0) await admin.deleteTopics({ topics });
}

/** Resolves with those that are left. */
async function removeEmptyGroups(admin: Admin, name: string): Promise<string[]> {
  const groups = [...(await listGroups(admin)).values()].filter(({ id }) => id.startsWith(name));
  const empty = groups.filter(({ state }) => state === 'Empty').map(({ id }) => id);
  if (empty.length > 0) await admin.deleteGroups({ groups: empty });
  return groups.map(({ id }) => id).filter((id) => !empty.includes(id));
}
