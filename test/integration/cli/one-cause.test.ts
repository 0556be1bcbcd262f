import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { startRedis } from '@strandline/servers';
import { TcpProxy, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';
import type { DatabaseHost } from '../year/servers/database-host.js';
import { startHost } from '../year/servers/start-host.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };
const REPAIR = 'verify --repair --pipeline orders';
const FAILOVER = 'verify --repair --failover --pipeline orders';
const RESET = 'setup --reset --pipeline orders';

/** The fields that an error, a finding, a problem and a report have in common. */
interface Advice {
  readonly causeCode?: string | null;
  readonly commands?: readonly { readonly args: readonly string[]; readonly givesUp: number | string }[];
}

let redisUrl: string;
beforeAll(async () => {
  const redis = await startRedis({ exclusive: true });
  redisUrl = redis.url;
  return () => redis[Symbol.asyncDispose]();
});

/** The pipeline `orders` of a config with two, under the restricted role. Its handler writes each amount to a file. */
class Shop {
  readonly #folder = new CommandFolder();
  password = 'secret';

  constructor(
    public host: DatabaseHost,
    public database: string,
  ) {
    onTestFinished(() => this.#folder[Symbol.asyncDispose]());
    writeFileSync(
      this.#folder.file(CONFIG),
      `import { appendFileSync } from 'node:fs';
      import { definePipeline, env, mysql, postgres, redisOffsets } from 'strandline';
      const url = env('STRANDLINE_DATABASE_URL');
      export default ['orders', 'mails'].map((name) => definePipeline({ name,
        source: ${host.kind === 'postgres' ? 'postgres({' : "mysql({ firstStart: 'now',"} url, outbox: ${JSON.stringify(OUTBOX)} }),
        offsets: redisOffsets({ url: '${redisUrl}', keyPrefix: '${host.kind}-${database}' }),
        handle: ({ payload }) => appendFileSync('handled.txt', payload.cents + ' ') }));`,
    );
  }

  get #env(): Record<string, string> {
    const url = new URL(this.host.adminUrl(this.database));
    return {
      STRANDLINE_DATABASE_URL: Object.assign(url, { username: 'strandline', password: this.password }).href,
    };
  }

  get handled(): number[] {
    const file = this.#folder.file('handled.txt');
    return existsSync(file) ? readFileSync(file, 'utf8').trim().split(' ').map(Number) : [];
  }

  sql(...statements: string[]) {
    return this.host.sql(this.database, ...statements);
  }

  pay(cents: number) {
    return this.sql(`insert into outbox (aggregate_id, payload) values ('a', '{"cents": ${String(cents)}}')`);
  }

  ask(line: string) {
    return this.#folder.ask(line.split(' '), this.#env);
  }

  setup() {
    return this.ask(`setup --url ${this.host.adminUrl(this.database)}`);
  }

  /** Leaves the event 1 handled, and 2 waiting. */
  async begin(): Promise<this> {
    await this.host.createDatabase(this.database);
    const id = this.host.kind === 'postgres' ? 'bigserial' : 'bigint auto_increment';
    await this.sql(
      `create table outbox (id ${id} primary key, aggregate_id varchar(50) not null, payload json not null)`,
    );
    expect(await this.setup()).toMatchObject({ code: 0 });
    await this.whileRunning(() => this.deliver(1));
    await this.pay(2);
    return this;
  }

  async deliver(cents: number): Promise<void> {
    await this.pay(cents);
    await waitUntil('the event is handled', () => this.handled.includes(cents));
  }

  async #run() {
    const command = this.#folder.start(['run', '--pipeline', 'orders'], { env: this.#env });
    await waitUntil(
      'it is ready or has ended',
      () => command.child.exitCode !== null || command.stderr.includes('ready: '),
    );
    return command;
  }

  async whileRunning(work: () => Promise<unknown>): Promise<void> {
    const command = await this.#run();
    expect(command.child.exitCode, command.stderr).toBeNull();
    await work();
    command.child.kill('SIGTERM');
    await waitUntil('it has stopped', () => command.child.exitCode !== null);
  }

  async refusal(): Promise<{ code: string; commands: string[] }> {
    const { child, stderr } = await this.#run();
    expect(child.exitCode, stderr).toBe(1);
    const printed = stderr.slice(stderr.lastIndexOf('strandline: '));
    return { code: /^strandline: (\w+)/.exec(printed)?.[1] ?? '', commands: commandsIn(printed) };
  }

  /** What each command says about the cause, as JSON. `run` comes last, so that no report of its failure can help the others. */
  async expectCause(code: string, commands: readonly string[] | null): Promise<void> {
    for (const name of ['verify', 'status', 'doctor']) {
      const { stdout, stderr } = await this.ask(`${name} --json --pipeline orders`);
      const found = adviceIn(JSON.parse(stdout === '' ? stderr.slice(stderr.indexOf('{"error"')) : stdout));
      const said = `${name}: ${stdout}${stderr}`;
      expect.soft([...new Set(found.map(({ causeCode }) => causeCode))], said).toEqual([code]);
      if (commands !== null) expect.soft(found[0]?.commands?.map(lineOf) ?? [], said).toEqual(commands);
      const text = await this.ask(`${name} --pipeline orders`);
      expect.soft(text.stdout + text.stderr, name).toContain(code);
    }
    expect(await this.refusal()).toMatchObject({ code, ...(commands !== null && { commands }) });
  }

  async expectRepair(): Promise<void> {
    const repaired = await this.ask(`${REPAIR} --yes`);
    expect(repaired.code, repaired.stdout + repaired.stderr).toBe(0);
    await this.whileRunning(() => this.deliver(3));
    expect(this.handled).toEqual([1, 2, 3]);
  }
}

