import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import {
  startMariadb,
  startMysql,
  startReplica,
  type MysqlReplica,
  type MysqlServer,
} from '@strandline/servers';
import { testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { InitProject, row } from '../shared/mysql-init-project.js';
import { endDumps, purge, Topology } from '../shared/mysql-topology.js';

/** The settings of a fresh installation with its binlog on. `init --apply` changes what it needs. */
const STOCK = {
  mysql: { 'gtid-mode': 'OFF', 'enforce-gtid-consistency': 'OFF', 'binlog-row-metadata': 'MINIMAL' },
  mariadb: {
    'binlog-format': 'MIXED',
    'binlog-row-metadata': 'NO_LOG',
    'gtid-strict-mode': 'OFF',
    'log-slave-updates': 'OFF',
  },
};

const AS_STATEMENT = 'set session binlog_format = statement';
const GTID_MODES = ['OFF', 'OFF_PERMISSIVE', 'ON_PERMISSIVE', 'ON'];

const servers = new Map<string, MysqlServer>();

async function stock(kind: 'mysql' | 'mariadb'): Promise<MysqlServer> {
  const start = kind === 'mysql' ? startMysql : startMariadb;
  const server = servers.get(kind) ?? (await start({ origin: 'local', settings: STOCK[kind] }));
  servers.set(kind, server);
  return server;
}

afterAll(async () => {
  for (const server of servers.values()) await server[Symbol.asyncDispose]();
});

async function setGtidMode(app: InitProject, mode: 'ON' | 'OFF'): Promise<void> {
  const [now] = await app.sql('set global enforce_gtid_consistency = ON', 'select @@gtid_mode as mode');
  const steps = mode === 'ON' ? GTID_MODES : GTID_MODES.toReversed();
  await app.sql(
    ...steps.slice(steps.indexOf(String(now?.['mode']))).map((step) => `set global gtid_mode = ${step}`),
  );
}

async function newestLog(app: InitProject): Promise<{ name: string; file: string; size: number }> {
  const newest = (await app.sql('show binary logs')).at(-1);
  const name = String(newest?.['Log_name']);
  return {
    name,
    file: path.join(app.primary.dataDirectory ?? '', name),
    size: Number(newest?.['File_size']),
  };
}

describe.each(['mysql', 'mariadb'] as const)('a stock %s, set up by init', (kind) => {
  test.each([
    ['now', 'set'],
    ['snapshot', 'reset'],
  ] as const)('a lost offset and SQL store are not a first start (--start %s)', async (start, command) => {
    await using app = await InitProject.create(await stock(kind), undefined, '--start', start);
    await app.deliver(1);
    await app.insert(2);
    app.loseOffset();
    await app.loseStore();
    await app.start();
    await app.failure('PIPELINE_IDENTITY');
    await app.command('setup', '--url', `${app.primary.url}/${app.name}`);
    await app.start();
    await app.follow(await app.failure('MYSQL_OFFSET_MISSING'), command);
    await app.delivered(1, 1, 2);
  });

  test('a first start that cannot be recorded does not happen', async () => {
    await using app = await InitProject.create(await stock(kind));
    // The start record is the only thing that it must write on the source's server.
    await using elsewhere = await testDatabase();
    app.store = () => deadLetters({ postgres: { url: elsewhere.url } });
    await app.sql(`revoke insert on \`strandline\\_${app.name}\`.* from ${app.name}`);
    await app.start();
    await app.followSql(await app.failure('MYSQL_OFFSET_MISSING'));
    await app.insert(1);
    await app.delivered(1);
    await app.stop();
  });

  test('heartbeats, clean-up and an online schema change do not stop it', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.sql('create table mysql.heartbeat (id int primary key)');
    await app.start();
    await app.insert(1);
    await app.sql(
      AS_STATEMENT,
      'insert into mysql.heartbeat values (1)',
      "update outbox set payload = ''",
      'delete from outbox where id < 0',
    );
    await app.sql(
      'create table ghost like outbox',
      'insert into ghost select * from outbox',
      'rename table outbox to retired, ghost to outbox',
      row(9, 'retired'),
      'optimize table outbox',
    );
    await app.insert(2);
    await app.delivered(1, 2);
  });

  test('an insert logged as a statement stops it until the operator skips it', async () => {
    await using app = await InitProject.create(await stock(kind));
    app.hasHistory = false;
    await app.deliver(1);
    await app.sql(AS_STATEMENT, `/*!50000 ${row(2)} */`);
    await app.insert(3);
    await app.start();
    await app.follow(await app.failure('MYSQL_STATEMENT'), 'set');
    await app.delivered(1, 3);
  });

  test('a trigger that the user cannot see stops it, and the printed grant clears other tables', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.sql(
      'create table orders (n int)',
      'create table visits (id serial)',
      "create trigger placed after insert on orders for each row insert into outbox (k) values ('a')",
    );
    await app.start();
    await app.sql(AS_STATEMENT, 'insert into orders values (1)');
    await app.repair(await app.failure('MYSQL_STATEMENT'));
    await app.delivered(1);
    await app.sql(AS_STATEMENT, 'insert into visits values ()');
    await app.followSql(await app.failure('MYSQL_STATEMENT'));
    await app.insert(2);
    await app.delivered(1, 2);
  });

  // MariaDB's log shows such a trigger only by the id that it generates.
  test.each(kind === 'mysql' ? ['null', 'new.n'] : ['null'])(
    'a hidden trigger in another database stops it (id %s)',
    async (id) => {
      await using app = await InitProject.create(await stock(kind));
      const crm = `crm_${app.name}`;
      await app.sql(
        `create database ${crm}`,
        `use ${crm}`,
        'create table orders (n int primary key)',
        `create trigger placed after insert on orders for each row insert into ${app.name}.outbox (id, k) values (${id}, 'a')`,
      );
      await app.start();
      await app.sql(AS_STATEMENT, `use ${crm}`, 'insert into orders values (1)');
      await app.repair(await app.failure('MYSQL_STATEMENT'));
      // MySQL does not list the databases of a statement on a table that a foreign key references.
      await app.sql(
        AS_STATEMENT,
        `use ${crm}`,
        'create table items (n int, foreign key (n) references orders (n))',
        'insert into orders values (2)',
      );
      await app.repair(await app.failure('MYSQL_STATEMENT'));
      await app.delivered(1, 2);
    },
  );

  test('tools that write other tables by statements stop it once, until the operator accepts that', async () => {
    await using app = await InitProject.create(await stock(kind), 'id int primary key, k text, payload text');
    await app.sql(
      'create database tools',
      'create table tools.sums (n int)',
      'create table sums (n int)',
      'create table orders (n int)',
    );
    await app.start();
    await app.sql(
      AS_STATEMENT,
      'replace into sums select count(*) from outbox',
      'replace into tools.sums select count(*) from orders',
      'update tools.sums set n = 1',
    );
    await app.insert(1);
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(error.remedy).toContain(`to '${app.name}'@'%'`);
    expect(app.ids).toEqual([]);
    await app.accept(error);
    await app.delivered(1);
  });

  test('the acceptance of statements on one table does not cover another', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.sql(
      'create table sums (n int)',
      'create table orders (n int)',
      "create trigger placed after insert on orders for each row insert into outbox (id, k) values (new.n, 'a')",
    );
    await app.start();
    await app.sql(AS_STATEMENT, 'insert into sums values (1)');
    await app.accept(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.sql(AS_STATEMENT, 'insert into sums values (2)');
    await app.insert(1);
    await app.delivered(1);
    await app.sql(AS_STATEMENT, 'insert into orders values (2)');
    await app.insert(3);
    expect((await app.failure('PIPELINE_LOG_DOUBT')).message).toContain(`${app.name}.orders`);
    expect(app.ids).toEqual([1]);
  });

  test('a hidden trigger that sets the standard counter itself stops it', async () => {
    const columns = 'id int primary key, k text, payload text, seq bigint not null auto_increment unique';
    await using app = await InitProject.create(await stock(kind), columns);
    await app.sql(
      'create table orders (n int)',
      "create trigger placed after insert on orders for each row insert into outbox (id, k, seq) values (new.n, 'a', new.n)",
    );
    await app.start();
    await app.sql(AS_STATEMENT, 'insert into orders values (1)');
    await app.insert(2);
    await app.followSql(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.repair(await app.failure('MYSQL_STATEMENT'));
    await app.delivered(1, 2);
  });

  test('an exchanged partition stops it only if rows came with it', async () => {
    await using app = await InitProject.create(await stock(kind));
    const exchange = 'alter table outbox exchange partition low with table other';
    await app.sql(
      'create table other like outbox',
      'alter table outbox partition by range (id) (partition low values less than (3), partition high values less than maxvalue)',
    );
    await app.start();
    await app.sql(exchange, row(3));
    await app.delivered(3);
    await app.sql(row(1, 'other'), exchange, row(4));
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).toEqual([3]);
    await app.repair(error);
    await waitUntil('the later row is delivered', () => app.ids.includes(4));
    expect(app.ids.slice(-2)).toEqual([1, 4]);
  });

  test('a table that is swapped in with further rows stops it', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    await app.sql(
      'create table ghost like outbox',
      'insert into ghost select * from outbox',
      row(2, 'ghost'),
    );
    await app.sql('rename table outbox to retired, ghost to outbox', row(3));
    await app.start();
    await app.repair(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.delivered(1, 2, 3);
  });

  test('without a history, a table may be swapped in only if it is new and empty', async () => {
    await using app = await InitProject.create(await stock(kind));
    app.hasHistory = false;
    const swap = ['rename table outbox to retired, ghost to outbox', 'drop table retired'];
    await app.start();
    await app.sql('create table ghost like outbox', row(1), ...swap, row(2));
    await app.delivered(1, 2);
    await app.sql(
      'create table ghost like outbox',
      'insert into ghost select * from outbox',
      ...swap,
      row(3),
    );
    await app.accept(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.delivered(1, 2, 3);
  });

  test('with minimal metadata, a change of columns needs a restart, or a repair if rows were unread', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.sql('set global binlog_row_metadata = MINIMAL');
    app.options.metadata = 'minimal';
    await app.start();
    await app.sql(row(1), 'alter table outbox add note text first', row(2));
    expect((await app.failure('MYSQL_TABLE_CHANGED')).remedy).toMatch(/^Restart the pipeline/);
    await app.start();
    await app.delivered(1, 2);
    await app.stop();
    await app.sql(row(3), 'alter table outbox drop note');
    await app.start();
    await app.repair(await app.failure('MYSQL_TABLE_CHANGED'));
    await app.insert(4);
    await app.delivered(1, 2, 3, 4);
  });

  test('rows logged with minimal metadata are read as advised, or by a repair after an unlogged change', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.start();
    await app.sql('set global binlog_row_metadata = MINIMAL', row(1));
    expect((await app.failure('MYSQL_ROW_METADATA')).remedy).toContain("metadata: 'minimal'");
    app.options.metadata = 'minimal';
    await app.start();
    await app.delivered(1);
    await app.stop();
    await app.sql(row(2), 'set sql_log_bin = 0', 'alter table outbox add note text first');
    await app.start();
    await app.repair(await app.failure('MYSQL_TABLE_CHANGED'));
    await app.insert(3);
    await app.delivered(1, 2, 3);
  });

  test('a partial row image can be skipped', async () => {
    await using app = await InitProject.create(await stock(kind));
    app.hasHistory = false;
    await app.start();
    await app.sql('set binlog_row_image = minimal', "insert into outbox (k) values ('a')", row(2));
    await app.follow(await app.failure('MYSQL_ROW_IMAGE'), 'set');
    await app.delivered(2);
  });

  test('a renamed outbox is followed, also across a restart', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.start();
    await app.sql('alter table outbox rename to moved', row(1, 'moved'));
    await app.delivered(1);
    await app.stop();
    await app.sql('create view outbox as select * from moved', row(2));
    await app.sql('drop view outbox', 'rename table moved to outbox', row(3));
    await app.start();
    await app.delivered(1, 2, 3);
  });

  test('the offset moves to the new name of the table', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    await app.sql('rename table outbox to moved', `grant select on moved to ${app.name}`, row(2, 'moved'));
    app.options.outbox = { table: 'moved', id: 'id', key: 'k' };
    await app.start();
    await app.follow(await app.failure('MYSQL_OFFSET_FOREIGN'), 'set');
    await app.delivered(1, 2);
  });

  test('a start at the oldest binlog stops at a dropped outbox until that is accepted', async () => {
    await using app = await InitProject.create(await stock(kind), undefined, '--start', 'earliest');
    // The other tests have left statements in this server's log.
    await purge(app);
    await app.deliver(1);
    await app.sql(row(2), 'drop table outbox');
    await app.sql(
      'create table outbox (id bigint primary key auto_increment, k varchar(64), payload text)',
      row(3),
    );
    await app.start();
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).not.toContain(3);
    await app.accept(error);
    await app.delivered(1, 2, 3);
  });

  test('a view of another table in its place stops it', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    await app.sql(
      'create table other like outbox',
      'drop table outbox',
      'create view outbox as select * from other',
    );
    await app.sql(row(2), 'drop view outbox', 'rename table other to outbox', row(3));
    await app.start();
    // Row 1 has gone with its table, which leaves a doubt.
    await app.repair(await app.failure('MYSQL_TABLE_CHANGED'), 5);
    await app.delivered(1, 2, 3);
    await app.insert(9);
    await app.delivered(1, 2, 3, 9);
  });

  test('JSON is parsed, a spatial column shifts nothing, and keys fold only on request', async () => {
    await using app = await InitProject.create(
      await stock(kind),
      'id int primary key, spot point, k varchar(9) character set latin1, payload json',
    );
    const insert = (id: number): Promise<unknown> => app.sql(row(id).replace("'a'", "'Ä1 '"));
    await app.start();
    await insert(1);
    await app.delivered(1);
    await app.stop();
    app.options.foldKeys = true;
    await app.start();
    await insert(2);
    await app.delivered(1, 2);
    expect(app.handled.map(({ key, payload }) => [key, payload])).toEqual([
      ['Ä1 ', { amount: 100 }],
      ['a1', { amount: 200 }],
    ]);
  });

  test('an incident stops it', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    await app.sql(
      'create table notes (t text) engine = MyISAM',
      'set global max_binlog_stmt_cache_size = 4096',
    );
    await expect(
      app.sql("insert into notes values (repeat('x', 60000)), (repeat('y', 60000))"),
    ).rejects.toThrow();
    await app.sql('set global max_binlog_stmt_cache_size = default', row(2));
    await app.start();
    await app.repair(await app.failure('MYSQL_INCIDENT'));
    await app.delivered(1, 2);
    await app.insert(9);
    await app.delivered(1, 2, 9);
  });

  test('a flipped bit stops it', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    await app.insert(2);
    const { file } = await newestLog(app);
    await app.sql('flush binary logs');
    const bytes = readFileSync(file);
    bytes.write('3', bytes.lastIndexOf('200}'));
    writeFileSync(file, bytes);
    await app.start();
    await app.repair(await app.failure('MYSQL_DECODE'));
    await app.delivered(1, 2);
    await app.insert(9);
    await app.delivered(1, 2, 9);
    expect(app.handled[1]?.payloadText).toBe('{"amount": 200}');
  });

  test('a log that lost its tail, as in a restored disk snapshot, is refused', async () => {
    await using app = await InitProject.create(await stock(kind));
    await app.deliver(1);
    const { file, size } = await newestLog(app);
    await app.deliver(2);
    await app.sql('flush binary logs', row(3));
    truncateSync(file, size);
    await app.start();
    await app.repair(await app.failure('MYSQL_POSITION_AHEAD'));
    await app.delivered(1, 2, 3);
    await app.insert(9);
    await app.delivered(1, 2, 3, 9);
  });

  test('after a purge, the snapshot works as printed', async () => {
    await using app = await InitProject.create(await stock(kind));
    app.hasHistory = false;
    await app.deliver(1);
    await app.insert(2);
    await purge(app);
    await app.insert(3);
    await app.start();
    await app.follow(await app.failure('MYSQL_PURGED'), 'reset');
    await app.delivered(1, 1, 2, 3);
  });
});

