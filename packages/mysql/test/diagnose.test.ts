import { findingsOf, type Finding, type Offset } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { Grants } from '../src/catalog/privileges.js';
import { factsOf } from '../src/catalog/server.js';
import { serviceOf } from '../src/catalog/service.js';
import { parseMysqlOptions, type MysqlOptions } from '../src/config/config.js';
import type { MysqlFacts } from '../src/diagnose/facts.js';
import { MYSQL_CHECKS } from '../src/diagnose/index.js';

const PRIMARY = { channels: [], logsReplicated: true, mayList: true, mayHaveMore: false, reordering: null };

const DAY = 86_400;

interface Changes {
  readonly facts?: Partial<MysqlFacts>;
  readonly variables?: Readonly<Record<string, string>>;
  readonly options?: Partial<MysqlOptions>;
}

/** The facts of a correctly configured server, table and user, with the given changes. */
function facts({ facts = {}, variables = {}, options = {} }: Changes): MysqlFacts {
  const now = Date.now();
  const settings = new Map(
    Object.entries({
      version: '8.4.0',
      server_id: '1',
      log_bin: 'ON',
      binlog_format: 'ROW',
      gtid_mode: 'ON',
      binlog_row_image: 'FULL',
      binlog_row_metadata: 'FULL',
      read_only: 'OFF',
      binlog_expire_logs_seconds: String(30 * DAY),
      ...variables,
    }),
  );
  return {
    config: parseMysqlOptions({
      url: 'mysql://app@db:3306/shop',
      start: 'now',
      outbox: { table: 'outbox', id: 'id', key: 'k' },
      ...options,
    }),
    offset: null,
    lag: 0,
    service: null,
    server: {
      ...factsOf(settings),
      host: 'db',
      user: "'app'@'%'",
      variables: settings,
      session: new Map([
        ['wait_timeout', '31536000'],
        ['net_write_timeout', '3600'],
      ]),
      clock: { askedAt: now, answeredAt: now, there: now },
    },
    grants: { answer: new Grants(['GRANT ALL PRIVILEGES ON *.* TO `app`@`%`']) },
    table: {
      answer: {
        schema: 'shop',
        label: 'shop.outbox',
        name: 'outbox',
        columns: null,
        nullable: [],
        uniqueKeys: [['ID']],
        serverId: 77,
      },
    },
    log: { answer: { only: [], without: [] } },
    replication: { answer: PRIMARY },
    receivesWrites: { answer: true },
    address: 'db:3306',
    isBalanced: false,
    replicas: { answer: [] },
    prepared: { answer: 0 },
    keptHours: { answer: null },
    owner: { answer: null },
    start: { code: null, verdict: null },
    ...facts,
  };
}

function finding(check: string, changes: Changes): Finding | undefined {
  return findingsOf(MYSQL_CHECKS, facts(changes)).find((one) => one.check === check);
}

const offset: Offset = {
  identity: {},
  watermark: 'snapshot:start',
  completed: [],
  epoch: 1,
  revision: 1,
  savedAt: '2026-01-01T00:00:00.000Z',
};

it('every check passes on a correctly configured server', () => {
  expect(findingsOf(MYSQL_CHECKS, facts({})).filter(({ result }) => result !== 'pass')).toEqual([]);
});

