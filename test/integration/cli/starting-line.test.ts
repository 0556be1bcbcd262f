import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { startRedis } from '@strandline/servers';
import { runSql, TestLog, waitUntil } from '@strandline/test-kit';
import { createConnection } from 'mysql2/promise';
import pg from 'pg';
import { definePipeline, mysql, postgres, redisOffsets, setup, type OutboxEvent } from 'strandline';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };
const NO_REDIS = 'redis://127.0.0.1:1';

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 240_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  const [sourceName, startOption] = isPostgres ? ['postgres', 'start'] : ['mysql', 'firstStart'];
  const DATED = isPostgres ? 'timestamptz not null default now()' : 'datetime(6) not null default now(6)';
  let server: EnvironmentServer;
  let other: EnvironmentServer;
  let redisUrl: string;

  beforeAll(async () => {
    const redis = await startRedis({ exclusive: true });
    redisUrl = redis.url;
    [server, other] = await Promise.all([environmentServer(kind), environmentServer(kind)]);
    return async () => {
      await Promise.all([redis, server, other].map((one) => one[Symbol.asyncDispose]()));
    };
  });

  /** One database with the restricted role, for the library and for commands. The databases of a test share their Redis keys. */
  async function environment(name: string, at = server) {
    await at.create(name);
    const sql = (...statements: string[]) => runSql(at.url(name), ...statements);
    const addDates = () => sql(`alter table outbox add created_at ${DATED}`);
    await addDates();
    const [url, keyPrefix] = [at.url(name, 'strandline'), name.replace(/_.*/, '')];
    const [log, folder, handled] = [new TestLog(), new CommandFolder(), [] as number[]];
    onTestFinished(async () => {
      await folder[Symbol.asyncDispose]();
      for (const slot of await at.slots(name))
        await at.run(`select pg_drop_replication_slot('${String(slot)}')`).catch(() => undefined);
    });
    type Options = Record<string, unknown> & { source?: object };
    const define = ({ source, ...more }: Options = {}) => {
      const pipeline = definePipeline({
        name: 'orders',
        source: (isPostgres ? postgres : mysql)({ url, outbox: OUTBOX, ...source }),
        offsets: redisOffsets({ url: redisUrl, keyPrefix }),
        log,
        handle: ({ payload }: OutboxEvent) => void handled.push((payload as { cents: number }).cents),
        ...more,
      });
      pipeline.finished.catch(() => undefined);
      onTestFinished(() => pipeline.stop());
      return pipeline;
    };
    const configure = (options = '', redis = redisUrl, source = {}) => {
      writeFileSync(
        folder.file(CONFIG),
        `import { appendFileSync } from 'node:fs';
        import { definePipeline, env, ${sourceName}, redisOffsets } from 'strandline';
        export default definePipeline({ name: 'orders',
          source: ${sourceName}({ url: env('STRANDLINE_DATABASE_URL'), ...${JSON.stringify({ outbox: OUTBOX, ...source })} }),
          offsets: redisOffsets({ url: '${redis}', keyPrefix: '${keyPrefix}' }),
          handle: ({ payload }) => appendFileSync('handled', payload.cents + ' '), ${options} });`,
      );
    };
    configure();
    const ask = (...args: string[]) =>
      folder.ask(args, { STRANDLINE_DATABASE_URL: url, DATABASE_URL: at.url(name) });
    return {
      ...{ sql, log, define, configure, ask },
      pay: (...amounts: number[]) => at.pay(name, ...amounts),
      /** Writes events that are dated long ago. */
      seed: (...amounts: number[]) =>
        sql(
          ...amounts.map(
            (cents) =>
              `insert into outbox (aggregate_id, payload, created_at) values ('a', '{"cents": ${String(cents)}}', '2020-01-01')`,
          ),
        ),
      async recreate() {
        // MySQL dates a table in whole seconds.
        const clock = async () => JSON.stringify(await sql(isPostgres ? 'select 1' : 'select now()'));
        const before = await clock();
        if (!isPostgres) await waitUntil('the next second begins', async () => (await clock()) !== before);
        await at.recreate(name, 'tables');
        await addDates();
      },
      async setUp(options?: Options, reset = false, newConsumer = false) {
        await using pipeline = define(options);
        const { complete, notes } = await setup(pipeline, { url: at.url(name), reset, newConsumer });
        expect(complete, notes.join()).toBe(true);
        return notes.join('\n');
      },
      /** Starts, writes the last amount, and stops when that has arrived. */
      async delivers(amounts: number[], options?: Options) {
        await using pipeline = define(options);
        await pipeline.start();
        await at.pay(name, ...amounts.slice(-1));
        await waitUntil('the last is handled', () => handled.at(-1) === amounts.at(-1));
        expect(handled.splice(0)).toEqual(amounts);
      },
      async refusal(options?: Options) {
        await using pipeline = define(options);
        return await pipeline.start().then(() => 'It has started.', String);
      },
      /** Runs the command of a message that begins with these words. */
      async follow(message: string, words: string, ...more: string[]) {
        const [, command = ''] = new RegExp(`\`strandline (${words}[^\`]*)\``).exec(message) ?? [];
        const answer = await ask(...command.split(' '), ...more);
        expect(answer.code, answer.stdout + answer.stderr).toBe(0);
      },
      /** What commands have delivered since the last call. */
      repaired() {
        const file = folder.file('handled');
        const amounts = existsSync(file) ? readFileSync(file, 'utf8').trim().split(' ').map(Number) : [];
        rmSync(file, { force: true });
        return amounts;
      },
    };
  }

  const listsOf = (name: string) => `strandline${isPostgres ? '' : `_${name}`}.strandline_id_lists`;

  describe('a set-up beside existing rows', () => {
    test('lets the first start deliver what commits afterwards, also with a smaller id, and verify agrees', async () => {
      const shop = await environment('line');
      await shop.pay(1);
      const open = isPostgres
        ? new pg.Client(server.url('line'))
        : await createConnection({ uri: server.url('line'), allowPublicKeyRetrieval: true });
      if (open instanceof pg.Client) await open.connect();
      onTestFinished(() => open.end());
      const inOpen = (text: string) => (open as pg.Client).query(text);
      await inOpen('begin');
      await inOpen(`insert into outbox (aggregate_id, payload) values ('a', '{"cents": 3}')`);
      await shop.pay(2);
      const { code, stdout } = await shop.ask('setup');
      expect([code, stdout]).toEqual([0, expect.stringContaining('will skip the existing rows (2)')]);
      expect(await server.slots('line')).toEqual([]);
      await inOpen('commit');
      await shop.pay(4);
      expect(await shop.setUp()).toContain('the 2 rows that an earlier set-up found');
      await shop.sql('delete from outbox where id = 1');
      await shop.delivers([3, 4, 5]);
      expect(await shop.define().verify()).toMatchObject({ verdict: 'complete', preexisting: 1, missing: 0 });
      const lists = await shop.sql(`select distinct list_name from ${listsOf('line')}`);
      expect(JSON.stringify(lists)).not.toMatch(/\bline|set up|awaited/);
    });

    test('lists the rows of several pages and tables once, also when two run at a time', async () => {
      const shop = await environment('many');
      await shop.sql(
        isPostgres
          ? 'create table outbox_b (like outbox including all)'
          : 'create table outbox_b like outbox',
      );
      await shop.pay(0);
      for (let doubling = 0; doubling < 14; doubling += 1)
        await shop.sql('insert into outbox (aggregate_id, payload) select aggregate_id, payload from outbox');
      const payB = (cents: number) =>
        shop.sql(`insert into outbox_b (aggregate_id, payload) values ('b', '{"cents": ${String(cents)}}')`);
      await payB(0);
      const several = {
        source: {
          outbox: undefined,
          outboxes: [{ ...OUTBOX, table: `${isPostgres ? 'public' : 'many'}.outbo*` }],
        },
      };
      // With an explicit start, a set-up only grants.
      await shop.setUp({ source: { ...several.source, [startOption]: 'now' } });
      for (const notes of await Promise.all([shop.setUp(several), shop.setUp(several)]))
        expect(notes).toContain('16385');
      await payB(1);
      await shop.delivers([1, 2], { ...several, concurrency: 1 });
      expect(
        await shop.sql(`select distinct list_name from ${listsOf('many')} where list_name like 'baseline%'`),
      ).toHaveLength(1);
    });

    test('draws a new line after a reset, and yields to an explicit start', async () => {
      const shop = await environment('redrawn');
      await shop.pay(1);
      for (const name of ['orders', 'mail']) await shop.setUp({ name });
      await shop.pay(2);
      await shop.setUp({}, true);
      await shop.pay(3);
      await shop.delivers([3, 4]);
      await shop.delivers([5], { name: 'mail', source: { [startOption]: 'now' } });
    });

    test('says beforehand that rows get deleted, and that their order is unknown', async () => {
      const shop = await environment('unsorted');
      await shop.sql(
        'drop table outbox',
        'create table outbox (id varchar(9) primary key, aggregate_id varchar(9) not null, payload json not null)',
      );
      const write = (...ids: string[]) =>
        shop.sql(...ids.map((id) => `insert into outbox values ('${id}', 'a', '{}')`));
      await write('x', 'y');
      await shop.sql("delete from outbox where id = 'x'");
      await waitUntil('the statistics have the deletion', async () =>
        (await shop.setUp()).includes('get deleted'),
      );
      expect(await shop.setUp()).toMatch(/No column of \S+outbox gives the order/);
      await write('b', 'a');
      const { code, stdout } = await shop.ask('setup');
      expect([code, stdout]).toEqual([1, expect.stringContaining('cannot be delivered in a known order')]);
      expect(await shop.refusal()).toContain('cannot be delivered in a known order');
    });
  });

  describe('a change of the table after such a set-up', () => {
    async function drawn(name: string) {
      const shop = await environment(name);
      await shop.pay(1, 2);
      await shop.setUp();
      return shop;
    }

    test('stops the start if equal rows have taken the ids, and a snapshot delivers them', async () => {
      const shop = await drawn('truncated');
      await shop.sql(`truncate outbox${isPostgres ? ' restart identity' : ''}`);
      await shop.pay(1, 2, 3);
      const { code, stdout } = await shop.ask('setup', '--new-environment');
      expect([code, stdout]).toEqual([
        1,
        expect.stringMatching(/Another row has taken the id 1[^]*orders will not start/),
      ]);
      await shop.follow(await shop.refusal(), 'setup --start snapshot');
      await shop.delivers([1, 2, 3, 4]);
    });

    test('stops it if the counter was set back to the middle of many rows', async () => {
      const shop = await environment('setback');
      const values = Array.from({ length: 900 }, () => "('a', '{}')").join();
      await shop.sql(`insert into outbox (aggregate_id, payload) values ${values}`);
      await shop.setUp();
      await shop.sql('delete from outbox where id <= 100 or id > 400');
      await shop.pay(1);
      expect((await shop.ask('setup')).code).toBe(0);
      await shop.sql(
        'delete from outbox where id > 400',
        isPostgres
          ? "select setval(pg_get_serial_sequence('outbox', 'id'), 400)"
          : 'alter table outbox auto_increment = 401',
      );
      await shop.pay(2);
      expect(await shop.refusal()).toContain('Another row has taken the id 401');
    });

    test('stops it if the table was replaced, and a confirmation keeps the line', async () => {
      const shop = await drawn('replaced');
      await shop.recreate();
      await shop.sql(`insert into outbox (id, aggregate_id, payload) values (900, 'b', '{"cents": 3}')`);
      await shop.setUp();
      const refusal = await shop.refusal();
      expect(refusal).toContain('was replaced');
      await shop.follow(refusal, 'setup --new-environment');
      await shop.sql(isPostgres ? "select setval('outbox_id_seq', 900)" : 'select 1');
      await shop.delivers([3, 4], { concurrency: 1 });
    });

    test('stops it if the config has another id or table, until a reset', async () => {
      const shop = await drawn('remapped');
      expect(await shop.refusal({ source: { outbox: { ...OUTBOX, id: 'event_type' } } })).toContain(
        'other ids',
      );
      const source = {
        outbox: undefined,
        outboxes: [{ ...OUTBOX, table: `${isPostgres ? 'public' : 'remapped'}.outbo*` }],
      };
      await shop.pay(3);
      expect(await shop.setUp({ source })).toContain('will stop');
      const refusal = await shop.refusal({ source });
      shop.configure(undefined, undefined, source);
      await shop.follow(refusal, 'setup --reset', '--yes');
      await shop.pay(4);
      await shop.delivers([4, 5], { source });
    });

    test('does not stop it if the table was only rebuilt, or the key is mapped differently', async () => {
      const shop = await drawn('rebuilt');
      await shop.pay(3);
      await shop.sql(
        'alter table outbox add note int',
        isPostgres ? 'vacuum full outbox' : 'alter table outbox force',
      );
      await shop.delivers([3, 4], { source: { outbox: { ...OUTBOX, key: 'event_type' } } });
    });
  });

  describe('beside the offset of a database of the same name', () => {
    async function twins(name: string) {
      const live = await environment(name);
      await live.setUp();
      await live.seed(1);
      await live.delivers([1, 2]);
      return [live, await environment(name, other)] as const;
    }

    test('a set-up records nothing and asks, and exits with 1', async () => {
      const [, next] = await twins('asks');
      await next.seed(1, 2, 3);
      const asked = await next.ask('setup');
      expect([asked.code, asked.stdout]).toEqual([
        1,
        expect.stringMatching(/Nothing was recorded[^]*orders will not start[^\n]*\n$/),
      ]);
      const lists = `select 1 from information_schema.tables where concat(table_schema, '.', table_name) = '${listsOf('asks')}'`;
      expect(await next.sql(lists)).toEqual([]);
      const json = await next.ask('setup', '--json');
      expect([json.code, JSON.parse(json.stdout)]).toMatchObject([1, { complete: false, canStart: false }]);
      await next.follow(asked.stdout, 'setup --new-environment');
      await next.pay(4);
      await next.delivers([4, 5]);
    });

    test('a line that was drawn while Redis was down confirms nothing', async () => {
      const [, next] = await twins('down');
      await next.seed(1, 2);
      next.configure(undefined, NO_REDIS);
      const { code, stdout } = await next.ask('setup');
      expect([code, stdout]).toEqual([1, expect.stringContaining('will skip the existing rows (2)')]);
      await next.pay(3);
      next.configure();
      const refusal = await next.refusal();
      expect(refusal).toContain('may have replaced');
      await next.follow(refusal, 'setup --new-environment');
      await next.delivers([3, 4]);
    });

    test.each([
      ['--new-environment', [], [1, 2, 3]],
      ['--reset', ['--yes'], [3]],
    ])(
      'rows that are dated before an empty set-up stop the start, until setup %s',
      async (flag, more, expected) => {
        const [live, next] = await twins(`copied${String(more.length)}`);
        await next.setUp();
        await next.seed(1, 2);
        const refusal = await next.refusal();
        expect(refusal).toMatch(/row 1 is dated before[^]*may have replaced/);
        expect((await next.ask('setup')).code).toBe(1);
        await next.follow(refusal, `setup ${flag}`, ...more);
        await next.delivers(expected);
        await live.delivers([11]);
      },
    );

    test('such rows continue with the SQL store and a repair', async () => {
      const [live, next] = await twins('moved');
      await live.pay(3);
      await next.setUp();
      await copyTable(server.url('moved'), other.url('moved'), 'outbox');
      const refusal = await next.refusal();
      expect(refusal).toContain('dated before');
      expect((await next.ask('verify', '--repair', '--yes')).stderr).toContain('bring the SQL store along');
      // This stands for the restore of a dump of the SQL store.
      await next.define().deadLetters?.migrate({ apply: true });
      const schema = isPostgres ? 'strandline' : 'strandline_moved';
      const tables = await live.sql(
        `select table_name as name from information_schema.tables where table_schema = '${schema}'`,
      );
      for (const { name } of tables.filter((table) => table['name'] !== 'strandline_starts'))
        await copyTable(server.url('moved'), other.url('moved'), `${schema}.${String(name)}`);
      const restored = await next.ask('setup');
      expect([restored.code, restored.stdout]).toEqual([1, expect.stringContaining('verify --repair')]);
      await next.follow(refusal, 'verify --repair', '--yes');
      expect(next.repaired()).toEqual([3]);
      expect((await next.ask('setup')).code).toBe(0);
    });

    test('new rows are delivered', async () => {
      const [, next] = await twins('fresh');
      await next.setUp();
      await next.pay(1);
      expect((await next.ask('setup')).code).toBe(0);
      await next.delivers([1, 2]);
    });
  });

  async function copyTable(from: string, to: string, table: string) {
    await runSql(to, `delete from ${table}`);
    if (isPostgres) {
      const [{ rows } = {}] = await runSql(
        from,
        `select coalesce(json_agg(t), '[]')::text as rows from ${table} t`,
      );
      await runSql(
        to,
        `insert into ${table} overriding system value select * from json_populate_recordset(null::${table}, $rows$${String(rows)}$rows$)`,
      );
      const counters = await runSql(
        from,
        "select format('%I.%I', schemaname, sequencename) as name, last_value from pg_sequences where last_value is not null",
      );
      for (const { name, last_value: value } of counters)
        await runSql(to, `select setval(to_regclass('${String(name)}'), ${String(value)})`);
      return;
    }
    const connect = (uri: string) =>
      createConnection({
        uri,
        allowPublicKeyRetrieval: true,
        dateStrings: true,
        jsonStrings: true,
        supportBigNumbers: true,
        rowsAsArray: true,
      });
    const [source, target] = [await connect(from), await connect(to)];
    const [rows] = await source.query(`select * from ${table}`);
    for (const row of rows as unknown[]) await target.query(`insert into ${table} values (?)`, [row]);
    await Promise.all([source.end(), target.end()]);
  }

  describe('old rows after an empty set-up', () => {
    test('are delivered beside the offset of a database of another name', async () => {
      const [live, preview] = [await environment('seeds'), await environment('seeds_preview')];
      for (const one of [live, preview]) {
        await one.setUp();
        await one.seed(1);
        await one.delivers([1, 2]);
      }
    });

    test('stop the start if the table was replaced, and new ones do not', async () => {
      const shop = await environment('restored');
      await shop.setUp();
      await shop.recreate();
      await shop.pay(1);
      expect((await shop.ask('setup')).code).toBe(0);
      await shop.seed(2);
      const refusal = await shop.refusal();
      expect(refusal).toMatch(/dated before[^]*was replaced/);
      await shop.follow(refusal, 'setup --new-environment');
      await shop.delivers([1, 2, 3]);
    });
  });

  test.runIf(isPostgres)('setup exits with 1 if the repair of a lost slot would be refused', async () => {
    const shop = await environment('lost');
    shop.configure("onGap: 'repair'");
    await shop.setUp();
    await shop.delivers([1]);
    await shop.sql("select pg_drop_replication_slot('strandline_orders__lost')");
    await shop.pay(2);
    expect((await shop.ask('setup')).code).toBe(0);
    expect(await server.slots('lost')).toEqual([]);
    await shop.sql('delete from outbox where id = 1');
    const { code, stdout } = await shop.ask('setup');
    expect([code, stdout]).toEqual([1, expect.stringContaining('The automatic repair was refused')]);
    expect(await shop.refusal({ onGap: 'repair' })).toContain('The automatic repair was refused');
  });

  test.each(['starts', 'is destroyed'])('pruning waits until a pipeline that is set up %s', async (end) => {
    const name = `prune${String(end.length)}`;
    const shop = await environment(name);
    const pruning = { prune: { keep: 0, every: 100 }, history: { payloads: true } };
    await shop.sql(
      isPostgres ? 'create table others (like outbox including all)' : 'create table others like outbox',
    );
    await shop.setUp(pruning);
    await shop.setUp({ name: 'explicit', source: { [startOption]: 'now' } });
    await shop.setUp({ name: 'elsewhere', source: { outbox: { ...OUTBOX, table: 'others' } } });
    await shop.delivers([1], { history: pruning.history });
    const mail = { name: 'mail', history: pruning.history };
    await shop.setUp(mail, false, true);
    await shop.pay(2);
    const got: string[] = [];
    const pruner = shop.define({ ...pruning, handle: ({ id }: OutboxEvent) => void got.push(id) });
    await pruner.start();
    const heldBack = () => pruner.status().prune?.heldBack ?? [];
    await waitUntil(
      'only mail holds it back',
      () =>
        heldBack()
          .map(({ who }) => who)
          .join() === 'pipeline mail',
    );
    await waitUntil('status says so', async () =>
      /pipeline mail +it is set up/.test((await shop.ask('status')).stdout),
    );
    expect(await shop.sql('select id from outbox')).toHaveLength(2);
    if (end === 'starts')
      await shop.define({ ...mail, handle: ({ id }: OutboxEvent) => void got.push(`mail ${id}`) }).start();
    else await shop.define(mail).destroy();
    await waitUntil(
      'the rows are pruned',
      async () => (await shop.sql('select id from outbox')).length === 0,
    );
    expect(got).toEqual(end === 'starts' ? ['2', 'mail 2'] : ['2']);
  });
});