test('MariaDB is not asked to scan its binlog for a visibility check', async () => {
  await using app = await InitProject.create(await stock('mariadb'));
  await app.start();
  await app.sql("set global log_output = 'TABLE', global general_log = ON");
  await app.insert(1);
  await app.delivered(1);
  const queries = JSON.stringify(
    await app.sql('set global general_log = OFF', 'select argument from mysql.general_log'),
  );
  expect(queries).toContain('binlog_snapshot_');
  expect(queries).not.toContain('binlog_gtid_pos');
});

test.each(['now', 'snapshot'])(
  'without GTIDs, offsets skip keeps the neighbours of an event (--start %s)',
  async (start) => {
    const columns = 'id int primary key auto_increment, k varchar(9), payload text';
    await using app = await InitProject.create(await stock('mysql'), columns, '--start', start);
    await setGtidMode(app, 'OFF');
    if (start === 'now') await app.deliver();
    await app.sql("insert into outbox (id, k) values (1, 'a'), (2, null), (3, 'a'), (4, null)");
    await app.start();
    await app.skip(await app.failure('MYSQL_NULL_KEY'));
    await app.skip(await app.failure('MYSQL_NULL_KEY'));
    await app.delivered(1, 3);
    await app.stop();
    await app.deliver(5);
  },
);

