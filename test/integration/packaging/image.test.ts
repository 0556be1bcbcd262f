import { freePort, startPostgres, type PostgresServer } from '@strandline/servers';
import { runSql, testDatabase, waitUntil, type TestDatabase } from '@strandline/test-kit';
import { once } from 'node:events';
import { readFileSync, symlinkSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { Image, type Container, type ContainerOptions } from '../shared/image/image.js';
import { HAS_OWNERS, type Volume } from '../shared/image/sandbox.js';
import { loginAs, OUTBOX, OUTBOX_TABLE } from '../shared/setup-project.js';

const OFFSETS = '/var/lib/strandline';
const TOKEN = 'a-token-of-the-console-with-enough-characters';

const yamlConfig = (directory = OFFSETS): string => `name: shop
source:
  postgres:
    url: \${STRANDLINE_DATABASE_URL}
    outbox: ${JSON.stringify(OUTBOX)}
offsets:
  file: { directory: ${directory} }
handle:
  webhook:
    url: \${WEBHOOK_URL}
    secret: null
`;

/** The decorator needs the compiler's native binary. */
const TYPESCRIPT = {
  'strandline.config.ts': `import { definePipeline, env, fileOffsets, postgres } from 'strandline';
import { Sender } from './sender.js';
export default definePipeline({
  name: 'shop',
  source: postgres({ url: env('STRANDLINE_DATABASE_URL'), outbox: ${JSON.stringify(OUTBOX)} }),
  offsets: fileOffsets({ directory: '${OFFSETS}' }),
  handle: (event) => new Sender().send(event.key),
});`,
  'sender.ts': `const traced = (): void => {};
export class Sender {
  @traced async send(key: string): Promise<void> {
    await fetch(process.env.WEBHOOK_URL!, { method: 'POST', body: JSON.stringify({ key }) });
  }
}`,
};

let image: Image;
let server: PostgresServer;

beforeAll(async () => {
  image = await Image.build();
  return () => {
    image[Symbol.dispose]();
  };
}, 1_200_000);

// A server of its own, because `setup` creates roles.
beforeAll(async () => {
  server = await startPostgres();
  return () => server[Symbol.asyncDispose]();
});

interface Shop extends AsyncDisposable {
  readonly db: TestDatabase;
  readonly env: Readonly<Record<string, string>>;
  /** The requests of the handler. The test answers them. */
  readonly requests: readonly { readonly body: string; readonly response: ServerResponse }[];
}

/** A database with an outbox but no role yet, and a receiver. */
async function openShop(): Promise<Shop> {
  const db = await testDatabase(server.url);
  await db.pool.query(OUTBOX_TABLE);
  const requests: Shop['requests'][number][] = [];
  const receiver = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk) => (body += String(chunk)));
    request.on('end', () => (request.method === 'POST' ? requests.push({ body, response }) : response.end()));
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  const env = {
    STRANDLINE_DATABASE_URL: loginAs(db.url, `${new URL(db.url).pathname.slice(-20)}_reader`),
    WEBHOOK_URL: `http://127.0.0.1:${String((receiver.address() as AddressInfo).port)}/`,
    // The container shares this machine's ports.
    STRANDLINE_ADMIN: `127.0.0.1:${String(await freePort())}`,
  };
  onTestFinished(() => {
    receiver.close().closeAllConnections();
  });
  return { db, env, requests, [Symbol.asyncDispose]: () => db[Symbol.asyncDispose]() };
}

/** As the kubelet mounts a ConfigMap: each name is a link through `..data` to a folder with the files. */
function configMap(files: Readonly<Record<string, string>>): Volume {
  const source = image.folder(
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`..2030_01/${name}`, text])),
  );
  symlinkSync('..2030_01', path.join(source, '..data'));
  for (const name of Object.keys(files)) symlinkSync(`..data/${name}`, path.join(source, name));
  return { source, target: '/config', readOnly: true };
}

function mountedYaml(directory?: string): Volume {
  const source = path.join(image.folder({ file: yamlConfig(directory) }), 'file');
  return { source, target: '/config/strandline.yaml', readOnly: true };
}

/** The arguments of the manifest's Job. */
function setupCommand(administrator: string): string[] {
  const manifest = readFileSync(
    new URL('../../../infra/kubernetes/strandline.yaml', import.meta.url),
    'utf8',
  );
  const job = parseAllDocuments(manifest).find((document) => document.get('kind') === 'Job');
  const args = String(job?.getIn(['spec', 'template', 'spec', 'containers', 0, 'args']));
  return (JSON.parse(args) as string[]).map((word) => word.replace('$(ADMINISTRATOR_URL)', administrator));
}

async function setUpAndRun(shop: Shop, options: ContainerOptions, from = image): Promise<Container> {
  const { main: setup } = from.run({ ...options, command: setupCommand(shop.db.url) });
  expect(await setup.exitCode(), setup.stdout + setup.stderr).toBe(0);
  await runSql(shop.db.url, `insert into outbox values (1, 'order-1', '{}')`);
  const container = from.run(options);
  await container.main.says('ready: running shop');
  return container;
}

async function output(container: Container, line: string): Promise<string> {
  const command = container.exec(['sh', '-c', line]);
  await command.exitCode();
  return command.stdout + command.stderr;
}

