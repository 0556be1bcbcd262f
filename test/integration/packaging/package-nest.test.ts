import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { startPostgres, type PostgresServer } from '@strandline/servers';
import { runSql, waitUntil } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { INSTALL_TIMEOUT, Project, root } from './package/project.js';
import { installTarballs } from './package/tarballs.js';
import type { StrandlineCommand } from '../shared/strandline-command.js';

const ORDERS = 20;
const TOKEN = 'a-token';

let project: Project;
let server: PostgresServer;
let shopUrl: string;
let origin: string;
/** Without the application's own variables. */
let commandEnv: Record<string, string>;
let env: Record<string, string>;

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return port;
}

beforeAll(async () => {
  project = new Project();
  cpSync(path.join(root, 'examples', 'nest'), project.path, { recursive: true });
  await installTarballs(project);
  await project.npmInstall(['pm2@7', 'tsx@4']);
  server = await startPostgres({ exclusive: true });
  await runSql(server.url, "create role shop login password 'secret'", 'create database shop owner shop');
  const adminUrl = Object.assign(new URL(server.url), { pathname: 'shop' }).href;
  shopUrl = Object.assign(new URL(adminUrl), { username: 'shop', password: 'secret' }).href;

  // As in a project that has not seen Strandline. The guide's first step then moves the generated options.
  const config = project.read('strandline.config.ts');
  rmSync(project.file('strandline.config.ts'));
  project.write(
    'tsconfig.build.json',
    project.read('tsconfig.build.json').replace(', "strandline.config.ts"', ''),
  );
  await project.run(project.strandline, [
    'init',
    '--url',
    adminUrl,
    '--name',
    'totals',
    '--create-table',
    '--apply',
  ]);
  project.write(
    'src/pipeline.ts',
    project
      .read('strandline.config.ts')
      .replace('export default', "export const totalsPipeline = (load: import('strandline').LoadHandlers) =>")
      .replace(/ {2}handle\(event[^]*?\n {2}\},/, 'load,'),
  );
  project.write('strandline.config.ts', config);
  await runSql(adminUrl, project.read('grants.sql'));
  await project.run('npm', ['run', 'build']);
  const port = String(await freePort());
  origin = `http://127.0.0.1:${port}`;
  commandEnv = parseEnv(project.read('.env.strandline')) as Record<string, string>;
  env = { ...commandEnv, SHOP_URL: shopUrl, PORT: port, STRANDLINE_ADMIN_TOKEN: TOKEN };
}, INSTALL_TIMEOUT);
afterAll(async () => {
  await project[Symbol.asyncDispose]();
  await server[Symbol.asyncDispose]();
});