describe('a server that does not log the outbox', () => {
  /** Restarts a server's data under the settings of another one, which has the same password. */
  async function moveData(from: MysqlServer, to: MysqlServer): Promise<void> {
    await Promise.all([from.stop(), to.stop()]);
    rmSync(to.dataDirectory ?? '', { recursive: true });
    renameSync(from.dataDirectory ?? '', to.dataDirectory ?? '');
    await to.start();
  }

  test('binlog-do-db: a snapshot without the filter delivers the unlogged rows', async () => {
    await using filtered = await startMariadb({ origin: 'local', settings: { 'binlog-do-db': 'billing' } });
    await using corrected = await startReplica(filtered, { origin: 'local' });
    await using app = await InitProject.createUnfinished(filtered);
    await app.insert(1);
    await app.start();
    const error = await app.failure('MYSQL_NOT_LOGGED');
    expect(error.remedy).toMatch(/^Change the filter and restart/);
    await moveData(filtered, corrected);
    app.server = app.primary = corrected;
    // Unlike a restart, this has changed the server's ids, so the record of its place has to go.
    await app.sql('delete from strandline_id_lists');
    await app.follow(error, 'reset');
    await app.insert(2);
    await app.delivered(1, 2);
  });

  test('a replica that reorders commits is refused, also after its promotion, until a repair has read the table', async () => {
    await using primary = await startMysql({ origin: 'local' });
    const settings = { 'replica-parallel-workers': '4', 'replica-preserve-commit-order': 'OFF' };
    await using replica = await startReplica(primary, { origin: 'local', settings });
    await using app = await InitProject.create(primary);
    await app.deliver(1);
    await app.insert(2);
    await replica.catchUp();
    app.server = replica;
    await app.start();
    await app.failure('MYSQL_COMMIT_ORDER');
    await replica.promote();
    app.primary = replica;
    await app.start();
    const error = await app.failure('MYSQL_COMMIT_ORDER');
    await app.repair(error);
    await app.insert(3);
    await app.delivered(1, 2, 3);
  }, 120_000);

  test('a replica that has stopped keeping commit order is read again after the printed steps', async () => {
    await using primary = await startMysql({ origin: 'local' });
    await using replica = await startReplica(primary, { origin: 'local' });
    const preserve = (value: string): Promise<unknown> =>
      app.sqlOn(
        replica,
        'stop replica',
        `set persist replica_preserve_commit_order = ${value}`,
        'start replica',
      );
    await using app = await InitProject.create(primary);
    await app.deliver(1);
    await replica.catchUp();
    app.server = replica;
    await app.deliver(2);
    await preserve('OFF');
    await app.insert(3);
    await replica.catchUp();
    await app.start();
    const error = await app.failure('MYSQL_COMMIT_ORDER');
    expect(error.remedy).toContain('replica_preserve_commit_order');
    await preserve('ON');
    await app.moveAndRepair(error);
    await app.insert(4);
    await app.delivered(1, 2, 3, 4);
  }, 120_000);

  test('log_replica_updates: the primary continues the offset, and the corrected replica needs a repair', async () => {
    await using primary = await startMariadb({ origin: 'local' });
    await using silent = await startReplica(primary, {
      origin: 'local',
      settings: { 'log-slave-updates': 'OFF' },
    });
    await using corrected = await startReplica(primary, { origin: 'local' });
    await using app = await InitProject.create(primary);
    await app.deliver(1);
    await app.insert(2);
    await silent.catchUp();
    app.server = silent;
    await app.start();
    const error = await app.failure('MYSQL_NOT_LOGGED');
    expect(error.remedy).toMatch(/^Connect to the primary, or start this server with log_replica_updates/);
    app.server = primary;
    await app.start();
    await app.delivered(1, 2);
    await app.stop();

    await app.insert(3);
    await silent.catchUp();
    await moveData(silent, corrected);
    app.server = corrected;
    await app.start();
    await app.failure('MYSQL_PURGED');
    await app.repair(error);
    await app.insert(4);
    await app.delivered(1, 2, 3, 4);
    await app.stop();
    await app.deliver(5);
  });
});

