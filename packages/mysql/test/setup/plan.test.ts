import { describe, expect, test } from 'vitest';
import type { Choice } from '@strandline/source-kit/setup';
import { Grants } from '../../src/catalog/privileges.js';
import type { Needs, SetupServer } from '../../src/setup/needs.js';
import type { Placement } from '../../src/setup/placement.js';
import { DEAD_LETTER_TABLES, plan } from '../../src/setup/plan.js';

const GOOD = {
  log_bin: 'ON',
  binlog_format: 'ROW',
  binlog_row_image: 'FULL',
  binlog_row_metadata: 'FULL',
  gtid_mode: 'ON',
};
const ROOT = new Grants(['GRANT ALL PRIVILEGES ON *.* TO `root`@`%` WITH GRANT OPTION']);

function server(facts: Partial<SetupServer> = {}, variables: Record<string, string> = {}): SetupServer {
  return {
    flavour: 'mysql',
    version: '9.7.4',
    gtids: variables['gtid_mode'] !== 'OFF',
    database: 'my_shop',
    user: 'root',
    grants: ROOT,
    service: null,
    keptHours: 'unknown',
    ...facts,
    variables: new Map(Object.entries({ ...GOOD, ...variables })),
  };
}

const NOTHING: Needs = {
  account: "'strandline'@'%'",
  hasAccount: false,
  grants: null,
  hasTable: true,
  unindexed: [],
};

