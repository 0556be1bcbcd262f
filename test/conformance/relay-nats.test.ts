import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { uniqueName } from '@strandline/test-kit';
import { NatsBroker } from '@strandline/test-kit/brokers';
import { relayNats } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { CommandFolder } from '../integration/strandline-command.js';
import { diagnose, relaySuite, versionsOf } from './relay-suite.js';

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
