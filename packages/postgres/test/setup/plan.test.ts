import { describe, expect, test } from 'vitest';
import type { Choice } from '@strandline/source-kit/setup';
import type { Needs, TableNeeds } from '../../src/setup/needs.js';
import { plan } from '../../src/setup/plan.js';
import type { SetupServer } from '../../src/setup/server.js';

const SELF = { name: 'postgres', login: 'postgres', isSession: true, isGrantable: true, mayCreate: true };
const APP = { name: 'app', login: 'app', isSession: false, isGrantable: false, mayCreate: false };
const ROLE = {
  mayLogIn: true,
  mayReplicate: true,
  hasRdsReplication: false,
  isAdministered: true,
  seesActivity: false,
};

const SERVER: SetupServer = {
  databaseOwner: SELF,
  administrators: { superuser: 'root', roleManager: null },
  bypassesRowSecurity: true,
  version: 180_004,
  database: 'shop',
  user: 'postgres',
  isSuperuser: true,
  mayReplicate: true,
  mayCreateRoles: true,
  mayCreateInDatabase: true,
  walLevel: 'logical',
  walLevelPending: false,
  service: null,
  slots: { used: 0, max: 10 },
  senders: { used: 0, max: 10 },
};

const TABLE: TableNeeds = {
  schema: 'public',
  name: 'Outbox',
  exists: true,
  mayUseSchema: true,
  maySelect: true,
  mayDelete: false,
  skipsDeletes: false,
  isOwner: true,
  hidesRows: false,
  isRestricted: false,
  isOwnedByGrantee: false,
  mayGrantUsage: true,
  mayGrantSelect: true,
  owner: SELF,
  schemaOwner: SELF,
  isPublished: true,
};
const UNPREPARED_TABLE = { ...TABLE, maySelect: false, isPublished: false };

/** An unprepared server. */
const NOTHING: Needs = {
  role: null,
  mayConnect: true,
  mayReadLargeObjects: false,
  publication: null,
  hasSlot: false,
  store: null,
  dumpRoles: [],
  unindexed: [],
  tables: [UNPREPARED_TABLE],
};

const ALL: Needs = {
  ...NOTHING,
  role: ROLE,
  tables: [TABLE],
  publication: {
    inserts: true,
    updates: false,
    deletes: false,
    truncates: false,
    viaRoot: true,
    allTables: false,
    allSequences: false,
    exceptions: [],
    hasGeneratedColumns: false,
    owner: SELF,
  },
  store: { owner: SELF, mayCreate: true, usesTables: true, roles: [] },
};

