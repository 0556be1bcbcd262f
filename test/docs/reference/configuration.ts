import { PRESETS, type OutboxField } from '@strandline/source-kit';
import type { SourceTypes } from '../../surface/src/source-types.ts';
import { code, page, requireNone, table } from './markdown.js';
import { OptionTables, type Section } from './options.js';

/** The modules whose exports the reference describes. */
export const ENTRIES: readonly string[] = [
  ...['index', 'admin', 'metrics', 'tracing'].map((name) => `packages/strandline/src/${name}.ts`),
  'packages/outbox/src/index.ts',
];

const FIRST_NEEDS = `
Most pipelines need only the [five options that \`init\` writes](#what-init-writes), one or two [more](#often-added), and these exports of
\`strandline\`:
`;

const COMMON_EXPORTS = [
  ['Define a pipeline', '[`definePipeline`](#definepipeline), `env`'],
  ['Read an outbox', '[`postgres`](#postgres) or [`mysql`](#mysql), with the mapping [`outbox`](#outbox)'],
  ['Save the offset', '[`redisOffsets`](#redisoffsets) or [`fileOffsets`](#fileoffsets)'],
  [
    'Write a handler',
    'The types `Handler`, [`OutboxEvent`](#event) and [`HandlerContext`](#ctx), and [`route`](#route-and-routeeffect)',
  ],
  ['Fail an event for good', '[`PermanentError`](../guides/failures.md)'],
  ['Apply SQL exactly once', '[`inbox`](#inbox-and-batchinbox), [`routeEffect`](#route-and-routeeffect)'],
  [
    'Send events elsewhere',
    '[`webhook`](#webhook), [`relayKafka`](#relaykafka), the [other relays](#broker-relays)',
  ],
  ['Write events', '[`insertEvent`](#insertevent-and-insertevents) of `@strandline/outbox`'],
  [
    'Test a handler',
    '[`runPipeline` and `testEvent`](../guides/testing.md#without-a-server) of `strandline/testing`',
  ],
];

const INTRODUCTION = `
Most other exports are the types of options and results, or serve [your own adapter](../guides/adapters.md).

## How options are written

Your editor shows the same descriptions, and \`strandline.yaml\` takes the same options. An invalid or unknown option throws when the
pipeline is defined. An option without a default is unset or off. A required member of a group is required only if you give the group.

A \`Duration\` is milliseconds, or a string such as \`'250ms'\`, \`'1.5h'\` or \`'7 days'\`. Timeouts and retry delays are at most 24.8 days,
unless they accept \`Infinity\`. A \`Size\` is bytes, or a string such as \`'64MB'\`, in powers of 1,024. Options that go to a driver keep
the driver's types.

\`env('NAME')\` returns that variable, or the contents of the file that \`NAME_FILE\` names. It throws if neither is set, unless you pass a
fallback.
`;

const EVENT_NOTE =
  'Each call of a handler or filter gets its own copy of the event, so recognize an event by its `id`.';

function group(name: string, type: string): Section {
  return { heading: `### ${name}`, types: [type], prefix: `${name}.` };
}

function section(name: string, ...types: string[]): Section {
  return { heading: `## ${name}`, types };
}