/** `ask` names its config in a variable, and so prints no --config. */
function lineOf({ args }: { readonly args: readonly string[] }): string {
  return args.join(' ');
}

function commandsIn(text: string): string[] {
  return [...text.matchAll(/`strandline ([^`]+)`/g)].map(([, line = '']) => line);
}

/** The outermost objects that name a cause, except in the reports that earlier processes have left. */
function adviceIn(value: unknown): Advice[] {
  if (typeof value !== 'object' || value === null) return [];
  if (typeof (value as Advice).causeCode === 'string') return [value];
  return Object.entries(value).flatMap(([name, one]) => (name === 'others' ? [] : adviceIn(one)));
}

async function owned(host: Promise<DatabaseHost>): Promise<DatabaseHost> {
  const started = await host;
  onTestFinished(() => started[Symbol.asyncDispose]());
  return started;
}

const LOST: Record<DatabaseKind, string> = {
  postgres: 'PG_SLOT_MISSING',
  mysql: 'MYSQL_PURGED',
  mariadb: 'MYSQL_PURGED',
};

describe.each(['postgres', 'mysql', 'mariadb'] as const)(
  'run, verify, status and doctor agree on %s',
  { timeout: 240_000 },
  (kind) => {
    const isPostgres = kind === 'postgres';
    let host: DatabaseHost;
    beforeAll(async () => {
      host = await startHost(kind);
      return () => host[Symbol.asyncDispose]();
    });

    test('about a lost log', async () => {
      const shop = await new Shop(host, 'lost').begin();
      await host.loseLog('lost');
      await shop.expectCause(LOST[kind], [REPAIR]);
      await shop.expectRepair();
    });

    test.runIf(isPostgres)('about an invalidated slot', async () => {
      const shop = await new Shop(await owned(host.startAnother()), 'invalid').begin();
      await shop.sql("alter system set max_slot_wal_keep_size = '1MB'", 'select pg_reload_conf()');
      await waitUntil('the slot is invalidated', async () => {
        const write = [
          "select pg_logical_emit_message(false, 'filler', 'x')",
          'select pg_switch_wal()',
          'checkpoint',
        ];
        return (
          (await shop.sql(...write, "select from pg_replication_slots where wal_status = 'lost'")).length > 0
        );
      });
      await shop.sql('alter system reset max_slot_wal_keep_size', 'select pg_reload_conf()');
      await shop.expectCause('PG_SLOT_LOST', [REPAIR]);
      await shop.expectRepair();
    });

    test.runIf(isPostgres)('about a slot that was advanced', async () => {
      const shop = await new Shop(host, 'advanced').begin();
      await shop.sql(
        "select pg_replication_slot_advance('strandline_orders__advanced', pg_current_wal_lsn())",
      );
      await shop.expectCause('PG_SLOT_ADVANCED', [REPAIR]);
      await shop.expectRepair();
    });

    test('about a dump that was restored on another server', async () => {
      const shop = await new Shop(host, 'moved').begin();
      shop.host = await owned(host.startAnother());
      await shop.host.createDatabase('moved');
      await shop.host.restore('moved', { host, database: 'moved' }, 'both');
      await shop.setup();
      await shop.expectCause('PIPELINE_IDENTITY', [REPAIR, RESET]);
      await shop.expectRepair();
    });

    test('about a move without the SQL store, which offsets set does not hide', async () => {
      const shop = await new Shop(host, 'bare').begin();
      shop.host = await owned(host.startAnother());
      await shop.host.createDatabase('bare');
      await shop.host.restore('bare', { host, database: 'bare' }, 'application');
      await shop.setup();
      await shop.expectCause('PIPELINE_IDENTITY', null);
      expect((await shop.ask('offsets set now --yes --pipeline orders')).stderr).toContain(
        'PIPELINE_IDENTITY',
      );
      expect(await shop.refusal()).toMatchObject({ code: 'PIPELINE_IDENTITY' });
      await shop.host.restore('bare', { host, database: 'bare' }, 'store');
      await shop.setup();
      await shop.expectRepair();
    });

    test('about a changed password', async () => {
      const shop = await new Shop(host, 'login').begin();
      shop.password = 'former';
      await shop.expectCause(isPostgres ? 'PG_AUTHENTICATION' : 'MYSQL_AUTHENTICATION', null);
    });

    test.runIf(kind !== 'mariadb')('about lost commits', async () => {
      const first = await owned(host.startAnother());
      const shop = await new Shop(first, 'behind').begin();
      const backup = await owned(first.startPhysicalCopy());
      await shop.whileRunning(() => shop.deliver(3));
      await first[Symbol.asyncDispose]();
      shop.host = backup;
      // The backup has another address, so it may also be a copy.
      await shop.expectCause('PIPELINE_IDENTITY', [FAILOVER, RESET]);
    });

    test.runIf(kind !== 'mariadb')('about lost commits behind the same address', async () => {
      const first = await owned(host.startAnother());
      const shop = await new Shop(first, 'shortened').begin();
      const backup = await owned(first.startPhysicalCopy());
      await shop.whileRunning(() => shop.deliver(3));
      await first[Symbol.asyncDispose]();
      await using _address = await TcpProxy.start(backup.adminUrl(), undefined, first.port);
      await shop.expectCause(isPostgres ? 'PG_RESTORED' : 'MYSQL_POSITION_AHEAD', [REPAIR]);
    });

    test.runIf(isPostgres)('about a physical copy, for which doctor has one remedy', async () => {
      const shop = await new Shop(host, 'copied').begin();
      const copy = await owned(host.startPhysicalCopy());
      await shop.whileRunning(async () => {
        await shop.deliver(3);
        shop.host = copy;
        await shop.refusal();
      });
      await shop.expectCause('PIPELINE_IDENTITY', [FAILOVER, RESET]);
      expect((await shop.ask('doctor --pipeline orders')).stdout).not.toContain('PG_RESTORED');
    });
  },
);