test.each([
  ['a mounted strandline.yaml', () => mountedYaml()],
  ['YAML in a ConfigMap', () => configMap({ 'strandline.yml': yamlConfig() })],
  ['TypeScript in a ConfigMap', () => configMap(TYPESCRIPT)],
])('with %s, the image sets up, delivers, drains and continues', async (_, config) => {
  await using shop = await openShop();
  const options = { env: shop.env, volumes: [config(), image.volume(OFFSETS)] };
  const container = await setUpAndRun(shop, options);
  const first = await waitUntil('the event is sent', () => shop.requests[0]);
  expect(first.body).toContain('order-1');
  expect(await container.isHealthy()).toBe(true);
  expect(container.main.stderr).toContain('"pid":1,');
  expect(container.main.stderr).not.toMatch(/CLI_NO_DRAIN/);

  const stopped = container.stop();
  await container.main.says('stopping: waiting for running handlers');
  first.response.end();
  expect(await stopped, container.main.stderr).toBe(0);
  expect(await container.isHealthy()).toBe(false);

  await runSql(shop.db.url, `insert into outbox values (2, 'order-2', '{}')`);
  const next = image.run(options);
  (await waitUntil('the next event is sent', () => shop.requests[1])).response.end();
  expect(await next.stop(), next.main.stderr).toBe(0);
  expect(shop.requests.map(({ body }) => /order-\d/.exec(body)?.[0])).toEqual(['order-1', 'order-2']);
});

test('a printed remedy works as printed, and the console takes its token, also in an image with another WORKDIR', async () => {
  await using shop = await openShop();
  const dockerfile = 'FROM strandline\nCOPY strandline.yaml /config/\nWORKDIR /app\n';
  using derived = await image.derive(dockerfile, image.folder({ 'strandline.yaml': yamlConfig() }));
  const env = { ...shop.env, STRANDLINE_ADMIN_TOKEN: TOKEN };
  const container = await setUpAndRun(shop, { env, volumes: [image.volume(OFFSETS)] }, derived);
  (await waitUntil('the event is sent', () => shop.requests[0])).response.end();
  expect(await output(container, 'id -un; pwd; touch /home/node/file')).toMatch(/^node\n\/app\n.*Read-only/);

  expect(await container.exec(['strandline', 'pause']).exitCode()).toBe(0);
  const status = await output(container, 'strandline status');
  const [remedy = expect.fail(status)] = /(npx |yarn )?strandline resume( --\S+ \S+)*/.exec(status) ?? [];
  expect(remedy).toBe('strandline resume');
  expect(await container.exec(['sh', '-c', remedy]).exitCode()).toBe(0);
  await runSql(shop.db.url, `insert into outbox values (2, 'order-2', '{}')`);
  (await waitUntil('delivery resumes', () => shop.requests[1])).response.end();

  const url = `http://${String(shop.env['STRANDLINE_ADMIN'])}/`;
  const headers = { authorization: `Bearer ${TOKEN}` };
  expect((await fetch(`${url}api/v1/pipelines`)).status).toBe(401);
  expect((await fetch(`${url}api/v1/pipelines`, { headers })).status).toBe(200);
  expect(await (await fetch(url, { headers })).text()).toContain('<html');
  expect(await container.stop()).toBe(0);
});

test('SIGTERM ends the image while its config loads', async () => {
  const hang = `console.error('loading'); await new Promise(() => setInterval(() => {}, 1000));`;
  const container = image.run({ volumes: [configMap({ 'strandline.config.mjs': hang })] });
  await container.main.says('loading');
  expect(await container.stop()).toBe(143);
});

test('without a config, the image names the folder that it has searched', async () => {
  const { main } = image.run();
  expect(await main.exitCode()).toBe(2);
  expect(main.stderr).toContain('There is no config in /config.');
});

/** Resolves with the error of `run`. */
async function refusal(shop: Shop, volumes: readonly Volume[]): Promise<string> {
  const { main: setup } = image.run({ env: shop.env, volumes, command: setupCommand(shop.db.url) });
  expect(await setup.exitCode(), setup.stdout).toBe(1);
  expect(setup.stdout).toContain('cannot store offsets in');
  const { main } = image.run({ env: shop.env, volumes });
  expect(await main.exitCode()).toBe(1);
  const slots = await shop.db.pool.query(
    'select from pg_replication_slots where database = current_database()',
  );
  expect(slots.rowCount).toBe(0);
  return main.message;
}

test('offsets on the read-only root are reported before a slot exists, and the remedy works', async () => {
  await using shop = await openShop();
  const message = await refusal(shop, [mountedYaml('./offsets')]);
  expect(message).toContain('Cannot store offsets in /config/offsets: /config is on a read-only file system');
  const [, target = expect.fail(message)] = /--volume strandline-offsets:([\w/]+)/.exec(message) ?? [];
  const container = image.run({ env: shop.env, volumes: [mountedYaml(target), image.volume(target)] });
  await container.main.says('ready: running shop');
  expect(await container.stop()).toBe(0);
});

test.runIf(HAS_OWNERS)(
  "offsets in root's volume are reported before a slot exists, and the remedy works",
  async () => {
    await using shop = await openShop();
    const volumes = [mountedYaml('/data/offsets'), image.volume('/data')];
    const message = await refusal(shop, volumes);
    expect(message).toContain(
      'Cannot store offsets in /data/offsets: /data is not writable by this user (EACCES)',
    );
    const [, remedy = expect.fail(message)] = /as root, run `(.+?)`/.exec(message) ?? [];
    using asRoot = await image.derive(
      'FROM strandline\nUSER root\nENTRYPOINT ["sh", "-c"]\n',
      image.folder(),
    );
    expect(await asRoot.run({ volumes, command: [remedy] }).main.exitCode()).toBe(0);
    const container = image.run({ env: shop.env, volumes });
    await container.main.says('ready: running shop');
    expect(await container.stop()).toBe(0);
  },
);
