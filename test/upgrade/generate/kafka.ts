import type * as Identity from '../../../packages/kafka/src/source/identity.js';
import type * as Completed from '../../../packages/kafka/src/source/offsets/completed.js';
import type * as Newest from '../../../packages/kafka/src/source/offsets/newest.js';
import type { KafkaFixture } from '../fixtures.js';
import { released } from './release.js';

const SAVED_AT = Date.UTC(2026, 0, 2);
const RUNS = [
  { first: '3:1044', last: '3:1044' },
  { first: '3:1100', last: '3:2000' },
];
const MARK = { leaderEpoch: 41, end: 2_500 };
const VARIANTS = [
  { completed: [], mark: null, replacedAt: null },
  { completed: RUNS, mark: MARK, replacedAt: null },
  { completed: null, mark: MARK, replacedAt: SAVED_AT - 1 },
];

/** A broker stores commit metadata verbatim, so the release's encoder is called directly. */
export async function kafkaFixture(checkout: string): Promise<KafkaFixture> {
  const { writeNote, withMark } = await released<typeof Completed>(
    checkout,
    'kafka',
    'source/offsets/completed.js',
  );
  const { newestOf } = await released<typeof Newest>(checkout, 'kafka', 'source/offsets/newest.js');
  const { identityOf } = await released<typeof Identity>(checkout, 'kafka', 'source/identity.js');
  return {
    identity: identityOf('cluster-id', 'orders', 'topic-id', 3),
    commits: VARIANTS.map(({ completed, mark, replacedAt }) => {
      const note = writeNote({ epoch: 40, revision: 1_300, savedAt: SAVED_AT, completed }, 3, 1_042);
      const commit = { partition: 3, offset: 1_043, metadata: withMark(note, mark, replacedAt) };
      return { commit, replacedAt, mark, offset: newestOf(commit, null) };
    }),
  };
}
