import { mkdirSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { environmentServer } from '../shared/environment-server.js';
import { INSTALL_TIMEOUT, Project } from './package/project.js';
import { installTarballs } from './package/tarballs.js';

const CONFIG = 'strandline.config.mjs';
const DOTENV = ['--dotenv', '.env.strandline'];

const HANDLER = `import 'server-only';
import pg from 'pg';
import { inbox } from 'strandline';
export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
export const onReplayStart = () => pool.query('delete from payments');
export const handle = inbox(pool, (tx, { key, payload }) =>
  tx.query('insert into payments (order_id, cents) values ($1, $2)', [key, payload.cents]));`;

const ROUTE = `import { insertEvent, pgExecutor } from '@strandline/outbox';
import { pool } from '../handler.mjs';
import pipeline from '../${CONFIG}';
export async function POST(request) {
  const client = await pool.connect();
  const id = crypto.randomUUID();
  await client.query('begin');
  await insertEvent(pgExecutor(client), { id, key: 'a', type: 'paid', payload: await request.json() });
  await client.query('commit');
  client.release();
  return Response.json(await pipeline.waitFor({ key: 'a', id, timeout: '60s' }));
}`;

test(
  "a Next.js application builds with init's line, and runs beside a watching worker",
  { timeout: INSTALL_TIMEOUT },
  async () => {
    await using server = await environmentServer('postgres');
    await server.create('shop');
    await using project = new Project();
    await installTarballs(project);
    await project.npmInstall(['next@16', 'react@19', 'react-dom@19', 'pg@8']);
    const env = { DATABASE_URL: server.url('shop', 'app'), NEXT_TELEMETRY_DISABLED: '1' };
    const init = await project.run(
      project.strandline,
      ['init', '--url', server.url('shop'), '--create-table', '--out', CONFIG, '--apply'],
      env,
    );
    project.write(
      'next.config.mjs',
      `export default { ${/serverExternalPackages.*/.exec(init.stdout)?.[0] ?? ''} };`,
    );
    const options = project.read(CONFIG).replace(/^ {2}handle\b[^]*?^ {2}\},$/m, 'handle, onReplayStart,');
    project.write(CONFIG, `import { handle, onReplayStart } from './handler.mjs';\n${options}`);
    project.write('handler.mjs', HANDLER);
    mkdirSync(project.file('app'));
    project.write('app/route.js', ROUTE);
    project.write(
      'package.json',
      JSON.stringify({ ...(JSON.parse(project.read('package.json')) as object), type: 'module' }),
    );

    const next = project.file('node_modules/.bin/next');
    const webEnv = { ...env, ...parseEnv(project.read('.env.strandline')), NODE_ENV: '' };
    const worker = project.start(project.strandline, ['run', '--watch', ...DOTENV], env);
    await project.run(next, ['build'], webEnv);
    const pay = async (mode: string, cents: number) => {
      await worker.says('ready: running');
      const web = project.start(next, [mode, '--hostname', '127.0.0.1', '--port', '0'], webEnv);
      await waitUntil('Next.js listens', () => web.stdout.includes('Ready'), { deadlineMs: 120_000 });
      const response = await fetch(/http:\/\/127\.0\.0\.1:\d+/.exec(web.stdout)?.[0] ?? '', {
        method: 'POST',
        body: JSON.stringify({ cents }),
      });
      expect(await response.text(), web.stderr + worker.stderr).toContain('"delivered"');
      await web.kill();
    };
    await pay('start', 1);
    worker.stderr = '';
    project.write('handler.mjs', HANDLER.replace('payload.cents', 'payload.cents * 100'));
    await pay('dev', 2);
    expect(await server.payments('shop')).toEqual([1, 200]);
    await project.run(project.strandline, ['rebuild', '--key', 'a', '--yes', ...DOTENV], env);
    expect(await server.payments('shop')).toEqual([100, 200]);
  },
);