it.each<readonly [string, Finding['result'], string, Changes]>([
  ['mysql-version', 'fail', 'older', { variables: { version: '5.7.44' } }],
  ['mysql-version', 'fail', 'older', { variables: { version: '10.5.9-MariaDB' } }],
  ['mysql-primary', 'warn', 'a replica', { variables: { read_only: 'ON' } }],
  ['mysql-primary', 'warn', 'an Aurora reader', { variables: { innodb_read_only: 'ON' } }],
  ['mysql-primary', 'fail', 'a member that has left', { facts: { receivesWrites: { answer: false } } }],
  ['mysql-address', 'fail', 'balanced', { facts: { isBalanced: true } }],
  [
    'mysql-commit-order',
    'warn',
    'a primary',
    {
      facts: {
        replication: {
          answer: { ...PRIMARY, reordering: 'replica_preserve_commit_order' },
        },
      },
    },
  ],
  [
    'mysql-version',
    'fail',
    'a binlog in InnoDB',
    { variables: { version: '12.3.2-MariaDB', binlog_storage_engine: 'innodb' } },
  ],
  ['mysql-binlog', 'fail', 'off', { variables: { log_bin: 'OFF' } }],
  ['mysql-binlog-format', 'fail', 'the default of MariaDB', { variables: { binlog_format: 'MIXED' } }],
  ['mysql-row-image', 'fail', 'partial', { variables: { binlog_row_image: 'MINIMAL' } }],
  ['mysql-row-metadata', 'fail', 'the default', { variables: { binlog_row_metadata: 'MINIMAL' } }],
  [
    'mysql-row-metadata',
    'warn',
    'the default, with metadata: minimal',
    { variables: { binlog_row_metadata: 'MINIMAL' }, options: { metadata: 'minimal' } },
  ],
  ['mysql-gtid', 'warn', 'off', { variables: { gtid_mode: 'OFF' } }],
  [
    'mysql-binlog-filters',
    'fail',
    'only another database',
    { facts: { log: { answer: { only: ['a'], without: [] } } } },
  ],
  [
    'mysql-binlog-filters',
    'fail',
    'an ignored database',
    { facts: { log: { answer: { only: [], without: ['shop'] } } } },
  ],
  [
    'mysql-replica-updates',
    'fail',
    'a replica that does not log',
    {
      facts: {
        replication: { answer: { ...PRIMARY, channels: [new Map()], logsReplicated: false } },
      },
    },
  ],
  [
    'mysql-replica-updates',
    'warn',
    'a server whose channels the user may not list',
    {
      facts: {
        replication: { answer: { ...PRIMARY, logsReplicated: false, mayList: false, mayHaveMore: true } },
      },
    },
  ],
  ['mysql-server-id', 'fail', 'that of the server', { variables: { server_id: '77' } }],
  ['mysql-server-id', 'fail', 'that of a replica', { facts: { replicas: { answer: [5, 77] } } }],
  ['mysql-undecided-xa', 'fail', 'some', { facts: { prepared: { answer: 2 } } }],
  [
    'mysql-undecided-xa',
    'warn',
    'cannot be listed',
    { facts: { prepared: { unasked: 'denied', remedy: 'grant xa_recover_admin' } } },
  ],
  ['mysql-start', 'warn', 'start is still set', { facts: { offset } }],
  [
    'mysql-table',
    'fail',
    'missing',
    { facts: { table: { code: 'MYSQL_TABLE_MISSING', problem: 'none', remedy: 'make it' } } },
  ],
])('%s: %s (%s)', (check, result, _, changes) => {
  const found = finding(check, changes);
  expect(found?.result).toBe(result);
  expect(found?.remedy).toBeTruthy();
});

it.each([
  ['a pipeline that has an offset', { facts: { offset, prepared: { answer: 2 } } }],
  ["start: 'earliest'", { options: { start: 'earliest' }, facts: { prepared: { answer: 2 } } }],
  ['a server without XA', { options: { undecidedXa: 'ignore' }, facts: { prepared: { answer: 2 } } }],
] as const)('undecided XA transactions do not matter for %s', (_, changes) => {
  expect(finding('mysql-undecided-xa', changes)).toBeUndefined();
});

const kept = (seconds: number): Record<string, string> => ({ binlog_expire_logs_seconds: String(seconds) });

