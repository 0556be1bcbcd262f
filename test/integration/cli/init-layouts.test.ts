import { sourceKinds, type DatabaseKind } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { shop, type Shop } from '../shared/foreign-outbox.js';
import { InitFolder } from '../shared/init-folder.js';

interface Event {
  readonly n: number;
  readonly uuid: string;
  readonly order: string;
  readonly type: string;
  readonly json: string;
}

interface Layout {
  readonly name: string;
  readonly kind: DatabaseKind;
  readonly ddl: string;
  readonly insert: (event: Event) => string;
  readonly id: 'n' | 'uuid';
  /** The key that init proposes, where it has to ask. */
  readonly asks?: string;
  /** The table is empty when init runs. */
  readonly isEmpty?: true;
  /** Default: the event's JSON, parsed. */
  readonly payload?: (event: Event) => unknown;
}

/** The order ids differ only beyond the precision of a double. */
function eventsFrom(first: number): Event[] {
  return [
    ['9007199254740993', 'OrderPlaced'],
    ['9007199254740992', 'OrderPlaced'],
    ['9007199254740993', 'OrderPaid'],
  ].map(([order = '', type = ''], index) => ({
    n: first + index,
    uuid: `00000000-0000-4000-8000-00000000000${String(first + index)}`,
    order,
    type,
    json: `{"orderId":${order},"note":"Zoë"}`,
  }));
}

const parsed = ({ order }: Event): unknown => ({
  orderId: Number.isSafeInteger(Number(order)) ? Number(order) : BigInt(order),
  note: 'Zoë',
});
const php = ({ type, order }: Event): string =>
  `O:${String(type.length)}:"${type}":1:{s:7:"orderId";i:${order};}`;

const LAYOUTS: readonly Layout[] = [
  {
    name: 'Eventuate Tram, empty, beside its unused events table',
    kind: 'postgres',
    ddl: `create schema eventuate;
      create table eventuate.events (event_id text primary key, event_type text, event_data text not null, entity_id text not null);
      create table eventuate.message (id text primary key, destination text, headers text, payload text, creation_time bigint)`,
    insert: (e) =>
      `insert into eventuate.message values ('${e.uuid}', 'orders', '{"PARTITION_ID":"${e.order}","event-type":"${e.type}"}', '${e.json}', 0)`,
    id: 'uuid',
    isEmpty: true,
  },
  {
    name: 'Axon with large objects',
    kind: 'postgres',
    ddl: `create table domain_event_entry (global_index bigint primary key, event_identifier text not null unique,
      aggregate_identifier text not null, type text, payload_type text not null, payload oid not null, meta_data oid)`,
    insert: (e) =>
      `insert into domain_event_entry values (${String(e.n)}, '${e.uuid}', '${e.order}', 'Order', '${e.type}',
       lo_from_bytea(0, convert_to('${e.json}', 'utf8')), lo_from_bytea(0, '{}'))`,
    id: 'n',
  },
  {
    name: 'a unique deduplication key, and JSON encoded twice in a domain',
    kind: 'postgres',
    ddl: `create domain document as jsonb;
      create table "OutboxEvent" (id uuid primary key, "eventKey" text not null unique, "eventType" text, payload document)`,
    insert: (e) =>
      `insert into "OutboxEvent" values ('${e.uuid}', 'k${String(e.n)}', '${e.type}', to_jsonb('${e.json}'::text))`,
    id: 'uuid',
    asks: 'payload.orderId',
  },
  {
    name: 'a generated key column',
    kind: 'postgres',
    ddl: `create table outbox (id bigint primary key, type text, payload jsonb,
      aggregate_id text generated always as (payload ->> 'orderId') stored)`,
    insert: (e) => `insert into outbox values (${String(e.n)}, '${e.type}', '${e.json}')`,
    id: 'n',
  },
  {
    name: 'CAP, with a dot in the table name',
    kind: 'mysql',
    ddl: `create table \`cap.published\` (Id bigint primary key, Name varchar(200), Content longtext, StatusName varchar(50))`,
    insert: (e) =>
      `insert into \`cap.published\` values (${String(e.n)}, '${e.type}', '{"Headers":{},"Value":${e.json}}', 'Scheduled')`,
    id: 'n',
    asks: 'Content.Value.orderId',
    payload: (e) => ({ Headers: {}, Value: parsed(e) }),
  },
  {
    name: 'Symfony Messenger with serialized PHP',
    kind: 'mariadb',
    ddl: 'create table messenger_messages (id bigint primary key, body longtext, headers longtext, queue_name varchar(190))',
    insert: (e) => `insert into messenger_messages values (${String(e.n)}, '${php(e)}', '[]', 'default')`,
    id: 'n',
    asks: 'body.orderId',
    payload: php,
  },
  {
    name: 'a binary UUID and JSON in a blob, empty',
    kind: 'mysql',
    ddl: 'create table outbox (id binary(16) primary key, aggregate_id bigint not null, event_type varchar(40), payload blob)',
    insert: (e) =>
      `insert into outbox values (x'${e.uuid.replaceAll('-', '')}', ${e.order}, '${e.type}', '${e.json}')`,
    id: 'uuid',
    isEmpty: true,
  },
];

