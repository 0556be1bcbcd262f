import { describe, expect, test } from 'vitest';
import type { SampleRow, TableFacts } from '@strandline/source-kit/setup';
import { fieldLabel, parseField } from '../../src/init/guess/field.js';
import { isPayloadSure, outboxesAmong, readAsOutbox, surest } from '../../src/init/guess/guess.js';
import { keyLabel } from '../../src/init/guess/key.js';
import { payloadMapping } from '../../src/init/guess/columns.js';
import { previewOf } from '../../src/init/preview.js';
import { BESIDE, table } from './layouts.js';

interface Event {
  readonly id: string;
  readonly order: string;
  readonly type: string;
  readonly json: string;
}

const EVENTS: readonly Event[] = [
  ['7', 'OrderPlaced'],
  ['8', 'OrderPlaced'],
  ['7', 'OrderPaid'],
].map(([order = '', type = ''], n) => ({
  id: `00000000-0000-4000-8000-00000000000${String(n)}`,
  order,
  type,
  json: JSON.stringify({ customerId: 'c1', orderId: order, name: `Gift ${String(n)}` }),
}));

const hex = (text: string): string => `0x${Buffer.from(text).toString('hex')}`;

/** The first column gets the event's id, and columns that `row` leaves out are NULL. */
function sampled(
  name: string,
  columns: string,
  row: (event: Event) => SampleRow,
  facts: Partial<TableFacts> = {},
): TableFacts {
  const empty = table(name, columns, facts);
  const nulls = Object.fromEntries(empty.columns.map((column) => [column.name, null]));
  return {
    ...empty,
    sample: EVENTS.map((event) => ({ ...nulls, [empty.columns[0]?.name ?? '']: event.id, ...row(event) })),
  };
}

