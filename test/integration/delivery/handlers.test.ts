import { sourceKinds, testDatabase, testOutbox, uniqueName, waitUntil } from '@strandline/test-kit';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { runPipeline } from 'strandline/testing';
import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { CommandFolder } from '../shared/strandline-command.js';

const example = path.resolve(import.meta.dirname, '../../../examples/orders');
const jiti = path.resolve(import.meta.dirname, '../../../node_modules/.bin/jiti');

const exampleFile = (name: string): string => readFileSync(path.join(example, name), 'utf8');

test("examples/orders applies typed events in the schema of the application's URL, reads its own write and is rebuilt", async () => {
  await using db = await testDatabase();
  await using folder = new CommandFolder();
  const inShop = (sql: string): Promise<unknown> =>
    db.pool.query(`set search_path = shop; ${sql}; reset search_path`);
  // The same tables in `public` must not be taken for the application's.
  await db.pool.query(`${exampleFile('schema.sql')}; create schema shop`);
  await inShop(exampleFile('schema.sql') + exampleFile('rebuild.sql'));
  cpSync(path.join(example, 'src'), folder.file('src'), { recursive: true });
  for (const config of ['strandline.config.ts', 'rebuild.config.ts'])
    writeFileSync(folder.file(config), exampleFile(config));
  const env = { DATABASE_URL: `${db.url.replace(/^\w+/, 'postgresql+psycopg')}?schema=shop` };
  const setup = folder.start(['setup'], { env });
  expect(await setup.exitCode(), setup.stdout + setup.stderr).toBe(0);
  const run = folder.start(['run'], { env });
  await run.says('ready: running');

  const placed = { customer: 'ada@example.com', items: [{ sku: 'tea', quantity: 3, priceCents: 450 }] };
  await db.pool.query(
    `insert into shop.order_outbox (order_id, type, payload) values
       ('7', 'order.placed', $1), ('7', 'order.viewed', '{}'), ('7', 'payment.received', '{"amountCents": 1000}')`,
    [JSON.stringify(placed)],
  );
  const pay = folder.start(['src/pay.ts', '7', '350'], { env, program: [process.execPath, jiti] });
  const rebuild = folder.start(['run', '--config', 'rebuild.config.ts'], { env });
  expect(await pay.exitCode(), pay.stderr).toBe(0);
  expect(JSON.parse(pay.stdout)).toMatchObject({ order_id: '7', total_cents: 1_350, paid_cents: 1_350 });

  await rebuild.says('ready: running');
  await waitUntil('the second pipeline has caught up', async () => {
    const status = folder.start(['status', '--config', 'rebuild.config.ts'], { env });
    await status.exitCode();
    return status.stdout.includes('caught up with');
  });
  await inShop(exampleFile('switch.sql'));
  await db.waitFor(
    'the view shows the rebuilt order',
    "select paid_cents = 1350 and last_event = 'payment.received' from shop.orders",
  );

  await db.pool.query(
    `insert into shop.order_outbox (order_id, type, payload) values
       ('8', 'payment.received', '{"amountCents": "hunter2"}'),
       ('7', 'order.shipped', '{"shippedAt": "2026-03-01T10:00:00Z"}')`,
  );
  await db.waitFor('the view follows live events', "select last_event = 'order.shipped' from shop.orders");
  await db.waitFor(
    'both pipelines park the invalid event',
    'select count(*) = 2 from strandline.strandline_dead_letters',
  );
  const { rows } = await db.pool.query('select * from strandline.strandline_dead_letters');
  expect(JSON.stringify(rows)).toContain('payload.amountCents must be of type number');
  for (const { child } of [run, rebuild]) child.kill('SIGTERM');
  expect([await run.exitCode(), await rebuild.exitCode()]).toEqual([0, 0]);
  expect(run.stderr + rebuild.stderr).not.toContain('hunter2');
});

/** As a Java application has it, with the login in parameters. */
function jdbcUrl(url: string, scheme: string): string {
  const { host, pathname, username, password } = new URL(url);
  return `jdbc:${scheme}://${host}${pathname}?user=${username}&password=${password}`;
}

test.each(sourceKinds)(
  'strandline.yaml posts the filtered events of %s, and verify misses none',
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using folder = new CommandFolder();
    const received: string[] = [];
    await using receiver = createServer((request, response) => {
      void text(request).then((body) => {
        received.push((JSON.parse(body) as { readonly id: string }).id);
        return response.setHeader('connection', 'close').end();
      });
    });
    await once(receiver.listen(0, '127.0.0.1'), 'listening');
    const choice = outbox.sourceChoice();
    const [field, source] = 'postgres' in choice ? ['postgres', choice.postgres] : ['mysql', choice.mysql];
    const scheme = kind === 'postgres' ? 'postgresql' : kind;
    const variables = [
      `SOURCE_URL=${jdbcUrl(source.url ?? '', scheme)}`,
      ' ',
      `STATE_URL=${jdbcUrl(outbox.url, scheme)}`,
      `PORT=${String((receiver.address() as AddressInfo).port)}`,
    ];
    writeFileSync(folder.file('.env'), `\uFEFF${variables.join('\r\n')}`);
    const config = {
      name: uniqueName(),
      source: {
        [field]: {
          ...source,
          url: '${SOURCE_URL}',
          outbox: { ...source.outbox, type: 'key' },
          connectTimeout: '1m',
        },
      },
      offsets: { file: { directory: 'offsets' } },
      deadLetters: { [field]: { url: '${STATE_URL}' } },
      history: { retention: '1d' },
      filter: { types: ['wanted'] },
      handle: { webhook: { url: 'http://127.0.0.1:${PORT}/', secret: null } },
    };
    writeFileSync(folder.file('strandline.yaml'), stringify(config));
    const run = folder.start(['run', '--dotenv', '.env']);
    await run.says('ready: running');

    const ids = await outbox.insert(['other', 'wanted', 'other', 'wanted'].map((key) => ({ key })));
    await waitUntil('both events are posted', () => received.length >= 2);
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
    expect([...new Set(received)]).toEqual([ids[1], ids[3]]);
    const verify = folder.start(['verify', '--dotenv', '.env']);
    expect(await verify.exitCode(), verify.stdout + verify.stderr).toBe(0);
  },
);

test('a router runs in threads, behind a filter, and its errors stay permanent', async () => {
  // Not a CommandFolder: the handler must import the build, in which this process starts its threads.
  const handler = path.resolve(import.meta.dirname, '../../../.cache', `${uniqueName()}.mjs`);
  onTestFinished(() => rm(handler));
  writeFileSync(
    handler,
    `import { route } from 'strandline';
     import * as v from 'valibot';
     const handle = (event, ctx) => { if (event.payload.cents !== event.headers.cents) throw new Error('changed'); };
     export default route({ paid: { schema: v.object({ cents: v.number() }), handle } }, { unknown: 'fail' });`,
  );
  const { handled, filtered, failed } = await runPipeline(
    {
      threads: 1,
      handle: pathToFileURL(handler),
      filter: { types: ['paid'] },
      retry: { attempts: Infinity },
    },
    [
      { type: 'paid', payload: { cents: 1 }, headers: { cents: 1 } },
      { type: 'viewed' },
      { type: 'paid', payload: {} },
    ],
  );
  expect([handled, filtered]).toMatchObject([[{ id: '1' }], [{ id: '2' }]]);
  expect(failed).toMatchObject([{ event: { id: '3' }, error: { code: 'EVENT_PAYLOAD' } }]);
});
