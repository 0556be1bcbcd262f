import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { freePort } from '@strandline/servers';
import { uniqueName, waitUntil } from '@strandline/test-kit';
import { NatsBroker } from '@strandline/test-kit/brokers';
import { relayNats } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { CommandFolder } from '../integration/shared/strandline-command.js';
import { complaints, diagnose, expectOutage, relaySuite, versionsOf } from './relay-suite.js';

const broker = relaySuite(() => NatsBroker.start());

async function relayToStream(config: object): Promise<ReturnType<typeof relayNats>> {
  const name = uniqueName();
  await broker().withManager(({ streams }) => streams.add({ name, subjects: [`${name}.>`], ...config }));
  return relayNats({ url: broker().server.url, subject: `${name}.\${type}.\${key}` });
}

test.each([
  [{ storage: 'memory' }, 'broker-durable', 'fail'],
  [{ retention: 'interest' }, 'broker-routing', 'fail'],
  [{}, 'broker-durable', 'warn'],
])('doctor judges a stream with %j', async (config, check, result) => {
  expect(await diagnose(await relayToStream(config))).toMatchObject({ [check]: { result } });
});

test('doctor warns of interest retention although there is a consumer', async () => {
  const name = uniqueName();
  await broker().withManager(async ({ streams, consumers }) => {
    await streams.add({ name, subjects: [`${name}.*`], retention: 'interest' });
    await consumers.add(name, {
      durable_name: 'other',
      filter_subject: `${name}.other`,
      ack_policy: 'explicit',
    });
  });
  const relay = relayNats({ url: broker().server.url, subject: `${name}.\${key}` });
  expect(await diagnose(relay)).toMatchObject({ 'broker-routing': { result: 'warn' } });
});

test("a stream's limits reject single events", async () => {
  const handle = await relayToStream({ max_msg_size: 1_000, max_msgs: 1, discard: 'new' });
  const events = [{ key: 'a', payload: 'x'.repeat(2_000) }, { key: 'b' }, { key: 'b' }].map((event) => ({
    ...event,
    type: 'a.b',
  }));
  const { failed } = await runPipeline({ handle, retry: { attempts: 3 } }, events);
  expect(failed).toMatchObject([
    { event: { id: '1' }, error: { code: 'BROKER_TOO_LARGE' } },
    { event: { id: '3' }, error: { code: 'BROKER_REJECTED' } },
  ]);
});

test('a message that an empty stream could not hold is too large, and no outage', async () => {
  const handle = await relayToStream({ max_bytes: 2_000, discard: 'new' });
  const events = [1_900, 100].map((size) => ({ key: String(size), type: 'a', payload: 'x'.repeat(size) }));
  const { failed, handled } = await runPipeline({ handle, retry: { attempts: 3 } }, events);
  expect(failed).toMatchObject([{ event: { id: '1' }, error: { code: 'BROKER_TOO_LARGE' } }]);
  expect(handled).toHaveLength(1);
});

test.each([
  ['maximum messages exceeded', [1, 2], []],
  ['message to large', [], ['BROKER_TOO_LARGE']],
])('a cluster that answers "%s" and remembers the id, as 2.10 does', async (description, versions, codes) => {
  const subject = uniqueName();
  const [known, stored] = [new Set<unknown>(), [] as number[]];
  await broker().withManager(async (_, connection) => {
    connection.subscribe(subject, {
      callback(_error, message) {
        const answer = (fields: object): void => void message.respond(JSON.stringify({ seq: 0, ...fields }));
        if (known.size === known.add(message.headers?.get('Nats-Msg-Id')).size) answer({ duplicate: true });
        else if (known.size <= 2) answer({ error: { err_code: 10_077, description } });
        else answer({ seq: stored.push(message.json()) });
      },
    });
    await connection.flush();
    const handle = relayNats({ url: broker().server.url, subject });
    const { failed } = await runPipeline(
      { handle, retry: { attempts: 5 } },
      [1, 2].map((payload) => ({ key: 'a', payload })),
    );
    expect(failed).toMatchObject(codes.map((code) => ({ error: { code } })));
  });
  expect(stored).toEqual(versions);
});

test('one event reaches two subjects of a stream, once each', async () => {
  const name = uniqueName();
  await broker().withManager(({ streams }) => streams.add({ name, subjects: [`${name}.>`] }));
  const event = testEvent();
  for (const subject of ['orders', 'audit', 'audit']) {
    const relay = relayNats({ url: broker().server.url, subject: `${name}.${subject}` });
    await relay(event, testContext());
    await relay.close();
  }
  const { state } = await broker().withManager(({ streams }) => streams.info(name));
  expect(state.messages).toBe(2);
});

test('the reply of a plain subscriber is no acknowledgement', async () => {
  const subject = uniqueName();
  const relay = relayNats({ url: broker().server.url, subject });
  await broker().withManager(async (_, connection) => {
    connection.subscribe(subject, { callback: (_error, message) => void message.respond('{}') });
    await connection.flush();
    await expect(relay(testEvent(), testContext())).rejects.toMatchObject({ code: 'BROKER_UNROUTABLE' });
  });
  await relay.close();
});

test('a wrong password is reported without it', async () => {
  const relay = relayNats({ url: broker().server.url.replace(/:\w+@/, ':hunter2@'), subject: 'orders' });
  const error: unknown = await relay(testEvent(), testContext()).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'BROKER_PRIVILEGE', transient: true });
  expect(String(error)).not.toContain('hunter2');
});

