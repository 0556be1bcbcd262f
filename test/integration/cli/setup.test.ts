import { readFileSync, writeFileSync } from 'node:fs';
import { WITHOUT_STORE } from '@strandline/core';
import { startRedis } from '@strandline/servers';
import { runSql, TestLog, waitUntil } from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  mysql,
  PermanentError,
  postgres,
  redisOffsets,
  setup,
  type OutboxEvent,
  type Pipeline,
  type PipelineOptions,
} from 'strandline';
import { testPipeline } from 'strandline/testing';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { BIN, CommandFolder, CONFIG } from '../shared/strandline-command.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };
const RESTORE_THEN_RESET = /restore[^]*`strandline setup --reset --pipeline orders`/;

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 120_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  const sourceOf = (url: string, more = {}) =>
    (isPostgres ? postgres : mysql)({ url, outbox: OUTBOX, ...more });
  let server: EnvironmentServer;
  let redisUrl: string;

  beforeAll(async () => {
    const redis = await startRedis({ exclusive: true });
    redisUrl = redis.url;
    server = await environmentServer(kind);
    return async () => {
      await Promise.all([redis[Symbol.asyncDispose](), server[Symbol.asyncDispose]()]);
    };
  });

  /** The short config in one database. The environments of a test share their Redis keys. A negative amount fails. */
  function environment(name: string, at = server) {
    const handled: number[] = [];
    const log = new TestLog();
    const url = at.url(name, 'strandline');
    const offsets = () => redisOffsets({ url: redisUrl, keyPrefix: name.replace(/_.*/, '') });
    onTestFinished(async () => {
      for (const slot of await server.slots(name))
        await server.run(`select pg_drop_replication_slot('${String(slot)}')`);
    });
    const define = (more: object = {}) => {
      const handle = ({ payload }: OutboxEvent) => {
        const { cents } = payload as { cents: number };
        if (cents < 0) throw new PermanentError('a negative amount');
        handled.push(cents);
      };
      const options = {
        name: 'orders',
        source: sourceOf(url),
        offsets: offsets(),
        onGap: 'repair',
        log,
        handle,
        ...more,
      };
      const pipeline = definePipeline(options as PipelineOptions);
      pipeline.finished.catch(() => undefined);
      onTestFinished(() => pipeline.stop());
      return pipeline;
    };
    const has = async (amounts: number[]) => {
      await waitUntil('the last is handled', () => handled.at(-1) === amounts.at(-1));
      expect(handled.splice(0)).toEqual(amounts);
    };
    return {
      ...{ url, log, handled, define, has, offsetStore: offsets },
      pay: (...amounts: number[]) => at.pay(name, ...amounts),
      async setUp(reset = false, more = {}) {
        await using pipeline = define(more);
        const report = await setup(pipeline, { url: at.url(name), reset });
        expect(report, JSON.stringify(report)).toMatchObject({ complete: true });
        return report;
      },
      /** A set-up that grants, and then asks the question of a start. */
      async setUpAsks() {
        await using pipeline = define();
        expect(await setup(pipeline, { url: at.url(name) })).toMatchObject({
          complete: false,
          notes: expect.arrayContaining([expect.stringContaining('verify --repair')]) as string[],
        });
      },
      /** Starts, writes the last amount, and stops when that has arrived. */
      async delivers(amounts: number[], more = {}) {
        await using pipeline = define(more);
        await pipeline.start();
        await at.pay(name, ...amounts.slice(-1));
        await has(amounts);
      },
      async refusal(more = {}) {
        await using pipeline = define(more);
        return await pipeline.start().then(() => `It has started: ${JSON.stringify(log)}`, String);
      },
      async offsets() {
        const store = offsets();
        onTestFinished(() => store.close());
        return store.list();
      },
      /** The options that `init` wrote in 0.5.0. */
      former: () => ({
        source: sourceOf(
          url,
          isPostgres
            ? { start: 'now' }
            : { firstStart: 'now', outbox: { ...OUTBOX, table: `${name}.outbox` } },
        ),
        deadLetters: deadLetters(
          isPostgres
            ? { postgres: { url }, schema: 'strandline' }
            : { mysql: { url }, schema: `strandline_${name}` },
        ),
        history: {},
      }),
    };
  }

  async function created(name: string, at = server) {
    await at.create(name);
    const one = environment(name, at);
    await one.setUp();
    return one;
  }

  /** Copies or renames a MySQL database, outside the binlog. */
  async function transfer(from: string, to: string, how: 'copy' | 'rename') {
    const tables = (await server.run(`show tables from ${from}`)).map((row) => String(Object.values(row)[0]));
    const statements = tables.flatMap((t) =>
      how === 'rename'
        ? [`drop table if exists ${to}.${t}`, `rename table ${from}.${t} to ${to}.${t}`]
        : [`create table ${to}.${t} like ${from}.${t}`, `insert into ${to}.${t} select * from ${from}.${t}`],
    );
    await server.run(
      `set sql_log_bin = ${how === 'copy' ? '0' : '1'}`,
      `create database if not exists ${to}`,
      ...statements,
    );
  }

  describe.runIf(kind !== 'mariadb')('startFrom where the other pipeline has never run', () => {
    const second = (more = {}) => ({
      name: 'second',
      startFrom: { pipeline: 'orders', at: 'earliest', ...more },
    });
    const BOOKMARK = { at: { bookmark: 'launch' } };

    async function diagnosis(pipeline: Pipeline) {
      const findings = await pipeline.diagnoseStores({
        signal: new AbortController().signal,
        log: new TestLog(),
      });
      return findings.find(({ check }) => check === 'pipeline-start-from');
    }

    /** Sets up both pipelines. The first gets a handler of its own, so `has` sees only the second's events. */
    async function setUpBoth(shop: ReturnType<typeof environment>, name: string, options: object, more = {}) {
      const both = [shop.define(options), shop.define({ handle: () => undefined })] as const;
      return { both, report: await setup(both, { url: server.url(name), ...more }) };
    }

    test('delivers each row once beside the other, also after a reset', async () => {
      await server.create('beside');
      const shop = environment('beside');
      await shop.pay(1);
      for (const [reset, amounts] of [
        [false, [1, 2, 3]],
        [true, [1, 2, 3, 4, 5]],
      ] as const) {
        const { both, report } = await setUpBoth(shop, 'beside', second(), { reset });
        expect(report, JSON.stringify(report)).toMatchObject({ complete: true });
        await shop.pay(amounts.length - 1);
        expect(await diagnosis(both[0])).toMatchObject({ result: 'pass' });
        await Promise.all(both.map((one) => one.start()));
        await shop.pay(amounts.length);
        await shop.has([...amounts]);
        await waitUntil('it has caught up', () => both[0].status().startFrom?.caughtUp === true);
        await Promise.all(both.map((one) => one.stop()));
      }
    });

    test.each([
      ['earliest', {}, [1]],
      ['bookmark', BOOKMARK, []],
      ['time', { at: { time: '2020-01-01T00:00:00Z' } }, []],
    ])('at %s delivers the same rows if the other starts first', async (form, at, older) => {
      await server.create(form + 'later');
      const shop = environment(form + 'later');
      if (older.length > 0) await shop.pay(...older);
      await setUpBoth(shop, form + 'later', second(at));
      await shop.pay(2);
      await shop.delivers([2, 3]);
      await shop.delivers([...older, 2, 3, 4], second(at));
    });

    test('continues with the table after a crash in its first start, although the other has run since', async () => {
      await server.create('crashed');
      const shop = environment('crashed');
      await shop.pay(1);
      await setUpBoth(shop, 'crashed', second());
      const offsets = shop.offsetStore();
      offsets.claim = () => Promise.reject(new Error('crash'));
      expect(await shop.refusal({ ...second(), offsets })).toContain('crash');
      await shop.delivers([2]);
      await shop.delivers([1, 2, 3], second());
    });

    test('stops if the other has run since, and its history is gone', async () => {
      await server.create('gone');
      const shop = environment('gone');
      await setUpBoth(shop, 'gone', second());
      await shop.delivers([1]);
      const store = isPostgres ? 'strandline' : 'strandline_gone';
      await runSql(
        server.url('gone'),
        ...['spans', 'owners'].map((one) => `delete from ${store}.strandline_history_${one}`),
      );
      expect(await shop.refusal(second())).toContain('no history of the pipeline orders');
    });

    test('stops if the SQL store is lost, and only the offset shows that the other has run', async () => {
      const shop = await created('storeless');
      await shop.delivers([1]);
      await runSql(
        server.url('storeless'),
        isPostgres ? 'drop schema strandline cascade' : 'drop database strandline_storeless',
      );
      await using added = shop.define(second());
      await setup(added, { url: server.url('storeless') });
      expect(await shop.refusal(second())).toContain('no history of the pipeline orders');
    });

    test('needs no pipeline of that name in a new database, but takes it for a mistake where others have run', async () => {
      await server.create('retired');
      const shop = environment('retired');
      await setUpBoth(shop, 'retired', second({ pipeline: 'former' }));
      await shop.delivers([1]);
      await shop.delivers([1, 2], second({ pipeline: 'former' }));
      const third = { ...second({ pipeline: 'ordres' }), name: 'third' };
      await setup(shop.define(third), { url: server.url('retired') });
      expect(await diagnosis(shop.define(third))).toMatchObject({ result: 'fail' });
      expect(await shop.refusal(third)).toContain('no history of the pipeline ordres');
    });

    test('asks before it delivers rows that may precede its bookmark', async () => {
      await server.create('precedes');
      const shop = environment('precedes');
      await shop.pay(1);
      await setUpBoth(shop, 'precedes', second(BOOKMARK));
      expect(await shop.refusal(second(BOOKMARK))).toContain('setup --start snapshot --pipeline second');
      await setup(shop.define(second(BOOKMARK)), { url: server.url('precedes'), start: 'snapshot' });
      await shop.delivers([1, 2], second(BOOKMARK));
    });
  });

  describe('the first start', () => {
    test('delivers the rows since a set-up that was repeated, and they can be verified and rebuilt', async () => {
      const shop = await created('since');
      await shop.pay(1, 2);
      expect((await shop.setUp()).steps).toEqual([]);
      await shop.delivers([1, 2, 3]);
      const pipeline = shop.define({ onReplayStart: () => undefined });
      expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });
      await pipeline.rebuild({ key: 'a' });
      await shop.has([1, 2, 3]);
    });

    test("of a pipeline with startFrom leaves the other's slot alone", async () => {
      const shop = await created('follows');
      await shop.pay(1);
      await shop.delivers([1, 2]);
      const second = { name: 'second', startFrom: { pipeline: 'orders', at: 'earliest' } };
      await shop.setUp(false, second);
      await shop.delivers([1, 2, 3], second);
      await shop.delivers([3, 4], { onGap: 'stop' });
    });

    test('skips rows that the set-up has announced', async () => {
      await server.create('filled');
      const shop = environment('filled');
      await shop.pay(1);
      expect((await shop.setUp()).notes.join()).toContain('will skip the existing rows');
      await shop.delivers([2]);
    });

    test.each(['adds', 'drops'])("delivers them if the config then %s the table's schema", async (change) => {
      await server.create(change);
      const shop = environment(change);
      const table = `${isPostgres ? 'public' : change}.outbox`;
      const qualified = () => ({ source: sourceOf(shop.url, { outbox: { ...OUTBOX, table } }) });
      await shop.setUp(false, change === 'drops' ? qualified() : {});
      await shop.pay(1);
      await shop.delivers([1, 2], change === 'adds' ? qualified() : {});
    });

    test.each(['snapshot', 'reset'])(
      'stops if the set-up saw other tables, and continues after %s',
      async (remedy) => {
        const name = `other${remedy}`;
        await server.create(name);
        const shop = environment(name);
        const pattern = {
          outbox: undefined,
          outboxes: [{ ...OUTBOX, table: `${isPostgres ? 'public' : name}.outbo*` }],
        };
        await shop.setUp(false, { source: sourceOf(shop.url, pattern) });
        await shop.pay(1);
        expect(await shop.refusal()).toMatch(
          /would skip[^]*setup --start snapshot[^]*strandline setup --reset/,
        );

        if (remedy === 'snapshot') {
          await setup(shop.define(), { url: server.url(name), start: 'snapshot' });
          await shop.delivers([1, 2]);
        } else {
          expect((await shop.setUp(true)).notes.join()).toContain('will skip the existing rows');
          await shop.delivers([2]);
        }
      },
    );

    test('obeys an explicit start', async () => {
      const shop = await created('explicit');
      await shop.pay(1);
      await shop.delivers([2], {
        source: sourceOf(shop.url, { [isPostgres ? 'start' : 'firstStart']: 'now' }),
      });
    });

    test("needs no set-up with an administrator's URL, and asks after a renaming", async () => {
      await server.create('plain');
      const shop = environment('plain');
      await shop.delivers([1], { source: sourceOf(server.url('plain')) });
      await shop.pay(2);
      expect(await shop.refusal({ source: sourceOf(server.url('plain')), name: 'sales' })).toMatch(
        /go back to the name orders[^]*setup --new-consumer/,
      );
      await shop.delivers([2, 3], { source: sourceOf(server.url('plain')) });
    });
  });

  describe('another name', () => {
    test('of a copy stops it, and its reset leaves production alone', async () => {
      const live = await created('copied');
      await live.delivers([1]);
      await live.pay(2);
      const before = await live.offsets();
      if (isPostgres) await server.run('create database copied_staging template copied');
      else
        for (const prefix of ['', 'strandline_'])
          await transfer(`${prefix}copied`, `${prefix}copied_staging`, 'copy');
      const copy = environment('copied_staging');
      await copy.setUpAsks();
      expect(await copy.refusal()).toContain('setup --reset --pipeline orders');
      await copy.setUp(true);
      await copy.delivers([11]);
      expect(await live.offsets()).toEqual(expect.arrayContaining([...before]));
      await live.delivers([2, 3]);
    });

    test('of the database itself stops it, and a repair loses nothing', async () => {
      const before = await created('renamed');
      await before.delivers([1]);
      await before.pay(2);
      await (isPostgres
        ? server.run('alter database renamed rename to renamed_new')
        : transfer('renamed', 'renamed_new', 'rename'));
      const after = environment('renamed_new');
      await after.setUpAsks();
      expect(await after.refusal()).toContain('verify --repair');
      // On MySQL the SQL store is a database of its own, which has kept its name.
      if (!isPostgres) await transfer('strandline_renamed', 'strandline_renamed_new', 'rename');
      const folder = project('renamed_new');
      await folder.ask('verify', '--repair', '--yes');
      // On Postgres the slot still has the event.
      if (!isPostgres) expect(folder.handled()).toBe('2');
      await after.delivers(isPostgres ? [2, 3] : [3]);
    });

    test('of the server separates two databases of one name', async () => {
      await using other = await environmentServer(kind);
      const [here, there] = [await created('twin'), await created('twin', other)];
      await here.delivers([1]);
      await here.pay(2);
      await there.delivers([11]);
      await here.delivers([2, 3]);
      expect(await here.offsets()).toHaveLength(2);
    });
  });

  describe('a config that spells out its defaults', () => {
    test('keeps a plain name beside a standby, and another database adopts nothing', async () => {
      const shop = await created('older');
      // Without a SQL store, as up to 0.7.0, the offset and the slot get plain names.
      await shop.delivers([7], { source: { ...shop.former().source, [WITHOUT_STORE]: true }, onGap: 'stop' });
      await shop.setUp();
      let owner = shop.define(shop.former());
      await owner.start();
      await (await created('older_staging')).delivers([11]);
      for (const [round, options] of [{}, shop.former(), {}].entries()) {
        const standby = shop.define(options);
        await standby.start();
        expect(standby.status().state).toBe('standby');
        await owner.stop();
        await shop.pay(round);
        await shop.has([round]);
        owner = standby;
      }
      expect((await shop.offsets()).map(({ pipeline }) => pipeline).toSorted()).toEqual([
        'orders',
        expect.stringContaining('/older_staging.'),
      ]);
      expect(await server.slots('older')).toEqual(isPostgres ? ['strandline_orders'] : []);
    });

    test('continues a pipeline that began without them, and the reverse', async () => {
      const shop = await created('born');
      await shop.delivers([1]);
      await shop.pay(2);
      await shop.delivers([2, 3], shop.former());
      await shop.pay(4);
      await shop.delivers([4, 5]);
    });

    test("may not leave out a store that is among the application's tables", async () => {
      await server.create('among');
      const [shop, url] = [environment('among'), server.url('among')];
      await shop.delivers([1], {
        source: sourceOf(url),
        deadLetters: deadLetters(isPostgres ? { postgres: { url } } : { mysql: { url } }),
      });
      expect(await shop.refusal({ source: sourceOf(url) })).toContain('Keep deadLetters');
    });
  });

  test.each(['database', isPostgres ? 'schema' : 'tables'] as const)(
    'a reset follows a drop of the %s',
    async (what) => {
      const shop = await created(`new${what}`);
      const pipeline = shop.define();
      await pipeline.start();
      await shop.pay(-1);
      await waitUntil('the key is parked', () => pipeline.status().parked > 0);
      await pipeline.stop();
      await shop.pay(2);
      await server.recreate(`new${what}`, what);
      // A table alone may have been recreated by a migration, so a start first reads the log up to there.
      const stop = async (): Promise<string> => {
        if (what !== 'tables') return shop.refusal();
        await using restarted = shop.define();
        return await Promise.all([restarted.start(), restarted.finished]).then(
          () => 'It has stopped.',
          String,
        );
      };
      expect(await stop()).toMatch(RESTORE_THEN_RESET);
      await shop.setUp();
      expect(await stop()).toMatch(RESTORE_THEN_RESET);
      await shop.setUp(true);
      await shop.pay(11);
      await shop.delivers([11, 12]);
      await shop.define({ onReplayStart: () => undefined }).rebuild({ key: 'a' });
      await shop.has([11, 12]);
    },
  );

  /** The same config in a folder, for commands. */
  function project(name: string) {
    const folder = new CommandFolder();
    const source = isPostgres ? 'postgres' : 'mysql';
    writeFileSync(
      folder.file(CONFIG),
      `import { appendFileSync } from 'node:fs';
      import { definePipeline, env, ${source}, redisOffsets } from 'strandline';
      export default definePipeline({ name: 'orders',
        source: ${source}({ url: env('STRANDLINE_DATABASE_URL'), outbox: ${JSON.stringify(OUTBOX)} }),
        offsets: redisOffsets({ url: '${redisUrl}', keyPrefix: '${name.replace(/_.*/, '')}' }),
        handle: (event) => appendFileSync('handled', String(event.payload.cents)) });`,
    );
    onTestFinished(() => folder[Symbol.asyncDispose]());
    return {
      async ask(...args: string[]) {
        const answer = await folder.ask(args, { STRANDLINE_DATABASE_URL: server.url(name, 'strandline') });
        expect(answer.code, answer.stdout + answer.stderr).toBe(0);
        return answer;
      },
      start: (...args: string[]) =>
        folder.start(args, {
          program: [process.execPath, BIN],
          env: { STRANDLINE_DATABASE_URL: server.url(name, 'strandline') },
        }),
      handled: () => readFileSync(folder.file('handled'), 'utf8'),
    };
  }

  describe('setup', () => {
    test.runIf(isPostgres)('--reset lets a run --watch that has stopped go on', async () => {
      const shop = await created('watched');
      await shop.delivers([1]);
      await server.recreate('watched', 'database');
      const folder = project('watched');
      const run = folder.start('run', '--watch');
      await run.says('waiting for a file to change');
      const reset = folder.start('setup', '--reset', '--yes', '--url', server.url('watched'));
      expect(await reset.exitCode(), reset.stdout + reset.stderr).toBe(0);
      await run.says('ready: running orders');
      run.child.kill('SIGTERM');
      expect(await run.exitCode()).toBe(0);
    });

    test('--sql prints a repeatable migration, whose first part fits another database', async () => {
      await created('script');
      await server.create('script_next');
      const partsOf = async (name: string) =>
        (await project(name).ask('setup', '--sql', '--url', server.url(name))).stdout.split('-- Part 2:');
      const [[common = ''], [same, own = '']] = [await partsOf('script'), await partsOf('script_next')];
      expect(same).toBe(common);
      expect(common + own).not.toMatch(/create (role|user)|secret/i);
      const statements = `${common}--${own}`
        .replaceAll(/^--.*/gm, '')
        .split(/;$/m)
        .filter((text) => text.trim() !== '');
      await runSql(server.url('script_next'), ...statements, ...statements);
      const shop = environment('script_next');
      await project('script_next').ask('setup', '--url', shop.url);
      await shop.pay(1);
      await shop.delivers([1, 2]);
    });

    test('refuses two databases, a wrong password, and a reset of a running pipeline', async () => {
      const shop = await created('wrong');
      await server.create('wrong_other');
      await expect(setup(shop.define(), { url: server.url('wrong_other') })).rejects.toMatchObject({
        code: 'SETUP_URL',
      });
      await expect(
        shop.setUp(false, { source: sourceOf(shop.url.replace('secret', 'other')) }),
      ).rejects.toMatchObject({ code: 'SETUP_LOGIN' });
      await shop.define().start();
      await expect(shop.setUp(true)).rejects.toThrow(/stop/i);
      await shop.pay(1);
      await shop.has([1]);
    });
  });

  describe('testPipeline', () => {
    test("waits for committed events, fails with the handler's error, and leaves nothing", async () => {
      const shop = await created('tested');
      const running = await testPipeline(shop.define());
      await running.settled();
      await shop.pay(1, 2);
      await running.settled();
      expect(shop.handled).toEqual([1, 2]);
      await shop.pay(-1);
      await expect(running.settled()).rejects.toThrow(new PermanentError('a negative amount'));
      await running.stop();
      expect([await server.slots('tested'), await shop.offsets(), (await shop.setUp()).steps]).toEqual([
        [],
        [],
        [],
      ]);
    });

    test("needs no set-up with an administrator's URL, and waits for follow-up events", async () => {
      await server.create('bare');
      const shop = environment('bare');
      const handle = async ({ id }: OutboxEvent) => shop.handled.push(Number(id)) < 3 && (await shop.pay(0));
      const running = await testPipeline(shop.define({ handle }), { url: server.url('bare') });
      await shop.pay(0);
      await running.settled();
      await running.stop();
      expect(shop.handled).toEqual([1, 2, 3]);
      expect(
        await runSql(
          server.url('bare'),
          isPostgres ? 'select from pg_publication' : "show tables like 'strandline%'",
        ),
      ).toEqual([]);
    });

    test('refuses a database in which the pipeline runs or has run', async () => {
      const shop = await created('used');
      const real = shop.define();
      await real.start();
      await expect(testPipeline(shop.define())).rejects.toMatchObject({ code: 'PIPELINE_IDENTITY' });
      await real.stop();
      await expect(testPipeline(shop.define())).rejects.toMatchObject({ code: 'PIPELINE_IDENTITY' });
    });
  });
});
