import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { startMariadb, startMysql, startRedis, startReplica } from '@strandline/servers';
import { Cluster, runSql, TcpProxy, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';
import { startHost } from '../year/servers/start-host.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };

interface Servers {
  readonly url: string;
  /** Makes a writable copy. Postgres is restarted for that. */
  copy(): Promise<string>;
}

function disposed<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => resource[Symbol.asyncDispose]());
  return resource;
}

async function serversOf(kind: DatabaseKind): Promise<Servers> {
  if (kind !== 'postgres') {
    const primary = disposed(await (kind === 'mysql' ? startMysql : startMariadb)({ exclusive: true }));
    const replica = disposed(await startReplica(primary));
    const copy = async () => {
      await replica.catchUp();
      await replica.promote();
      return replica.url;
    };
    return { url: primary.url, copy };
  }
  const cluster = new Cluster();
  onTestFinished(() => {
    cluster[Symbol.dispose]();
  });
  const primary = disposed(await cluster.start('primary'));
  const copy = async () => {
    await primary.stop();
    cluster.copyAsStandby('primary', 'copy');
    await primary.start();
    const { url } = disposed(await cluster.start('copy'));
    await runSql(url, 'select pg_promote()');
    return url;
  };
  return { url: primary.url, copy };
}

/** The short config with the restricted role, for the database `shop` behind an administrator's URL. */
function deployment(serverUrl: string, redisUrl: string) {
  const folder = disposed(new CommandFolder());
  const admin = Object.assign(new URL(serverUrl), { pathname: 'shop' }).href;
  const role = Object.assign(new URL(admin), { username: 'strandline', password: 'secret' }).href;
  const env = { STRANDLINE_DATABASE_URL: role };
  const source = serverUrl.startsWith('postgres') ? 'postgres' : 'mysql';
  writeFileSync(
    folder.file(CONFIG),
    `import { appendFileSync } from 'node:fs';
      import { definePipeline, env, ${source}, redisOffsets } from 'strandline';
      export default definePipeline({ name: 'orders', onGap: 'repair',
        source: ${source}({ url: env('STRANDLINE_DATABASE_URL'), outbox: ${JSON.stringify(OUTBOX)} }),
        offsets: redisOffsets({ url: '${redisUrl}', keyPrefix: 'shared' }),
        handle: ({ payload }) => appendFileSync('handled.txt', payload.n + ' ') });`,
  );
  const file = folder.file('handled.txt');
  const handled = () => (existsSync(file) ? readFileSync(file, 'utf8').trim().split(' ').map(Number) : []);
  const write = (n: number) =>
    runSql(admin, `insert into outbox (aggregate_id, payload) values ('a', '{"n": ${String(n)}}')`);
  const run = async () => {
    const command = folder.start(['run'], { env });
    const isSettled = () => command.child.exitCode !== null || command.stderr.includes('ready: ');
    await waitUntil('it is ready or has ended', isSettled, { deadlineMs: 60_000 });
    return command;
  };
  return {
    ...{ admin, handled, run, write },
    ask: (...args: string[]) => folder.ask(args, env),
    async delivers(n: number) {
      await write(n);
      await waitUntil(`event ${String(n)} is handled`, () => handled().includes(n), { deadlineMs: 60_000 });
    },
    async declare() {
      const { code, stdout, stderr } = await folder.ask(['verify', '--repair', '--failover', '--yes'], env);
      expect(code, stdout + stderr).toBe(0);
    },
    async refusal() {
      const command = await run();
      expect(command.child.exitCode, command.stderr).toBe(1);
      expect(command.stderr).toMatch(/PIPELINE_IDENTITY[^]*verify --repair --failover[^]*setup --reset/);
      return command.message;
    },
  };
}

async function setUp(serverUrl: string, redisUrl: string) {
  await runSql(serverUrl, 'create database shop');
  const live = deployment(serverUrl, redisUrl);
  const id = serverUrl.startsWith('postgres') ? 'bigserial' : 'bigint auto_increment';
  await runSql(
    live.admin,
    `create table outbox (id ${id} primary key, aggregate_id varchar(50) not null, payload json not null)`,
  );
  const { code, stdout, stderr } = await live.ask('setup', '--url', live.admin);
  expect(code, stdout + stderr).toBe(0);
  return live;
}

