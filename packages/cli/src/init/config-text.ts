import { formatJsonPath, formatTableName } from '@strandline/source-kit';
import type { Choice, ServerKind, MappedField } from '@strandline/source-kit/setup';
import type { KeyChoice } from './guess/key.js';
import type { GapChoice } from './guess/on-gap.js';
import { DEFAULT_KEEP } from './options.js';
import { BROKERS, expectedTopology, type RelayChoice } from './relay.js';

export type OffsetsChoice = { readonly redis: string } | { readonly directory: string };

export interface ConfigRequest {
  readonly flavour: ServerKind;
  readonly choice: Choice;
  readonly offsets: OffsetsChoice;
  /** The schema or database of the SQL store, unless it is the connection's. */
  readonly storeSchema?: string | null;
  /** Generate a webhook handler instead of a stub. */
  readonly webhook: boolean;
  readonly relay?: RelayChoice | null;
  /** The explanation and the alternatives for the comment above `key`. */
  readonly key: Pick<KeyChoice, 'why'> & { readonly alternatives: readonly KeyChoice[] };
  /** The application deletes outbox rows, so the history has to keep their payloads. */
  readonly deletesRows?: boolean;
  readonly onGap?: GapChoice;
  /** The column by which `prune` could tell the age of a row, for the comment that offers it. */
  readonly createdAt?: string | null;
}

/** The text of `strandline.config.ts`. It holds no secret: those are read from the environment. */
export function configText(request: ConfigRequest): string {
  const { choice, flavour, relay = null } = request;
  const source = flavour === 'postgres' ? 'postgres' : 'mysql';
  const store = 'redis' in request.offsets ? 'redisOffsets' : 'fileOffsets';
  const names = [
    ...(choice.deadLetters ? ['deadLetters'] : []),
    'definePipeline',
    'env',
    source,
    store,
    ...(request.webhook ? ['webhook'] : []),
    ...(relay === null ? [] : [BROKERS[relay.broker].factory]),
  ].toSorted();
  return `import { ${names.join(', ')} } from 'strandline';

// Read from DATABASE_URL, or from the file that DATABASE_URL_FILE names.
const url = env('DATABASE_URL');

export default definePipeline({
  // Identifies the saved offset${source === 'postgres' ? ', the slot and the publication' : ''}. Do not change it after the first run.
  name: ${text(choice.name)},

  source: ${source}({
    url,
    ${choice.several === undefined ? 'outbox' : 'outboxes'}: {
${outboxLines(request)}
    },
${startLines(request)}
  }),

${offsetsLines(request.offsets)}
${[letterLines(request, source), pruneLines(request), ...gapLines(request)].join('\n')}
  // After this many milliseconds ctx.signal aborts, and the call no longer counts against the concurrency limit.
  handlerTimeout: 60_000,
  // An event fails if its handler has plainly not done its work, as when it returns an error instead of throwing it.
  onMistake: 'fail',
${relay === null ? handleLines(request.webhook) : relayLines(relay)}
});
`;
}

const PAYLOAD_FORMATS = {
  json: '// event.payload is the parsed JSON in this column.',
  auto: '// event.payload is parsed if the row holds JSON, and is the text or the bytes otherwise.',
};

function outboxLines({ choice, key, onGap }: ConfigRequest): string {
  const { table, several, mapping, snapshotWhere, snapshotOrder = onGap?.snapshotOrder } = choice;
  const { type, payload, payloadFormat, headers } = mapping;
  return [
    `table: ${listText(several?.patterns ?? [formatTableName(table)])},`,
    '// Stays the same when an event is redelivered, so handlers can deduplicate on it.',
    `id: ${fieldText(mapping.id)},`,
    '// Events with the same key are handled in order. Different keys run in parallel.',
    `// This key ${comment(key.why)}.`,
    ...key.alternatives.map(({ columns, why }) => `// Alternative: ${listText(columns)} ${comment(why)}.`),
    `key: ${listText(mapping.key)},`,
    ...(type === null ? [] : [`type: ${fieldText(type)},`]),
    ...(payload === null ? [] : [`payload: ${fieldText(payload)},`]),
    ...(payloadFormat === undefined
      ? []
      : [PAYLOAD_FORMATS[payloadFormat], `payloadFormat: ${text(payloadFormat)},`]),
    ...(headers === null ? [] : [`headers: ${fieldText(headers)},`]),
    ...(snapshotWhere === undefined
      ? []
      : [
          '// The first start delivers only the existing rows that match this condition.',
          `snapshotWhere: ${text(snapshotWhere)},`,
        ]),
    ...(snapshotOrder === undefined
      ? []
      : [
          '// Rows that are read from the table are delivered in this order, because their commit order is unknown.',
          `snapshotOrder: [${snapshotOrder.map(text).join(', ')}],`,
        ]),
  ]
    .map((line) => `      ${line}`)
    .join('\n');
}

const STARTS: Readonly<Record<Choice['start'], string>> = {
  now: 'The first start skips existing rows and delivers new ones.',
  snapshot: 'The first start delivers the existing rows, then new ones.',
  earliest: 'The first start begins at the oldest binlog that the server still has.',
};