/** The expected key, with `?` if it needs an answer, then the type and the payload. */
const LAYOUTS: readonly (readonly [expected: string, table: TableFacts])[] = [
  [
    'body.orderId? message_type body',
    sampled(
      'wolverine_outgoing_envelopes',
      'id uuid; owner_id integer; destination text; body bytea; message_type text',
      (e) => ({
        owner_id: '1',
        destination: 'rabbitmq://orders',
        body: hex(`\u0001\0\0\0header9\0\0\0${e.json}`),
        message_type: e.type,
      }),
    ),
  ],
  [
    'Body.orderId? Topic Body',
    sampled(
      'Outbox',
      'MessageId text; Topic text; MessageType text; PartitionKey text null; HeaderBag text; Body text',
      (e) => ({
        Topic: e.type,
        MessageType: 'MT_EVENT',
        PartitionKey: '',
        HeaderBag: '{}',
        Body: e.json,
      }),
    ),
  ],
  [
    'record_key record_type payload',
    sampled(
      'outbox_record',
      'id text; record_key text; record_type text; payload text; partition_no integer; handler_id text',
      (e) => ({
        record_key: e.order,
        record_type: e.type,
        payload: e.json,
        partition_no: '3',
        handler_id: 'h',
      }),
    ),
  ],
  [
    'invocation.a[0].v? invocation.m invocation',
    sampled(
      'TXNO_OUTBOX',
      'id text; invocation text; uniqueRequestId text null; topic text; version integer',
      (e) => ({
        invocation: JSON.stringify({ c: 'Orders', m: e.type, a: [{ t: 'String', v: e.order }] }),
        topic: '*',
        version: '0',
      }),
    ),
  ],
  [
    'payload.data.command.orderId? payload.displayName payload',
    sampled('jobs', 'id bigint; queue text; payload longtext; reserved_at int null', (e) => ({
      queue: 'default',
      payload: JSON.stringify({
        displayName: e.type,
        data: { command: `O:3:"Job":1:{s:7:"orderId";i:${e.order};}` },
      }),
    })),
  ],
  [
    'args.orderId? worker args',
    sampled('oban_jobs', 'id bigint; queue text; worker text; args jsonb; meta jsonb', (e) => ({
      queue: 'default',
      worker: e.type,
      args: e.json,
      meta: '{}',
    })),
  ],
  [
    'payload.headers.__aggregate_root_id payload.headers.__event_type payload',
    sampled('outbox_messages', 'id bigint; consumed tinyint(1); payload text', (e) => ({
      payload: `{"headers":{"__event_type":"${e.type}","__aggregate_root_id":"${e.order}"},"payload":${e.json}}`,
    })),
  ],
  [
    'metadata._aggregate_id event_name payload',
    sampled(
      '_4228e4a00331b5d5e751db0481828e22a2c3c8ef',
      'no bigint; event_id uuid; event_name text; payload json; metadata jsonb',
      (e) => ({
        event_id: e.id,
        event_name: e.type,
        payload: e.json,
        metadata: `{"_aggregate_id":"${e.order}"}`,
      }),
    ),
  ],
  [
    'payload.orderId? type payload',
    sampled('outbox', 'id uuid; user_id bigint; message_key text; type text; payload jsonb', (e) => ({
      user_id: '1',
      message_key: `${e.type}:${e.order}`,
      type: e.type,
      payload: e.json,
    })),
  ],
  [
    'payload.orderId? type payload',
    sampled(
      'outbox',
      'id uuid; aggregate_id text; type text; payload jsonb',
      (e) => ({
        aggregate_id: e.id.slice(-3),
        type: e.type,
        payload: e.json,
      }),
      { uniqueKeys: [['aggregate_id']] },
    ),
  ],
  ['payload.orderId? - payload', sampled('outbox', 'id uuid; payload jsonb', (e) => ({ payload: e.json }))],
  [
    'cart event_type data',
    table('events', 'id bigint; cart text; version integer; event_type text; data jsonb', {
      uniqueKeys: [['cart', 'version']],
    }),
  ],
  [
    'producer_id? EventTypeName serialized_body',
    table('outbox', 'id uuid; producer_id text; EventTypeName text; serialized_body text'),
  ],
  [
    'PartitionKey? Topic Body',
    table(
      'Outbox',
      'MessageId text; Topic text; MessageType text; PartitionKey text null; HeaderBag text; Body text',
    ),
  ],
  [
    'key:text type:text value',
    sampled('outbox', 'id uuid; key bytea; type varbinary(40); value bytea', (e) => ({
      key: hex(e.order),
      type: hex(e.type),
      value: hex(e.json),
    })),
  ],
  [
    'kafka_key kafka_topic kafka_value',
    table(
      'outbox',
      'id bigint; kafka_topic text; kafka_key text; kafka_value text; kafka_header_keys text[]',
    ),
  ],
  [
    'obx_agg_id obx_evt_type obx_payload',
    table('outbox', 'obx_id bigint; obx_agg_id text; obx_evt_type text; obx_payload text'),
  ],
  [
    'event.subject? event.type event',
    sampled('outbox', 'id bigint; topic text; event jsonb', (e) => ({
      topic: 'orders',
      event: JSON.stringify({ id: `e${e.id}`, subject: e.order, type: e.type, data: {} }),
    })),
  ],
  [
    'entity_id action payload',
    sampled('outbox', 'id uuid; type text; entity_id text; action text; payload jsonb', (e) => ({
      type: 'Order',
      entity_id: e.order,
      action: e.type,
      payload: e.json,
    })),
  ],
  [
    'aggregate_id name body',
    table('outbox', 'id bigint; topic text; name text; aggregate_id text; body json'),
  ],
  [
    'payload.orderId? label payload',
    sampled('outbox', 'id uuid; key text; status text; label text; payload jsonb', (e) => ({
      key: 'orders',
      status: 'not_published',
      label: e.type,
      payload: e.json,
    })),
  ],
  [
    'tenant_id? event_type payload',
    table('outbox', 'id uuid; tenant_id text; message_key text; event_type text; payload jsonb', {
      uniqueKeys: [['tenant_id', 'message_key']],
    }),
  ],
  [
    'event_key? event_type payload',
    table('outbox', 'id uuid; event_key text; event_type text; payload jsonb'),
  ],
  [
    'uuid type payload',
    table('events', 'id integer; uuid char(36); playhead integer; type text; payload text', {
      uniqueKeys: [['uuid', 'playhead']],
    }),
  ],
  [
    'message.orderId? message.type message',
    sampled('q_orders', 'msg_id bigint; read_ct integer; vt timestamp; message jsonb', (e) => ({
      message: JSON.stringify({ type: e.type, orderId: e.order }),
    })),
  ],
  [
    'value.order.id? headers.__TypeId__ value',
    sampled('outbox', 'id uuid; topic text; value jsonb; headers jsonb', (e) => ({
      topic: 'orders',
      value: JSON.stringify({ item: { id: `i${e.order}` }, order: { id: e.order } }),
      headers: JSON.stringify({ __TypeId__: `shop.${e.type}` }),
    })),
  ],
  ['row_id op new_data', table('outbox', 'id bigint; row_id text; op text; old_data jsonb; new_data jsonb')],
];