async function stop(command: StrandlineCommand): Promise<void> {
  command.child.kill('SIGTERM');
  expect(await command.exitCode(), command.stderr).toBe(0);
}

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 300_000 }, (kind) => {
  /** Production has handled event 1 and runs behind a proxy. A second server has a copy of its database. */
  async function copied() {
    const [servers, redis] = [await serversOf(kind), disposed(await startRedis({ exclusive: true }))];
    const proxy = disposed(await TcpProxy.start(servers.url));
    const live = await setUp(proxy.url, redis.url);
    const first = await live.run();
    await live.delivers(1);
    await stop(first);
    const copyUrl = await servers.copy();
    const at = (url: string) => deployment(url, redis.url);
    return { live, owner: await live.run(), proxy, at, copyUrl, directUrl: servers.url };
  }

  test('a copy is refused, also while production is stopped, and runs after a reset', async () => {
    const { live, owner, at, copyUrl } = await copied();
    const staging = at(copyUrl);
    expect((await live.ask('pause')).code).toBe(0);
    const doctor = await staging.ask('doctor');
    expect([doctor.code, doctor.stdout]).toEqual([1, expect.stringContaining('--failover')]);
    expect((await staging.ask('setup', '--url', staging.admin)).code).toBe(1);
    expect((await live.ask('resume')).code).toBe(0);
    await live.delivers(2);
    expect(owner.stderr).not.toContain('lost ownership');

    await stop(owner);
    await staging.write(10);
    const exported = async () => (await live.ask('offsets', 'export')).stdout.replace(/.*exportedAt.*/, '');
    const before = await exported();
    await staging.refusal();
    expect(JSON.parse((await staging.ask('status', '--json')).stdout)).toMatchObject({
      pipelines: [{ isElsewhere: true }],
    });
    for (const command of [
      'offsets reset --force --yes',
      'offsets set now --yes',
      'verify --repair --yes',
      'pause',
    ]) {
      const { code, stderr } = await staging.ask(...command.split(' '));
      expect([code, stderr], command).toEqual([1, expect.stringContaining('PIPELINE_IDENTITY')]);
    }
    expect(await exported()).toBe(before);

    const production = await live.run();
    const reset = await staging.ask('setup', '--reset', '--yes', '--url', staging.admin);
    expect(reset.code, reset.stdout + reset.stderr).toBe(0);
    await staging.run();
    await staging.delivers(11);
    await live.delivers(3);
    expect([live.handled(), staging.handled()]).toEqual([[1, 2, 3], [11]]);
    expect(production.stderr).not.toContain('lost ownership');
  });

  test('the printed command declares a failover, and the former owner stays fenced', async () => {
    const { live, owner, at, copyUrl } = await copied();
    const promoted = at(copyUrl);
    await promoted.write(2);
    const command = (/`strandline ([^`]+)`/.exec(await promoted.refusal())?.[1] ?? '').split(' ');
    expect((await promoted.ask(...command)).stderr).toContain('CLI_CONFIRMATION');
    expect(owner.child.exitCode).toBeNull();

    const declared = await promoted.ask(...command, '--yes');
    expect(declared.code, declared.stdout + declared.stderr).toBe(0);
    expect(await owner.exitCode()).toBe(1);
    expect(await live.refusal()).toContain('has moved from here');
    const successor = await promoted.run();
    await promoted.delivers(3);
    await stop(successor);
    await live.refusal();
    expect([live.handled(), promoted.handled()]).toEqual([[1], [2, 3]]);
  });

  test('a failover is declared while the former owner waits for its server', async () => {
    const { owner, proxy, at, copyUrl } = await copied();
    await proxy[Symbol.asyncDispose]();
    const promoted = at(copyUrl);
    await promoted.write(2);
    const command = /`strandline ([^`]+)`/.exec(await promoted.refusal())?.[1] ?? '';
    const { stdout } = await promoted.ask('status');
    expect(stdout).toContain(command);
    expect(stdout).not.toContain('No action needed');

    const declared = await promoted.ask(...command.split(' '), '--yes');
    expect(declared.code, declared.stdout + declared.stderr).toBe(0);
    expect(owner.child.exitCode).toBeNull();
    await promoted.run();
    await promoted.delivers(3);
    expect(promoted.handled()).toEqual([2, 3]);
  });

  test('a standby at a second address of the server takes over, but another server only after the command', async () => {
    const { owner, at, copyUrl, directUrl } = await copied();
    const direct = at(directUrl);
    const standby = await direct.run();
    await stop(owner);
    await standby.says('"msg":"running"');
    await standby.kill();
    const promoted = at(copyUrl);
    await promoted.refusal();
    await promoted.declare();
    await promoted.run();
    await promoted.delivers(2);
    expect(promoted.handled()).toEqual([2]);
  });

  /** The second server has handled events 2 to 4, which the first one lacks. A process on the first one has ended. */
  async function outdated() {
    const { live, owner, at, copyUrl } = await copied();
    await stop(owner);
    const promoted = at(copyUrl);
    await promoted.declare();
    const successor = await promoted.run();
    for (const n of [2, 3, 4]) await promoted.delivers(n);
    await stop(successor);
    const stale = await live.run();
    expect(stale.child.exitCode, stale.stderr).toBe(1);
    return { live, promoted, stale };
  }

  /** The arguments of the last command in an answer. */
  function commandAfter(answer: string, { message }: StrandlineCommand): string[] {
    return new RegExp(`If ${answer}.*\`strandline ([^\`]+)\``).exec(message)?.[1]?.split(' ') ?? [];
  }

  test('an outdated copy follows its answer, and leaves production alone', async () => {
    const { live: staging, promoted: production, stale } = await outdated();
    await staging.write(10);
    const reset = await staging.ask(
      ...commandAfter('this is a copy', stale),
      '--yes',
      '--url',
      staging.admin,
    );
    expect(reset.code, reset.stdout + reset.stderr).toBe(0);
    await Promise.all([staging.run(), production.run()]);
    await staging.delivers(11);
    await production.delivers(5);
    expect([staging.handled(), production.handled()]).toEqual([
      [1, 11],
      [2, 3, 4, 5],
    ]);
  });

  test('an outdated server that has replaced the primary follows its answer, and delivers its own rows', async () => {
    const { live, stale } = await outdated();
    await live.write(10);
    const repair = await live.ask(...commandAfter('this server has replaced', stale), '--yes');
    // The new row has the id of an event that the other server has handled, and this one has no record of that.
    expect(repair.code, repair.stdout + repair.stderr).toBe(5);
    expect(repair.stdout + repair.stderr).toMatch(/Ids were handed over up to \d+ in/);
    expect((await live.ask('verify')).code).toBe(5);
    expect((await live.ask('verify', '--accept', '--yes')).code).toBe(0);
    await live.run();
    await live.delivers(11);
    expect(live.handled()).toEqual([1, 10, 11]);
  });

  test('a former primary that has come back is not advised to repair without a question', async () => {
    const { live, promoted, stale } = await outdated();
    const asked =
      /If this is the former primary: give[^]*If this server has replaced that one[^]*verify --repair --failover/;
    expect(stale.message).toMatch(asked);
    const { stdout } = await live.ask('verify');
    expect(stdout).toMatch(asked);
    expect(stdout).toMatch(
      /takes the offset from another server[^]*may deliver rows that were delivered before/,
    );
    const status = await live.ask('status', '--json');
    expect(status.stdout).toMatch(/"lag":\s*{\s*"events":\s*null/);

    await promoted.run();
    await promoted.delivers(5);
    expect([live.handled(), promoted.handled()]).toEqual([[1], [2, 3, 4, 5]]);
  });

  test('a failover behind the same address fences an owner that still saves', async () => {
    const { live, owner, proxy, copyUrl } = await copied();
    proxy.redirect(copyUrl);
    const successor = await live.run();
    await live.delivers(2);
    await owner.says('lost ownership');
    expect(successor.child.exitCode).toBeNull();
    expect(successor.stderr).not.toContain('PIPELINE_IDENTITY');
  });
});

test.each([
  { answer: 'a copy', command: 1, handled: [11] },
  { answer: 'the replacement', command: 0, handled: [2, 11] },
])(
  'a snapshot of a MariaDB stays refused while production is stopped, and then runs as $answer',
  { timeout: 300_000 },
  async ({ command, handled }) => {
    const [host, redis] = [
      disposed(await startHost('mariadb')),
      disposed(await startRedis({ exclusive: true })),
    ];
    const live = await setUp(host.adminUrl(), redis.url);
    const first = await live.run();
    await live.delivers(1);
    await stop(first);
    await live.write(2);
    const snapshot = deployment(disposed(await host.startPhysicalCopy()).adminUrl(), redis.url);
    const owner = await live.run();
    await snapshot.refusal();
    await stop(owner);

    const commands = [...(await snapshot.refusal()).matchAll(/`strandline ([^`]+)`/g)];
    const args = commands[command]?.[1]?.split(' ') ?? [];
    const followed = await snapshot.ask(
      ...args,
      '--yes',
      ...(args[0] === 'setup' ? ['--url', snapshot.admin] : []),
    );
    expect(followed.code, followed.stdout + followed.stderr).toBe(0);
    await snapshot.run();
    await snapshot.delivers(11);
    expect(snapshot.handled()).toEqual(handled);
  },
);