const SECTIONS: readonly Section[] = [
  {
    ...section(
      'definePipeline',
      'PipelineOptions',
      'BatchPipelineOptions',
      'ThreadedPipelineOptions',
      'LoadingPipelineOptions',
    ),
    topics: {
      'What init writes': ['name', 'source', 'offsets', 'onGap', 'handle'],
      'Often added': [
        'concurrency',
        'handlerTimeout',
        'filter',
        'onReplayStart',
        'groups',
        'rateLimit',
        'prune',
        'load',
      ],
      Failures: ['retry', 'onFailure', 'breaker', 'deadLetters', 'parking', 'onUndeliverable', 'onMistake'],
      'Speed and memory': ['batch', 'threads', 'window', 'maxPerKey', 'overflow', 'commitInterval'],
      Replays: ['history', 'handlers', 'startFrom'],
      'Logs and shutdown': ['log', 'logKeys', 'drainTimeout'],
      Obsolete: ['defaults'],
    },
  },
  group('batch', 'BatchOptions'),
  group('retry', 'RetryOptions'),
  group('breaker', 'BreakerOptions'),
  group('parking', 'ParkingOptions'),
  group('history', 'HistoryOptions'),
  group('startFrom', 'StartFromOptions'),
  group('prune', 'PruneOptions'),
  group('threads', 'ThreadsOptions'),
  { ...section('event', 'OutboxEvent'), prefix: 'event.', isArgument: true, note: EVENT_NOTE },
  { ...section('ctx', 'BatchContext'), prefix: 'ctx.', isArgument: true },
  section('route and routeEffect', 'RouteOptions', 'SchemaMap'),
  section('postgres', 'PostgresOptions'),
  section('mysql', 'MysqlSourceOptions'),
  {
    ...section('outbox', 'OutboxTableOptions'),
    prefix: 'outbox.',
    note: 'The [presets](#presets) are listed below.',
  },
  group('outboxes', 'OutboxesOptions'),
  { heading: '### Fields', types: ['ColumnField'] },
  section('kafka', 'KafkaOptions'),
  section('redisOffsets', 'RedisOffsetsOptions'),
  section('fileOffsets', 'FileOffsetsOptions'),
  {
    ...section('memoryOffsets', 'MemoryOffsetsOptions'),
    note: 'For tests: the offset is lost when the process ends.',
  },
  section('deadLetters', 'DeadLettersOptions'),
  section('inbox and batchInbox', 'InboxOptions'),
  section('webhook', 'WebhookOptions'),
  section('webhookBatch', 'BatchWebhookOptions'),
  section('relayKafka', 'RelayKafkaOptions'),
  section('Broker relays', 'BrokerRelayOptions'),
  section('relaySqs', 'RelaySqsOptions'),
  section('relaySns', 'RelaySnsOptions'),
  section('relayPubsub', 'RelayPubsubOptions'),
  section('relayRabbitmq', 'RelayRabbitmqOptions'),
  section('relayNats', 'RelayNatsOptions'),
  section('startAdmin', 'AdminSettings'),
  section('mountAdmin', 'MountSettings'),
  section('prometheusMetrics', 'PrometheusMetricsOptions'),
  section('openTelemetryMetrics', 'OpenTelemetryMetricsOptions'),
  section('tracing', 'TracingOptions'),
  section('pipeline.replay', 'ReplayOptions'),
  section('pipeline.rebuild', 'RebuildOptions'),
  section('pipeline.tail', 'TailOptions'),
  section('pipeline.waitFor', 'WaitOptions'),
  section('pipeline.verify', 'VerifyOptions'),
  section('pipeline.repair', 'RepairOptions'),
  section('pipeline.prune', 'PruneRequest'),
  section('pipeline.erase', 'EraseOptions'),
  section('pipeline.destroy', 'DestroyOptions'),
  {
    ...section('insertEvent and insertEvents', 'InsertOptions', 'SchemaOptions'),
    note: 'This and the following are in `@strandline/outbox`.',
  },
  { heading: '### The new event', types: ['NewEvent'] },
  section('emitEvent', 'EmitOptions'),
  section('outboxDdl and createOutbox', 'DdlOptions'),
  section('createPartitions and planPartitions', 'PartitionOptions'),
];

export function configurationPage(types: SourceTypes): string {
  const tables = new OptionTables(types, SECTIONS);
  const blocks = tables.blocks();
  requireNone(
    'No section of the page has the options of',
    [...types.optionsOfFunctions('Pipeline')]
      // Only `strandline doctor` calls these.
      .filter(([name]) => !name.startsWith('diagnose'))
      .filter(([, options]) => options.some((option) => tables.ownerOf(option) === undefined))
      .map(([name]) => name),
  );
  blocks.splice(blocks.indexOf('## kafka'), 0, '### Presets', presets());
  return page('Configuration', FIRST_NEEDS, table(['To', 'Use'], COMMON_EXPORTS), INTRODUCTION, ...blocks);
}

function presets(): string {
  const fields = ['id', 'key', 'type', 'payload', 'payloadFormat', 'headers'] as const;
  return table(
    ['preset', 'table', ...fields].map((name) => code(name)),
    Object.entries(PRESETS).map(([name, preset]) => [
      code(name),
      cell(preset.table) + (preset.mysqlTable === undefined ? '' : `; on MySQL ${cell(preset.mysqlTable)}`),
      ...fields.map((field) => cell(preset[field])),
    ]),
  );
}

function cell(field: OutboxField | undefined): string {
  if (field === undefined) return '';
  return typeof field === 'string' ? code(field) : `${code(field.column)}, path ${code(String(field.path))}`;
}
