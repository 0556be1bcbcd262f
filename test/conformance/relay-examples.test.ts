// Runs examples/brokers as it is, from an outbox to the SQL effect, with the config that init writes.
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { readerOf, TcpProxy, testDatabase, waitUntil, type TestDatabase } from '@strandline/test-kit';
import {
  NatsBroker,
  PubsubBroker,
  RabbitmqBroker,
  SnsBroker,
  SqsBroker,
  type TestBroker,
} from '@strandline/test-kit/brokers';
import { expect, test, vi } from 'vitest';
import { expectRebuilds } from '../integration/shared/remote-rebuilds.js';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../integration/shared/strandline-command.js';

type Variables = Record<string, string>;

interface Recipe {
  readonly broker: TestBroker;
  readonly consumer: string;
  /** The variables of the topology and the consumer, for a broker at this address. */
  variables(url: string): Variables;
  flags(variables: Variables): string[];
  /** Makes the broker give up on a silent consumer sooner, so that the test is short. */
  hurry(variables: Variables): Promise<unknown>;
}

const EXAMPLES = path.resolve(import.meta.dirname, '../../examples/brokers');
const KEYS = ['k1', 'k2', 'k3', 'k4', '["t1","42"]', 'ключ 100% \\'];
const HEADERS = { tenant: 'a "b" \\ 100%', long: 'x'.repeat(2_500) };
const ROUND = 3;
/** Advisory locks with which the test holds a consumer inside an effect, or inside its commit. */
const [IN_EFFECT, IN_COMMIT] = [1, 2];

const GATES = `
  create table broken (key text);
  create sequence failures;
  create function gate() returns trigger language plpgsql as $$ begin
    perform pg_advisory_xact_lock_shared(tg_argv[0]::int);
    if (convert_from(new.payload, 'utf8')::json->>'version')::int % ${String(ROUND)} = 2 and exists (select from broken where key = new.key) then
      raise 'failure %', nextval('failures');
    end if;
    return new;
  end $$;
  create trigger in_effect before insert on order_events for each row execute function gate(${String(IN_EFFECT)});
  create constraint trigger in_commit after insert on order_events initially deferred
    for each row execute function gate(${String(IN_COMMIT)})`;

function aws(broker: SqsBroker | SnsBroker, flag: string, variable: string): Recipe {
  const { region, credentials } = broker.config;
  return {
    broker,
    consumer: 'sqs',
    variables: (url) => ({
      AWS_ENDPOINT_URL: url,
      AWS_REGION: region,
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true',
    }),
    flags: (variables) => [flag, variables[variable] ?? ''],
    hurry: ({ SQS_QUEUE_URL: QueueUrl }) =>
      broker.sqs.setQueueAttributes({ QueueUrl, Attributes: { VisibilityTimeout: '3' } }),
  };
}

const RECIPES: Readonly<Record<string, () => Promise<Recipe>>> = {
  async rabbitmq() {
    const broker = await RabbitmqBroker.start();
    return {
      broker,
      consumer: 'rabbitmq',
      variables: (url) => ({ RABBITMQ_URL: `${url}?heartbeat=3` }),
      flags: () => ['--rabbitmq', broker.server.url, '--exchange', 'orders'],
      hurry: () => Promise.resolve(),
    };
  },
  async nats() {
    const broker = await NatsBroker.start();
    return {
      broker,
      consumer: 'nats',
      variables: (url) => ({ NATS_URL: url }),
      flags: () => ['--nats', broker.server.url, '--subject', 'orders.${partition}'],
      hurry: () =>
        broker.withManager(async ({ consumers }) => {
          for (const { name } of await consumers.list('orders').next())
            await consumers.update('orders', name, { ack_wait: 3e9 });
        }),
    };
  },
  async pubsub() {
    const broker = await PubsubBroker.start();
    return {
      broker,
      consumer: 'pubsub',
      variables: (url) => broker.variables(url),
      flags: ({ PUBSUB_TOPIC: topic = '' }) => ['--pubsub', topic],
      hurry: () => Promise.resolve(),
    };
  },
  sqs: async () => aws(await SqsBroker.start({ persistent: true }), '--sqs', 'SQS_QUEUE_URL'),
  sns: async () => aws(await SnsBroker.start(), '--sns', 'SNS_TOPIC_ARN'),
};

