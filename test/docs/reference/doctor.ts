import { page, sections } from './markdown.js';
import { commentsAbove } from './sources.js';

const INTRODUCTION = `
[\`strandline doctor\`](cli.md#strandline-doctor) checks the servers behind a pipeline, and prints the reason and remedy for each problem.
\`fail\` means that the pipeline cannot run, or can lose events or its offset at any time. \`warn\` means that this would take another
fault, or that the check could not be made. Check names are stable.

The command tries each capability with the pipeline's credentials, and rehearses a start. It delivers nothing and leaves nothing
behind, but on Postgres it may use two temporary replication slots. Checks that do not apply are omitted. An unreachable component is one
failure: \`source\`, \`offsets\`, \`letters\` or \`handler\`. A query that takes over 2.5 s, or a rehearsal over 10 s, becomes a warning. Each
component has 20 s.

It cannot find errors that only an event causes, try the permission to publish to a broker, or see whether your supervisor waits longer
than \`drainTimeout\`. Kafka's settings need the \`DescribeConfigs\` permission. Remedies for RDS, Aurora, Cloud SQL, Azure, Supabase and
Neon follow the vendors' documentation, and are tested only on local imitations.
`;

const HEADINGS = {
  Pipeline: /^(pipeline|threads|init|setup)-/,
  Postgres: /^postgres-/,
  'MySQL and MariaDB': /^mysql-/,
  Kafka: /^kafka-/,
  Redis: /^redis-/,
  'Offsets in files and in memory': /^(file|memory)-/,
  Inbox: /^inbox-/,
  'Dead-letter store': /^letters-|-tables$/,
  Webhook: /^webhook-/,
  'Kafka relay': /^relay-/,
  'Broker relays': /^broker-/,
};

const CHECK = /(?<=(?:\bcheck: |Check\()')[a-z0-9-]+(?=')/g;
/** A group of tables that the SQL store creates on demand has the check `<name>-tables`. */
const TABLE_GROUP = /: FeatureGroup = \{\s*(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\s*)?name: '([\w-]+)'/g;

export function doctorPage(sources: readonly string[]): string {
  const groups = sources
    .flatMap((text) => [...text.matchAll(TABLE_GROUP)])
    .map(([, comment = '', name = '']) => `/**${comment}*/ check: '${name}-tables'`);
  const texts = [...sources, ...groups];
  const comments = commentsAbove(new Set(texts.flatMap((text) => text.match(CHECK) ?? [])), texts);
  return page(
    'Checks of strandline doctor',
    INTRODUCTION,
    ...sections(HEADINGS, ['Check', 'Passes when'], comments),
  );
}
