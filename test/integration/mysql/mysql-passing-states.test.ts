import { problemsOf } from '@strandline/pipeline';
import { startMariadb, startMysql, startMysqlGroup, startReplica, withConnection } from '@strandline/servers';
import { asReader, TcpProxy, testDatabase, waitUntil } from '@strandline/test-kit';
import type { Pipeline } from 'strandline';
import { expect, test } from 'vitest';
import { examine } from '../../../packages/cli/src/inspect/examine.js';
import { outboxDatabase } from '../shared/mysql-database.js';
import { Follower, insert, refusal, storeIn, storeOn } from '../shared/mysql-follower.js';

const problems = (pipeline: Pipeline): string =>
  problemsOf({ ...pipeline.status(), details: pipeline.details() })
    .map(({ code, message }) => `${code} ${message}`)
    .join();

const reports = ({ pipeline }: Follower, text: string): Promise<unknown> =>
  waitUntil(`it reports ${text}`, () => problems(pipeline).includes(text), { deadlineMs: 30_000 });

async function run(url: string, ...statements: string[]): Promise<void> {
  await withConnection(url, async (connection) => {
    for (const statement of statements) await connection.query(statement);
  });
}

const on = (server: { url: string }, url: string): string =>
  Object.assign(new URL(url), { port: new URL(server.url).port }).href;

test.each([
  [1105, 'Forwarded connection on Writer terminated'],
  [7500, 'The storage layer is restarting'],
  [1236, 'Binary log is not open'],
])('the unlisted error %i on the dump is waited out and reported', async (errno, message) => {
  await using db = await outboxDatabase('mysql');
  let isFailing = false;
  let failures = 0;
  await using proxy = await TcpProxy.startPlain(db.url, (chunk) => {
    if (!isFailing || !chunk.includes('second row')) return chunk;
    failures += 1;
    const packet = Buffer.from(`\0\0\0\0\0\0\0#HY000${message}`);
    packet.writeUIntLE(packet.length - 4, 0, 3);
    packet.set([chunk[3] ?? 0, 0xff], 3);
    packet.writeUInt16LE(errno, 5);
    return packet;
  });
  await using follower = await Follower.start(proxy.url);
  isFailing = true;
  await insert(db.pool, 'first row', 'second row');
  await reports(follower, 'the source cannot be read (MYSQL_STREAM)');
  await waitUntil('it has tried several times', () => failures >= 3);
  isFailing = false;
  await follower.untilEvents(2);
  expect(follower.payloads).toEqual(['first row', 'second row']);
});

test.each([
  ['binlog_row_metadata', 'MYSQL_ROW_METADATA', { 'binlog-row-metadata': 'MINIMAL' }],
  ['log_slave_updates', 'MYSQL_NOT_LOGGED', { 'log-slave-updates': 'OFF' }],
])(
  'a running pipeline waits while its address leads to a replica with the wrong %s',
  async (_, code, settings) => {
    await using primary = await startMariadb({ origin: 'local', exclusive: true });
    await using replica = await startReplica(primary, { origin: 'local', settings });
    await using db = await outboxDatabase('mariadb', primary.url);
    await using address = await TcpProxy.start(db.url);
    // Behind the same address, the SQL store could be refused first.
    await using follower = await Follower.start(address.url, storeOn(db.url));
    await insert(db.pool, 'a');
    await follower.untilEvents(1);
    await replica.catchUp();
    expect(await refusal(on(replica, db.url), { name: 'new', ...storeOn(db.url) })).toMatchObject({ code });

    address.redirect(replica.url);
    address.cut();
    address.mend();
    await reports(follower, `REOPENING the pipeline failed to open (${code})`);
    await insert(db.pool, 'b');
    address.redirect(primary.url);
    await follower.untilEvents(2);
    expect(follower.payloads).toEqual(['a', 'b']);
  },
  90_000,
);

