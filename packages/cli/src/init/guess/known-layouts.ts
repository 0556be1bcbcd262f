import { parseJsonPath, PRESETS, type OutboxField, type Preset } from '@strandline/source-kit';
import { plain, type MappedField, type TableFacts } from '@strandline/source-kit/setup';

interface Layout extends Pick<Preset, 'id' | 'key' | 'type' | 'payload'> {
  readonly headers?: OutboxField | undefined;
}

/** A framework's table. It supplies what column names cannot show, which matters most when the table is empty. */
export interface KnownLayout {
  readonly framework: string;
  readonly key: MappedField | null;
  readonly type: MappedField;
  readonly payload: string;
  readonly headers: MappedField | null;
}

/** The pattern is matched against the `plain` table name. */
const LAYOUTS: readonly (readonly [
  framework: string,
  table: RegExp,
  layout: Layout,
  ...columns: string[],
])[] = [
  // Axon's default serializer writes XML, so only a sample can show that the metadata is JSON.
  ['Axon', /domainevententry$/, { ...PRESETS.axon, headers: undefined }],
  ['CAP', /published$/, PRESETS.cap, 'StatusName'],
  ['Eventuate Tram', /^message$/, PRESETS['eventuate-tram'], 'destination'],
  ['Marten', /^mtevents$/, PRESETS.marten],
  ['MassTransit', /outboxmessages?$/, PRESETS.masstransit],
  ['Rails Event Store', /^eventstoreevents$/, PRESETS['rails-event-store']],
  ['Spring Modulith', /^eventpublication$/, PRESETS['spring-modulith']],
  ['Symfony Messenger', /messages$/, PRESETS['symfony-messenger'], 'queue_name'],
  ['Watermill', /^watermill/, PRESETS.watermill],
  [
    '@nestjs/outbox',
    /messages$/,
    { id: 'id', key: 'key', type: 'topic', payload: 'payload', headers: 'headers' },
    'seq',
    'lease_owner',
  ],
  ['ABP', /eventoutbox$/, { id: 'Id', type: 'EventName', payload: 'EventData' }, 'ExtraProperties'],
  // MessageType only says whether it is a command or an event.
  ['Brighter', /outbox/, { id: 'MessageId', type: 'Topic', payload: 'Body', headers: 'HeaderBag' }],
  [
    'EventSauce',
    /./,
    { id: 'event_id', type: at('payload', 'headers.__event_type'), payload: 'payload' },
    'aggregate_root_id',
    'version',
  ],
  [
    'EventSauce',
    /outbox/,
    { id: 'id', type: at('payload', 'headers.__event_type'), payload: 'payload' },
    'consumed',
  ],
  [
    'Laravel queue',
    /^jobs$/,
    { id: 'id', type: at('payload', 'displayName'), payload: 'payload' },
    'reserved_at',
  ],
  ['Nakadi producer', /^eventlog$/, { id: 'id', type: 'event_type', payload: 'event_body_data' }, 'flow_id'],
  ['NestJS outbox', /outboxtransportevent$/, { id: 'id', type: 'event_name', payload: 'event_payload' }],
  [
    'NServiceBus',
    /outboxdata$/,
    {
      id: 'MessageId',
      type: at('Operations', '[0].Headers["NServiceBus.EnclosedMessageTypes"]'),
      payload: 'Operations',
    },
  ],
  ['PGMQ', /^q/, { id: 'msg_id', type: at('message', 'type'), payload: 'message' }, 'read_ct', 'vt'],
  [
    'Rails Event Store outbox',
    /^eventstoreoutbox$/,
    { id: 'id', type: at('payload', 'class'), payload: 'payload' },
  ],
  ['transaction-outbox', /^txnooutbox$/, { id: 'id', type: at('invocation', 'm'), payload: 'invocation' }],
  ['Wolverine', /outgoingenvelopes$/, { id: 'id', type: 'message_type', payload: 'body' }, 'deliver_by'],
];

/** The layout whose name and columns the table has, in the table's own spelling. */
export function knownLayout(table: TableFacts): KnownLayout | null {
  const columns = new Map(table.columns.map(({ name }) => [plain(name), name]));
  const spelled = (name: string): string => columns.get(plain(name)) ?? name;
  const resolve = (field: OutboxField): MappedField => {
    if (typeof field === 'string') return spelled(field);
    const path = typeof field.path === 'string' ? parseJsonPath(field.path) : field.path;
    return { column: spelled(field.column), path: path ?? [] };
  };
  const found = LAYOUTS.find(([, name, { id, key, type, payload, headers }, ...more]) => {
    const fields = [id, key, type, payload, headers, ...more].filter((one) => one !== undefined);
    return name.test(plain(table.name)) && fields.every((field) => columns.has(plain(columnOf(field))));
  });
  if (found === undefined) return null;
  const [framework, , { key, type, payload, headers }] = found;
  return {
    framework,
    key: key === undefined ? null : resolve(key),
    type: resolve(type),
    payload: spelled(columnOf(payload)),
    headers: headers === undefined ? null : resolve(headers),
  };
}

function at(column: string, path: string): OutboxField {
  return { column, path };
}

function columnOf(field: OutboxField): string {
  return typeof field === 'string' ? field : field.column;
}
