import type { OutboxField } from './outbox-field.js';

/** Names of the known outbox layouts. */
export type OutboxPreset =
  | 'debezium'
  | 'strandline'
  | 'axon'
  | 'cap'
  | 'eventuate-tram'
  | 'marten'
  | 'masstransit'
  | 'rails-event-store'
  | 'spring-modulith'
  | 'symfony-messenger'
  | 'watermill';

/** A preset has no key if the framework stores none, and no table if the framework has no fixed name for it. */
export interface Preset {
  readonly table?: string;
  /** The default name on MySQL and MariaDB, where it differs. */
  readonly mysqlTable?: string;
  readonly id: string;
  readonly key?: OutboxField;
  readonly type: OutboxField;
  readonly payload: OutboxField;
  readonly payloadFormat?: 'json' | 'auto';
  readonly headers?: OutboxField;
}

/** The default table of each framework. Released entries must not change, because they decide keys and ids. */
export const PRESETS: Readonly<Record<OutboxPreset, Preset>> = {
  // Like Debezium's outbox event router, it orders by the aggregate id alone.
  debezium: { table: 'outboxevent', id: 'id', key: 'aggregateid', type: 'type', payload: 'payload' },
  strandline: {
    table: 'strandline_outbox',
    id: 'id',
    key: 'key',
    type: 'type',
    payload: 'payload',
    headers: 'headers',
  },
  axon: {
    table: 'domain_event_entry',
    id: 'event_identifier',
    key: 'aggregate_identifier',
    // The column `type` holds the type of the aggregate.
    type: 'payload_type',
    payload: 'payload',
    payloadFormat: 'auto',
    headers: 'meta_data',
  },
  cap: {
    table: 'cap.published',
    mysqlTable: '"cap.published"',
    id: 'Id',
    type: 'Name',
    payload: 'Content',
    payloadFormat: 'json',
    headers: { column: 'Content', path: 'Headers' },
  },
  'eventuate-tram': {
    table: 'eventuate.message',
    id: 'id',
    key: { column: 'headers', path: 'PARTITION_ID' },
    type: { column: 'headers', path: 'event-type' },
    payload: 'payload',
    payloadFormat: 'json',
    headers: 'headers',
  },
  marten: {
    table: 'mt_events',
    id: 'id',
    key: 'stream_id',
    type: 'type',
    payload: 'data',
  },
  masstransit: {
    table: 'OutboxMessage',
    id: 'SequenceNumber',
    type: 'MessageType',
    payload: 'Body',
    payloadFormat: 'json',
    headers: 'Headers',
  },
  'rails-event-store': {
    table: 'event_store_events',
    id: 'event_id',
    type: 'event_type',
    // The whole document, because the serializer may be JSON or YAML.
    payload: { column: 'data', path: '$' },
    headers: { column: 'metadata', path: '$' },
  },
  'spring-modulith': {
    table: 'event_publication',
    mysqlTable: 'EVENT_PUBLICATION',
    id: 'id',
    type: 'event_type',
    payload: 'serialized_event',
    payloadFormat: 'json',
  },
  'symfony-messenger': {
    table: 'messenger_messages',
    id: 'id',
    type: { column: 'body', path: '__class' },
    payload: 'body',
    payloadFormat: 'auto',
    headers: 'headers',
  },
  watermill: {
    id: 'uuid',
    type: { column: 'metadata', path: 'name' },
    payload: 'payload',
    payloadFormat: 'auto',
    headers: 'metadata',
  },
};

/** The outbox options with the preset's defaults; null if there is no such preset. */
export function withPreset(
  outbox: Readonly<Record<string, unknown>>,
  isMysql: boolean,
): Record<string, unknown> | null {
  const { preset, ...given }: Record<string, unknown> = outbox;
  // YAML has no undefined, so null removes the preset's headers.
  if (given['headers'] === null) given['headers'] = undefined;
  if (preset === undefined) return given;
  if (typeof preset !== 'string' || !Object.hasOwn(PRESETS, preset)) return null;
  const { mysqlTable, ...defaults } = PRESETS[preset as OutboxPreset];
  return { ...defaults, ...(isMysql && mysqlTable !== undefined ? { table: mysqlTable } : {}), ...given };
}
