import { expect, test } from 'vitest';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { SourceIdentity, StrandlineError } from '@strandline/core';
import { isOtherLog, isSameLog } from '@strandline/delivery';
import { kafka, mysql, postgres } from 'strandline';
import * as onKafka from '../../packages/kafka/src/source/identity.js';
import * as onMysql from '../../packages/mysql/src/continuity/identity.js';
import * as mysqlPruner from '../../packages/mysql/src/prune/held-back.js';
import * as onPostgres from '../../packages/postgres/src/continuity/identity.js';
import * as postgresPruner from '../../packages/postgres/src/prune/held-back.js';
import { SILENT_LOG } from '../../packages/delivery/src/telemetry/logger.js';
import { FIXTURES } from './fixtures.js';

/*
 * Each story changes something about the server after a release has saved an offset. The columns are the answers that need no server:
 *
 * - start: the error of a start, before it checks the log itself.
 * - command: how a command judges the configured names. `moved` is a mismatch that an operator may resolve without --force.
 * - prune: whether a pruner waits for the offset. A topic has no pruner.
 * - log: whether the engine compares the saved positions with the server's.
 */

type Story = [
  story: string,
  change: SourceIdentity,
  start: string,
  command: string,
  prune: string,
  log: string,
];

// prettier-ignore
const POSTGRES: Story[] = [
  ['a restart',                   {},                                   'own',               'own',     'reads', 'same'],
  ['a failover or physical copy', { timeline: '2' },                    'own',               'own',     'reads', 'same'],
  ['a dump on another server',    { system: '1', tableOid: '1' },       'PG_OFFSET_FOREIGN', 'own',     'other', 'other'],
  ['a renamed database',          { database: 'shop' },                 'PG_OFFSET_FOREIGN', 'moved',   'other', 'other'],
  ['another letter case',         { database: 'Strandline_golden' },    'PG_OFFSET_FOREIGN', 'moved',   'other', 'other'],
  ['another slot',                { slot: 'other' },                    'PG_OFFSET_FOREIGN', 'moved',   'reads', 'same'],
  ['staging on the same server',  { database: 'staging', slot: 'its' }, 'PG_OFFSET_FOREIGN', 'foreign', 'other', 'other'],
  ['a renamed table',             { table: 'public.events' },           'own',               'own',     'reads', 'same'],
  ['a recreated table',           { tableOid: '1' },                    'own',               'own',     'reads', 'same'],
  ['another table',               { table: 'public.b', tableOid: '1' }, 'own',               'own',     'other', 'same'],
];

// prettier-ignore
const MYSQL: Story[] = [
  ['a restart',                  {},                                               'own',                  'own',     'reads', 'same'],
  ['a failover or a dump',       { server: 'b' },                                  'own',                  'own',     'reads', 'same'],
  ['the same without GTIDs',     { server: 'b', gtids: 'off' },                    'own',                  'own',     'other', 'same'],
  ['the other kind of server',   { flavour: 'another' },                           'MYSQL_OFFSET_FOREIGN', 'own',     'other', 'other'],
  ['a renamed table',            { table: 'strandline_golden.events' },            'MYSQL_OFFSET_FOREIGN', 'moved',   'other', 'same'],
  ['another letter case',        { table: 'strandline_golden.Strandline_Outbox' }, 'MYSQL_OFFSET_FOREIGN', 'own',     'reads', 'same'],
  ['staging on the same server', { table: 'staging.strandline_outbox' },           'MYSQL_OFFSET_FOREIGN', 'foreign', 'other', 'same'],
];

// prettier-ignore
const KAFKA: Story[] = [
  ['a restart',         {},                             'own',                  'own',   '', 'same'],
  ['a recreated topic', { topicId: 'b' },               'KAFKA_OFFSET_FOREIGN', 'own',   '', 'other'],
  ['another topic',     { topic: 'b', topicId: 'b' },   'KAFKA_OFFSET_FOREIGN', 'moved', '', 'other'],
  ['another cluster',   { cluster: 'b', topicId: 'b' }, 'KAFKA_OFFSET_FOREIGN', 'own',   '', 'other'],
];

