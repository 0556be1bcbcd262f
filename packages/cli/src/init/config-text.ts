import { formatJsonPath, formatTableName } from '@strandline/source-kit';
import type { Choice, ServerKind, MappedField } from '@strandline/source-kit/setup';
import {
  BLANK,
  block,
  comment,
  component,
  inline,
  offered,
  option,
  STUB,
  variable,
  type ConfigFormat,
  type Line,
  type Value,
} from './config-formats/outline.js';
import { TYPESCRIPT } from './config-formats/typescript.js';
import { YAML } from './config-formats/yaml.js';
import type { KeyChoice } from './guess/key.js';
import type { GapChoice } from './guess/on-gap.js';
import { DEFAULT_KEEP, ROLE_VARIABLE } from './options.js';
import { BROKERS, expectedTopology, type RelayChoice } from './relay.js';

export type OffsetsChoice = { readonly redis: string } | { readonly directory: string };

export interface ConfigRequest {
  /** Write YAML, which needs a webhook or a relay, instead of TypeScript. */
  readonly isYaml?: boolean;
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

/**
 * The pipeline's default of 32 suits a handler in its own process. A web server has a few workers, so most of 32 requests would wait in its
 * queue, where they delay the application's own pages, time out and are sent again.
 */
const WEBHOOK_CONCURRENCY = 4;

/** The text of `strandline.config.ts` or `strandline.yaml`. It holds no secret: those are read from the environment. */
export function configText(request: ConfigRequest): string {
  const { choice, flavour, isYaml = false, variable: name = ROLE_VARIABLE } = request;
  const format = isYaml ? YAML : TYPESCRIPT;
  const source = flavour === 'postgres' ? 'postgres' : 'mysql';
  const url = variable(name);
  const sourceOptions = block([
    comment(
      `For another environment, run strandline setup on its database, and set this variable or ${name}_FILE.`,
    ),
    option('url', url),
    outboxOption(request, format),
    ...startLines(request),
  ]);
  return format.write([
    comment(
      `Identifies the saved offset${source === 'postgres' ? ', the slot and the publication' : ''}. Do not change it after the first run.`,
    ),
    option('name', choice.name),
    BLANK,
    option('source', component(source, source, sourceOptions)),
    BLANK,
    ...offsetsLines(request),
    ...storeLines(request, source, url),
    ...pruneLines(request),
    ...gapLines(request),
    ...handleLines(request),
  ]);
}

function outboxOption(request: ConfigRequest, format: ConfigFormat): Line {
  const { create, table, several, snapshotWhere, snapshotOrder } = request.choice;
  const isOnPath = request.flavour !== 'postgres' || table.schema === 'public';
  if (create && isOnPath && snapshotWhere === undefined && snapshotOrder === undefined)
    return option('outbox', inline({ preset: 'strandline' }));
  return option(several === undefined ? 'outbox' : 'outboxes', block(outboxLines(request, format)));
}

const PAYLOAD_FORMATS = {
  json: 'is the parsed JSON in this column.',
  auto: 'is parsed if the row holds JSON, and is the text or the bytes otherwise.',
};

function outboxLines(
  { flavour, database = '', choice, key, isYaml }: ConfigRequest,
  { valueText }: ConfigFormat,
): Line[] {
  const { table, several, mapping, snapshotWhere, snapshotOrder } = choice;
  const { type, payload, payloadFormat, headers } = mapping;
  // On MySQL, a table's schema is the database.
  const own = `${formatTableName({ schema: null, name: database })}.`;
  const tables = (several?.patterns ?? [formatTableName(table)]).map((name) =>
    flavour !== 'postgres' && name.startsWith(own) ? name.slice(own.length) : name,
  );
  return [
    option('table', listOf(tables)),
    comment('Stays the same when an event is redelivered, so handlers can deduplicate on it.'),
    option('id', fieldOf(mapping.id)),
    comment('Events with the same key are handled in order. Different keys run in parallel.'),
    comment(`This key ${key.why}.`),
    ...key.alternatives.map(({ columns, why }) =>
      comment(`Alternative: ${valueText(listOf(columns))} ${why}.`),
    ),
    option('key', listOf(mapping.key)),
    ...(type === null ? [] : [option('type', fieldOf(type))]),
    ...(payload === null ? [] : [option('payload', fieldOf(payload))]),
    ...(payloadFormat === undefined
      ? []
      : [
          comment(`${isYaml === true ? 'The payload' : 'event.payload'} ${PAYLOAD_FORMATS[payloadFormat]}`),
          option('payloadFormat', payloadFormat),
        ]),
    ...(headers === null ? [] : [option('headers', fieldOf(headers))]),
    ...(snapshotWhere === undefined
      ? []
      : [
          comment('The first start delivers only the existing rows that match this condition.'),
          option('snapshotWhere', snapshotWhere),
        ]),
    ...(snapshotOrder === undefined
      ? []
      : [
          comment(
            'Rows that are read from the table are delivered in this order, because their commit order is unknown.',
          ),
          option('snapshotOrder', snapshotOrder),
        ]),
  ];
}

const STARTS: Readonly<Record<Choice['start'], string>> = {
  now: 'The first start skips existing rows and delivers new ones.',
  snapshot: 'The first start delivers the existing rows, then new ones.',
  earliest: 'The first start begins at the oldest binlog that the server still has.',
};

function startLines({ flavour, hasStart = false, choice: { start } }: ConfigRequest): Line[] {
  if (start === 'now' && !hasStart) return [];
  return [
    comment(STARTS[start]),
    ...(flavour === 'postgres'
      ? [option('start', start)]
      : [
          comment(
            'That start is recorded in the table strandline_starts. After it, a missing offset is an error.',
          ),
          option('firstStart', start),
        ]),
  ];
}

function offsetsLines({ offsets, isYaml }: ConfigRequest): Line[] {
  if ('redis' in offsets)
    return [
      comment("Saves the pipeline's progress."),
      option('offsets', component('redisOffsets', 'redis', inline({ url: variable('REDIS_URL') }))),
    ];
  return [
    comment(
      `Saves the pipeline's progress. The directory must be persistent; for several hosts, use ${isYaml === true ? 'redis' : 'redisOffsets'}.`,
    ),
    option('offsets', component('fileOffsets', 'file', inline({ directory: offsets.directory }))),
  ];
}

/** The options in which this database differs from the defaults. */
function storeLines(
  { isStoreShared = false, deletesRows = false }: ConfigRequest,
  source: string,
  url: Value,
): Line[] {
  const shared = [
    comment("Strandline's tables are in the application's database."),
    option('deadLetters', component('deadLetters', null, inline({ [source]: inline({ url }) }))),
  ];
  const payloads = [
    comment('The application deletes outbox rows, so a replay needs the payloads in the history.'),
    option('history', inline({ payloads: true })),
  ];
  return [...(isStoreShared ? shared : []), ...(deletesRows ? payloads : [])];
}

function pruneLines({ choice: { prune }, createdAt }: ConfigRequest): Line[] {
  if (prune !== undefined)
    return [
      comment(
        'Deletes an outbox row once it is this old, every pipeline has settled it, and no replay needs it.',
      ),
      option('prune', inline({ keep: prune.keep, createdAt: prune.createdAt })),
    ];
  return [
    comment(
      'The pipeline deletes no outbox rows. This deletes old ones that are settled; init --prune sets up its grant and index.',
    ),
    offered(
      'prune',
      inline({ keep: DEFAULT_KEEP, createdAt: createdAt ?? '<column with the creation time>' }),
    ),
  ];
}

function gapLines({ onGap }: ConfigRequest): Line[] {
  return [
    ...(onGap?.explanation ?? []).map(comment),
    ...(onGap?.action === 'repair' ? [option('onGap', 'repair')] : []),
  ];
}

function handleLines({ webhook, relay = null }: ConfigRequest): Line[] {
  if (relay !== null) return relayLines(relay);
  if (!webhook)
    return [
      comment('Your code goes here. If it throws, the event is retried and later events of its key wait.'),
      option('handle', STUB),
    ];
  const options = inline({ url: variable('WEBHOOK_URL'), secret: variable('WEBHOOK_SECRET') });
  return [
    comment(
      "The most requests at once. Set it to the number of the receiver's workers that events may occupy.",
    ),
    option('concurrency', WEBHOOK_CONCURRENCY),
    comment('Sends each event in a signed request, and retries failed requests.'),
    option('handle', component('webhook', 'webhook', options)),
  ];
}

function relayLines(relay: RelayChoice): Line[] {
  const { broker, options, packages } = relay;
  const topology = expectedTopology(relay);
  const { factory, option: address, variable: name, comment: explanation } = BROKERS[broker];
  return [
    comment(explanation),
    ...(topology === null ? [] : [comment(topology)]),
    comment(`The relay needs the broker's client: npm install ${packages}`),
    option('handle', component(factory, factory, inline({ [address]: variable(name), ...options }))),
  ];
}

/** A single field as is, and several as a list. */
function listOf(fields: readonly MappedField[]): Value {
  const [first, ...others] = fields.map(fieldOf);
  return first !== undefined && others.length === 0 ? first : fields.map(fieldOf);
}

function fieldOf(field: MappedField): Value {
  if (typeof field === 'string') return field;
  const { column, as, path = [] } = field;
  return inline(as === undefined ? { column, path: formatJsonPath(path) } : { column, as });
}