describe('a change of gtid_mode', () => {
  test.each([
    ['OFF', 'ON'],
    ['ON', 'OFF'],
  ] as const)('from %s to %s with a backlog loses nothing', async (from, to) => {
    await using app = await InitProject.create(await stock('mysql'));
    await setGtidMode(app, from);
    await app.deliver(1);
    await app.insert(2);
    await setGtidMode(app, to);
    await app.insert(3);
    await app.start();
    await app.followSql(await app.failure('MYSQL_GTID_MODE'));
    await app.delivered(1, 2, 3);
    await app.stop();
    await setGtidMode(app, to);
    await app.deliver(4);
  });

  test('off and on again does not hide the rows in between', async () => {
    await using app = await InitProject.create(await stock('mysql'));
    await setGtidMode(app, 'ON');
    await app.deliver(1);
    await setGtidMode(app, 'OFF');
    await app.insert(2);
    await setGtidMode(app, 'ON');
    await app.start();
    await app.followSql(await app.failure('MYSQL_GTID_MODE'));
    await app.delivered(1, 2);
  });

  test('is followed by a running pipeline and by its standby', async () => {
    await using app = await InitProject.create(await stock('mysql'));
    await setGtidMode(app, 'ON');
    const owner = await app.start();
    await app.insert(1);
    await app.delivered(1);
    await setGtidMode(app, 'OFF');
    await app.insert(2);
    await app.delivered(1, 2);
    await app.start();
    await setGtidMode(app, 'ON');
    await app.insert(3);
    await app.delivered(1, 2, 3);
    await waitUntil('it reconnects by GTID', () => app.log.count('lost the binlog connection') === 2);
    await app.insert(4);
    await app.delivered(1, 2, 3, 4);
    await owner.stop();
    await app.insert(5);
    await app.delivered(1, 2, 3, 4, 5);
    for (const { transaction } of app.handled.slice(3)) expect(transaction.id).toMatch(/^[\da-f-]{36}:\d+$/);
  });
});