/** Resolves with the status, or with 0 while the service is down. */
function request(route: string, body?: object): Promise<number> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${TOKEN}` };
  return fetch(origin + route, body && { method: 'POST', headers, body: JSON.stringify(body) }).then(
    async (response) => (await response.text(), response.status),
    () => 0,
  );
}

async function serve(program = process.execPath, args = ['dist/main.js']): Promise<StrandlineCommand> {
  const service = project.start(program, args, { ...env, PM2_HOME: project.file('pm2') });
  await waitUntil('it is ready', async () => {
    expect(service.child.exitCode, service.stdout + service.stderr).toBeNull();
    return (await request('/strandline/readyz')) === 200;
  });
  return service;
}

/** The oracle reads only the application's tables. The points depend on the order of an order's payments. */
async function untilTotalsAreRight(): Promise<void> {
  const wrong = `with payments as (
      select key, (payload->>'cents')::int as cents, sum((payload->>'cents')::int) over (partition by key order by created_at) as total
      from strandline_outbox where type = 'OrderPaid')
    select id from orders left join order_totals on "orderId" = id
    where (cents, points) is distinct from ("paidCents",
      (select coalesce(sum(p.cents / 100 * case when total - p.cents >= 10000 then 2 else 1 end), 0) from payments p where key = id))`;
  await waitUntil('the totals are right', async () => (await runSql(shopUrl, wrong)).length === 0);
}

describe('examples/nest, with the tarballs and the options of init', { timeout: INSTALL_TIMEOUT }, () => {
  test('keeps the layout of its build, has no type error, and passes its Jest test', async () => {
    expect(existsSync(project.file('dist/main.js'))).toBe(true);
    await project.run('npx', ['tsc', '--noEmit']);
    expect((await project.run('npm', ['test'])).stderr).toContain('1 passed');
  });

  test('has exact totals after SIGKILL under load, and after a rebuild by the command and by the API', async () => {
    let service = await serve();
    const ids = Array.from({ length: ORDERS }, (_, n) => String(n));
    for (const id of ids) expect(await request(`/orders/${id}`, { customer: 'Ada' })).toBe(201);
    expect(await request('/orders/0/payments', { cents: -5 })).toBe(500);
    let [paid, isLoaded] = [0, true];
    const load = ids.slice(0, 4).map(async (_, writer) => {
      for (let n = writer; isLoaded; n += 7)
        if (
          (await request(`/orders/${String(n % ORDERS)}/payments`, { cents: 100 + ((n * 137) % 3_000) })) ===
          201
        )
          paid += 1;
    });
    const morePayments = async (): Promise<void> => {
      const goal = paid + 150;
      await waitUntil('there are more payments', () => paid >= goal);
    };
    try {
      for (let kill = 0; kill < 2; kill += 1) {
        await morePayments();
        await service.kill();
        service = await serve();
      }
      await runSql(shopUrl, 'update order_totals set points = -1000000');
      await project.run(project.strandline, ['rebuild', '--yes'], env);
      await morePayments();
    } finally {
      isLoaded = false;
      await Promise.all(load);
    }
    await untilTotalsAreRight();

    await runSql(shopUrl, `update order_totals set points = -1 where "orderId" = '3'`);
    expect(await request('/strandline/api/v1/pipelines/totals/rebuilds', { key: '3' })).toBe(200);
    await untilTotalsAreRight();
    await project.run(project.strandline, ['verify'], commandEnv);
    expect((await project.run(project.strandline, ['status'], commandEnv)).stdout).toContain(
      String(service.child.pid),
    );

    const live = await fetch(`${origin}/strandline/api/v1/live`, {
      headers: { authorization: `Bearer ${TOKEN}` },
    });
    service.child.kill('SIGTERM');
    await Promise.all([service.exitCode(), live.text()]);
    expect(service.stderr).toContain('"msg":"stopped"');
  });

  test('names the variable that a command lacks', async () => {
    const rebuild = project.start(project.strandline, ['rebuild', '--key', '3', '--yes'], commandEnv);
    expect(await rebuild.exitCode()).toBe(1);
    expect(rebuild.stderr).toMatch(/PIPELINE_LOAD[^]*SHOP_URL/);
  });

  test('runs as a worker beside a standby in the cluster mode of PM2, which gets its log', async () => {
    const worker = project.start(project.strandline, ['run'], env);
    await worker.says('ready: running');
    const pm2 = await serve(project.file('node_modules/.bin/pm2-runtime'), [
      'start',
      'dist/main.js',
      '-i',
      '1',
      '--error',
      'pm2.log',
    ]);
    expect(await request('/orders/1/payments', { cents: 450 })).toBe(201);
    await untilTotalsAreRight();
    worker.child.kill('SIGTERM');
    expect(await worker.exitCode()).toBe(0);
    expect(await request('/orders/1/payments', { cents: 450 })).toBe(201);
    await untilTotalsAreRight();
    await waitUntil('PM2 has the log', () => project.read('pm2-0.log').includes('"pipeline":"totals"'));
    pm2.child.kill('SIGTERM');
    await pm2.exitCode();
  });

  test.each([
    ['by itself', {}],
    ['beside a registered tsx', { NODE_OPTIONS: '--import tsx' }],
  ])('runs standard decorators %s', async (_, more) => {
    mkdirSync(project.file('standard'), { recursive: true });
    project.write('standard/tsconfig.json', '{ "compilerOptions": { "target": "ES2022" } }');
    project.write(
      'standard/c.ts',
      `const named = (_: undefined, { kind }: ClassFieldDecoratorContext) => (value: string) => value + kind;
      class Row { @named field = 'a ' }
      console.log(new Row().field);`,
    );
    const status = project.start(project.strandline, ['status', '--config', 'standard/c.ts'], more);
    await status.exitCode();
    expect(status.stdout).toBe('a field\n');
  });

  test("is destroyed with its inbox's records", async () => {
    // The role of init may not drop the publication, so the command ends with a statement for the administrator.
    const destroy = project.start(project.strandline, ['destroy', '--yes'], env);
    await destroy.exitCode();
    expect(destroy.stdout).toMatch(/^removed +inbox totals/m);
    expect(await runSql(shopUrl, 'select from strandline.strandline_inbox')).toEqual([]);
  });
});
