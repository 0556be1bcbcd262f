import { readdirSync } from 'node:fs';
import type { Finding } from '@strandline/core';
import { databaseKinds } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { shop, type Shop } from '../shared/foreign-outbox.js';
import { InitFolder } from '../shared/init-folder.js';

interface Report {
  readonly preview: { readonly warnings: readonly string[] };
  readonly checks: { readonly findings: readonly Finding[] };
}

function flagsOf({ url, role }: Shop): string[] {
  return ['--url', url, '--role', role, '--table', 'events', '--key', 'stream', '--apply', '--json'];
}

describe.each(databaseKinds)('a composite primary key on %s', (kind) => {
  const isPostgres = kind === 'postgres';

  test('is refused as the id, and the remedy gives each event its own', async () => {
    await using db = await shop(kind);
    await using project = new InitFolder();
    await db.run(
      'create table events (stream int, version int, payload json, primary key (stream, version))',
    );
    await db.run("insert into events values (1, 1, '{}'), (2, 1, '{}')");
    const files = readdirSync(project.folder.file(''));
    let column = '';
    for (const ids of [[], ['stream,version'], ['(stream, version)'], ['stream', 'version']]) {
      const { code, stdout, stderr } = await project.runInit(
        ...flagsOf(db),
        ...ids.map((id) => `--id=${id}`),
      );
      expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
      column = stderr.match(/event_number [^"]+/g)?.[isPostgres ? 0 : 1] ?? expect.fail(stderr);
    }
    expect(readdirSync(project.folder.file(''))).toEqual(files);

    await db.run(`alter table events add ${column}`);
    expect(await project.runInit(...flagsOf(db), '--id=event_number', '--id=event_number')).toMatchObject({
      code: 0,
    });
    await project.start();
    await db.run("insert into events (stream, version, payload) values (1, 2, '{}'), (2, 2, '{}')");
    await project.untilHandled(2);
    expect(new Set(project.handled.map(({ id }) => id)).size).toBe(2);
  });

  const serial = isPostgres ? 'serial' : 'int auto_increment';
  test.each([
    ['a guessed part', 'int', 'stream', false, [], true],
    ['a given part', 'int', 'stream', false, ['--id', 'stream'], true],
    ['a counter for each partition', 'int', 'stream', true, [], true],
    ['a serial id', serial, 'stream', true, [], false],
    ['an id beside the time of its partition', 'int', 'day', true, [], false],
  ])('init and doctor judge %s', async (_, type, other, isPartitioned, flags, warns) => {
    await using db = await shop(kind);
    await using project = new InitFolder();
    const partitions = isPartitioned ? `partition by ${isPostgres ? 'hash' : 'key'} (${other})` : '';
    await db.run(
      `create table events (id ${type}, stream int, day date, payload json, primary key (id, ${other})) ${partitions}`,
    );
    if (isPartitioned && isPostgres)
      await db.run('create table part partition of events for values with (modulus 1, remainder 0)');
    const { code, stdout, stderr } = await project.runInit(...flagsOf(db), ...flags);
    expect(code, stderr).toBe(0);
    const { preview, checks } = JSON.parse(stdout) as Report;
    expect(preview.warnings.join().includes('only a part of the unique key')).toBe(warns);
    expect(checks.findings.find(({ check }) => /^(postgres|mysql)-id$/.test(check))?.result).toBe(
      warns ? 'warn' : 'pass',
    );
    expect(stdout).not.toContain('add unique');
  });
});
