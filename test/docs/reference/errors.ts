import { page, sections } from './markdown.js';
import { commentsAbove } from './sources.js';

const INTRODUCTION = `
Match on an error's \`code\`: the wording of messages can change. A \`StrandlineError\` also has a \`remedy\`, often with the exact
command, and where known \`position\`, \`key\` and \`cause\`. Its message never contains a password or a payload. \`transient\` says that the
same call may succeed later: a pipeline reports such an error at start-up, and retries it afterwards. Even a start retries one that is
\`blocked\`, as by a lock. The errors of handlers fail one call and do not stop the pipeline. The \`SQL_\` codes mostly appear as a
\`cause\`.

A remedy's commands can be pasted: they have the \`--config\`, \`--dotenv\` and \`--pipeline\` that the case needs. Where Strandline
cannot know what has happened, the remedy is a question, with a line that begins "- If" for each answer. Errors, findings of \`doctor\` and
problems of \`status\` also have these fields:

| Field | Meaning |
| --- | --- |
| \`commands\` | The commands that the remedy names, if any. Those of one answer are run in their order. |
| \`commands[].args\` | The arguments after \`strandline\`. They never include \`--yes\`. |
| \`commands[].when\` | The answer that the command is for, or null. |
| \`commands[].givesUp\` | How many events are never delivered if you run it: 0, a number, or \`'unknown'\`. The text then says "This gives up". |
| \`causeCode\` | The code with which \`run\` stops for the same cause. A lost slot has the same one in \`verify\`, \`doctor\` and \`status\`. |

A command that fails under \`--json\` also prints a line \`{"error":{…}}\` on stderr, with \`code\`, \`causeCode\`, \`pipeline\`, \`problem\`,
\`remedy\` and \`commands\`. A logged warning that needs an action has \`code\`, \`remedy\` and any \`commands\`. Its code is that of the
error with the same cause, or one that is marked below as a warning.

Several entries refer to two procedures:

- **Recover the gap.** The log no longer has every undelivered row. \`strandline verify --repair\` delivers the missing
  rows. If there is no history, take a new start snapshot, which delivers the whole table again.
- **Skip the event.** With \`onUndeliverable: 'stop'\`, an undeliverable event stops every start. The error prints the
  \`strandline offsets skip\` command that passes it.
`;

const HEADINGS = {
  Pipeline: /^(PIPELINE_|PLAN_|OWNERSHIP_|HISTORY_|INVARIANT)/,
  Handlers: /^(EVENT|HANDLER|THREAD)_/,
  'Replay and verify': /^(REPLAY|VERIFY)_/,
  'Postgres source': /^PG_/,
  'MySQL and MariaDB source': /^MYSQL_/,
  'Database connections': /^SQL_/,
  Kafka: /^KAFKA_/,
  'Offset stores': /^(OFFSETS|MEMORY)_/,
  'Dead-letter store': /^LETTERS_/,
  Inbox: /^INBOX_/,
  Webhook: /^(WEBHOOK_|PRIVATE_ADDRESS)/,
  'Kafka relay': /^RELAY_/,
  'Broker relays': /^BROKER_/,
  'Outbox writer': /^OUTBOX_/,
  'Command line': /^(CLI|SETUP)_/,
  'Admin API and telemetry': /^(ADMIN|METRICS|TRACING)_/,
};

/**
 * A package's union of codes, an error class with fixed codes, a refusal of the admin API, or a warning. `ER_` codes imitate the
 * MySQL driver, and are reported under one of ours.
 */
const DECLARATION =
  /\btype \w*ErrorCode =(?:\/\*[^]*?\*\/|[^;])*;|\breadonly code(?: =|:) '(?!ER_)[\w' |]+|StrandlineError(?:<|\(\s*(?:\/\*.*\*\/\s*)?)'[^>,]+|'ADMIN_\w+'|\bwarning\(\s*(?:\/\*[^]*?\*\/\s*)?'\w+'/g;
const CODE = /(?<=')[A-Z][A-Z_\d]+(?=')/g;

export function errorsPage(sources: readonly string[]): string {
  const codes = sources
    .flatMap((text) => text.match(DECLARATION) ?? [])
    .flatMap((text) => text.match(CODE) ?? []);
  const comments = commentsAbove(new Set(codes), sources);
  return page(
    'Error codes',
    INTRODUCTION,
    ...sections(HEADINGS, ['Code', 'Meaning, and what to do'], comments),
  );
}
