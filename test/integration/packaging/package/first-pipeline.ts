import { appendFileSync } from 'node:fs';
import { testRedis, waitUntil } from '@strandline/test-kit';
import { expect } from 'vitest';
import { foreignTable, shop } from '../../shared/foreign-outbox.js';
import type { StrandlineCommand } from '../../shared/strandline-command.js';
import type { Project } from './project.js';

const THREAD_HANDLER = `
  import { isMainThread } from 'node:worker_threads';
  export default (event, ctx) => { if (!isMainThread) ctx.log.info({ id: event.id }, 'handled'); };`;

/**
 * Runs `init --apply` and `run` with the installed command. A second run moves the handler to worker threads and must resume
 * from the offset that the first saved in Redis.
 */
export async function expectFirstPipeline(
  project: Project,
  [program, ...before]: readonly [string, ...string[]] = [project.strandline],
): Promise<void> {
  await using db = await shop('postgres');
  await using redis = await testRedis();
  const { table, inserts } = foreignTable('Rails', 'postgres');
  await db.run(table);
  await project.run(program, [
    ...before,
    ...['init', '--apply', '--url', db.url, '--redis', redis.url],
    ...['--name', db.name, '--role', db.role, '--variables', '.env'],
  ]);
  appendFileSync(project.file('.env'), '\nSTRANDLINE_ADMIN_TOKEN=a-token\n');
  const args = [...before, 'run', '--dotenv', '.env', '--admin', '127.0.0.1:0'];

  const first = project.start(program, args);
  await first.says('ready: running');
  await expectConsole(/http:\/\/127\.0\.0\.1:\d+/.exec(first.stderr)?.[0] ?? '');
  for (const insert of inserts) await db.run(insert);
  expect(await handledByKey(first, inserts.length)).toEqual([
    [1, 3, 5],
    [2, 4, 6],
  ]);
  const saved = (): Promise<string[]> => redis.client.keys(`*${db.name}*`);
  expect(await saved()).not.toEqual([]);

  for (const insert of inserts) await db.run(insert);
  const generated = project.read('strandline.config.ts');
  const threaded = generated.replace(
    /handle\(event[^]*?\n {2}\},/,
    "threads: 2, handle: new URL('./handler.mjs', import.meta.url),",
  );
  expect(threaded).not.toBe(generated);
  project.write('handler.mjs', THREAD_HANDLER);
  project.write('strandline.config.ts', threaded);
  const second = project.start(program, args);
  await second.says('ready: running');
  expect(await handledByKey(second, inserts.length)).toEqual([
    [7, 9, 11],
    [8, 10, 12],
  ]);
  await redis.client.del(await saved());
}

/** Stops the process after `count` events. Odd and even ids are the table's two keys. */
async function handledByKey(run: StrandlineCommand, count: number): Promise<number[][]> {
  const lines = (): string[] => run.stderr.match(/^.*"msg":"handled"\}$/gm) ?? [];
  await waitUntil('every row is handled', () => lines().length >= count, { deadlineMs: 60_000 });
  run.child.kill('SIGTERM');
  expect(await run.exitCode(), run.stderr).toBe(0);
  const ids = lines().map((line) => Number((JSON.parse(line) as { id: string }).id));
  return [1, 0].map((key) => ids.filter((id) => id % 2 === key));
}

async function expectConsole(url: string): Promise<void> {
  const page = await (await fetch(url)).text();
  const script = await fetch(new URL(/<script[^>]* src="([^"]+)"/.exec(page)?.[1] ?? 'missing', url));
  expect(script.headers.get('content-type')).toContain('javascript');
  expect(await script.text()).toContain('api/v1');
}