function startLines({ flavour, choice: { start } }: ConfigRequest): string {
  return [
    `// ${STARTS[start]}`,
    ...(flavour === 'postgres'
      ? [`start: ${text(start)},`]
      : [
          '// That start is recorded in the table strandline_starts. After it, a missing offset is an error.',
          `firstStart: ${text(start)},`,
        ]),
  ]
    .map((line) => `    ${line}`)
    .join('\n');
}

function offsetsLines(offsets: OffsetsChoice): string {
  if ('redis' in offsets)
    return `  // Saves the pipeline's progress.\n  offsets: redisOffsets({ url: env('REDIS_URL') }),`;
  return `  // Saves the pipeline's progress. The directory must be persistent; for several hosts, use redisOffsets.
  offsets: fileOffsets({ directory: ${text(offsets.directory)} }),`;
}

function letterLines(
  { choice, deletesRows = false, storeSchema = null }: ConfigRequest,
  source: 'postgres' | 'mysql',
): string {
  if (!choice.deadLetters)
    return '  // Without deadLetters, an event that keeps failing halts its key and holds back the log.';
  const schema = storeSchema === null ? '' : `, schema: ${text(storeSchema)}`;
  return `  // Stores an event that keeps failing, and the later events of its key. Other keys continue.
  deadLetters: deadLetters({ ${source}: { url }${schema} }),
  // A row that cannot be mapped, such as one without a key, is stored there too. 'stop' would stop all keys at it.
  onUndeliverable: 'park',
  // Records each event in that database for 7 days, for replay and verify: about 25 to 75 bytes an event, plus any payloads.
  // Without payloads a replay reads the outbox rows, so set payloads: true if rows are deleted or updated sooner.
  history: { retention: 7 * 24 * 3_600_000, payloads: ${String(deletesRows)} },
  // If you add onReplayStart to clear a projection, it runs only when all events of the cleared keys will follow.
  onPartialReplay: 'refuse',`;
}

function pruneLines({ choice: { prune }, createdAt }: ConfigRequest): string {
  const option = (keep: string, column: string): string =>
    `prune: { keep: ${text(keep)}, createdAt: ${text(column)} },`;
  if (prune !== undefined)
    return `  // Deletes an outbox row once it is this old, every pipeline has settled it, and no replay needs it.
  ${option(prune.keep, prune.createdAt)}`;
  return `  // The pipeline deletes no outbox rows. This deletes old ones that are settled; init --prune sets up its grant and index.
  // ${option(DEFAULT_KEEP, createdAt ?? '<column with the creation time>')}`;
}

function gapLines({ onGap }: ConfigRequest): string[] {
  return [
    ...(onGap?.explanation ?? []).map((line) => `  // ${comment(line)}`),
    ...(onGap?.action === 'repair' ? ["  onGap: 'repair',"] : []),
  ];
}

function handleLines(webhook: boolean): string {
  if (webhook)
    return `  // Sends each event in a signed request, and retries failed requests.
  handle: webhook({ url: env('WEBHOOK_URL'), secret: env('WEBHOOK_SECRET') }),`;
  // The pipeline recognizes this function by its text, and warns while it runs: see `warnIfStub`.
  return `  // Your code goes here. If it throws, the event is retried and later events of its key wait.
  handle(event, ctx) {
    ctx.log.info({ id: event.id, type: event.type }, 'handled');
  },`;
}

function relayLines(relay: RelayChoice): string {
  const { broker, options, packages } = relay;
  const topology = expectedTopology(relay);
  const { factory, option, variable, comment: explanation } = BROKERS[broker];
  const fields = [
    `${option}: env(${text(variable)})`,
    ...Object.entries(options).map(
      ([name, value]) => `${name}: ${typeof value === 'string' ? text(value) : String(value)}`,
    ),
  ];
  return `  // ${explanation}${topology === null ? '' : `\n  // ${comment(topology)}`}
  // The relay needs the broker's client: npm install ${packages}
  handle: ${factory}({ ${fields.join(', ')} }),`;
}

/** Writes a single field as is, and several as an array. */
function listText(fields: readonly MappedField[]): string {
  const items = fields.map(fieldText).join(', ');
  return fields.length === 1 ? items : `[${items}]`;
}

function fieldText(field: MappedField): string {
  if (typeof field === 'string') return text(field);
  const selector =
    field.as === undefined ? `path: ${text(formatJsonPath(field.path ?? []))}` : `as: ${text(field.as)}`;
  return `{ column: ${text(field.column)}, ${selector} }`;
}

/** A TypeScript string literal. */
function text(value: string): string {
  return `'${JSON.stringify(value)
    .slice(1, -1)
    .replaceAll('\\"', '"')
    .replaceAll("'", "\\'")
    .replaceAll('\u2028', '\\u2028')
    .replaceAll('\u2029', '\\u2029')}'`;
}

/** Removes line breaks and controls, so that a column name cannot end the comment. */
function comment(words: string): string {
  return words.replaceAll(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, ' ');
}
