import { writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { expect, onTestFinished, test } from 'vitest';
import { environmentServer } from '../shared/environment-server.js';
import { CONFIG } from '../shared/strandline-command.js';
import { outboxProject } from './outbox-project.js';

const TEXT = 'a\u001b[31m\r\u009b\u202e\nforged';
/** A character that a terminal acts on, or a line that the text has begun outside a quoted SQL name. */
const ACTIVE = /(?!\n)[\p{Cc}\p{Bidi_Control}]|^\s*forged(?!")/mu;

test("users' text stays text in results, errors and logs", { timeout: 240_000 }, async () => {
  const server = await environmentServer('postgres');
  onTestFinished(() => server[Symbol.asyncDispose]());
  const { folder, as } = await outboxProject('postgres', server, 'texts', null);
  const env = { DATABASE_URL: server.url('texts'), TEXT };
  const printed = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await folder.ask(args, { ...env, LOG_LEVEL: 'silent' });
    expect.soft(stdout + stderr, args.join(' ')).not.toMatch(ACTIVE);
    return stdout + stderr;
  };
  await as(
    undefined,
    `create table "outbox${TEXT}" (id serial primary key, "key${TEXT}" text, type text, payload text)`,
  );
  await printed('init', '--dry-run');
  await printed('init', '--dry-run', '--table', 'missing');
  await printed('init', '--dry-run', '--table', `"outbox${TEXT}"`, '--key', 'missing');
  await printed('init', '--dry-run', '--table', `"outbox${TEXT}"`, '--key', `key${TEXT}`);
  const configure = (key: string): void => {
    writeFileSync(
      folder.file(CONFIG),
      `import { definePipeline, env, fileOffsets, PermanentError, postgres } from 'strandline';
      const text = env('TEXT');
      const outbox = { table: '"outbox' + text + '"', id: 'id', key: ${key}, type: 'type', payload: 'payload' };
      export default definePipeline({ name: 'shop', offsets: fileOffsets({ directory: 'offsets' }),
        source: postgres({ url: env('DATABASE_URL'), outbox }),
        handle() { throw new PermanentError(text); } });`,
    );
  };
  configure("'missing'");
  await printed('doctor', '--verbose');
  const failed = folder.start(['run'], { env });
  expect(await failed.exitCode()).toBe(1);
  expect(failed.stderr).not.toMatch(ACTIVE);
  configure("'key' + text");
  for (const command of ['doctor', 'setup']) await printed(command);

  const run = folder.start(['run'], { env });
  await as(undefined, `insert into "outbox${TEXT}" values (1, '${TEXT}', '${TEXT}', '"\u009b\u202e"')`);
  await waitUntil('the key is parked', async () =>
    (await printed('dead-letters', 'list')).includes('forged'),
  );
  const listed = await folder.ask(['dead-letters', 'list', '--json'], env);
  expect(listed.stdout).not.toMatch(ACTIVE);
  expect(JSON.parse(listed.stdout)).toMatchObject({ letters: [{ key: TEXT, type: TEXT }] });
  for (const args of [
    ['status', '--verbose'],
    ['keys', 'release', TEXT],
    ['keys', 'hold', TEXT, '--note', TEXT],
    ['keys', 'list'],
    ['dead-letters', 'export'],
    ['history', '--key', TEXT],
    ['verify'],
    ['prune', '--dry-run', '--keep', '1s'],
    ['erase', '--key', TEXT, '--dry-run'],
    ['replay', '--from', 'earliest', '--key', TEXT, '--yes'],
    ['bookmark', 'show', TEXT],
  ])
    await printed(...args);
  await run.kill();
  expect(run.stderr).toContain('forged');
  expect(run.stderr).not.toMatch(ACTIVE);
  await printed('destroy', '--yes');

  writeFileSync(folder.file(CONFIG), 'await new Promise(() => Promise.reject(new Error(process.env.TEXT)));');
  const crashed = folder.start(['status'], { env });
  expect(await crashed.exitCode()).toBe(1);
  expect(crashed.stderr).toContain('unexpected error');
  expect(crashed.stderr).not.toMatch(ACTIVE);
});
