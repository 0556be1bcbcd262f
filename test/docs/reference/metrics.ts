import { HISTOGRAMS, INSTRUMENTS, type Instrument } from '@strandline/telemetry/metrics';
import { definePipeline, memoryOffsets } from 'strandline';
import { memorySource } from 'strandline/testing';
import type { Member, SourceTypes } from '../../surface/src/source-types.ts';
import { code, page, requireNone, table } from './markdown.js';

const METRICS = `
\`strandline run --admin 9464\` serves \`/metrics\`. In your own program, call [\`prometheusMetrics\`](configuration.md#prometheusmetrics) or
[\`openTelemetryMetrics\`](configuration.md#opentelemetrymetrics) before the pipelines start, because histograms record only from then on.

- Every metric has the label \`pipeline\`. Other labels, except \`group\`, have fixed values, and are never keys.
- Only the owner reports lag and other figures about the log. Replays appear only in \`strandline_handler_duration_seconds\`.
- A scrape never waits for a server. \`strandline_letters\`, \`strandline_parked_keys\` and the log's sizes come from the last successful poll.
- Parked events count as settled, so a pipeline that parks everything has no lag. Watch \`strandline_events_succeeded_total\`.
- On Postgres, \`strandline_lag_bytes\` includes the WAL of other tables.
`;

const CHANNELS = `
## Diagnostics channels

\`listen(name, listener)\` is a typed \`subscribe\` of \`node:diagnostics_channel\`. Listeners run synchronously, and an exception in one ends
the process. Messages can contain keys and payloads. Each has \`pipeline\`, and \`replay\`, which is null for live events. Durations are in seconds.
`;

type Snapshot = Parameters<Instrument['read']>[0];

export function metricsPage(types: SourceTypes): string {
  const snapshot = ownerSnapshot();
  const metrics = [
    ...INSTRUMENTS.map((each) => [code(each.name), each.kind, labelsOf(each, snapshot), each.help]),
    ...HISTOGRAMS.map(({ name, labels, help }) => [code(name), 'histogram', code(...labels), help]),
  ];
  const channels = types.membersOf('StrandlineEvents');
  requireNone(
    'Write a doc comment on',
    channels.filter(({ comments }) => comments.length === 0).map(({ name }) => name),
  );
  return page(
    'Metrics',
    METRICS,
    table(['Metric', 'Type', 'Labels', 'Meaning'], metrics),
    CHANNELS,
    table(
      ['Channel', 'Meaning', 'Fields'],
      channels.map((each) => [code(each.name), each.comments.join(' '), fieldsOf(each)]),
    ),
  );
}

/** A state in which every labelled metric has samples. */
function ownerSnapshot(): Snapshot {
  const pipeline = definePipeline({
    name: 'reference',
    source: memorySource(),
    offsets: memoryOffsets(),
    handle: () => undefined,
  });
  return {
    status: {
      ...pipeline.status(),
      owned: true,
      breaker: { state: 'closed' },
      groups: { active: 1, failing: 0, throttled: 0, listed: [{ group: "the group's name" }] },
    },
    totals: pipeline.totals(),
    groupLabel: (group: string) => group,
    server: { letters: { waiting: 0, skipped: 0 } },
  } as unknown as Snapshot;
}

function labelsOf({ name, labels, read }: Instrument, snapshot: Snapshot): string {
  return labels
    .map((label) => {
      const values = read(snapshot).flatMap((sample) => sample.labels[label] ?? []);
      if (values.length === 0) throw new Error(`ownerSnapshot gives ${name} no sample.`);
      return `${code(label)}: ${values.join(', ')}`;
    })
    .join('; ');
}

function fieldsOf(message: Member): string {
  return message
    .members()
    .filter(({ name, isMethod }) => !isMethod && name !== 'pipeline' && name !== 'replay')
    .map(({ name, type }) => {
      const values = type.flatMap((text) => /^'(.*)'$/.exec(text)?.[1] ?? []);
      return values.length === 0 ? code(name) : `${code(name)} (${values.join(', ')})`;
    })
    .join(', ');
}
