import { startMysql, startPostgres, startRedis } from '@strandline/servers';
import { runSql, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { InitFolder } from '../shared/init-folder.js';
import { OUTBOX_COLUMNS } from '../shared/init-services.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

test.each([
  ['Postgres', startPostgres, 'PG_UNREACHABLE'],
  ['MySQL', startMysql, 'MYSQL_UNREACHABLE'],
])(
  'with the config of init, an outage of %s is one problem in status, and needs no action',
  { timeout: 180_000 },
  async (_, start, code) => {
    await using server = await start({ exclusive: true });
    const url = await server.createDatabase('shop');
    await runSql(url, `create table outbox ${OUTBOX_COLUMNS}`);
    await using shop = new InitFolder();
    const flags = ['--url', url, '--table', 'outbox', '--key', 'k', '--apply'];
    expect(await shop.runInit(...flags)).toMatchObject({ code: 0 });
    const pipeline = await shop.start();
    await runSql(url, "insert into outbox values (1, 'a', '{}')");
    await shop.untilHandled(1);

    await server.kill();
    const status = await shop.command('status');
    expect(status.code).toBe(1);
    expect(status.stdout.match(/^ {2}! /gm), status.stdout).toHaveLength(1);
    expect(status.stdout).toContain('the SQL store cannot be used either');
    expect(status.stdout).toContain(`! cannot query the source: ${code}`);
    expect(status.stdout).toContain('reconnects by itself');
    expect(status.stdout).not.toContain('offset store');
    expect(status.stdout).toContain('/healthz');
    const pause = await shop.command('pause');
    expect(pause.code).toBe(1);
    expect(pause.stderr.replace(/\s+/g, ' ')).toContain("stop all of the pipeline's processes");

    await server.start();
    await runSql(url, "insert into outbox values (2, 'a', '{}')");
    await waitUntil('delivery resumes', () => shop.handled.at(-1)?.id === '2');
    expect(pipeline.status().state).toBe('running');
  },
);

test(
  'without Redis, status names the cause and still shows the owner and its holds',
  { timeout: 180_000 },
  async () => {
    await using server = await startPostgres({ exclusive: true });
    await using redis = await startRedis({ exclusive: true });
    const url = await server.createDatabase('shop');
    await runSql(url, `create table outbox ${OUTBOX_COLUMNS}`);
    await using folder = new CommandFolder();
    const flags = ['--url', url, '--table', 'outbox', '--key', 'k', '--redis', redis.url, '--apply'];
    expect(await folder.ask(['init', '--out', CONFIG, ...flags])).toMatchObject({ code: 0 });
    const dotenv = ['--dotenv', '.env.strandline'];
    await folder.start(['run', '--config', CONFIG, ...dotenv]).says('ready: running');
    expect(await folder.ask(['keys', 'hold', '42', ...dotenv])).toMatchObject({ code: 0 });

    await redis.kill();
    const { code, stdout } = await folder.ask(['status', ...dotenv]);
    expect(code).toBe(1);
    expect(stdout).toContain('running on ');
    expect(stdout).toContain('key 42 (held)');
    expect(stdout).toContain('cannot query the offset store: OFFSETS_UNAVAILABLE');
  },
);
