import { withConnection } from '@strandline/servers';
import type { MysqlCluster } from './mysql-cluster.js';
import { statements, type Catalog } from './operation.js';

const DIVERGED = ['MYSQL_POSITION_AHEAD', 'MYSQL_OFFSET_FOREIGN'];
/** The load's ids begin at 1. */
const MANUAL_ROW = "(id, aggregate_id, type, payload) values (0, 'manual', 'type-0', '{}')";

const asStatement = (sql: string): string[] => [
  'set session binlog_format = STATEMENT',
  sql,
  'set session binlog_format = ROW',
];

export const MYSQL_OPERATIONS: Catalog<MysqlCluster> = {
  routine: {
    'add-column': statements(
      "alter table outbox add note varchar(40) default 'x' first",
      'alter table outbox drop note',
    ),
    'move-column': statements(
      'alter table outbox modify type varchar(300) not null after id',
      'alter table outbox modify type varchar(40) not null after aggregate_id',
    ),
    index: statements('create index by_type on outbox (type)', 'drop index by_type on outbox'),
    rewrite: statements('optimize table outbox', 'alter table outbox force, algorithm = copy'),
    partition: statements(
      'alter table outbox partition by hash (id) partitions 2',
      'alter table outbox remove partitioning',
    ),
    'clean-up': statements('delete from outbox where id % 2 = 0', 'truncate outbox'),
    'other-table': statements(
      'create table report like outbox',
      'insert into report select * from outbox',
      'drop table report',
    ),
    'switch-log': statements('flush binary logs', 'analyze table outbox'),
  },
  disruptive: {
    'swap-table': statements(
      'create table replacement like outbox',
      'rename table outbox to retired, replacement to outbox',
      'drop table retired',
    ),
    'insert-while-renamed': {
      ...statements([
        'rename table outbox to renamed',
        `insert into renamed ${MANUAL_ROW}`,
        'rename table renamed to outbox',
      ]),
      stops: ['MYSQL_TABLE_CHANGED', 'MYSQL_TABLE_MISSING'],
    },
    'statement-on-outbox': {
      ...statements(asStatement(`insert into outbox ${MANUAL_ROW}`)),
      stops: ['MYSQL_STATEMENT'],
    },
    // A limit (docs/guides/mysql.md): nothing is missing, but this role cannot rule out a trigger that writes the outbox.
    'statement-beside-outbox': {
      ...statements(asStatement('replace into orders values (1)')),
      stops: ['MYSQL_STATEMENT'],
    },
    // MariaDB does not log which databases a statement has used.
    'statement-heartbeat': {
      ...statements(
        ['create database ops', 'create table ops.heartbeat (id int primary key)'],
        asStatement('replace into ops.heartbeat values (1)'),
      ),
      stops: ['PIPELINE_LOG_DOUBT'],
    },
    purge: {
      ...statements(
        'flush binary logs',
        'flush engine logs',
        'purge binary logs before now() + interval 1 day',
      ),
      stops: ['MYSQL_PURGED'],
    },
    restore: {
      stops: DIVERGED,
      rewinds: true,
      prepare: ({ cluster }) => cluster.disk.snapshot(cluster.primary),
      async run({ cluster, random, write }) {
        await cluster.disk.restore(cluster.primary);
        // The new log ends either before or beyond the saved offset.
        await write(random.pick([1, 500]));
      },
    },
    promote: {
      pausesWrites: true,
      prepare: ({ cluster }) => cluster.addReplica(),
      async run({ cluster }) {
        await cluster.replica.catchUp();
        await cluster.primary.kill();
        await cluster.promote();
      },
    },
    'promote-lagging': {
      stops: DIVERGED,
      rewinds: true,
      async prepare({ cluster }) {
        await cluster.addReplica();
        await withConnection(cluster.replica.url, (replica) => replica.query('stop replica'));
      },
      async run({ cluster, random, write }) {
        await cluster.primary.kill();
        await cluster.promote();
        await write(random.pick([1, 500]));
      },
    },
  },
};