test('a balanced address is named by health and by doctor', async () => {
  await using primary = await startMysql({ origin: 'local', exclusive: true });
  await using replica = await startReplica(primary, { origin: 'local' });
  await using db = await outboxDatabase('mysql', primary.url);
  await replica.catchUp();
  const failed = async ({ pipeline }: Follower): Promise<string[]> =>
    (await examine(pipeline)).findings.filter(({ result }) => result === 'fail').map(({ check }) => check);

  let next = 0;
  let isBalanced = false;
  // The greeting has packet number 0, and is the first thing that each connection hears.
  await using address: TcpProxy = await TcpProxy.start(db.url, (chunk) => {
    if (isBalanced && chunk[3] === 0 && chunk[4] === 10)
      address.redirect((next++ % 2 === 0 ? replica : primary).url);
    return chunk;
  });
  await using running = await Follower.start(address.url, { name: 'balanced' });
  await insert(db.pool, 'a');
  await running.untilEvents(1);
  isBalanced = true;
  await reports(running, 'is balanced over several servers');
  expect(await failed(running)).toContain('mysql-address');
  await running.stop();
  expect(await refusal(address.url, { name: 'new', start: 'snapshot' })).toMatchObject({
    code: 'MYSQL_BALANCED',
  });
}, 120_000);

test('the primary of a group that has lost its majority is reported, although it stays writable', async () => {
  await using group = await startMysqlGroup();
  const [primary, ...others] = group.members;
  await using db = await outboxDatabase('mysql', primary.url);
  await run(primary.url, `grant process on *.* to ${new URL(asReader(db.url)).username}`);
  await using follower = await Follower.start(db.url);
  await insert(db.pool, 'a');
  await follower.untilEvents(1);
  await Promise.all(others.map((member) => member.kill()));
  try {
    await reports(follower, 'SOURCE_READ_ONLY');
  } finally {
    // On its own, the server works again.
    await run(
      primary.url,
      'set global group_replication_components_stop_timeout = 2',
      'stop group_replication',
      'set global read_only = off',
    );
  }
  await insert(db.pool, 'b');
  await follower.untilEvents(2);
  await waitUntil('the problem has ended', () => problems(follower.pipeline) === '', { deadlineMs: 30_000 });
}, 240_000);

test.each([
  ['mysql', startMysql, 'MYSQL_PURGED'],
  ['mariadb', startMariadb, 'MYSQL_NOT_LOGGED'],
] as const)(
  'rows that a demoted %s primary has applied without logging them are not skipped when it is promoted again',
  async (kind, start, code) => {
    const settings = { [kind === 'mysql' ? 'log-replica-updates' : 'log-slave-updates']: 'OFF' };
    await using first = await start({ origin: 'local', exclusive: true, settings });
    await using second = await startReplica(first, { origin: 'local' });
    await using db = await outboxDatabase(kind, first.url);
    await using elsewhere = await testDatabase();
    // A write of the SQL store after the promotion would keep this server from following the other.
    await using follower = await Follower.start(db.url, storeIn(elsewhere));
    await insert(db.pool, 'a');
    await follower.untilEvents(1);
    await second.catchUp();
    await second.promote();
    const { hostname, port, username, password } = new URL(second.url);
    const follow =
      kind === 'mysql'
        ? `change replication source to source_host = '${hostname}', source_port = ${port}, source_user = '${username}',
           source_password = '${password}', source_auto_position = 1, get_source_public_key = 1`
        : `change master to master_host = '${hostname}', master_port = ${port}, master_user = '${username}',
           master_password = '${password}', master_use_gtid = current_pos, master_ssl = 0`;
    await run(first.url, 'set global read_only = on', follow, 'start replica');
    await withConnection(on(second, db.url), (connection) => insert(connection, 'b'));
    await waitUntil('the row is applied', async () => {
      const [rows] = await db.pool.query('select 1 from outbox');
      return (rows as unknown[]).length === 2;
    });
    await waitUntil('it has noticed', () => problems(follower.pipeline).includes('MYSQL_NOT_LOGGED'));
    await run(first.url, 'stop replica', 'reset replica all', 'set global read_only = off');
    await insert(db.pool, 'c');
    expect(await follower.untilFailed()).toMatchObject({ code });
    expect(follower.payloads).toEqual(['a']);
  },
  120_000,
);
