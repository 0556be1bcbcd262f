import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { asReader, databaseKinds, readerOf } from '@strandline/test-kit';
import { deadLetters, memoryOffsets, type Pipeline, type PipelineOptions } from 'strandline';
import { describe, expect, test } from 'vitest';
import { acceptOrder } from '../shared/accept-order.js';
import { MAPPING, TenantStage } from '../shared/tenant-stage.js';

/** The key has rows in several tables, so a snapshot stops until their order is accepted. */
async function acceptSnapshot(stage: TenantStage, options: Partial<PipelineOptions> = {}): Promise<void> {
  const stopped = stage.start({ start: 'snapshot' }, options).then(({ finished }) => finished);
  await expect(stopped).rejects.toMatchObject({ code: 'PIPELINE_ORDER_UNKNOWN' });
  await acceptOrder(stage.define({ start: 'snapshot' }, options));
}

function runToEnd(pipeline: Pipeline): Promise<unknown> {
  return pipeline.start().then(() => pipeline.finished);
}

function doubt(problem: string): object {
  return { code: 'PIPELINE_LOG_DOUBT', message: expect.stringContaining(problem) as string };
}

describe.each(databaseKinds)('several tables on %s', (kind) => {
  const prefix = kind === 'postgres' ? 'PG' : 'MYSQL';

  /** Only a binlog shows that a table was dropped, or renamed so that it matches. */
  async function acceptDoubt(define: () => Pipeline, problem: string): Promise<void> {
    if (kind === 'postgres') return;
    await expect(runToEnd(define())).rejects.toMatchObject(doubt(problem));
    await define().verify({ accept: true });
  }

  function rename(stage: TenantStage, tenant: string, from: string, to: string): string {
    const schema = `${stage.database.name}_${tenant}`;
    return `alter table ${schema}.${from} rename to ${kind === 'postgres' ? to : `${schema}.${to}`}`;
  }

  test('a pattern keeps commit order, picks up new tenants and outlives dropped ones', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const first = await stage.start();
    await stage.insert('b:1', 'a:1', 'b:2');
    await stage.addTenants('c');
    await stage.insert('c:1', 'a:2');
    await stage.dropTenant('a');
    await stage.insert('b:3');
    await stage.untilHandled('b:3');
    await first.stop();

    await stage.addTenants('d', 'e');
    await stage.insert('d:1', 'e:1');
    await stage.dropTenant('d');
    await stage.insert('c:2');
    await stage.start();
    await stage.untilHandled('c:2');
    expect(stage.ids).toEqual(['b:1', 'a:1', 'b:2', 'c:1', 'a:2', 'b:3', 'd:1', 'e:1', 'c:2']);
    expect(stage.handled.map(({ payload }) => payload)).toEqual(stage.ids.map((row) => ({ row })));
    expect(stage.handled[0]).toMatchObject({ id: `${stage.table('b')}:1`, table: stage.table('b') });
  });

  test('a list has a mapping for each table, also when one statement writes two of them', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const audit = kind === 'postgres' ? '"audit.log"' : '`audit.log`';
    const schema = kind === 'postgres' ? 'public' : stage.database.name;
    const copy = `insert into ${schema}.${audit} values (new.k, new.id)`;
    await stage.sql(
      `create table ${audit} (entity varchar(40), n bigint primary key)`,
      ...(kind === 'postgres'
        ? [`create function copy() returns trigger language plpgsql as 'begin ${copy}; return new; end'`]
        : []),
      `create trigger ${kind === 'postgres' ? '' : `${stage.database.name}_a.`}copy after insert on ${stage.table('a')}
       for each row ${kind === 'postgres' ? 'execute function copy()' : copy}`,
    );
    const outboxes = [
      { table: [stage.table('a'), stage.table('b')], ...MAPPING },
      { table: '"audit.log"', id: 'n', key: 'entity' },
    ];
    const mistyped = stage.start({ outboxes: [...outboxes, { table: 'nope', ...MAPPING }] });
    await expect(mistyped).rejects.toMatchObject({ code: `${prefix}_TABLE_MISSING` });
    const first = await stage.start({ outboxes });
    await stage.insert('a:1', 'b:1');
    await stage.untilHandled('b:1');
    await first.stop();
    await stage.dropTenant('a');
    await stage.insert('b:2');
    await stage.start({ outboxes });
    await stage.untilHandled('b:2');
    expect(stage.ids).toEqual(['a:1', `${schema}.audit.log:1`, 'b:1', 'b:2']);
  });

  test('a pipeline that grows keeps the ids and idempotency keys of its table, and skips no unsettled row', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const { name } = stage.database;
    if (kind === 'postgres')
      await stage.sql(`create publication strandline_${name} for all tables with (publish = 'insert')`);
    const outbox = { table: stage.table('a'), ...MAPPING, key: 'id' };
    const keys = new Map<string, string>();
    const handle = (event: OutboxEvent, { idempotencyKey }: HandlerContext): void => {
      if (event.id === '1' && !keys.has('failed')) throw new Error('not yet');
      keys.set(event.id, idempotencyKey);
      stage.handled.push(event);
    };
    const retry = { attempts: 1_000 };
    const single = await stage.start({ outbox, outboxes: null }, { handle, retry });
    // The second row of `a` is settled as the second row of the transaction, which its first row is about to become.
    await stage.insert('b:1', 'a:1', 'a:2');
    await stage.untilHandled('2');
    await single.stop();
    expect(stage.savedOffset(name)?.completed).toHaveLength(1);

    keys.set('failed', '');
    await expect(stage.start()).rejects.toMatchObject(
      kind === 'postgres'
        ? { code: 'PG_CONFIG' }
        : { code: 'PIPELINE_IDENTITY', remedy: expect.stringContaining('the former table again') as string },
    );
    await stage.start({ outbox }, { handle });
    await stage.untilHandled('1');
    await stage.untilHandled('b:1');
    const [, environment = ''] = keys.get('2')?.split('/') ?? [];
    expect(keys.get('1')).toBe(`${name}/${environment}/${stage.table('a')}/1`);
    expect(keys.get(`${stage.table('b')}:1`)).not.toBe(keys.get('1'));
  });

  test('a pipeline of the same name on other tables is refused, unless an operator moves the offset', async () => {
    await using stage = await TenantStage.create(kind);
    const { name, url } = stage.database;
    const only = (tenant: string) => ({ outboxes: { table: stage.table(tenant), ...MAPPING } });
    await stage.addTenants('a1', 'b');
    if (kind === 'postgres')
      await stage.sql(`create publication strandline_${name} for all tables with (publish = 'insert')`);
    const first = await stage.start(only('a*'));
    await stage.insert('a1:1');
    await stage.untilHandled('a1:1');
    const refusal = {
      code: `${prefix}_CONFIG`,
      message: expect.stringContaining('of the same name') as string,
    };
    await expect(stage.start(only('b'))).rejects.toMatchObject(refusal);
    await first.stop();

    const others = [
      stage.define(only('b'), { offsets: memoryOffsets() }),
      kind === 'postgres'
        ? stage.define({ outboxes: null, outbox: only('b').outboxes })
        : // The first pipeline's table is hidden from this user.
          stage.define({ ...only('b*'), url: asReader(url) }),
    ];
    for (const other of others) await expect(other.start()).rejects.toMatchObject(refusal);
    await expect(stage.define(only('b')).control.pause()).rejects.toMatchObject({
      code: 'PIPELINE_IDENTITY',
    });

    await stage.define(only('b')).offset.set({ position: stage.savedOffset(name)?.watermark ?? '' });
    await stage.start(only('b'));
    await stage.insert('a1:2', 'b:1');
    await stage.untilHandled('b:1');
    expect(stage.ids).toEqual(['a1:1', 'b:1']);
  });

  test('a pipeline keeps its offset while all of its entries are replaced in steps, and its table is renamed', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const renamed = stage.table('b').replace('.outbox', '.events');
    const run = async (tables: string[], row: string, id: string): Promise<void> => {
      const pipeline = await stage.start({ outboxes: { table: tables, ...MAPPING } });
      await stage.sql(`insert into ${tables.at(-1) ?? ''} values (${row}, 'key', null)`);
      await stage.untilHandled(id);
      await pipeline.stop();
    };
    await run([stage.table('a')], '1', 'a:1');
    await run([stage.table('a'), stage.table('b')], '1', 'b:1');
    await (await stage.start()).stop();
    await run([stage.table('b')], '2', 'b:2');
    await stage.sql(rename(stage, 'b', 'outbox', 'events'));
    await acceptDoubt(() => stage.define({ outboxes: { table: renamed, ...MAPPING } }), 'was renamed');
    await run([renamed], '3', 'b.events:3');
    expect(new Set(stage.ids)).toEqual(new Set(['a:1', 'b:1', 'b:2', 'b.events:3']));
  });

  test('a table that is renamed out of its pattern stops the pipeline, until its new name is added', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const renamed = stage.table('b').replace('.outbox', '.events');
    const pipeline = await stage.start();
    await stage.insert('b:1');
    await stage.untilHandled('b:1');
    await stage.sql(rename(stage, 'b', 'outbox', 'events'), `insert into ${renamed} values (2, 'key', null)`);
    await stage.insert('a:1');
    await expect(pipeline.finished).rejects.toMatchObject(doubt(renamed));
    expect(stage.ids).toEqual(['b:1']);
    await stage.start({ outboxes: { table: [stage.pattern, renamed], ...MAPPING } });
    await stage.untilHandled('a:1');
    expect([...new Set(stage.ids)]).toEqual(['b:1', 'b.events:2', 'a:1']);

    // Row 1 has another id now, and a repair would deliver it again.
    const command = stage.define({ outboxes: { table: [stage.pattern, renamed], ...MAPPING } });
    expect(await command.verify()).toMatchObject({ verdict: 'unknown', missing: 0, unknown: 1 });
    if (kind !== 'postgres') {
      // An acceptance must not give up another table's missing row.
      await stage.sql('set sql_log_bin = 0', `insert into ${stage.table('a')} values (9, 'key', null)`);
      expect(await command.verify()).toMatchObject({ verdict: 'missing', missing: 2, unknown: 0 });
      await stage.sql(`delete from ${stage.table('a')} where id = 9`);
    }
    await command.verify({ accept: true });
    expect(await command.verify()).toMatchObject({ verdict: 'complete', missing: 0, unknown: 0 });
  });

  test('a table that is renamed out of its pattern during a stop is a doubt, and one that is swapped is none', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    await (await stage.start()).stop();
    const [a, next] = [stage.table('a'), `${stage.table('a')}_next`];
    await stage.sql(
      ...(kind === 'postgres'
        ? [
            `create table ${next} (like ${a} including all)`,
            `${rename(stage, 'a', 'outbox', 'former')}; ${rename(stage, 'a', 'outbox_next', 'outbox')}`,
          ]
        : [`create table ${next} like ${a}`, `rename table ${a} to ${a}_former, ${next} to ${a}`]),
      rename(stage, 'b', 'outbox', 'retired'),
    );
    await stage.insert('a:1');
    await expect(runToEnd(stage.define())).rejects.toMatchObject(doubt('_b.retired'));
    expect((await stage.define().verify({ accept: true })).accepted).toHaveLength(1);
    await stage.start();
    await stage.untilHandled('a:1');
  });

  test('an interrupted snapshot resumes although its table was dropped', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b', 'c');
    await stage.insert('c:1', 'b:1', 'b:2', 'a:1', 'a:2');
    let isStuck = false;
    const handle = (event: OutboxEvent): void => {
      isStuck = event.id === `${stage.table('b')}:2`;
      if (isStuck) throw new Error('not yet');
      stage.handled.push(event);
    };
    await acceptSnapshot(stage);
    const first = await stage.start({ start: 'snapshot' }, { handle, retry: { attempts: 1_000 } });
    await stage.until('the snapshot is stuck', () => isStuck);
    await first.stop();
    // Neither a table that has been read nor a later one takes any rows with it.
    await stage.addTenants('e');
    for (const tenant of ['e', 'a', 'b']) await stage.dropTenant(tenant);
    await stage.addTenants('d');
    await stage.insert('d:1', 'c:2');
    await acceptDoubt(() => stage.define({ start: 'snapshot' }), `read ${stage.database.name}_b,`);
    await stage.start({ start: 'snapshot' });
    await stage.untilHandled('c:2');
    expect(stage.ids).toEqual(['a:1', 'a:2', 'b:1', 'c:1', 'd:1', 'c:2']);
  });

  test('verify, repair, doctor, prune and destroy tell equal ids of different tables apart', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const define = (): Pipeline => stage.define();
    const first = define();
    await first.start();
    await stage.insert('a:1', 'b:2');
    await stage.untilHandled('b:2');
    await first.stop();
    await stage.addTenants('c');
    await stage.insert('b:1', 'c:2');
    await define().offset.set('now');
    const report = await define().verify();
    expect(report.missingRows.map(({ id }) => id)).toEqual([
      `${stage.table('b')}:1`,
      `${stage.table('c')}:2`,
    ]);
    await expect(define().repair()).rejects.toThrow('the first is in another table');
    const repair = await define().repair({ review: () => undefined });
    expect(repair).toMatchObject({ settled: 2, state: 'completed' });
    expect(stage.ids).toEqual(['a:1', 'b:2', 'b:1', 'c:2']);

    const running = define();
    await running.start();
    expect(await running.verify()).toMatchObject({ rows: 4, delivered: 4 });
    const source = (kind === 'postgres' ? 'postgres' : 'mysql') + '-outboxes';
    const findings = await stage.diagnose();
    expect(findings.find(({ check }) => check === source)).toMatchObject({ result: 'pass' });
    expect(findings.filter(({ result }) => result === 'fail')).toEqual([]);
    // The history needs these rows, so none may go.
    expect((await running.prune({ keep: 0, patience: 60_000 })).figures.rowsDeleted).toBe(0);
    await running.stop();

    const items = await define().destroy();
    expect(items.filter(({ outcome }) => outcome !== 'removed')).toEqual([]);
    await acceptSnapshot(stage, { history: { payloads: true } });
    const withPayloads = await stage.start({ start: 'snapshot' }, { history: { payloads: true } });
    await stage.until('the rows are recorded again', () => {
      const { settled, unsaved } = withPayloads.status();
      return settled === 4 && unsaved === 0;
    });
    expect((await withPayloads.prune({ keep: 0, patience: 60_000 })).figures.rowsDeleted).toBe(4);
  });

  test('a replay restores the rows of each table', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    const pipeline = await stage.start();
    await stage.insert('b:1', 'a:1');
    await stage.untilHandled('a:1');
    await pipeline.stop();
    const replay = await stage.define().replay({ key: 'key', from: 'earliest' });
    await replay.finished;
    expect(stage.handled.slice(2).map(({ payload }) => payload)).toEqual([{ row: 'b:1' }, { row: 'a:1' }]);
  });
});