/**
 * Runs init, and accepts its first proposal if it asks for the key. Then runs the config as the restricted role until three
 * events are delivered.
 */
async function initAndRun(db: Shop, flags: readonly string[], insert: () => Promise<void>) {
  await using project = new InitFolder('strandline.config.ts');
  const args = ['--url', db.url, '--role', db.role, '--apply', ...flags];
  const first = await project.runInit(...args);
  const proposed = first.code === 2 ? (/^ +--key '?([^\s']+)/m.exec(first.stderr)?.[1] ?? null) : null;
  const last = proposed === null ? first : await project.runInit(...args, '--key', proposed);
  expect(last.code, last.stdout + last.stderr).toBe(0);
  const pipeline = await project.start();
  await insert();
  await Promise.race([pipeline.finished, project.untilHandled(3)]);
  return { proposed, events: project.handled };
}

test.each(LAYOUTS)('init maps $name on $kind', async (layout) => {
  await using db = await shop(layout.kind);
  const insert = async (events: readonly Event[]): Promise<void> => {
    for (const event of events) await db.run(layout.insert(event));
  };
  await db.run(layout.ddl);
  if (layout.isEmpty !== true) await insert(eventsFrom(1));
  const expected = eventsFrom(4);
  const { proposed, events } = await initAndRun(db, [], () => insert(expected));
  expect(proposed).toBe(layout.asks ?? null);
  const delivered = events.map(({ id, key, type, payload }) => ({ id, key, type, payload }));
  expect(delivered.toSorted((a, b) => a.id.localeCompare(b.id))).toEqual(
    expected.map((event) => ({
      id: String(event[layout.id]),
      key: event.order,
      type: event.type,
      payload: (layout.payload ?? parsed)(event),
    })),
  );
});

test.each(sourceKinds)(
  'init sets up a table pattern on %s, including a table that is created later',
  async (kind) => {
    await using db = await shop(kind);
    const create = (name: string): Promise<void> =>
      db.run(`create table ${name} (id bigint primary key, aggregate_id bigint not null, payload json)`);
    await create('outbox_a');
    await create('outbox_b');
    const { events } = await initAndRun(db, ['--table', 'outbox_*'], async () => {
      await create('outbox_c');
      for (const name of ['b', 'c', 'a']) await db.run(`insert into outbox_${name} values (1, 42, '{}')`);
    });
    expect(events.map(({ id }) => id.split('.').at(-1))).toEqual(['outbox_b:1', 'outbox_c:1', 'outbox_a:1']);
  },
);