describe('transactions that leave no trace in the GTIDs', () => {
  /** On the server itself, the last writes of the SQL store would follow the offset, and show every purge. */
  function storeIn(app: InitProject, { url }: { readonly url: string }): void {
    app.store = () => deadLetters({ postgres: { url } });
  }

  async function withoutGtids(app: InitProject, ...ids: number[]): Promise<void> {
    await setGtidMode(app, 'OFF');
    await app.insert(...ids);
    await setGtidMode(app, 'ON');
  }

  async function stopsUntilRepaired(app: InitProject, id: number): Promise<void> {
    const before = app.ids;
    await app.start();
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).toEqual(before);
    await app.repair(error);
    await app.insert(id + 1);
    await app.delivered(...before, id, id + 1);
  }

  test('purged files from a time with gtid_mode = OFF stop it only if they had rows', async () => {
    await using elsewhere = await testDatabase();
    await using app = await InitProject.create(await stock('mysql'));
    storeIn(app, elsewhere);
    await setGtidMode(app, 'ON');
    await app.deliver(1);
    await withoutGtids(app);
    await purge(app);
    await app.deliver(2);
    await withoutGtids(app, 3);
    await purge(app);
    await stopsUntilRepaired(app, 3);
  });

  test.each(['kept', 'purged', 'never had, as a clone'])(
    'so do such files that a promoted replica has %s',
    async (files) => {
      await using elsewhere = await testDatabase();
      await using primary = await startMysql({ origin: 'local' });
      await using topology = await Topology.start(primary);
      const { app } = topology;
      storeIn(app, elsewhere);
      await app.deliver(1);
      await topology.cut();
      await topology.failOver();
      await withoutGtids(app, 2);
      if (files === 'purged') await purge(app);
      else if (files !== 'kept')
        await app.sql(
          'set @executed = @@global.gtid_executed',
          'reset binary logs and gtids',
          'set global gtid_purged = @executed',
        );
      await stopsUntilRepaired(app, 2);
    },
    120_000,
  );

  test('a MariaDB domain that was purged and deleted stops it', async () => {
    await using elsewhere = await testDatabase();
    await using app = await InitProject.create(await stock('mariadb'));
    storeIn(app, elsewhere);
    await app.deliver(1);
    await app.sql('set gtid_domain_id = 7', row(2));
    await purge(app);
    await app.sql('flush binary logs delete_domain_id = (7)');
    await purge(app);
    await stopsUntilRepaired(app, 2);
  });

  test('a transaction that a MariaDB replica skipped stops it, although its domain has no later one', async () => {
    await using primary = await startMariadb({ origin: 'local' });
    await using topology = await Topology.start(primary);
    const { app, replica } = topology;
    const ignore = (table: string): Promise<unknown> =>
      app.sqlOn(replica, 'stop replica', `set global replicate_ignore_table = '${table}'`, 'start replica');
    await app.deliver(1);
    await replica.catchUp();
    app.server = replica;
    await app.deliver(2);
    await ignore(`${app.name}.outbox`);
    await app.sql('set gtid_domain_id = 7', row(3));
    await replica.catchUp();
    await ignore('');
    await app.insert(4);
    await app.start();
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).toEqual([1, 2]);
    await app.accept(error);
    await app.delivered(1, 2, 4);
  }, 120_000);

  test('so does one that it applied without logging, also after its promotion', async () => {
    await using primary = await startMariadb({ origin: 'local' });
    await using topology = await Topology.start(primary);
    const { app, replica } = topology;
    await app.deliver(1);
    await replica.catchUp();
    app.server = replica;
    await app.deliver(2);
    await topology.cut();
    await app.insert(3);
    // As a restart with log_slave_updates = OFF would leave it.
    const [end] = await app.sql('select @@gtid_binlog_pos as gtid');
    await topology.failOver();
    await app.sql('set sql_log_bin = 0', row(3), `set global gtid_slave_pos = '${String(end?.['gtid'])}'`);
    await stopsUntilRepaired(app, 3);
  }, 120_000);

  test('so does one that it applied without logging, if it logged later ones before its promotion', async () => {
    await using primary = await startMariadb({ origin: 'local' });
    await using topology = await Topology.start(primary);
    const { app, replica } = topology;
    await app.deliver(1);
    await replica.catchUp();
    app.server = replica;
    await app.deliver(2);
    await replica.catchUp();
    await app.sqlOn(replica, 'stop replica');
    await app.insert(3);
    const [end] = await app.sql('select @@gtid_binlog_pos as gtid');
    const applied = `set global gtid_slave_pos = '${String(end?.['gtid'])}'`;
    await app.sqlOn(replica, 'set sql_log_bin = 0', row(3), applied, 'start replica');
    await app.insert(4);
    await replica.catchUp();
    await topology.cut();
    await topology.failOver();
    await app.start();
    await app.repair(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.delivered(1, 2, 3, 4);
  }, 120_000);
});