describe.each(['mysql', 'mariadb'] as const)('tenants on %s', (kind) => {
  test('get a SQL store although the URL names no database', async () => {
    await using stage = await TenantStage.create(kind);
    await using _ = {
      [Symbol.asyncDispose]: async () => {
        await stage.sql('drop database if exists strandline_');
      },
    };
    await stage.addTenants('a');
    await using pipeline = await stage.start({ url: stage.database.url.replace(/\/[^/]+$/, '/') });
    await stage.insert('a:1');
    await stage.untilHandled('a:1');
    expect(await pipeline.deadLetters?.counts()).toMatchObject({ waiting: 0 });
  });

  test('are streamed without a grant on them, and an insert that is logged as a statement stops the pipeline', async () => {
    await using stage = await TenantStage.create(kind);
    const url = asReader(stage.database.url).replace(/\/[^/]+$/, '/');
    const store = deadLetters({ mysql: { url }, schema: `strandline_${stage.database.name}` });
    const pipeline = await stage.start({ url }, { deadLetters: store });
    await stage.addTenants('a');
    await stage.insert('a:1');
    await stage.untilHandled('a:1');
    await stage.sql(
      "set session binlog_format = 'STATEMENT'",
      `insert into ${stage.table('a')} values (2, 'key', null)`,
      "set session binlog_format = 'ROW'",
    );
    await expect(pipeline.finished).rejects.toMatchObject({ code: 'MYSQL_STATEMENT' });
  });
});

