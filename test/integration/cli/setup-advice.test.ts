import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { startRedis } from '@strandline/servers';
import { runSql, TestLog, waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import {
  definePipeline,
  inbox,
  memoryOffsets,
  mysql,
  postgres,
  redisOffsets,
  setup,
  StrandlineError,
  type OffsetStore,
} from 'strandline';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };

/** Each test follows what a message advises, beside a second pipeline or environment, and checks that no event is lost. */
describe.each(['postgres', 'mysql'] as const)('on %s', { timeout: 240_000 }, (kind) => {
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

  /** A deployment of the short config, with the restricted role. The databases of a test share their Redis keys. A negative amount fails. */
  function deployment(at: EnvironmentServer, name: string, pipelines = ['orders']) {
    const folder = new CommandFolder();
    const env = { STRANDLINE_DATABASE_URL: at.url(name, 'strandline') };
    onTestFinished(async () => {
      await folder[Symbol.asyncDispose]();
      for (const slot of await at.slots(name))
        await at.run(`select pg_drop_replication_slot('${String(slot)}')`).catch(() => undefined);
    });
    const configure = (names: string[], options = '', source = {}, hasStore = true) => {
      writeFileSync(
        folder.file(CONFIG),
        `import { appendFileSync } from 'node:fs';
        import { definePipeline, env, ${kind}, PermanentError, redisOffsets } from 'strandline';
        import { WITHOUT_STORE } from '@strandline/core';
        const marked = (source) => ${hasStore ? 'source' : '({ ...source, [WITHOUT_STORE]: true })'};
        export default ${JSON.stringify(names)}.map((name) => definePipeline({ name,
          source: marked(${kind}({ url: env('STRANDLINE_DATABASE_URL'), ...${JSON.stringify({ outbox: OUTBOX, ...source })} })),
          offsets: redisOffsets({ url: '${redisUrl}', keyPrefix: '${name.replace(/_.*/, '')}' }),
          handle({ payload: { cents } }) {
            if (cents < 0) throw new PermanentError('a negative amount');
            appendFileSync(name + '.txt', cents + ' ');
          },
          ${options} }));`,
      );
    };
    configure(pipelines);
    const ask = (...args: string[]) => folder.ask(args, env);
    const handled = (pipeline: string) => {
      const file = folder.file(`${pipeline}.txt`);
      return existsSync(file) ? readFileSync(file, 'utf8').trim().split(' ').map(Number) : [];
    };
    const run = async (...args: string[]) => {
      const command = folder.start(['run', ...args], { env });
      await waitUntil(
        'it is ready or has ended',
        () => command.child.exitCode !== null || command.stderr.includes('ready: '),
      );
      return command;
    };
    return {
      ...{ configure, ask, run },
      pay: (...amounts: number[]) => at.pay(name, ...amounts),
      setup: (...args: string[]) => ask('setup', '--url', at.url(name), ...args),
      async ready(...args: string[]) {
        const answer = await this.setup(...args);
        expect(answer.code, answer.stdout + answer.stderr).toBe(0);
        return answer.stdout;
      },
      async refusal(...args: string[]) {
        const command = await run(...args);
        expect(command.child.exitCode, command.stderr).toBe(1);
        return command.stderr;
      },
      /** Runs, writes the marker, and stops when each of these pipelines has handled it. */
      async delivers(marker: number, expected: Record<string, number[]>, ...args: string[]) {
        const command = await run(...args);
        expect(command.child.exitCode, command.stderr).toBeNull();
        await at.pay(name, marker);
        const names = Object.keys(expected);
        await waitUntil('the marker is handled', () => names.every((one) => handled(one).includes(marker)));
        command.child.kill('SIGTERM');
        await waitUntil('it has stopped', () => command.child.exitCode !== null);
        expect(Object.fromEntries(names.map((one) => [one, handled(one)]))).toEqual(expected);
        for (const one of names) rmSync(folder.file(`${one}.txt`));
      },
    };
  }

  async function created(at: EnvironmentServer, name: string, pipelines?: string[], ...earlier: number[]) {
    await at.create(name);
    const one = deployment(at, name, pipelines);
    if (earlier.length > 0) await one.pay(...earlier);
    await one.ready();
    return one;
  }

  test.each([
    ['has run in staging too', ['orders', 'mail'], [1]],
    ['began with an empty outbox', ['mail'], []],
  ])('a second pipeline starts in production, if the first %s', async (_, inStaging, earlier) => {
    const name = `second${String(earlier.length)}`;
    const live = await created(server, name, ['orders'], ...earlier);
    await live.delivers(2, { orders: [2] });
    await (await created(other, name, inStaging)).delivers(11, { mail: [11] });
    await live.pay(3);
    live.configure(['orders', 'mail']);
    expect(await live.ready()).toMatch(/fits the config\.\n$/);
    await live.delivers(4, { orders: [3, 4], mail: [4] });
  });

  test('a pipeline that is added during a move does not vouch for the new database, and a confirmation discards nothing', async () => {
    await (await created(server, 'moved')).delivers(1, { orders: [1] });
    const next = await created(other, 'moved', ['mail'], 1, 2);
    await next.delivers(3, { mail: [3] });
    await next.pay(4);
    next.configure(['mail', 'orders']);
    expect(await next.setup()).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/orders will not start until[^\n]*\n$/) as string,
    });
    expect((await next.ask('doctor')).code).toBe(1);
    const refusal = await next.refusal('--pipeline', 'orders');
    expect(refusal).toContain('PIPELINE_IDENTITY');
    expect(refusal).not.toContain('--reset');
    expect(refusal).toContain('discards what other pipelines have stored here');

    const [, flags = ''] = /another environment: run `strandline setup ([^`]+)`/.exec(refusal) ?? [];
    expect((await next.ask('setup', ...flags.split(' '))).stdout).toMatch(/fits the config\.\n$/);
    await next.ready();
    await next.delivers(5, { mail: [4, 5], orders: [5] });
  });

  test('a set-up draws no line in a SQL store that the operator is about to replace', async () => {
    await (await created(server, 'behind')).delivers(1, { orders: [1] });
    await other.create('behind');
    await other.pay('behind', 1, 2);
    const next = deployment(other, 'behind');
    next.configure(['mail', 'orders']);
    const { code, stdout } = await next.setup();
    expect([code, stdout]).toEqual([
      1,
      expect.stringContaining('Nothing was recorded for the first start of mail'),
    ]);
    const from = new URL(server.url('behind')).host;
    expect(stdout).toContain(
      kind === 'postgres'
        ? `replace the schema strandline here with a dump of that schema from the database behind at ${from}, including its owners and grants.`
        : `replace the database strandline_behind here with a dump of the database strandline_behind at ${from}.`,
    );

    // One answer serves both pipelines.
    expect(stdout).toMatch(/another environment: run `strandline setup --new-environment`/);
    await next.ready('--new-environment');
    await next.pay(3);
    await next.delivers(4, { mail: [3, 4], orders: [3, 4] });
  });

  test('a reset shows what each pipeline would lose, and --pipeline leaves the others alone', async () => {
    const shop = await created(server, 'plan', ['orders', 'mail']);
    await shop.delivers(1, { orders: [1], mail: [1] });
    const mail = await shop.run('--pipeline', 'mail');
    await shop.pay(-1, 2);
    await waitUntil('both are dead letters', async () => {
      const { stdout } = await shop.ask('dead-letters', 'list', '--pipeline', 'mail', '--json');
      return stdout.split('"position"').length > 2;
    });
    mail.child.kill('SIGTERM');
    await waitUntil('it has stopped', () => mail.child.exitCode !== null);
    await shop.pay(3);
    // Only the log still has this event.
    await runSql(server.url('plan'), 'delete from outbox where id = 4');

    const asked = await shop.setup('--reset');
    expect([asked.code, asked.stderr]).toEqual([2, expect.stringContaining('CLI_CONFIRMATION')]);
    expect(asked.stdout).toMatch(
      /orders: 3 undelivered events, 0 dead letters.*\n +It can continue without a reset/,
    );
    expect(asked.stdout).toMatch(/mail: 1 undelivered event, 2 dead letters/);

    const { reset } = JSON.parse(await shop.ready('--reset', '--pipeline', 'mail', '--yes', '--json')) as {
      reset: unknown;
    };
    expect(reset).toMatchObject([{ pipeline: 'mail', undelivered: 1, deadLetters: 2, canContinue: true }]);
    shop.configure(['orders', 'mail'], "onFailure: 'skip'");
    await shop.delivers(4, { orders: [2, 3, 4], mail: [4] });
  });

  test.runIf(kind === 'postgres')(
    'a reset of one pipeline keeps the records of an inbox that another may share',
    async () => {
      await server.create('inbox');
      const [admin, url] = [server.url('inbox'), server.url('inbox', 'strandline')];
      const pool = new pg.Pool({ connectionString: admin });
      onTestFinished(() => pool.end());
      const define = (name: string) => {
        const pipeline = definePipeline({
          name,
          source: postgres({ url, outbox: OUTBOX }),
          offsets: redisOffsets({ url: redisUrl, keyPrefix: 'inbox' }),
          log: new TestLog(),
          handle: inbox(pool, (tx) => tx.query("insert into payments (order_id, cents) values ('a', 1)"), {
            name: 'totals',
          }),
        });
        onTestFinished(() => pipeline.stop());
        return pipeline;
      };
      const records = async () =>
        (await runSql(admin, "select 1 from strandline_inbox where inbox = 'totals'")).length;
      await setup([define('orders'), define('mail')], { url: admin });
      await server.pay('inbox', 1);
      for (const name of ['orders', 'mail']) {
        await using pipeline = define(name);
        await pipeline.start();
        await waitUntil('the event has settled', () => pipeline.status().settled > 0);
      }
      const before = await records();
      const { notes } = await setup(define('mail'), { url: admin, reset: true });
      expect([before > 0, await records(), notes.join()]).toEqual([
        true,
        before,
        expect.stringContaining('was kept'),
      ]);
      await setup([define('orders'), define('mail')], { url: admin, reset: true });
      expect(await records()).toBe(0);
    },
  );

  test.runIf(kind === 'postgres').each(['with', 'without'])(
    'a restore with swapped names keeps the name and the waiting events, %s the option slot',
    async (how) => {
      const name = `swap${how}`;
      await server.create(name);
      const shop = deployment(server, name);
      if (how === 'with') shop.configure(['orders'], '', { slot: 'strandline_orders' });
      await shop.ready();
      await shop.delivers(1, { orders: [1] });
      await shop.pay(2);
      await server.run(`create database ${name}_new template ${name}`);
      await server.run(`alter database ${name} rename to ${name}_old`);
      await server.run(`alter database ${name}_new rename to ${name}`);

      const { stdout, stderr } = await shop.setup();
      expect(stdout + stderr).not.toMatch(/(another|name of the) pipeline|pipeline name|init --name/);
      expect(stdout + stderr).toContain('verify --repair');
      const [drop = ''] = /select pg_drop_replication_slot\('\w+'\)/.exec(stdout + stderr) ?? [];
      expect(drop).toContain(String((await server.slots(`${name}_old`))[0]));
      if (how === 'without') {
        const { stdout: plan } = await shop.setup('--reset');
        expect(plan).toMatch(/orders: 1 undelivered event[^]*cannot continue[^]*verify --repair/);
      } else await runSql(server.url(name), drop);
      expect((await shop.ask('verify', '--repair', '--yes')).code).toBe(0);
      await shop.delivers(3, { orders: [2, 3] });
      if (how === 'without') await runSql(server.url(name), drop);
      await shop.pay(4);
      expect(await shop.ready()).not.toContain('pg_drop_replication_slot');
      await shop.delivers(5, { orders: [4, 5] });
    },
  );

  test.runIf(kind === 'mysql')(
    "an environment that has shared production's pipeline is refused, and starts its own at a set offset",
    async () => {
      const [live, staging] = [
        await created(server, 'shared', ['orders'], 1),
        await created(server, 'shared_staging', ['orders'], 11),
      ];
      // Without a SQL store, as up to 0.7.0, the offset has a plain name.
      live.configure(['orders'], '', { firstStart: 'now' }, false);
      await live.delivers(2, { orders: [2] });
      // What a staging process of 0.5.0 wrote when it took over shared.outbox.
      await server.run(
        'create table strandline_shared_staging.strandline_starts like strandline_shared.strandline_starts',
        "insert into strandline_shared_staging.strandline_starts values ('orders', 'outbox', now())",
      );
      live.configure(['orders']);
      await live.ready();
      await live.pay(3);
      const asked = await staging.setup();
      expect([asked.code, asked.stdout]).toEqual([1, expect.stringContaining('MYSQL_OFFSET_MISSING')]);
      expect(await staging.ask('offsets', 'set', 'now', '--yes')).toMatchObject({ code: 0 });
      await staging.delivers(12, { orders: [12] });
      await live.delivers(4, { orders: [3, 4] });
    },
  );

  test("a first start needs no list of an offset store's pipelines", async () => {
    await server.create('unlisted');
    const store = memoryOffsets();
    const offsets = new Proxy(store, {
      get(target, member) {
        const value: unknown = Reflect.get(target, member);
        if (member !== 'list') return typeof value === 'function' ? (value.bind(target) as unknown) : value;
        return () =>
          Promise.reject(new StrandlineError('OFFSETS_UNAVAILABLE', 'SCAN is denied.', 'Allow it.'));
      },
    }) satisfies OffsetStore;
    const options = { url: server.url('unlisted'), outbox: OUTBOX, start: 'now' } as const;
    const source = kind === 'mysql' ? mysql(options) : postgres(options);
    await using pipeline = definePipeline({
      name: 'unlisted',
      source,
      offsets,
      log: new TestLog(),
      handle: () => undefined,
    });
    await pipeline.start();
    expect(pipeline.status().state).toBe('running');
  });
});