describe('constraints and sample rows', () => {
  test.each(LAYOUTS)('give %s', (expected, facts) => {
    expect(surest(outboxesAmong([...BESIDE, facts]))?.table).toBe(facts);
    const { key, type, payload } = readAsOutbox(facts);
    const others = [type, payload].map((guess) => (guess === null ? '-' : fieldLabel(guess.field)));
    expect(`${keyLabel(key?.columns ?? [])}${key?.isSure === true ? '' : '?'} ${others.join(' ')}`).toBe(
      expected,
    );
  });

  test('decide how the payload is parsed', () => {
    const of = (type: string, cell: (event: Event) => string) =>
      payloadMapping(
        sampled('outbox', `id uuid; body ${type}`, (event) => ({ body: cell(event) })),
        'body',
      );
    expect(of('bytea', ({ json }) => hex(json)).payloadFormat).toBe('json');
    expect(of('text', ({ json, order }) => (order === '7' ? json : 'text')).payloadFormat).toBe('auto');
    expect(of('text', () => '<xml/>')).toEqual({ payload: 'body' });
    expect(of('jsonb', ({ json }) => JSON.stringify(json))).toEqual({
      payload: { column: 'body', path: [] },
    });
    for (const cell of ['---\n:id: 7\n', '\u0001\0\0{"id":7}', btoa('{"id":7}')])
      expect(of('bytea', () => hex(cell))).toEqual({ payload: { column: 'body', path: [] } });
    expect(of('text', () => 'O:1:"A":0:{}')).toEqual({ payload: 'body' });
  });

  test('give the key of a document whose aliases form cycles and many paths', () => {
    const members = (alias: string): string =>
      Array.from({ length: 100 }, (_, n) => `m${String(n)}: *${alias}`).join(', ');
    const levels = [1, 2, 3, 4, 5].map((n) => `:l${String(n)}: &${String(n)} {${members(String(n - 1))}}\n`);
    const facts = sampled('outbox', 'id uuid; event_type text; data bytea', ({ order, type }) => ({
      event_type: type,
      data: hex(`--- &0\n:order_id: ${order}\n:self: *0\n${levels.join('')}`),
    }));
    expect(keyLabel(readAsOutbox(facts).key?.columns ?? [])).toBe('data.order_id');
  });

  test('do not confirm a key that contains the type, however few they are', () => {
    const facts = sampled('outbox', 'id uuid; message_key text; type text; payload jsonb', (e) => ({
      message_key: `${e.type}:${e.order}`,
      type: e.type,
      payload: '{}',
    }));
    expect(readAsOutbox({ ...facts, sample: facts.sample?.slice(0, 1) ?? [] }).key?.isSure).toBe(false);
  });

  test('are previewed, with a warning for rows without a key', () => {
    const facts = sampled('outbox', 'id uuid; type text; body text', (e) => ({
      type: e.type,
      body: e.order === '8' ? '{}' : e.json,
    }));
    const key = [{ column: 'body', path: ['orderId'] }];
    expect(previewOf(facts, { id: 'id', key, type: 'type', payload: 'body', headers: null })).toMatchObject({
      distinctKeys: 1,
      types: ['OrderPlaced', 'OrderPaid'],
      events: [{ key: '7' }, { key: null }, { key: '7' }],
      warnings: [expect.stringContaining('1 of 3 sample rows have no key')],
    });
  });
});

