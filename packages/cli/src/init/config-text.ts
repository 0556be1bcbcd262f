import { formatJsonPath, formatTableName } from '@strandline/source-kit';
import type { Choice, ServerKind, MappedField } from '@strandline/source-kit/setup';
import type { KeyChoice } from './guess/key.js';
import type { GapChoice } from './guess/on-gap.js';
import { DEFAULT_KEEP, ROLE_VARIABLE } from './options.js';
import { BROKERS, expectedTopology, type RelayChoice } from './relay.js';

export type OffsetsChoice = { readonly redis: string } | { readonly directory: string };

export interface ConfigRequest {
  readonly flavour: ServerKind;
  readonly choice: Choice;
  readonly offsets: OffsetsChoice;
  /** From which the config takes the role's URL. */
  readonly variable?: string;
  /** The name of this environment's database, which the config must not have. */
  readonly database?: string;
  /** The user has chosen the start, even if it is `now`. */
  readonly hasStart?: boolean;
  /** The SQL store must be among the application's tables. */
  readonly isStoreShared?: boolean;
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
  const { choice, flavour, relay = null, variable = ROLE_VARIABLE } = request;
  const source = flavour === 'postgres' ? 'postgres' : 'mysql';
  const store = 'redis' in request.offsets ? 'redisOffsets' : 'fileOffsets';
  const names = [
    ...(choice.deadLetters && request.isStoreShared === true ? ['deadLetters'] : []),
    'definePipeline',
    'env',
    source,
    store,
    ...(request.webhook ? ['webhook'] : []),
    ...(relay === null ? [] : [BROKERS[relay.broker].factory]),
  ].toSorted();
  const url = `env(${text(variable)})`;
  const protections = choice.deadLetters
    ? storeLines(request, `${source}: { url: ${url} }`)
    : WITHOUT_DEFAULTS;
  return `import { ${names.join(', ')} } from 'strandline';

export default definePipeline({
  // Identifies the saved offset${source === 'postgres' ? ', the slot and the publication' : ''}. Do not change it after the first run.
  name: ${text(choice.name)},${choice.deadLetters ? DEFAULTS : ''}

  source: ${source}({
    // For another environment, run strandline setup on its database, and set this variable or ${variable}_FILE.
    url: ${url},
${[outboxOption(request), ...startLines(request)].join('\n')}
  }),

${[offsetsLines(request.offsets), ...protections, pruneLines(request), ...gapLines(request)].join('\n')}
${relay === null ? handleLines(request.webhook) : relayLines(relay)}
});
`;
}

const DEFAULTS = `
  // Keeps failing events and 7 days of history on the source's server, and gives each call of the handler 60 seconds.
  defaults: '0.7',`;

const WITHOUT_DEFAULTS = [
  '  // Without deadLetters, an event that keeps failing halts its key and holds back the log.',
  '  // After this many milliseconds ctx.signal aborts, and the call no longer counts against the concurrency limit.',
  '  handlerTimeout: 60_000,',
  '  // An event fails if its handler has plainly not done its work, as when it returns an error instead of throwing it.',
  "  onMistake: 'fail',",
];

function outboxOption(request: ConfigRequest): string {
  const { create, table, several, snapshotWhere, snapshotOrder = ['created_at'] } = request.choice;
  const isOnPath = request.flavour !== 'postgres' || table.schema === 'public';
  if (create && isOnPath && snapshotWhere === undefined && snapshotOrder.join() === 'created_at')
    return "    outbox: { preset: 'strandline' },";
  return `    ${several === undefined ? 'outbox' : 'outboxes'}: {\n${outboxLines(request)}\n    },`;
}

const PAYLOAD_FORMATS = {
  json: '// event.payload is the parsed JSON in this column.',
  auto: '// event.payload is parsed if the row holds JSON, and is the text or the bytes otherwise.',
};

function outboxLines({ flavour, database = '', choice, key, onGap }: ConfigRequest): string {
  const { table, several, mapping, snapshotWhere, snapshotOrder = onGap?.snapshotOrder } = choice;
  const { type, payload, payloadFormat, headers } = mapping;
  // On MySQL, a table's schema is the database.
  const own = `${formatTableName({ schema: null, name: database })}.`;
  const tables = (several?.patterns ?? [formatTableName(table)]).map((name) =>
    flavour !== 'postgres' && name.startsWith(own) ? name.slice(own.length) : name,
  );
  return [
    `table: ${listText(tables)},`,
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

function startLines({ flavour, hasStart = false, choice: { start, deadLetters } }: ConfigRequest): string[] {
  if (deadLetters && start === 'now' && !hasStart) return [];
  return [
    `// ${STARTS[start]}`,
    ...(flavour === 'postgres'
      ? [`start: ${text(start)},`]
      : [
          '// That start is recorded in the table strandline_starts. After it, a missing offset is an error.',
          `firstStart: ${text(start)},`,
        ]),
  ].map((line) => `    ${line}`);
}

function offsetsLines(offsets: OffsetsChoice): string {
  if ('redis' in offsets)
    return `  // Saves the pipeline's progress.\n  offsets: redisOffsets({ url: env('REDIS_URL') }),`;
  return `  // Saves the pipeline's progress. The directory must be persistent; for several hosts, use redisOffsets.
  offsets: fileOffsets({ directory: ${text(offsets.directory)} }),`;
}

/** The options in which this database differs from `defaults`. */
function storeLines(
  { isStoreShared = false, deletesRows = false }: ConfigRequest,
  connection: string,
): string[] {
  const shared = [
    "  // Strandline's tables are in the application's database.",
    `  deadLetters: deadLetters({ ${connection} }),`,
  ];
  const payloads = [
    '  // The application deletes outbox rows, so a replay needs the payloads in the history.',
    '  history: { payloads: true },',
  ];
  return [...(isStoreShared ? shared : []), ...(deletesRows ? payloads : [])];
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
