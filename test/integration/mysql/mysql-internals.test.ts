import type { Socket } from 'node:net';
import type { OutboxEvent } from '@strandline/core';
import {
  asReader,
  testMysqlDatabase,
  TestLog,
  uniqueName,
  waitUntil,
  type TestMysqlDatabase,
} from '@strandline/test-kit';
import ZongJi from '@vlasky/zongji';
import { definePipeline, memoryOffsets, mysql } from 'strandline';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { definedPipelines } from '../../../packages/delivery/src/environment/defined.js';

type Fields = Record<string, unknown>;
type Change = (object: Fields) => void;
type Listener = (error: unknown, event: Fields) => void;

let db: TestMysqlDatabase;

beforeAll(async () => {
  db = await testMysqlDatabase('mysql');
  await db.pool.query('create table outbox (id int primary key auto_increment, payload text)');
});
afterAll(() => db[Symbol.asyncDispose]());
afterEach(() => void vi.restoreAllMocks());

/** Applies a change to each zongji instance once it has connected. Returns the instances. */
function changeZongji(change: Change): Fields[] {
  const instances: Fields[] = [];
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its instance below
  const { start } = ZongJi.prototype;
  vi.spyOn(ZongJi.prototype, 'start').mockImplementation(function (this: ZongJi, options) {
    const fields = this as unknown as Fields;
    instances.push(fields);
    this.prependOnceListener('ready', () => {
      change(fields);
    });
    start.call(this, options);
  });
  return instances;
}

const inConnection =
  (change: Change): Change =>
  (zongji) => {
    change(zongji['connection'] as Fields);
  };

/** Changes a copy of each packet after mysql2 has parsed it. */
const inPacket = (change: Change): Change =>
  inConnection((connection) => {
    const parser = connection['packetParser'] as { onPacket(packet: { clone(): Fields }): void };
    const deliver = parser.onPacket.bind(parser) as (packet: unknown) => void;
    parser.onPacket = (packet) => {
      const copy = packet.clone();
      change(copy);
      deliver(copy);
    };
  });

const inEvent =
  (change: Change): Change =>
  (zongji) => {
    zongji['BinlogClass'] = class extends (zongji['BinlogClass'] as new (listener: Listener) => object) {
      constructor(listener: Listener) {
        super((error, event) => {
          change(event);
          listener(error, event);
        });
      }
    };
  };

/** Changes the entry by which zongji decodes the rows of a table. */
const inTableEntry = (change: Change): Change =>
  inEvent((event) => {
    const update = event['updateColumnInfo'] as () => void;
    event['updateColumnInfo'] = () => {
      update.call(event);
      for (const entry of Object.values(event['tableMap'] as Record<number, Fields>)) change(entry);
    };
  });

const FIELDS: readonly (readonly [owner: string, within: (change: Change) => Change, fields: string])[] = [
  [
    'zongji',
    (change) => change,
    'useChecksum isMariaDb tableMap _executedGtids _seedGtidsFromStream BinlogClass',
  ],
  ['the connection', inConnection, 'sequenceId _paused handlePacket pause resume'],
  ['a packet', inPacket, 'sequenceId numPackets buffer start offset end clone'],
  [
    'an event',
    inEvent,
    'columnTypes signedness _columnCharsetIds _enumSetValues columnsMetadata columns_present_bitmap rows',
  ],
  ['a table entry', inTableEntry, 'columns columnSchemas'],
];

const CHANGES = FIELDS.flatMap(([owner, within, fields]) =>
  fields.split(' ').flatMap((field) =>
    [undefined, 'changed'].map((value) => ({
      title: `${field} of ${owner} is ${value ?? 'missing'}`,
      change: within((object) => (object[field] = value)),
    })),
  ),
);

function pipelineOf(events: OutboxEvent[], log: TestLog) {
  const name = uniqueName();
  // It stays in the config when it has stopped, so the next one is a further consumer and no rename.
  definedPipelines().add({ name });
  return definePipeline({
    name,
    source: mysql({
      url: asReader(db.url),
      serverId: db.serverId(),
      start: 'now',
      undecidedXa: 'ignore',
      outbox: { table: 'outbox', id: 'id', key: 'id', payload: 'payload' },
      reconnect: { initialDelay: 20, maxDelay: 200 },
    }),
    offsets: memoryOffsets(),
    log,
    handle: (event) => void events.push(event),
  });
}