const CHOICE: Choice = {
  name: 'shop-outbox',
  table: { schema: 'my_shop', name: 'outbox' },
  create: false,
  mapping: { id: 'id', key: ['key'], type: null, payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: false,
};

/** As in a set-up of an earlier release. */
const SHARED: Placement = { own: null, starts: { schema: 'my_shop', name: 'strandline_starts' } };

function texts(
  facts: SetupServer,
  needs: Needs = NOTHING,
  choice: Partial<Choice> = {},
  placement = SHARED,
): string[] {
  return plan(facts, needs, { ...CHOICE, ...choice }, placement).map(({ text, by }) =>
    by === null ? text : `${text} [${by}]`,
  );
}

/** The plan's grants, as SHOW GRANTS lists them afterwards. */
function granted(facts: SetupServer, choice: Partial<Choice>): string[] {
  return texts(facts, NOTHING, choice)
    .filter((text) => text.startsWith('grant'))
    .map((text) =>
      text.replace(
        /^grant (.*) on (.*) to .*;$/,
        (_, what: string, on: string) => `GRANT ${what.toUpperCase()} ON ${on} TO \`strandline\`@\`%\``,
      ),
    );
}

describe('the plan for MySQL and MariaDB', () => {
  test('creates a user with minimal privileges', () => {
    expect(texts(server())).toEqual([
      "create user 'strandline'@'%' identified by '<password>';",
      "grant replication slave, replication client on *.* to 'strandline'@'%';",
      "grant select on `my_shop`.`outbox` to 'strandline'@'%';",
      "grant create, select, insert on `my_shop`.`strandline_starts` to 'strandline'@'%';",
      "grant xa_recover_admin on *.* to 'strandline'@'%';",
    ]);
    expect(texts(server({ flavour: 'mariadb' }))).toHaveLength(5);
  });

  test('adds the grants for a start snapshot and dead letters, and escapes wildcards in the database name', () => {
    const made = texts(server(), NOTHING, { start: 'snapshot', deadLetters: true });
    expect(made[5]).toBe("grant lock tables on `my\\_shop`.* to 'strandline'@'%';");
    expect(made.slice(6)).toEqual(
      DEAD_LETTER_TABLES.map(
        (name) =>
          `grant create, select, insert, update, delete on \`my_shop\`.\`${name}\` to 'strandline'@'%';`,
      ),
    );
  });

  test('grants process only to a member of a replication group', () => {
    const grant = "grant process on *.* to 'strandline'@'%';";
    expect(texts(server({}, { group_replication_group_name: 'a-group' }))).toContain(grant);
    expect(texts(server(), NOTHING, { deadLetters: true })).not.toContain(grant);
  });

  test("creates a database of our own, and grants nothing in the application's but the outbox", () => {
    const name = 'strandline_my_shop';
    const placement = { own: { name, exists: false }, starts: { schema: name, name: 'strandline_starts' } };
    const made = (deadLetters: boolean): string[] =>
      texts(server(), NOTHING, { deadLetters }, placement).filter((text) => text.includes('shop'));
    const common = [
      'create database if not exists `strandline_my_shop`;',
      "grant select on `my_shop`.`outbox` to 'strandline'@'%';",
    ];
    expect(made(true)).toEqual([
      ...common,
      "grant create, select, insert, update, delete on `strandline\\_my\\_shop`.* to 'strandline'@'%';",
    ]);
    expect(made(false)).toEqual([
      ...common,
      "grant create, select, insert on `strandline_my_shop`.`strandline_starts` to 'strandline'@'%';",
    ]);
  });

  test.each(['mysql', 'mariadb'] as const)('is empty on %s once its grants exist', (flavour) => {
    const choice = { start: 'snapshot', deadLetters: true } as const;
    const grants = new Grants(granted(server({ flavour }), choice));
    expect(texts(server({ flavour }), { ...NOTHING, hasAccount: true, grants }, choice)).toEqual([]);
  });

  test('sets dynamic variables, and leaves the configuration file to the operator', () => {
    const mixed = { binlog_format: 'MIXED', binlog_row_metadata: 'MINIMAL' };
    const there = { ...NOTHING, hasAccount: true, grants: ROOT };
    expect(texts(server({}, mixed), there)).toEqual([
      "set persist binlog_format = 'ROW';",
      "set persist binlog_row_metadata = 'FULL';",
    ]);
    expect(texts(server({ flavour: 'mariadb' }, mixed), there)).toEqual([
      "set global binlog_format = 'ROW';",
      "set global binlog_row_metadata = 'FULL';",
      '[mysqld]\nbinlog_format = ROW\nbinlog_row_metadata = FULL [the configuration of the server]',
    ]);
    expect(texts(server({}, { log_bin: 'OFF' }), there)).toEqual([
      expect.stringMatching(/^\[mysqld\]\nlog_bin = binlog\n[\s\S]*a restart\]$/),
    ]);
    expect(texts(server({}, { gtid_mode: 'OFF' }), there)).toEqual([
      expect.stringMatching(/gtid_mode = 'ON';[\s\S]*\[the user 'root', and the same steps on every replica/),
    ]);
  });

  test.each([
    [
      'rds',
      ['DB parameter group', "call mysql.rds_set_configuration('binlog retention hours', 168);", 'gtid_mode'],
    ],
    ['aurora', ['DB cluster parameter group', 'rds_set_configuration', 'reboot the writer']],
    ['cloudsql', ['--database-flags=binlog_row_metadata=FULL', 'gtid_mode']],
    ['azure', ['--name binlog_row_metadata', '--name binlog_expire_logs_seconds', '--value OFF_PERMISSIVE']],
    [null, ["binlog_row_metadata = FULL in the server's configuration", 'gtid_mode']],
  ] as const)('on %s, prints no SET that the administrator cannot run', (service, parts) => {
    const grants = new Grants(['GRANT SELECT, EXECUTE ON *.* TO `admin`@`%` WITH GRANT OPTION']);
    const facts = server({ service, grants }, { binlog_row_metadata: 'MINIMAL', gtid_mode: 'OFF' });
    const made = texts(facts, { ...NOTHING, hasAccount: true, grants: ROOT });
    expect(made).toEqual(parts.map((part) => expect.stringContaining(part) as string));
    for (const text of made) expect(text).toMatch(/^(-- |call )/);
  });

  test('gives the part of a global grant that the administrator has', () => {
    const grants = new Grants([
      'GRANT CREATE USER, REPLICATION CLIENT ON *.* TO `admin`@`%` WITH GRANT OPTION',
    ]);
    expect(texts(server({ grants })).slice(1, 3)).toEqual([
      "grant replication client on *.* to 'strandline'@'%';",
      "grant replication slave on *.* to 'strandline'@'%'; [a user that has replication slave with grant option]",
    ]);
  });

  test('marks the steps that need another user', () => {
    const unprivileged = server({ grants: new Grants(['GRANT ALL PRIVILEGES ON `my_shop`.* TO `app`@`%`']) });
    for (const text of texts(unprivileged))
      expect(text).toMatch(/ \[a user that (may create users|has .* with grant option)\]$/);
    expect(texts(server(), { ...NOTHING, hasAccount: null })[0]).toMatch(
      /^create user .* \[the user 'root', which cannot see/,
    );
  });
});
