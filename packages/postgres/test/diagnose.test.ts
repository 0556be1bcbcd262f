import { findingsOf, type Finding, type Offset } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import type { SlotFacts } from '../src/catalog/slot.js';
import type { VacuumState } from '../src/catalog/statistics.js';
import type { ColumnDescription } from '../src/catalog/table.js';
import type { ListedSlot } from '../src/catalog/standbys.js';
import { parsePostgresOptions, type PostgresOptions } from '../src/config/config.js';
import type { DiagnosedServer, PostgresFacts, StandbySlot, TableState } from '../src/diagnose/facts.js';
import { POSTGRES_CHECKS } from '../src/diagnose/index.js';
import { isPoolerHost, serviceOfHost } from '../src/config/advice.js';

interface Changes {
  readonly facts?: Partial<PostgresFacts>;
  readonly server?: Partial<DiagnosedServer>;
  readonly settings?: Readonly<Record<string, string>>;
  readonly table?: Partial<TableState>;
  readonly slot?: Partial<SlotFacts>;
  readonly options?: Partial<PostgresOptions>;
}

const SLOT: SlotFacts = {
  name: 'strandline_orders',
  isInThisDatabase: true,
  synced: false,
  confirmed: 0x20n,
  restart: 0x10n,
  retainedText: '1024 kB',
  type: 'logical',
  plugin: 'pgoutput',
  database: 'shop',
  temporary: false,
  twoPhase: false,
  failover: false,
  invalidation: null,
  status: 'reserved',
  safeBytes: null,
  retainedBytes: 1_048_576,
  reader: null,
};

const VACUUM: VacuumState = {
  table: 't',
  live: 5,
  dead: 0,
  vacuumedAt: null,
  off: null,
  scaleFactor: 0.2,
};

const OFFSET: Offset = {
  identity: {
    source: 'postgres',
    system: '7',
    database: 'shop',
    slot: 'strandline_orders',
    timeline: '1',
    publication: '100',
    membership: '101',
  },
  watermark: '0/20:0',
  completed: [],
  epoch: 1,
  revision: 1,
  savedAt: '2026-01-01T00:00:00.000Z',
};

const REPLICATION = { systemIdentifier: '7', timeline: 1, walEnd: 0x20n, walSenderTimeout: 60_000 };

const OWNER = { name: 'app', login: 'app', isSession: true, isGrantable: false, mayCreate: true };

const PUBLICATION = {
  oid: '100',
  name: 'strandline_orders',
  viaRoot: true,
  allTables: false,
  allSequences: false,
  exceptions: [],
  inserts: true,
  updates: false,
  deletes: false,
  truncates: false,
  hasGeneratedColumns: false,
  owner: OWNER,
  entry: { columns: null, filter: null },
};

function column(name: string, changes: Partial<ColumnDescription> = {}): ColumnDescription {
  return {
    name,
    typeOid: 25,
    typeName: 'text',
    baseType: 'text',
    isDropped: false,
    isNullable: false,
    isGenerated: false,
    isPublishable: true,
    isSerial: false,
    isCounter: false,
    isPartitionKey: false,
    isPrimary: false,
    ...changes,
  };
}

const unique = (...columns: string[]): TableState['uniqueKeys'] => [{ columns, coversAllRows: true }];