test.each([
  ...CHANGES,
  {
    title: 'pause does not set _paused',
    change: inConnection((connection) => (connection['pause'] = () => undefined)),
  },
  {
    title: 'packets bypass handlePacket',
    change: inConnection((connection) => {
      const handle = connection['handlePacket'] as () => void;
      (connection['packetParser'] as Fields)['onPacket'] = handle.bind(connection);
    }),
  },
])('a start fails at the first attempt if $title', async ({ change }) => {
  const instances = changeZongji(change);
  await using pipeline = pipelineOf([], new TestLog());
  await expect(pipeline.start()).rejects.toMatchObject({
    code: 'MYSQL_LIBRARY',
    transient: false,
    remedy: expect.stringContaining('npm ls mysql2') as string,
  });
  expect(instances).toHaveLength(1);
});

test('a pipeline that has worked stops at a changed library without retrying', async () => {
  const events: OutboxEvent[] = [];
  let isChanged = false;
  const instances = changeZongji(inConnection((connection) => isChanged && delete connection['_paused']));
  await using pipeline = pipelineOf(events, new TestLog());
  await pipeline.start();
  await db.pool.query("insert into outbox (payload) values ('before')");
  await waitUntil('the first event is handled', () => events.length === 1);

  isChanged = true;
  const dumps = instances.length;
  const connection = instances.at(-1)?.['connection'] as { threadId: number };
  await db.pool.query(`kill ${String(connection.threadId)}`);
  await expect(pipeline.finished).rejects.toMatchObject({ code: 'MYSQL_LIBRARY' });
  expect(instances).toHaveLength(dumps + 1);
});

// MySQL's KILL CONNECTION closes the descriptor under a thread that is sending, which then writes to the next client.
test('a dump is ended by closing its socket and interrupting it, never by KILL CONNECTION', async () => {
  const kills: string[] = [];
  const dumps: { threadId: number; socket: Socket }[] = [];
  changeZongji((zongji) => {
    const { threadId, stream } = zongji['connection'] as { threadId: number; stream: Socket };
    dumps.push({ threadId, socket: stream });
    const control = zongji['ctrlConnection'] as { query(sql: unknown, ...rest: unknown[]): unknown };
    const query = control.query.bind(control);
    control.query = (sql, ...rest) => {
      if (typeof sql === 'string' && /^kill/i.test(sql)) kills.push(sql);
      return query(sql, ...rest);
    };
  });
  await using pipeline = pipelineOf([], new TestLog());
  await pipeline.start();
  await pipeline.stop();

  expect(dumps.length, "the stream, and those that read a file's creation time").toBeGreaterThan(1);
  expect(kills.toSorted()).toEqual(dumps.map(({ threadId }) => `kill query ${String(threadId)}`).toSorted());
  expect(dumps.filter(({ socket }) => !socket.destroyed)).toEqual([]);
  await db.waitFor(
    'the server has ended the dumps',
    'select count(*) = 0 from information_schema.processlist where id in (?)',
    [dumps.map(({ threadId }) => threadId)],
  );
});

test('a dump that ends during a query of its session still ends on the server, and prints nothing', async () => {
  const printed = vi.spyOn(console, 'error');
  const dumps: number[] = [];
  changeZongji((zongji) => {
    dumps.push((zongji['connection'] as { threadId: number }).threadId);
    const control = zongji['ctrlConnection'] as { query(sql: string, done: () => void): void };
    control.query('do sleep(0.3)', () => undefined);
  });
  await using pipeline = pipelineOf([], new TestLog());
  await pipeline.start();
  await pipeline.stop();
  await db.waitFor(
    'the server has ended the dumps',
    'select count(*) = 0 from information_schema.processlist where id in (?)',
    [dumps],
  );
  expect(printed).not.toHaveBeenCalled();
});