describe('how long the binlog is kept', () => {
  it.each([
    ['a month, without lag', kept(30 * DAY), 0, 'pass'],
    ['a month, with unknown lag', kept(30 * DAY), null, 'pass'],
    ['a month, and the pipeline is half of it behind', kept(30 * DAY), 15 * DAY, 'warn'],
    ['a month, and the pipeline is further behind', kept(30 * DAY), 31 * DAY, 'fail'],
    ['a day, which is shorter than a weekend', kept(DAY), 0, 'warn'],
    ['for ever', kept(0), 400 * DAY, 'pass'],
    [
      'for ever, because automatic purging is off',
      { ...kept(DAY), binlog_expire_logs_auto_purge: 'OFF' },
      400 * DAY,
      'pass',
    ],
    ['set by expire_logs_days', { ...kept(0), expire_logs_days: '1' }, 2 * DAY, 'fail'],
    [
      'set in seconds, which take precedence over days',
      { ...kept(30 * DAY), expire_logs_days: '1' },
      2 * DAY,
      'pass',
    ],
  ])('%s', (_, variables, lag, result) => {
    const found = finding('mysql-binlog-age', { variables, facts: { lag } });
    expect(found).toMatchObject({ check: 'mysql-binlog-age', result });
    expect(found?.remedy === null).toBe(result === 'pass');
  });

  it('should be three times the lag, and at least a week', () => {
    const remedy = (lag: number, version = '8.4.0'): string | null | undefined =>
      finding('mysql-binlog-age', { variables: { ...kept(DAY), version }, facts: { lag } })?.remedy;
    expect(remedy(0)).toBe(
      'set persist binlog_expire_logs_seconds = 604800; -- as a user with system_variables_admin',
    );
    expect(remedy(10 * DAY)).toContain('set persist binlog_expire_logs_seconds = 2592000;');
    expect(remedy(0, '11.4.2-MariaDB')).toBe(
      "set global binlog_expire_logs_seconds = 604800; -- as root, and also add it under [mysqld] in the server's configuration",
    );
  });

  it.each([
    ['rds', null, 'fail', 168],
    ['rds', 24, 'warn', 168],
    ['aurora', null, 'fail', 168],
    ['aurora', 24, 'warn', 168],
    ['aurora', 168, 'pass', null],
  ] as const)('%s: %s hours', (service, hours, result, advised) => {
    const found = finding('mysql-binlog-age', { facts: { service, keptHours: { answer: hours } } });
    expect(found?.result).toBe(result);
    expect(found?.remedy ?? null).toBe(
      advised === null
        ? null
        : `call mysql.rds_set_configuration('binlog retention hours', ${String(advised)}); -- as the master user`,
    );
  });

  it('is deleted at once on Azure if it has no expiry', () => {
    expect(finding('mysql-binlog-age', { variables: kept(0), facts: { service: 'azure' } })).toMatchObject({
      result: 'fail',
      remedy: expect.stringContaining('--name binlog_expire_logs_seconds --value 604800') as string,
    });
  });

  it('is checked for a size limit if the server supports one', () => {
    const ofSize = (size: string): string | undefined =>
      finding('mysql-binlog-size', { variables: { max_binlog_total_size: size } })?.result;
    expect(ofSize('0')).toBe('pass');
    expect(ofSize('1073741824')).toBe('warn');
    expect(finding('mysql-binlog-size', {})).toBeUndefined();
  });
});

describe('managed services', () => {
  const of = (variables: Record<string, string>, host = 'db', hasRdsConfiguration = false): unknown =>
    serviceOf({ host, variables: new Map(Object.entries(variables)), hasRdsConfiguration });

  it.each([
    ['none', of({ version: '8.4.0' }), null],
    ['RDS by its base directory', of({ basedir: '/rdsdbbin/mysql-8.4.3.R1/' }), 'rds'],
    ['RDS by its procedures', of({}, 'db', true), 'rds'],
    ['RDS by its name', of({}, 'shop.abc123.eu-west-1.rds.amazonaws.com'), 'rds'],
    ['Aurora', of({ aurora_version: '3.08.0', basedir: '/rdsdbbin/oscar' }), 'aurora'],
    ['a Multi-AZ DB cluster by its name', of({}, 'shop.cluster-abc123.eu-west-1.rds.amazonaws.com'), 'rds'],
    ['Cloud SQL', of({ version: '8.0.40-google', version_comment: '(Google)' }), 'cloudsql'],
    ['Azure', of({}, 'shop.mysql.database.azure.com'), 'azure'],
  ])('%s', (_, found, service) => {
    expect(found).toBe(service);
  });

  it.each([
    [null, 'set persist binlog_row_metadata = FULL;', 'log_bin and a unique server_id'],
    ['rds', 'in the DB parameter group', 'automated backups'],
    ['rds', 'or the DB cluster parameter group', 'automated backups'],
    ['aurora', 'DB cluster parameter group', 'binlog_format = ROW in the DB cluster parameter group'],
    ['cloudsql', '--database-flags=binlog_row_metadata=FULL', '--enable-bin-log'],
    ['azure', 'az mysql flexible-server parameter set', 'always on for the primary'],
    ['azure', "if Azure refuses, set metadata: 'minimal'", 'always on for the primary'],
  ] as const)('remedies use the instructions for the service %s', (service, setting, log) => {
    const changes = {
      variables: { binlog_row_metadata: 'MINIMAL', log_bin: 'OFF' },
      facts: { service, keptHours: { answer: 168 } },
    };
    expect(finding('mysql-row-metadata', changes)?.remedy).toContain(setting);
    expect(finding('mysql-binlog', changes)?.remedy).toContain(log);
  });
});

describe('grants', () => {
  it('the remedy mentions an inactive role that may hold the missing privilege', () => {
    const grants = {
      answer: new Grants(['GRANT USAGE ON *.* TO `app`@`%`', 'GRANT `cdc`@`%` TO `app`@`%`']),
    };
    expect(finding('mysql-replication-slave', { facts: { grants } })).toMatchObject({
      result: 'fail',
      remedy: expect.stringContaining('set default role all') as string,
    });
  });
});