/** The facts of a healthy pipeline that has run, with the given changes. */
function facts({ facts = {}, server, settings, table, slot, options }: Changes): PostgresFacts {
  const now = Date.now();
  return {
    config: parsePostgresOptions({
      url: 'postgres://app@db/shop',
      outbox: { table: 'outbox', id: 'id', key: 'key' },
      ...options,
    }),
    slotName: 'strandline_orders',
    publicationName: 'strandline_orders',
    namePrefix: 'strandline/orders/',
    offset: OFFSET,
    service: null,
    start: { code: null, verdict: null },
    repairsGaps: false,
    otherHosts: [],
    connectionLimit: { answer: null },
    server: {
      version: 180_004,
      versionText: '18.4',
      host: 'db',
      port: 5432,
      role: '"app"',
      roleName: 'app',
      databaseOwner: OWNER,
      database: 'shop',
      inRecovery: false,
      encoding: 'UTF8',
      mayCreate: true,
      isSuperuser: false,
      seesActivity: true,
      clock: { askedAt: now, answeredAt: now, there: now },
      startedAt: '2026-01-01T00:00:00.000000Z',
      now,
      schema: 'public',
      pid: 4711,
      walLevel: 'logical',
      maxSlots: 10,
      maxWalSenders: 10,
      slotWalLimit: null,
      synchronousStandbyNames: '',
      settings: new Map(
        Object.entries({ idle_replication_slot_timeout: '0', statement_timeout: '0', ...settings }),
      ),
      ...server,
    },
    replication: REPLICATION,
    table: {
      answer: {
        oid: 1,
        qualified: { schema: 'public', name: 'outbox' },
        name: 'public.outbox',
        sqlName: '"public"."outbox"',
        kind: 'table',
        persistence: 'permanent',
        uniqueColumns: [],
        unlogged: [],
        child: null,
        columns: [column('id'), column('key')],
        uniqueKeys: unique('id'),
        withoutReplicaIdentity: [],
        exists: true,
        mayUseSchema: true,
        maySelect: true,
        mayDelete: false,
        skipsDeletes: false,
        isRestricted: false,
        isOwnedByGrantee: true,
        mayGrantUsage: true,
        mayGrantSelect: true,
        owner: OWNER,
        schemaOwner: OWNER,
        hidesRows: false,
        isOwner: true,
        ...table,
      },
    },
    publication: { answer: PUBLICATION },
    publications: { answer: [] },
    slots: { answer: { used: 1, senders: 1, ours: { ...SLOT, ...slot } } },
    transactions: { answer: { open: [], prepared: [] } },
    address: 'db:5432/shop',
    isPooled: false,
    isBalanced: false,
    missingStandby: { answer: undefined },
    standbys: { answer: { count: 0, listed: [] } },
    vacuum: { answer: VACUUM },
    ...facts,
  };
}

function finding(check: string, changes: Changes): Finding | undefined {
  return findingsOf(POSTGRES_CHECKS, facts(changes)).find((one) => one.check === check);
}

const noSlot = { answer: { used: 10, senders: 1, ours: null } };
const open = (age: number | null): Pick<PostgresFacts, 'transactions'> => ({
  transactions: { answer: { open: [{ pid: 5, age }], prepared: [] } },
});

const standbySlots = (...listed: ListedSlot[]): Changes => ({
  settings: { synchronized_standby_slots: listed.map(({ name }) => name).join() },
  slot: { failover: true },
  facts: { standbys: { answer: { count: 2, listed } } },
});
const withStandby = (changes: Changes, ...listed: ListedSlot[]): Changes => ({
  ...changes,
  server: { synchronousStandbyNames: 'up' },
  facts: { ...changes.facts, otherHosts: [{ address: 'db2:5432', slot: { answer: null }, listed }] },
});
const UP: ListedSlot = { name: 'up', state: 'active' };

const standbyWith = (slot: StandbySlot | null, repairsGaps = false): Changes => ({
  slot: { failover: true },
  facts: { repairsGaps, otherHosts: [{ address: 'db2:5432', slot: { answer: slot } }] },
});
const COPY: StandbySlot = { state: 'synced', isReady: true, retainedBytes: 0 };

it('every check passes for a healthy pipeline', () => {
  expect(findingsOf(POSTGRES_CHECKS, facts({})).filter(({ result }) => result !== 'pass')).toEqual([]);
});