test('a relay runs in threads', async () => {
  const destination = await broker().destination();
  await using folder = new CommandFolder();
  const file = folder.file('relay.mjs');
  writeFileSync(
    file,
    `import { relayNats } from 'strandline';\nexport default relayNats(${JSON.stringify(destination.options())});`,
  );
  const events = [1, 2, 3].flatMap((version) => ['a', 'b'].map((key) => ({ key, payload: { version } })));
  await runPipeline({ threads: 1, batch: { across: 'keys' }, handle: pathToFileURL(file) }, events);
  expect(versionsOf(await destination.receive())).toEqual({ a: [1, 2, 3], b: [1, 2, 3] });
});

const SAFE = { ack_policy: 'explicit', max_ack_pending: 1 } as const;

test.each([
  ['>', [{ to: '0.*' }, { to: '1.>' }], /^$/],
  ['*', [], /^fail broker-destination no stream captures/],
  ['0.*', [{ to: '0.*' }], /^fail broker-destination no stream captures \w+\.1\.\*/],
  ['*.a', [], /^warn broker-destination .*only some keys/],
  [
    '>',
    [{ to: '0.*' }, { to: '1' }],
    /^warn broker-consumer-order subjects without a durable consumer: \w+\.1\.\*$/,
  ],
  ['>', [{ to: '0.*' }, { to: '1.a' }], /^warn broker-consumer-order subjects without .*: \w+\.1\.\*$/],
  ['>', [{ to: '>', max_ack_pending: 2 }], /^warn broker-consumer-order .*later messages pass.*: c0$/],
  ['>', [{ to: '>', max_deliver: 5 }], /^warn broker-consumer-order .*max_deliver.*: c0$/],
  ['>', [{ to: '>' }, { to: '1.*' }], /^warn broker-consumer-order .*overlap.*: c0, c1$/],
])(
  'doctor judges two partitions in a stream of %s with the consumers %j',
  async (subjects, given, expected) => {
    const name = uniqueName();
    await broker().withManager(async ({ streams, consumers }) => {
      await streams.add({ name, subjects: [`${name}.${subjects}`] });
      for (const [index, { to, ...config }] of given.entries())
        await consumers.add(name, {
          ...SAFE,
          ...config,
          durable_name: `c${String(index)}`,
          filter_subject: `${name}.${to}`,
        });
    });
    const relay = relayNats({
      url: broker().server.url,
      subject: `${name}.\${partition}.\${key}`,
      partitions: 2,
    });
    expect((await complaints(relay)).replace(/^warn broker-durable .*replicas: 1\n?/m, '')).toMatch(expected);
  },
);

test('doctor warns of a limit that drops messages', async () => {
  expect(await complaints(await relayToStream({ max_msgs: 5 }))).toContain(
    'drops its oldest messages at max_msgs',
  );
});

test.each([{ max_msgs: 1 }, { max_bytes: 15_000 }])(
  'a stream that is full at %j is an outage',
  async (limit) => {
    const name = uniqueName();
    await broker().withManager(({ streams }) =>
      streams.add({ name, subjects: [name], discard: 'new', ...limit }),
    );
    await expectOutage(relayNats({ url: broker().server.url, subject: name }), /is full \(maximum/, () =>
      broker().withManager(({ streams }) => streams.update(name, { max_msgs: -1, max_bytes: -1 })),
    );
  },
);

test("the server's storage limit is an outage", async () => {
  await using small = await NatsBroker.start('jetstream { max_file_store: 15000 }');
  await small.withManager(({ streams }) => streams.add({ name: 'orders', subjects: ['orders'] }));
  await expectOutage(relayNats({ url: small.server.url, subject: 'orders' }), /is full/);
});

test('a stream without a leader is an outage', async () => {
  const ports = [await freePort(), await freePort()];
  const routes = ports.map((port) => `"nats://127.0.0.1:${String(port)}"`).join();
  const start = (port = 0): Promise<NatsBroker> =>
    NatsBroker.start(
      `server_name: n${String(port)}\ncluster { name: test, listen: "127.0.0.1:${String(port)}", routes: [${routes}] }`,
    );
  await using first = await start(ports[0]);
  await using second = await start(ports[1]);
  const stream = { name: 'orders', subjects: ['orders'], num_replicas: 2 };
  const create = (): Promise<unknown> =>
    first.withManager(({ streams }) => streams.add(stream)).catch(() => null);
  await waitUntil('the cluster has formed', create, { everyMs: 200, deadlineMs: 60_000 });
  await second.server.kill();
  const relay = relayNats({ url: first.server.url, subject: 'orders', timeout: 500 });
  await expectOutage(relay, /no leader/, () => second.server.start());
});

test('a user that may only publish to one subject is told so, and needs no more', async () => {
  const permissions =
    'permissions { publish: ["orders.a", "$JS.API.INFO", "$JS.API.STREAM.CREATE.*"], subscribe: ["_INBOX.>", "own.>"] }';
  await using strict = await NatsBroker.start(
    `authorization { users: [{ user: test, password: $PASSWORD, ${permissions} }] }`,
  );
  await strict.withManager(({ streams }) => streams.add({ name: 'orders', subjects: ['orders.*'] }));
  const send = async (key: string, inboxPrefix: string): Promise<void> => {
    const relay = relayNats({
      url: strict.server.url,
      subject: 'orders.${key}',
      connection: { inboxPrefix },
    });
    await relay(testEvent({ key }), testContext()).finally(() => void relay.close());
  };
  await send('a', 'own');
  await expect(send('b', 'own')).rejects.toMatchObject({ code: 'BROKER_PRIVILEGE' });
  await expect(send('a', 'other')).rejects.toMatchObject({ code: 'BROKER_PRIVILEGE' });
});
