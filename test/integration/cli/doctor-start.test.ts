import type { DeadLetterStore, Finding, Offset } from '@strandline/core';
import { startMariadb, startPostgres } from '@strandline/servers';
import { databaseKinds, runSql, TestLog, testOutbox, waitUntil, type TestOutbox } from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  memoryOffsets,
  mysql,
  PermanentError,
  postgres,
  type Pipeline,
  type PipelineOptions,
  type Source,
  type StrandlineError,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { examine } from '../../../packages/cli/src/inspect/examine.js';
import { endDumps } from '../shared/mysql-topology.js';

const DROP_SLOT =
  'select pg_drop_replication_slot(slot_name) from pg_replication_slots where database = current_database()';

function sqlStore({ url }: TestOutbox): DeadLetterStore {
  return deadLetters(url.startsWith('postgres') ? { postgres: { url } } : { mysql: { url } });
}

/** A pipeline across its restarts. The key `parked` fails. */
class App {
  readonly offsets = new Map<string, Offset>();
  readonly handled: string[] = [];
  options: Partial<PipelineOptions> = {};

  constructor(readonly outbox: TestOutbox) {}

  /** Uses `firstStart`, as `init` does. */
  source(key = 'key'): Source {
    const choice = this.outbox.sourceChoice();
    const outbox = { table: 'outbox', id: 'id', key };
    return 'postgres' in choice
      ? postgres({ ...choice.postgres, outbox })
      : mysql({ url: this.outbox.url, outbox, firstStart: 'now', undecidedXa: 'ignore' });
  }

  define(): Pipeline {
    return definePipeline({
      name: 'orders',
      source: this.source(),
      offsets: memoryOffsets({ storage: this.offsets }),
      log: new TestLog(),
      handle: ({ key }) => {
        if (key === 'parked') throw new PermanentError('refused');
        this.handled.push(key);
      },
      ...this.options,
    });
  }

  async deliver(key: string, meanwhile?: (running: Pipeline) => Promise<unknown>): Promise<void> {
    await using pipeline = this.define();
    await pipeline.start();
    await meanwhile?.(pipeline);
    await this.outbox.insert([{ key }]);
    await waitUntil(`${key} is handled`, () => this.handled.includes(key));
    await pipeline.stop();
    if (!this.outbox.url.startsWith('postgres')) return;
    const active = 'select from pg_replication_slots where database = current_database() and active';
    await waitUntil('the slot is released', async () => (await this.sql(active)).length === 0);
  }

  sql(...statements: string[]): Promise<unknown[]> {
    return runSql(this.outbox.url, ...statements);
  }

  async doctor(): Promise<readonly Finding[]> {
    await using pipeline = this.define();
    return (await examine(pipeline)).findings;
  }

  async failures(): Promise<readonly Finding[]> {
    return (await this.doctor()).filter(({ result }) => result === 'fail');
  }

  /** Doctor runs first, so that it cannot depend on anything that the start leaves behind. */
  async expectStop(code: string): Promise<StrandlineError> {
    const failures = await this.failures();
    await using pipeline = this.define();
    const error = (await pipeline.start().catch((thrown: unknown) => thrown)) as StrandlineError;
    expect(error).toMatchObject({ code });
    expect(failures.map(({ found, remedy }) => `${found} ${remedy ?? ''}`)).toEqual([
      `${code}: ${error.message}`,
    ]);
    return error;
  }

  async expectRepair(code: string): Promise<void> {
    this.options = { onGap: 'repair' };
    const findings = await this.doctor();
    expect(findings.filter(({ result }) => result === 'fail')).toEqual([]);
    const warning = findings.find(({ found }) => found.startsWith(code));
    expect(warning?.found).toContain('the next start repairs this gap');
  }
}

describe.each(databaseKinds)('%s', (kind) => {
  test('doctor fails exactly when a start would, with the same error', async () => {
    await using outbox = await testOutbox(kind);
    const app = new App(outbox);
    const schema =
      kind === 'postgres'
        ? "like 'strandline%'"
        : "like 'strandline%' and table_schema = concat('strandline_', database())";
    expect(await app.failures()).toEqual([]);
    expect(
      await app.sql(`select table_name from information_schema.tables where table_name ${schema}`),
    ).toEqual([]);

    await app.deliver('first', async (running) => {
      await outbox.insert([{ key: 'parked' }]);
      await waitUntil('the key is parked', async () => (await running.deadLetters?.counts())?.keys === 1);
      expect(await app.failures()).toEqual([]);
      expect(running.status()).toMatchObject({ state: 'running', source: { reconnects: 0 } });
    });

    app.offsets.clear();
    const findings = await app.doctor();
    expect(findings.filter(({ result }) => result === 'fail')).toEqual([]);
    expect(findings).toContainEqual(
      expect.objectContaining({ check: 'pipeline-checkpoint', result: 'warn' }),
    );
    await app.deliver('second');

    app.options = { source: app.source('id') };
    await app.expectStop('PIPELINE_KEY_MAPPING');

    await using other = await testOutbox(kind);
    app.options = { deadLetters: sqlStore(other) };
    expect((await app.failures()).map(({ found }) => found)).toEqual([
      expect.stringContaining('PIPELINE_STORE_BEHIND'),
    ]);
  });
});

test('a dropped slot names the repair, and is a warning if the next start makes it', async () => {
  await using outbox = await testOutbox('postgres');
  const app = new App(outbox);
  await app.deliver('first');
  await app.sql(DROP_SLOT);
  expect((await app.expectStop('PG_SLOT_MISSING')).remedy).toContain('strandline verify --repair');
  await app.expectRepair('PG_SLOT_MISSING');
});

test('a repair does not wait for a standby slot that is missing, and then reports it', async () => {
  await using server = await startPostgres({ exclusive: true });
  await using outbox = await testOutbox('postgres', server.url);
  const app = new App(outbox);
  await app.deliver('first');
  await app.sql(DROP_SLOT, "alter system set synchronized_standby_slots = 'gone'", 'select pg_reload_conf()');
  await outbox.insert([{ key: 'missed' }]);
  app.options = { onGap: 'repair' };
  await using pipeline = app.define();
  await pipeline.start();
  await waitUntil('the missed row is handled', () => app.handled.includes('missed'));
  expect(pipeline.status().source?.withheld).toBe('synchronized_standby_slots lists gone (missing)');
});

test('a purged binlog names the repair, and is a warning if the next start makes it', async () => {
  await using server = await startMariadb({ origin: 'local', exclusive: true });
  await using outbox = await testOutbox('mariadb', server.url);
  const app = new App(outbox);
  await app.deliver('first');
  await outbox.insert([{ key: 'unread' }]);
  await endDumps(server);
  const logs = (await app.sql('flush binary logs', 'show binary logs')) as { Log_name: string }[];
  const purge = `purge binary logs to '${logs.at(-1)?.Log_name ?? ''}'`;
  await waitUntil('one file is left', async () => (await app.sql(purge, 'show binary logs')).length === 1);
  expect((await app.expectStop('MYSQL_PURGED')).remedy).toContain('strandline verify --repair');
  await app.expectRepair('MYSQL_PURGED');
});