test.each([
  ['a.b', 'a.b'],
  ['a.b.c', { column: 'a.b', path: ['c'] }],
  ['a -> x.y', { column: 'a', path: ['x', 'y'] }],
  ['a[0]["x.y"]', { column: 'a', path: [0, 'x.y'] }],
  ['a.$', { column: 'a', path: [] }],
  ['a:uuid', { column: 'a', as: 'uuid' }],
  ['ab', null],
])('the flag value %s is parsed', (text, field) => {
  expect(parseField(text, table('t', 'a json; a.b json'))).toEqual(field);
});

describe('the keys that are offered', () => {
  /** Thirty events: three for each of ten orders. */
  const offered = (columns: string, row: (n: number) => SampleRow): string[] => {
    const sample = Array.from({ length: 30 }, (_, n) => ({
      id: String(1_000 + n),
      event_type: ['OrderPlaced', 'OrderPaid', 'OrderShipped'][Math.floor(n / 10)] ?? '',
      payload: '{}',
      ...row(n),
    }));
    const { key } = readAsOutbox(
      table('outbox', `id bigint; event_type text; payload jsonb; ${columns}`, { sample }),
    );
    return key === null ? [] : [key, ...key.alternatives].map((choice) => keyLabel(choice.columns));
  };
  const order = (n: number): string => `o${String(n % 10)}`;
  const step = (n: number): string => String(Math.floor(n / 10));
  const own = (n: number): string => `u${String(n)}`;

  test.each(['aggregate_version', 'streamPosition', 'sequence_no', 'revision', 'retry_count', 'status'])(
    'do not include %s, whose values repeat among unrelated events',
    (name) => {
      const row = (n: number): SampleRow => ({
        aggregate_id: order(n),
        [name]: step(n),
        payload: JSON.stringify({ [name]: step(n) }),
      });
      expect(offered(`aggregate_id text; ${name} bigint`, row)).toEqual(['aggregate_id']);
    },
  );

  test.each(['correlation_id', 'command_id', 'receipt_uuid'])(
    'do not include %s, if no two events share it',
    (name) => {
      const row = (n: number): SampleRow => ({
        [name]: own(n),
        payload: JSON.stringify({ orderId: order(n) }),
      });
      expect(offered(`${name} text null`, row)).toEqual(['payload.orderId']);
    },
  );

  test('include a correlation id only if events share it', () => {
    expect(offered('correlation_id text', (n) => ({ correlation_id: order(n) }))).toEqual(['correlation_id']);
    expect(offered('correlation_id text', (n) => ({ correlation_id: own(n) }))).toEqual([]);
  });

  test('include the id of an object that has one event so far', () => {
    expect(offered('invoice_id text', (n) => ({ invoice_id: own(n) }))).toEqual(['invoice_id']);
    expect(
      offered('order_id text; customer_id text', (n) => ({ order_id: own(n), customer_id: order(n) })),
    ).toEqual(['customer_id', 'order_id']);
  });
});

describe('a field with one value in every row', () => {
  const COLUMNS = 'id uuid; aggregate_id text; destination text; payload jsonb; headers jsonb';
  const typeOf = (columns: string, row: SampleRow): string | null => {
    const { type } = readAsOutbox(
      sampled('outbox', columns, ({ order, json }) => ({
        aggregate_id: order,
        destination: `/topic/${order}`,
        payload: json,
        ...row,
      })),
    );
    return type && fieldLabel(type.field);
  };

  test.each([
    ['Message', 'destination'],
    ['Published', 'destination'],
    ['com.acme.DomainEvent', 'destination'],
    ['OrderPlaced', 'headers.app-msg-type'],
  ])('the header %s gives the type %s', (value, expected) => {
    expect(typeOf(COLUMNS, { headers: JSON.stringify({ 'app-msg-type': value }) })).toBe(expected);
  });

  test.each([
    ['IntegrationEvent', 'destination'],
    ['signup', 'event_type'],
  ])('the column value %s gives the type %s', (value, expected) => {
    expect(typeOf(`${COLUMNS}; event_type text`, { event_type: value })).toBe(expected);
  });

  test('is not a sure payload if it is empty and another column has documents', () => {
    const facts = sampled('outbox', 'id uuid; arguments jsonb; changeset jsonb', ({ json }) => ({
      arguments: '{}',
      changeset: json,
    }));
    expect(isPayloadSure(readAsOutbox(facts))).toBe(false);
  });
});