test('a child table that a tenant on Postgres had during a stop is a doubt', async () => {
  await using stage = await TenantStage.create('postgres');
  await stage.addTenants('a', 'b');
  await (await stage.start()).stop();
  await stage.sql(
    `create table child () inherits (${stage.table('b')})`,
    "insert into child values (1, 'key', null)",
    'drop table child',
  );
  await stage.insert('a:1');
  await expect(runToEnd(stage.define())).rejects.toMatchObject(doubt(`${stage.table('b')} has had a child`));
  await stage.define().verify({ accept: true });
  await stage.start();
  await stage.untilHandled('a:1');
});

describe('tenants on Postgres, with a role that may not alter the publication', () => {
  async function restricted(
    stage: TenantStage,
  ): Promise<{ url: string; publish: (tenant: string) => string }> {
    const { name, url } = stage.database;
    await stage.addTenants('a');
    await stage.sql(
      `create role ${readerOf(name)} login replication password '${new URL(url).password}'`,
      'create schema strandline',
      `grant usage, create on schema strandline to ${readerOf(name)}`,
      `create publication strandline_${name} for table ${stage.table('a')} with (publish = 'insert')`,
    );
    const publish = (tenant: string): string =>
      `alter publication strandline_${name} add table ${stage.table(tenant)}`;
    return { url: asReader(url), publish };
  }

  test('one that is published before its first insert is picked up, without any grant', async () => {
    await using stage = await TenantStage.create('postgres');
    const { url, publish } = await restricted(stage);
    await stage.start({ url });
    await stage.addTenants('b');
    await stage.until('the table is reported', () => stage.log.has('not in the publication'));
    await stage.sql(publish('b'));
    await stage.insert('b:1');
    await stage.dropTenant('a');
    await stage.insert('b:2');
    await stage.untilHandled('b:2');
    expect(stage.ids).toEqual(['b:1', 'b:2']);
  });

  test("doctor's remedy has new tenants published from their first row", async () => {
    await using stage = await TenantStage.create('postgres');
    const { url } = await restricted(stage);
    await stage.start({ url });
    const finding = (await stage.diagnose()).find(({ check }) => check === 'postgres-outboxes');
    await stage.sql(/begin; .*/.exec(finding?.remedy ?? '')?.[0] ?? 'no remedy');
    await stage.addTenants('b');
    await stage.insert('b:1', 'a:1');
    await stage.untilHandled('a:1');
    expect(stage.ids).toEqual(['b:1', 'a:1']);
  });

  test('one that is written first stops the pipeline, and a repair delivers its rows', async () => {
    await using stage = await TenantStage.create('postgres');
    const { url, publish } = await restricted(stage);
    await stage.sql(
      `grant usage on schema ${stage.database.name}_a to public`,
      `grant select on ${stage.table('a')} to public`,
    );
    const pipeline = await stage.start({ url });
    await stage.addTenants('b');
    await stage.insert('b:1', 'a:1');
    await expect(pipeline.finished).rejects.toThrow(/alter publication .* add table .*_b"."outbox"/);
    await stage.sql(publish('b'));
    await expect(stage.start({ url })).rejects.toMatchObject({
      code: 'PG_PUBLICATION_CHANGED',
      message: expect.stringContaining(stage.table('b')) as string,
    });
    expect(stage.ids).toEqual([]);
    const repair = await stage.define().repair({ review: () => undefined });
    expect(repair.state).toBe('completed');
    await stage.start({ url });
    await stage.insert('b:2');
    await stage.untilHandled('b:2');
    expect(stage.ids).toEqual(['a:1', 'b:1', 'b:2']);
  });
});