it.each<readonly [string, Finding['result'], string, Changes]>([
  ['postgres-version', 'fail', 'version 13', { server: { version: 130_009, versionText: '13.9' } }],
  ['postgres-primary', 'fail', 'a standby', { server: { inRecovery: true } }],
  ['postgres-wal-level', 'fail', 'replica', { server: { walLevel: 'replica' } }],
  ['postgres-encoding', 'warn', 'LATIN1', { server: { encoding: 'LATIN1' } }],
  ['postgres-session-limits', 'warn', 'a timeout is still set', { settings: { statement_timeout: '5000' } }],
  [
    'postgres-session-limits',
    'pass',
    'the lease of a scan',
    { settings: { idle_in_transaction_session_timeout: '30000' } },
  ],
  ['postgres-synchronous', 'fail', 'no standby', { facts: { missingStandby: { answer: 'commits wait' } } }],
  ['postgres-synchronous', 'pass', 'a wildcard', { server: { synchronousStandbyNames: 'ANY 1 (*)' } }],
  ['postgres-pooler', 'warn', 'it passes replication on', { facts: { isPooled: true } }],
  ['postgres-address', 'fail', 'balanced', { facts: { isBalanced: true } }],
  [
    'postgres-clock',
    'warn',
    'an hour ahead',
    { server: { clock: { askedAt: 0, answeredAt: 10, there: 3_600_000 } } },
  ],
  [
    'postgres-wal-sender-timeout',
    'warn',
    'shorter than silenceTimeout',
    { facts: { replication: { ...REPLICATION, walSenderTimeout: 5_000 } } },
  ],
  ['postgres-table', 'fail', 'missing', { facts: { table: { answer: 'missing' } } }],
  ['postgres-table', 'fail', 'children', { table: { child: 'old_outbox' } }],
  ['postgres-columns', 'fail', 'missing', { table: { columns: [] } }],
  [
    'postgres-id',
    'pass',
    'unique together with the partition key',
    {
      table: {
        kind: 'partitioned',
        uniqueKeys: unique('id', 'day'),
        columns: [column('id'), column('key'), column('day', { baseType: 'date' })],
      },
    },
  ],
  ['postgres-id', 'warn', 'two columns', { table: { uniqueKeys: unique('id', 'day') } }],
  [
    'postgres-replica-identity',
    'pass',
    'none, and none needed',
    { table: { withoutReplicaIdentity: ['public.outbox'] } },
  ],
  ['postgres-publication', 'fail', 'dropped after a run', { facts: { publication: { answer: null } } }],
  [
    'postgres-publication',
    'pass',
    'not created yet',
    { facts: { publication: { answer: null }, offset: null, slots: noSlot } },
  ],
  [
    'postgres-publication',
    'fail',
    'missing with create: false',
    { facts: { publication: { answer: null }, offset: null, slots: noSlot }, options: { create: false } },
  ],
  ['postgres-slot', 'fail', 'lost', { slot: { status: 'lost' } }],
  ['postgres-slot', 'fail', 'invalidated', { slot: { invalidation: 'idle_timeout' } }],
  ['postgres-slot', 'fail', 'unreserved', { slot: { status: 'unreserved' } }],
  [
    'postgres-slot',
    'warn',
    'little margin left',
    { slot: { safeBytes: 1 }, server: { slotWalLimit: 100 * 1_048_576 } },
  ],
  [
    'postgres-connections',
    'fail',
    'too few to run',
    { facts: { connectionLimit: { answer: { of: 'role', limit: 5 } } } },
  ],
  [
    'postgres-connections',
    'warn',
    'too few to verify',
    { facts: { connectionLimit: { answer: { of: 'database', limit: 10 } } } },
  ],
  ['postgres-slot-kind', 'fail', 'another plugin', { slot: { plugin: 'wal2json' } }],
  [
    'postgres-slot-kind',
    'fail',
    'another database',
    { slot: { database: 'other', isInThisDatabase: false } },
  ],
  [
    'postgres-slot-reader',
    'fail',
    'another program',
    { slot: { reader: { pid: 5, isFunction: false, name: 'debezium' } } },
  ],
  [
    'postgres-slot-reader',
    'pass',
    'this pipeline',
    { slot: { reader: { pid: 5, isFunction: false, name: 'strandline/orders/ab' } } },
  ],
  ['postgres-slots-free', 'fail', 'none', { facts: { slots: noSlot, offset: null } }],
  ['postgres-senders-free', 'fail', 'none', { server: { maxWalSenders: 1 } }],
  ['postgres-senders-free', 'warn', 'one', { server: { maxWalSenders: 2 } }],
  [
    'postgres-slot-failover',
    'warn',
    'not a failover slot',
    { facts: { standbys: { answer: { count: 1, listed: [] } } } },
  ],
  [
    'postgres-slot-failover',
    'pass',
    'a failover slot',
    { facts: { standbys: { answer: { count: 1, listed: [] } } }, slot: { failover: true } },
  ],
  [
    'postgres-slot-failover',
    'warn',
    'before version 17',
    { facts: { standbys: { answer: { count: 2, listed: [] } } }, slot: { failover: null } },
  ],
  ['postgres-slot-failover', 'pass', 'a listed standby has a copy', standbyWith(COPY)],
  ['postgres-slot-failover', 'warn', 'a listed standby has no copy', standbyWith(null)],
  ['postgres-slot-failover', 'warn', 'the copy is not ready', standbyWith({ ...COPY, isReady: false })],
  ['postgres-slot-failover', 'pass', 'no copy, but gaps are repaired', standbyWith(null, true)],
  ['postgres-slot-leftover', 'pass', 'a copy', standbyWith(COPY)],
  ['postgres-slot-leftover', 'warn', 'a tool may advance it', standbyWith({ ...COPY, state: 'unsynced' })],
  [
    'postgres-slot-leftover',
    'warn',
    'a listed host is down',
    { facts: { otherHosts: [{ address: 'db2:5432', slot: { unasked: 'refused', remedy: 'Start it.' } }] } },
  ],
  ['postgres-standby-slots', 'warn', 'none is listed', standbySlots()],
  [
    'postgres-standby-slots',
    'pass',
    'commits wait',
    { ...standbySlots(), server: { synchronousStandbyNames: 'up' } },
  ],
  ['postgres-standby-slots', 'warn', 'an unseen standby may inherit the list', standbySlots(UP)],
  ['postgres-standby-slots', 'pass', 'the standby has no list', withStandby(standbySlots(UP))],
  [
    'postgres-standby-slots',
    'warn',
    'only the standby has a list',
    withStandby(standbySlots(), { name: 'up', state: 'missing' }),
  ],
  [
    'postgres-standby-slots',
    'fail',
    'one of two is down',
    standbySlots(UP, { name: 'down', state: 'inactive' }),
  ],
  ['postgres-slot-limit', 'warn', 'a limit is set', { server: { slotWalLimit: 4_096 * 1_048_576 } }],
  ['postgres-slot-idle', 'warn', 'a timeout is set', { settings: { idle_replication_slot_timeout: '3600' } }],
  ['postgres-slot-idle', 'warn', 'Neon drops idle slots', { facts: { service: 'neon' } }],
  ['postgres-open-transactions', 'warn', 'an old one', { facts: open(7_200) }],
  ['postgres-open-transactions', 'pass', 'a young one', { facts: open(3) }],
  [
    'postgres-open-transactions',
    'warn',
    'one whose age is hidden',
    { facts: open(null), server: { seesActivity: false } },
  ],
  [
    'postgres-prepared-transactions',
    'warn',
    'an old one',
    { facts: { transactions: { answer: { open: [], prepared: [{ gid: "it's", age: 7_200 }] } } } },
  ],
])('%s: %s (%s)', (check, result, _, changes) => {
  const found = finding(check, changes);
  expect(found?.result, found?.found).toBe(result);
  expect(found?.remedy === null).toBe(result === 'pass');
});