/** The offset is that of another source, or has no identity, as when one of Kafka's own tools has committed it. */
// prettier-ignore
const STRANGERS: [saved: string, here: string, start: string, command: string, prune: string, log: string][] = [
  ['mysql',    'postgres', 'PG_OFFSET_FOREIGN',    'moved', 'other',   'other'],
  ['postgres', 'mysql',    'MYSQL_OFFSET_FOREIGN', 'foreign', 'other', 'other'],
  ['postgres', 'kafka',    'KAFKA_OFFSET_FOREIGN', 'moved', '',        'unknown'],
  ['kafka',    'postgres', 'PG_OFFSET_FOREIGN',    'own',   'other',   'unknown'],
  ['kafka',    'mysql',    'MYSQL_OFFSET_FOREIGN', 'own',   'other',   'unknown'],
  ['nothing',  'postgres', 'PG_OFFSET_FOREIGN',    'own',   'unknown', 'unknown'],
  ['nothing',  'mysql',    'MYSQL_OFFSET_FOREIGN', 'own',   'unknown', 'unknown'],
  ['nothing',  'kafka',    'own',                  'own',   '',        'unknown'],
];

const STORIES = { postgres: POSTGRES, mysql: MYSQL, mariadb: MYSQL, kafka: KAFKA };

function savedBy(release: string, kind: string): SourceIdentity {
  if (kind === 'nothing') return {};
  const text = readFileSync(path.join(FIXTURES, release, `${kind}.json`), 'utf8');
  const fixture = JSON.parse(text) as { identity: SourceIdentity; offset?: { identity: SourceIdentity } };
  return (fixture.offset ?? fixture).identity;
}

function askPostgres(identity: SourceIdentity, here: onPostgres.PostgresIdentity) {
  const { database, slot, table, tableOid } = here;
  const tables = { names: new Set([table]), oids: new Set([tableOid]) };
  return {
    start: () => {
      onPostgres.checkOwner({ identity, watermark: '' }, here, true);
    },
    source: postgres({
      url: `postgres://user@127.0.0.1:1/${database}`,
      slot,
      outbox: { table, id: 'id', key: 'key' },
    }),
    prune: postgresPruner.relationOf(identity, { ...here, tables }),
  };
}

function askMysql(identity: SourceIdentity, here: onMysql.MysqlIdentity) {
  const [database = '', table = ''] = here.table.split('.');
  const { flavour, server } = here as Pick<mysqlPruner.OutboxLocation, 'flavour' | 'server'>;
  return {
    start: () => {
      onMysql.checkIdentity({ identity, watermark: '' }, here);
    },
    source: mysql({ url: `mysql://user@127.0.0.1:1/${database}`, outbox: { table, id: 'id', key: 'key' } }),
    prune: mysqlPruner.relationOf(identity, {
      flavour,
      server,
      table: here.table,
      gtids: !('gtids' in here),
    }),
  };
}

function askKafka(identity: SourceIdentity, here: SourceIdentity) {
  return {
    start: () => {
      onKafka.checkIdentity({ identity }, here);
    },
    source: kafka({ brokers: '127.0.0.1:1', topic: here['topic'] ?? '' }).partition(0),
    prune: '',
  };
}

async function answers(kind: string, identity: SourceIdentity, here: SourceIdentity): Promise<string[]> {
  const ask = { postgres: askPostgres, kafka: askKafka }[kind] ?? askMysql;
  const { start, source, prune } = ask(identity, here as never);
  let code = 'own';
  try {
    start();
  } catch (error) {
    code = (error as StrandlineError).code;
  }
  const mismatch = await source.compareIdentity?.({
    pipeline: 'golden',
    saved: { identity, watermark: '' },
    connect: false,
    signal: new AbortController().signal,
    log: SILENT_LOG,
  });
  const command = mismatch ? (mismatch.mayHaveMoved ? 'moved' : 'foreign') : 'own';
  const log = isSameLog(identity, here, 'any') ? 'same' : isOtherLog(identity, here) ? 'other' : 'unknown';
  return [code, command, prune, log];
}

const cases = readdirSync(FIXTURES).flatMap((release) =>
  Object.entries(STORIES).map(([kind, stories]) => ({ release, kind, stories })),
);

test.each(cases)('whose is the offset that $release saved on $kind', async ({ release, kind, stories }) => {
  const saved = savedBy(release, kind);
  for (const [story, change, ...expected] of stories)
    expect([story, ...(await answers(kind, saved, { ...saved, ...change }))]).toEqual([story, ...expected]);
});

test.each(STRANGERS)('the identity of %s, met by %s', async (saved, here, ...expected) => {
  for (const release of readdirSync(FIXTURES))
    expect(await answers(here, savedBy(release, saved), savedBy('9cf288a', here))).toEqual(expected);
});