const CHOICE: Choice = {
  name: 'shop-outbox',
  table: { schema: 'public', name: 'Outbox' },
  create: false,
  mapping: { id: 'id', key: ['key'], type: null, payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};

function texts(
  server: Partial<SetupServer> = {},
  needs: Needs = ALL,
  choice: Partial<Choice> = {},
): string[] {
  return plan({ ...SERVER, ...server }, needs, { ...CHOICE, ...choice }).map(({ text, by }) =>
    by === null ? text : `${text} [${by}]`,
  );
}

describe('the plan for Postgres', () => {
  test('is empty for a prepared server', () => {
    expect(texts()).toEqual([]);
  });

  test('creates a least-privilege role, and the publication last', () => {
    expect(texts({}, NOTHING)).toEqual([
      `create role "strandline" with login replication password '<password>';`,
      'grant select on "public"."Outbox" to "strandline";',
      'create schema "strandline";',
      'grant usage, create on schema "strandline" to "strandline";',
      `create publication "strandline_shop_outbox" for table "public"."Outbox" with (publish = 'insert', publish_via_partition_root = true);`,
    ]);
  });

  test('creates a missing table, and no store schema unless dead letters are wanted', () => {
    const tables = [{ ...TABLE, exists: false, maySelect: false, isOwner: false }];
    const made = texts({}, { ...ALL, tables, store: null }, { create: true, deadLetters: false });
    expect(made).toEqual([
      expect.stringMatching(/ create table if not exists "public"."Outbox" \(.*revoke all on /),
      expect.stringMatching(/^create index /),
      'grant select on "public"."Outbox" to "strandline";',
    ]);
  });

  test('asks for a restart, and does not repeat a pending setting', () => {
    const restart = '-- restart Postgres [a restart of the server]';
    expect(texts({ walLevel: 'replica' })).toEqual(["alter system set wal_level = 'logical';", restart]);
    expect(texts({ walLevel: 'replica', walLevelPending: true })).toEqual([restart]);
  });

  test.each([
    ['rds', 'rds.logical_replication = 1 in the DB parameter group'],
    ['aurora', 'rds.logical_replication = 1 in the DB cluster parameter group'],
    ['cloudsql', '--database-flags=cloudsql.logical_decoding=on'],
    ['azure', '--name wal_level'],
    ['supabase', 'postgres-config'],
    ['neon', 'settings of the Neon project'],
    [null, "wal_level = 'logical' in the server's configuration"],
  ] as const)('on %s, prints no ALTER SYSTEM for an administrator who is no superuser', (service, says) => {
    const made = texts({ walLevel: 'replica', slots: { used: 4, max: 4 }, service, isSuperuser: false });
    expect(made).toEqual([expect.stringContaining(says), expect.stringContaining('max_replication_slots')]);
    for (const text of made) expect(text).toMatch(/^-- (?!alter system)/);
  });

  test('on Neon before version 16, leaves the role to the console and its grants for later', () => {
    const [role, grant] = texts({ service: 'neon', isSuperuser: false, version: 150_000 }, NOTHING);
    expect(role).toMatch(/^-- Create the role "strandline" in the Neon console/);
    expect(grant).toMatch(/^grant select .*\[the role "postgres", once the new role exists\]$/);
  });

  test('does not lift row-level security for an existing role by itself', () => {
    const tables = [{ ...TABLE, hidesRows: true }];
    expect(texts({}, { ...ALL, tables, role: null })).toContain('alter role "strandline" bypassrls;');
    expect(texts({}, { ...ALL, tables })).toEqual([
      expect.stringMatching(
        /^create policy .* for select to "strandline" using \(true\); \[the role "postgres", if only/,
      ),
    ]);
  });

  test("leaves a table in another role's schema to that role", () => {
    const tables = [{ ...UNPREPARED_TABLE, exists: false, mayGrantSelect: false, owner: APP }];
    const steps = plan(
      { ...SERVER, isSuperuser: false },
      { ...ALL, tables, publication: null },
      { ...CHOICE, create: true },
    );
    expect(steps.map(({ as }) => as)).toEqual(['app', 'app', 'app', 'postgres', 'app', 'postgres']);
  });

  test('on RDS, grants replication through rds_replication', () => {
    const made = texts({ service: 'rds', isSuperuser: false }, { ...NOTHING, store: ALL.store });
    expect(made.slice(0, 2)).toEqual([
      `create role "strandline" with login password '<password>';`,
      'grant rds_replication to "strandline";',
    ]);
  });

  test('raises the limits on slots and WAL senders when they are reached', () => {
    const full = { slots: { used: 4, max: 4 }, senders: { used: 10, max: 10 } };
    const restart = expect.stringMatching(/^-- restart Postgres/) as string;
    expect(texts(full)).toEqual([
      'alter system set max_replication_slots = 14;',
      'alter system set max_wal_senders = 20;',
      restart,
    ]);
    expect(texts({ ...full, walLevel: 'replica' }).slice(3)).toEqual([restart]);
    expect(texts({ slots: { ...full.slots, pending: 14 } })).toEqual([restart]);
    expect(texts({ senders: { used: 9, max: 10 } }, { ...ALL, slotUses: ['read'] })).toEqual([]);
    expect(texts({ slots: full.slots }, { ...ALL, hasSlot: true })).toEqual([]);
  });

  test.each([
    ['before 16', 150_000, true],
    ['without REPLICATION', 160_000, false],
  ])(
    'a user with CREATEROLE, %s, leaves only the replication privilege to a superuser',
    (_, version, mayReplicate) => {
      const made = texts({ isSuperuser: false, version, mayReplicate }, NOTHING);
      expect(made.filter((text) => text.endsWith(']'))).toEqual([
        'alter role "strandline" with replication; [a superuser, such as "root"]',
      ]);
    },
  );

  test('grants an existing role its missing privileges', () => {
    const needs: Needs = {
      ...ALL,
      role: { ...ROLE, mayLogIn: false, mayReplicate: false },
      mayConnect: false,
      tables: [{ ...TABLE, mayUseSchema: false }],
      store: { owner: SELF, mayCreate: false, usesTables: false, roles: [] },
    };
    expect(texts({}, needs, { start: 'snapshot' })).toEqual([
      'alter role "strandline" with login;',
      'alter role "strandline" with replication;',
      'grant connect on database "shop" to "strandline";',
      'grant usage on schema "public" to "strandline";',
      'grant usage, create on schema "strandline" to "strandline";',
      'grant select, insert, update, delete on all tables in schema "strandline" to "strandline";',
    ]);
  });

  test('leaves the sharing of tables to a superuser if this user cannot act for the other role', () => {
    const roles = [{ name: 'mails', access: 'none', usesTables: true, sharedBy: [] }] as const;
    const needs: Needs = { ...ALL, store: { owner: SELF, mayCreate: true, usesTables: false, roles } };
    const future = 'in schema "strandline" grant select, insert, update, delete on tables to';
    expect(texts({ isSuperuser: false, user: 'admin' }, needs)).toEqual([
      'grant select, insert, update, delete on all tables in schema "strandline" to "strandline"; [a superuser, such as "root"]',
      `alter default privileges for role "mails" ${future} "strandline"; [a superuser, such as "root"]`,
      `alter default privileges for role "strandline" ${future} "mails"; [a superuser, such as "root"]`,
      `alter default privileges for role "admin" ${future} "mails", "strandline"; [a superuser, such as "root"]`,
    ]);
  });

  test('corrects an existing publication, and keeps what its other subscribers get', () => {
    const publication = {
      inserts: false,
      updates: true,
      deletes: false,
      truncates: true,
      viaRoot: false,
      allTables: false,
      allSequences: false,
      exceptions: [],
      hasGeneratedColumns: false,
      owner: SELF,
    };
    expect(texts({}, { ...ALL, publication, tables: [{ ...TABLE, isPublished: false }] })).toEqual([
      `alter publication "strandline_shop_outbox" set (publish = 'insert, update, truncate', publish_via_partition_root = true);`,
      'alter publication "strandline_shop_outbox" add table "public"."Outbox";',
    ]);
  });

  test('leaves dropping a slot to the operator', () => {
    const [drop, create] = texts(
      {},
      { ...ALL, publication: null, hasSlot: true, tables: [{ ...TABLE, isPublished: false }] },
    );
    expect(drop).toMatch(
      /^select pg_drop_replication_slot\('strandline_shop_outbox'\); \[the role "postgres", if nothing else/,
    );
    expect(create).toMatch(/^create publication .*;$/);
  });

  test('quotes names', () => {
    const table = { schema: 'a"b', name: "o'x" };
    const made = texts(
      {},
      { ...NOTHING, tables: [{ ...UNPREPARED_TABLE, ...table }] },
      { table, role: 'Re"ader' },
    );
    expect(made).toContain('grant select on "a""b"."o\'x" to "Re""ader";');
  });
});