describe('the periodic check', () => {
  test('notices a logical backup that was loaded without logging', async () => {
    await using app = await InitProject.create(await stock('mysql'));
    await setGtidMode(app, 'ON');
    await app.start();
    await app.sql(
      'set sql_log_bin = 0',
      row(1),
      "set global gtid_purged = '+11111111-1111-1111-1111-111111111111:1'",
    );
    const error = await app.failure('MYSQL_PURGED');
    expect(error.message).toContain(`known to be complete is '${String(error.position)}'`);
    await app.repair(error);
    await app.delivered(1);
    await app.insert(9);
    await app.delivered(1, 9);
  });

  test('notices an older view that was swapped in without logging', async () => {
    await using app = await InitProject.create(await stock('mariadb'));
    await app.sql(
      'create table other like outbox',
      'create view front as select * from other',
      `grant select on other to ${app.name}`,
    );
    await app.start();
    await app.sql('set sql_log_bin = 0', 'rename table outbox to retired, front to outbox');
    await app.insert(1);
    const error = await app.failure('MYSQL_TABLE_MISSING');
    app.options.outbox = { table: 'other', id: 'id', key: 'k' };
    await app.follow(error, 'set');
    await app.delivered(1);
  });
});

describe.each(['mysql', 'mariadb'] as const)('a replica of %s', (kind) => {
  let primary: MysqlServer;
  let replica: MysqlReplica;
  const ignore = (table: string): string[] => [
    'stop replica',
    kind === 'mysql'
      ? `change replication filter replicate_ignore_table = (${table})`
      : `set global replicate_ignore_table = '${table}'`,
    'start replica',
  ];

  beforeAll(async () => {
    primary = await stock(kind);
    // The replica follows by GTID from an empty log.
    await using app = await InitProject.create(primary);
    if (kind === 'mysql') await setGtidMode(app, 'ON');
    await endDumps(primary);
    await app.sql(kind === 'mysql' ? 'reset binary logs and gtids' : 'reset master');
    replica = await startReplica(primary, {
      settings: kind === 'mysql' ? {} : { 'gtid-strict-mode': 'OFF' },
    });
  });
  afterAll(() => replica[Symbol.asyncDispose]());

  async function movedToReplica(store?: { readonly url: string }): Promise<InitProject> {
    const app = await InitProject.create(primary);
    if (store !== undefined) app.store = () => deadLetters({ postgres: { url: store.url } });
    await app.sql("alter table outbox add created_at datetime not null default '2020-01-01'");
    await app.deliver(1);
    await replica.catchUp();
    app.server = replica;
    return app;
  }

  test('a filter set while running stops it before the offset passes a filtered row', async () => {
    await using app = await movedToReplica();
    await app.sqlOn(replica, ...ignore(`${app.name}.outbox_archive`));
    await app.start();
    await app.insert(2);
    await app.delivered(1, 2);
    await app.sqlOn(replica, ...ignore(`${app.name}.outbox`));
    await app.sql(row(3), 'create table later (n int)');
    expect((await app.failure('MYSQL_NOT_LOGGED')).remedy).toMatch(/^Connect to the primary/);
    if (kind === 'mariadb') await app.sql(`revoke replica monitor on *.* from ${app.name}`);
    await replica.catchUp();
    await app.start();
    await app.failure('MYSQL_NOT_LOGGED');
    app.server = primary;
    await app.start();
    await app.delivered(1, 2, 3);
  });

  test('a transaction that it skipped while nobody was reading stops it, until the operator accepts that', async () => {
    await using app = await movedToReplica();
    await app.deliver(2);
    await app.sqlOn(replica, ...ignore(`${app.name}.outbox`));
    await app.insert(3);
    await replica.catchUp();
    await app.sqlOn(replica, ...ignore(''));
    await app.insert(4);
    await app.start();
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).toEqual([1, 2]);
    await app.accept(error);
    await app.delivered(1, 2, 4);

    await app.stop();
    await app.sqlOn(replica, ...ignore(`${app.name}.outbox`));
    await app.insert(5);
    await replica.catchUp();
    await app.sqlOn(replica, ...ignore(''));
    await app.insert(6);
    await app.start();
    await app.failure('PIPELINE_LOG_DOUBT');
    expect(app.ids).toEqual([1, 2, 4]);
  });

  test('the transactions that a standing filter leaves out are accepted once', async () => {
    await using app = await movedToReplica();
    await app.sql('create table notes (n int)');
    await app.sqlOn(replica, ...ignore(`${app.name}.notes`));
    await app.start();
    await app.sql('insert into notes values (1)', row(2));
    await app.accept(await app.failure('PIPELINE_LOG_DOUBT'));
    await app.sql('insert into notes values (2)', row(3));
    await app.delivered(1, 2, 3);
    await app.stop();
    await app.sqlOn(replica, ...ignore(''));
  });

  test('a filter that excludes the outbox of a writable server stops it, until the operator accepts that', async () => {
    await using app = await movedToReplica();
    await app.deliver(2);
    const only = (pattern: string): string[] =>
      ignore(kind === 'mysql' && pattern !== '' ? `'${pattern}'` : pattern).map((step) =>
        step.replace('_ignore_', '_wild_do_'),
      );
    // The SQL store is still replicated.
    await app.sqlOn(replica, 'set global read_only = OFF', ...only('strandline%.%'));
    await app.start();
    const error = await app.failure('PIPELINE_LOG_DOUBT');
    expect(error.message).toContain('replicate_wild_do_table excludes the outbox');
    await app.accept(error);
    await app.sqlOn(replica, row(3));
    await app.delivered(1, 2, 3);
    await app.stop();
    await app.sqlOn(replica, 'set global read_only = ON', ...only(''));
  });

  test('maintenance on it hides no row from the pipeline or the pruner', async () => {
    await using app = await movedToReplica();
    await app.sqlOn(
      replica,
      'set global read_only = OFF',
      ...Array.from({ length: 5 }, () => 'analyze table outbox'),
      row(100),
    );
    await app.start();
    await app.delivered(1, 100);
    await app.stop();
    await app.insert(2, 3);
    await replica.catchUp();
    expect(await app.heldBack()).toContain('it has not reached');
    await app.start();
    await app.delivered(1, 100, 2, 3);
    await app.stop();
    await app.deliver(4);
    // The store's last writes follow the offset, and only a running pipeline passes them.
    await app.start();
    await waitUntil('nothing holds pruning back', async () => (await app.heldBack()) === '');
    await app.stop();
    await replica.catchUp();
    await (await app.define()).offset.set('now');
    await app.sqlOn(replica, ...ignore(`${app.name}.outbox`));
    expect(await app.heldBack()).toContain('MYSQL_NOT_LOGGED');
  });

  if (kind === 'mysql') {
    // Last, because it ends the replication.
    test('refuses a file offset of the primary, and both remedies work', async () => {
      await using app = await InitProject.create(primary);
      await app.deliver(1);
      await replica.catchUp();
      await replica.promote();
      // A stopped pipeline would have the store's last writes, with their GTIDs, still to read.
      await app.start();
      await setGtidMode(app, 'OFF');
      await app.insert(2);
      await app.delivered(1, 2);
      await app.stop();
      app.server = replica;
      await app.start();
      const error = await app.failure('MYSQL_OFFSET_FOREIGN');
      expect(error.remedy).toMatch(/^Has the pipeline's database moved here, or is this a copy\?/);
      app.server = primary;
      await app.deliver(3);
      app.server = app.primary = replica;
      await app.insert(4);
      // The replica lacks the events 2 and 3 and their records, so new rows may take their ids.
      await app.repair(error, 5);
      await app.insert(5);
      await app.delivered(1, 2, 3, 4, 5);
    });
    return;
  }

  test.each([
    ['at', []],
    ['after', [2]],
  ])('seeded from a backup taken %s the offset', async (_, unlogged) => {
    // On the primary, the last writes of the SQL store would follow the offset.
    await using elsewhere = await testDatabase();
    await using app = await movedToReplica(elsewhere);
    await app.insert(...unlogged);
    await replica.catchUp();
    await endDumps(replica);
    await app.sqlOn(replica, 'stop replica', 'reset master', 'start replica');
    await app.insert(3);
    await replica.catchUp();
    await app.start();
    if (unlogged.length > 0) {
      expect((await app.failure('MYSQL_PURGED')).remedy).toMatch(/`strandline verify --repair/);
      app.server = primary;
      await app.start();
    }
    await app.delivered(1, ...unlogged, 3);
  });
});