it.each([
  ['a domain over jsonb', { typeOid: 3_802, typeName: 'header_map' }, 'pass'],
  ['a large object', { typeOid: 26, typeName: 'oid' }, 'pass'],
  ['an integer', { typeOid: 23, typeName: 'integer' }, 'warn'],
])('postgres-headers judges %s as the stream does', (_, type, result) => {
  const outbox = { table: 'outbox', id: 'id', key: 'key', headers: 'headers' };
  const changes = { options: { outbox }, table: { columns: [column('headers', type)] } };
  expect(finding('postgres-headers', changes)?.result).toBe(result);
});

it('the statement for a missing publication includes a mapped generated column', () => {
  const missing = finding('postgres-publication', {
    facts: { publication: { answer: null }, offset: null, slots: noSlot },
    options: { create: false },
    table: { columns: [column('id'), column('key', { isGenerated: true })] },
  });
  expect(missing?.remedy).toContain('publish_generated_columns = stored');
});

it('offers no statement for a unique id that a partitioned table would refuse', () => {
  expect(finding('postgres-id', { table: { kind: 'partitioned', uniqueKeys: [] } })?.remedy).toBe(
    'Add a unique constraint on id together with the columns of the partition key.',
  );
});

it('a failed query gives a warning with its reason in each check that depends on it', () => {
  const unasked = { unasked: 'permission denied for table pg_publication', remedy: 'grant select …' };
  const findings = findingsOf(POSTGRES_CHECKS, facts({ facts: { publication: unasked } }));
  const warned = findings.filter(({ result }) => result === 'warn');
  expect(warned.map(({ check }) => check)).toContain('postgres-publication');
  for (const { found, remedy } of warned)
    expect([found, remedy]).toEqual([`could not be checked: ${unasked.unasked}`, unasked.remedy]);
  expect(findings.filter(({ result }) => result === 'pass').length).toBeGreaterThan(15);
});

describe('poolers', () => {
  it.each([
    ['aws-0-eu-west-1.pooler.supabase.com', 5432, true],
    ['db.abcdefghijkl.supabase.co', 6543, true],
    ['db.abcdefghijkl.supabase.co', 5432, false],
    ['ep-cool-sun-123-pooler.eu-west-2.aws.neon.tech', 5432, true],
    ['ep-cool-sun-123.eu-west-2.aws.neon.tech', 5432, false],
    ['my-pooler.example.com', 6543, false],
  ])('%s:%d', (host, port, is) => {
    expect(isPoolerHost(host, port)).toBe(is);
  });
});

