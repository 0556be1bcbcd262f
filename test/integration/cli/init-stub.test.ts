import { readFileSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { foreignTable, shop } from '../shared/foreign-outbox.js';
import { CommandFolder } from '../shared/strandline-command.js';

test.each(['strandline.config.ts', 'strandline.config.mjs'])(
  'the stub in %s warns once for many events, and no longer when it has been edited',
  async (file) => {
    await using db = await shop('postgres');
    await using folder = new CommandFolder();
    const { table, inserts } = foreignTable('Rails', 'postgres');
    await db.run(table);
    const init = await folder.ask(['init', '--url', db.url, '--role', db.role, '--apply', '--out', file]);
    expect(init.code, init.stderr).toBe(0);
    const warnings = async (): Promise<number> => {
      const run = folder.start(['run', '--dotenv', '.env.strandline']);
      await run.says('ready');
      for (const insert of inserts) await db.run(insert);
      await waitUntil('all are handled', () => run.stderr.split('"msg":"handled"').length > inserts.length);
      run.child.kill('SIGTERM');
      await run.exitCode();
      return run.stderr.match(/"level":40.*still the stub/g)?.length ?? 0;
    };
    expect(await warnings()).toBe(1);
    const stub = readFileSync(folder.file(file), 'utf8');
    writeFileSync(folder.file(file), stub.replace('ctx.log.info(', 'console.log(event.id); $&'));
    expect(await warnings()).toBe(0);
  },
);

test('in production, the stub parks events instead of settling them', async () => {
  await using db = await shop('postgres');
  await using folder = new CommandFolder();
  const { table, inserts } = foreignTable('Rails', 'postgres');
  await db.run(table);
  expect((await folder.ask(['init', '--url', db.url, '--role', db.role, '--apply'])).code).toBe(0);
  const run = folder.start(['run', '--dotenv', '.env.strandline'], { env: { NODE_ENV: 'production' } });
  await run.says('ready');
  for (const insert of inserts) await db.run(insert);
  await waitUntil('a key is parked', () => run.stderr.includes('the key is parked'));
  expect(run.stderr).toContain('still the stub');
  expect(run.stderr).not.toContain('"msg":"handled"');
});