function startExample(folder: CommandFolder, name: string, env: Variables): StrandlineCommand {
  return folder.start([], { program: [process.execPath, path.join(EXAMPLES, `${name}.mjs`)], env });
}

/** The consumers, and the events that they must apply. Like a supervisor, it restarts a consumer that has ended. */
class Consumers {
  running: StrandlineCommand[] = [];
  readonly #db: TestDatabase;
  readonly #count: number;
  readonly #start: () => StrandlineCommand;
  #version = 0;

  constructor(db: TestDatabase, count: number, start: () => StrandlineCommand) {
    this.#db = db;
    this.#count = count;
    this.#start = start;
  }

  async write(): Promise<void> {
    await this.#db.pool.query(
      `insert into strandline_outbox (key, type, payload, headers)
       select k, 'App\\Placed', jsonb_build_object('version', v), $4
       from generate_series($1::int, $2::int) v, unnest($3::text[]) k order by v, k`,
      [this.#version + 1, (this.#version += ROUND), KEYS, HEADERS],
    );
  }

  async until(what: string, query: string): Promise<void> {
    const holds = async (): Promise<boolean> => {
      this.running = this.running.filter(({ child }) => child.exitCode === null && child.signalCode === null);
      while (this.running.length < this.#count) this.running.push(this.#start());
      return (await this.#db.pool.query(query)).rows.length > 0;
    };
    await waitUntil(what, holds, { everyMs: 100, deadlineMs: 90_000 });
  }

  /** Writes events, and causes the fault while a consumer has one of them in hand. */
  async interrupt(lock: number, fault: () => unknown): Promise<void> {
    const gate = await this.#db.pool.connect();
    try {
      await gate.query('select pg_advisory_lock($1)', [lock]);
      await this.write();
      await this.until(
        'a consumer is at the gate',
        `select from pg_locks join pg_database d on d.oid = database
         where datname = current_database() and locktype = 'advisory' and objid = ${String(lock)} and not granted`,
      );
      await fault();
    } finally {
      gate.release(true);
    }
  }

  async expectAllInOrder(after: string): Promise<void> {
    const count = String(this.#version * KEYS.length);
    await this.until(`all is applied after ${after}`, `select from order_events having count(*) >= ${count}`);
    const { rows } = await this.#db.pool.query<{ key: string; versions: number[] }>(
      `select key, array_agg((convert_from(payload, 'utf8')::json->>'version')::int order by sequence) as versions from order_events group by key`,
    );
    const versions = Array.from({ length: this.#version }, (_, index) => index + 1);
    expect(Object.fromEntries(rows.map((row) => [row.key, row.versions])), after).toEqual(
      Object.fromEntries(KEYS.map((key) => [key, versions])),
    );
  }
}

test.each(Object.entries(RECIPES))(
  "the example for %s applies each key's events in order, once",
  { timeout: 720_000 },
  async (name, start) => {
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    vi.stubEnv('METADATA_SERVER_DETECTION', 'none');
    using _ = { [Symbol.dispose]: () => void vi.unstubAllEnvs() };
    const recipe = await start();
    await using broker = recipe.broker;
    await using proxy = await TcpProxy.start(broker.server.url);
    await using db = await testDatabase();
    await using folder = new CommandFolder();
    await db.pool.query(readFileSync(path.join(EXAMPLES, 'schema.sql'), 'utf8') + GATES);

    const direct = recipe.variables(broker.server.url);
    const topology = startExample(folder, `${name}-topology`, direct);
    expect(await topology.exitCode(), topology.stderr).toBe(0);
    const printed = parseEnv(topology.stdout) as Variables;
    await recipe.hurry(printed);

    writeFileSync(folder.file(CONFIG), '');
    const own = ['--url', db.url, '--name', db.name, '--role', readerOf(db.name), '--out', CONFIG, '--force'];
    const init = await folder.ask(
      ['init', ...own, '--create-table', '--apply', ...recipe.flags(printed)],
      direct,
    );
    expect(init.stdout, init.stderr).toContain('The setup is finished.');
    expect(init.stdout).not.toMatch(/(warn|fail)\s+broker-(consumer-order|destination)/);
    const written = parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8')) as Variables;
    const owner = folder.start(['run'], { env: { ...direct, ...written } });
    await owner.says('ready: running');

    const env = { ...printed, ...recipe.variables(proxy.url), CONSUMER_DATABASE_URL: db.url };
    // The SDK sends its requests to the origin of the queue's URL.
    const queue = printed['SQS_QUEUE_URL']?.replace(/^http:\/\/[^/]+/, new URL(proxy.url).origin) ?? '';
    // moto gives a locked message group to a second consumer that is polling.
    const count = name === 'sns' ? 1 : 2;
    const consumers = new Consumers(db, count, () =>
      startExample(folder, `${recipe.consumer}-consumer`, { ...env, SQS_QUEUE_URL: queue }),
    );
    const signal = (given: NodeJS.Signals): void => {
      for (const { child } of consumers.running) child.kill(given);
    };

    await consumers.interrupt(IN_EFFECT, () => {
      signal('SIGTERM');
    });
    await consumers.expectAllInOrder('a stop');

    // The effect commits, and its message is not acknowledged.
    await consumers.interrupt(IN_COMMIT, () => {
      signal('SIGKILL');
    });
    await consumers.expectAllInOrder('a kill');

    const frozen: StrandlineCommand[] = [];
    await consumers.interrupt(IN_EFFECT, () => {
      signal('SIGSTOP');
      frozen.push(...consumers.running.splice(0));
    });
    await consumers.expectAllInOrder('a takeover from frozen consumers');
    if (count > 1) {
      for (const { child } of frozen) child.kill('SIGCONT');
      consumers.running.push(...frozen);
    }

    await db.pool.query('insert into broken values ($1)', [KEYS[0]]);
    await consumers.write();
    await consumers.until('the effect has failed again', 'select from failures where last_value >= 3');
    await db.pool.query('delete from broken');
    await consumers.expectAllInOrder('a failing effect');

    await consumers.interrupt(IN_EFFECT, () => {
      proxy.cut();
      proxy.mend();
    });
    await consumers.expectAllInOrder('a broken connection');

    const restart = async (): Promise<void> => {
      await broker.server.kill();
      await consumers.write();
      await broker.server.start();
    };
    if (broker instanceof SqsBroker) {
      // ElasticMQ restores messages out of order, so it restarts with an empty queue. moto would not even keep the queue.
      const request = { QueueUrl: printed['SQS_QUEUE_URL'], AttributeNames: ['All' as const] };
      await waitUntil('the queue is empty', async () => {
        const { Attributes: counts } = await broker.sqs.getQueueAttributes(request);
        return (
          counts?.ApproximateNumberOfMessages === '0' && counts.ApproximateNumberOfMessagesNotVisible === '0'
        );
      });
      await restart();
    } else if (!broker.isEmulator) await consumers.interrupt(IN_EFFECT, restart);
    await consumers.expectAllInOrder('a restart of the broker');

    const { rows } = await db.pool.query('select distinct type, headers::jsonb from order_events');
    expect(rows).toEqual([{ type: 'App\\Placed', headers: HEADERS }]);

    owner.child.kill('SIGTERM');
    await owner.exitCode();
    await expectRebuilds(
      folder,
      db,
      { ...direct, ...written },
      async (key) => {
        await consumers.until('the consumers run', 'select');
        const effects = await db.pool.query<{ version: number; mark: number }>(
          `select (convert_from(payload, 'utf8')::json->>'version')::int as version, sequence::int as mark
         from order_events where key = $1 order by sequence`,
          [key],
        );
        return effects.rows;
      },
      { isLateRunUnseen: name !== 'nats', interrupts: name === 'nats' },
    );
  },
);
