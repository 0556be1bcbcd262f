import { execFile } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv, promisify } from 'node:util';
import { pythonTool, startTool } from '@strandline/servers';
import { readerOf, testDatabase, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const SECRET = `whsec_${Buffer.alloc(32, 1).toString('base64')}`;
const REPLAY = ['replay', '--from', 'earliest', '--yes'];

test(
  'the steps of the replay guide keep the order at a restored receiver',
  { timeout: 480_000 },
  async () => {
    await using db = await testDatabase();
    await using folder = new CommandFolder();
    const python = await pythonTool();
    const [file, backup] = [folder.file('orders.db'), folder.file('backup.db')];
    const script = path.join(import.meta.dirname, 'stalling-worker.py');
    // The worker opens its database for each request, so copying the file restores it.
    await using worker = await startTool(
      'worker',
      (port) => python.program([script, '--port', String(port), '--database', file]),
      { ...python.env, WEBHOOK_SECRET: SECRET },
    );
    const url = `http://127.0.0.1:${String(worker.port)}/`;
    const effects = async (): Promise<string> => {
      const rows = (await (await fetch(url)).json()) as [key: string, data: string][];
      return rows.map(([, data]) => (JSON.parse(data) as { n: number }).n).join(' ');
    };
    const applied = (order: string): Promise<unknown> =>
      waitUntil(
        `the worker has applied "${order}"`,
        async () => (await effects().catch(() => null)) === order,
      );
    const write = (n: number): Promise<unknown> =>
      db.pool.query("insert into strandline_outbox (key, type, payload) values ('42', 'changed', $1)", [
        { n },
      ]);

    const own = ['--url', db.url, '--name', db.name, '--role', readerOf(db.name), '--out', CONFIG];
    const init = await folder.ask(['init', ...own, '--create-table', '--apply', '--webhook', url]);
    expect(init.code, init.stderr).toBe(0);
    const written = parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8'));
    const env = { ...written, WEBHOOK_URL: url, WEBHOOK_SECRET: SECRET };
    const command = async (...args: string[]): Promise<string> => {
      const started = folder.start(args, { env });
      expect(await started.exitCode(), started.stderr).toBe(0);
      return started.stdout;
    };
    await applied('');
    const owner = folder.start(['run'], { env });
    await owner.says('ready: running');
    const pause = async (): Promise<void> => {
      const pauses = (): number => owner.stderr.split('an operator paused').length;
      const before = pauses();
      await command('pause');
      await waitUntil('the owner has paused', () => pauses() > before);
    };
    await write(1);
    await applied('1');
    copyFileSync(file, backup);
    await write(2);
    await applied('1 2');

    // Without the steps, the replay can only warn.
    copyFileSync(backup, file);
    await write(3);
    await applied('1 3');
    expect(await command(...REPLAY)).toMatch(
      /^Warning: A webhook or relay has had live events.*restore it again/m,
    );
    expect(await effects()).toBe('1 3 2');

    await pause();
    await write(4);
    copyFileSync(backup, file);
    expect(JSON.parse(await command(...REPLAY, '--json'))).toMatchObject({
      warnings: [expect.stringMatching(/paused since .* the order is kept/)],
    });
    await command('resume');
    await write(5);
    await applied('1 2 3 4 5');

    // The variant that needs no second restore.
    copyFileSync(backup, file);
    await write(6);
    await applied('1 6');
    await pause();
    writeFileSync(
      folder.file('clear.py'),
      'import sqlite3, sys\nsqlite3.connect(sys.argv[1]).executescript("delete from effects; delete from handled")',
    );
    const clear = python.program([folder.file('clear.py'), file]);
    await promisify(execFile)(clear.file, clear.args, { env: { ...process.env, ...python.env } });
    await command(...REPLAY, '--key', '42');
    await command('resume');
    await write(7);
    await applied('1 2 3 4 5 6 7');
  },
);
