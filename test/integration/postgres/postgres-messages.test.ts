import { existsSync, writeFileSync } from 'node:fs';
import { readerOf, testDatabase, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { loginAs } from '../shared/setup-project.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

test.each([
  ['that does not exist yet', false],
  ['that has only read the log so far', true],
])('setup lets a pipeline without a table start, with a role %s', async (_, hasRole) => {
  await using db = await testDatabase();
  await using folder = new CommandFolder();
  const role = readerOf(db.name);
  const env = { STRANDLINE_DATABASE_URL: loginAs(db.url, role) };
  writeFileSync(
    folder.file(CONFIG),
    `import { writeFileSync } from 'node:fs';
    import { definePipeline, env, fileOffsets, postgres } from 'strandline';
    export default definePipeline({
      name: 'orders',
      source: postgres({ url: env('STRANDLINE_DATABASE_URL'), messages: { prefix: 'app' } }),
      offsets: fileOffsets({ directory: ${JSON.stringify(folder.file('offsets'))} }),
      handle: ({ key }) => writeFileSync(key, ''),
    });`,
  );
  if (hasRole) {
    await db.pool.query(`create role ${role} login replication password 'secret';
      create publication strandline_orders with (publish = 'insert', publish_via_partition_root = true)`);
    const refused = folder.start(['run'], { env });
    expect(await refused.exitCode()).toBe(1);
    expect(refused.stderr).toContain('`strandline setup');
  }
  const setUp = async (...flags: string[]): Promise<string> => {
    const { code, stdout, stderr } = await folder.ask(['setup', '--url', db.url, ...flags], env);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  if (!hasRole) expect(await setUp('--sql')).toContain('create publication "strandline_orders" with (');
  expect(await setUp()).toContain('skips the messages that are written until then');

  const run = folder.start(['run'], { env });
  await run.says('ready: running');
  await db.pool.query(`select pg_logical_emit_message(true, 'app', '{"key":"a"}')`);
  await waitUntil('the message is handled', () => existsSync(folder.file('a')));
  expect(await setUp()).not.toMatch(/grant |create |first start/);
  run.child.kill('SIGTERM');
  expect(await run.exitCode(), run.stderr).toBe(0);
  expect(await setUp('--reset', '--yes')).toContain('The pipeline orders was reset');
});