describe('managed services by host name', () => {
  it.each([
    ['shop.abc123.eu-west-1.rds.amazonaws.com', 'rds'],
    ['shop.cluster-abc123.eu-west-1.rds.amazonaws.com', 'rds'],
    ['shop.postgres.database.azure.com', 'azure'],
    ['db.abcdefghijkl.supabase.co', 'supabase'],
    ['ep-cool-sun-123.eu-west-2.aws.neon.tech', 'neon'],
    ['db.example.com', null],
  ])('%s', (host, service) => {
    expect(serviceOfHost(host)).toBe(service);
  });
});

describe('advice for managed services', () => {
  const on = (service: PostgresFacts['service'], changes: Changes): Changes => ({
    ...changes,
    facts: { ...changes.facts, service },
  });

  it.each([
    [false, 'stops with PG_SLOT_MISSING'],
    [true, 'repairs the gap'],
  ])('Azure drops a slot when its storage fills (repairs: %s)', (repairsGaps, outcome) => {
    const found = finding('postgres-slot-idle', on('azure', { facts: { repairsGaps } }));
    expect(found?.result).toBe('warn');
    expect(found?.found).toMatch(new RegExp(`storage is nearly full.*${outcome}`));
  });

  it('the rule of a service does not hide a timeout', () => {
    const changes = on('azure', { settings: { idle_replication_slot_timeout: '3600' } });
    expect(finding('postgres-slot-idle', changes)?.remedy).toContain('--name idle_replication_slot_timeout');
  });

  it('Cloud SQL synchronizes slots with its own flags', () => {
    expect(finding('postgres-slot-failover', on('cloudsql', standbyWith(null)))?.remedy).toMatch(
      /hot_standby_feedback.*cloudsql\.logical_slot_sync_dbname.*cloudsql\.synchronized_standby_replicas/,
    );
    const down = { name: 'down', state: 'inactive' } as const;
    const remedy = (...listed: ListedSlot[]): unknown =>
      finding('postgres-standby-slots', on('cloudsql', standbySlots(...listed)))?.remedy;
    expect(remedy(UP, down)).toContain('--database-flags=cloudsql.synchronized_standby_replicas=');
    expect(remedy(down)).toContain('Remove the flag cloudsql.synchronized_standby_replicas');
  });

  it('RDS names the parameter groups of an instance and of a cluster', () => {
    expect(
      finding('postgres-slot-limit', on('rds', { server: { slotWalLimit: 1_048_576 } }))?.remedy,
    ).toMatch(/DB parameter group.*DB cluster parameter group/);
  });
});

it.each([
  ['no dead rows', {}, 'pass', null],
  ['few dead rows', { dead: 9_999, live: 0 }, 'pass', null],
  ['fewer dead rows than live ones', { dead: 20_000, live: 30_000 }, 'pass', null],
  [
    'more dead rows than live ones',
    { dead: 20_000, live: 10_000 },
    'warn',
    /^alter table t set \(.*\); vacuum t; -- as "app"$/,
  ],
  ['off for the table', { off: 'table' as const }, 'warn', /^alter table t reset/],
  ['off for the server', { off: 'server' as const }, 'warn', /^alter system set autovacuum = 'on'/],
])('postgres-outbox-vacuum: %s', (_, change, result, remedy) => {
  const changed = facts({ facts: { vacuum: { answer: { ...VACUUM, ...change } } } });
  const finding = findingsOf(POSTGRES_CHECKS, changed).find(
    ({ check }) => check === 'postgres-outbox-vacuum',
  );
  expect(finding?.result).toBe(result);
  if (remedy === null) expect(finding?.remedy).toBeNull();
  else expect(finding?.remedy).toMatch(remedy);
});

it.each<Partial<SlotFacts>>([
  { database: 'other', isInThisDatabase: false },
  { database: 'other', isInThisDatabase: false, status: 'lost' },
  { type: 'physical', database: null, isInThisDatabase: false },
  { plugin: 'wal2json', reader: { pid: 5, isFunction: false, name: 'debezium' } },
])('no remedy drops or repairs a slot that has another owner: %j', (slot) => {
  const remedies = findingsOf(POSTGRES_CHECKS, facts({ slot })).flatMap(({ remedy }) => remedy ?? []);
  expect(remedies).toContain("Name another slot in the source's option slot.");
  expect(remedies.join()).not.toMatch(/pg_drop_replication_slot|--repair/);
});
