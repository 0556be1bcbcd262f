import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { sourceKinds, testOutbox, waitUntil, type TestOutbox } from '@strandline/test-kit';
import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { purgeAll } from '../shared/mysql-database.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

interface Line {
  readonly replay: boolean;
  readonly id: string;
  readonly key: string;
  readonly position: string;
}

/** The config that `init` writes, with a handler that appends each event to a file. */
async function initialize(folder: CommandFolder, outbox: TestOutbox, role: string): Promise<void> {
  writeFileSync(folder.file(CONFIG), '');
  const args = ['init', '--url', outbox.url, '--table', 'outbox', '--key', 'key', '--role', role, '--apply'];
  const init = await folder.ask([...args, '--out', CONFIG]);
  expect(init.code, init.stderr).toBe(0);
  expect(init.stdout).toContain('75 bytes an event');
  const config = readFileSync(folder.file(CONFIG), 'utf8').replace(
    /ctx\.log\.info\(.*\);/,
    "appendFileSync('events', JSON.stringify({ ...event.toJSON(), replay: ctx.pipeline.endsWith('-replay') }) + '\\n');",
  );
  writeFileSync(folder.file(CONFIG), `import { appendFileSync } from 'node:fs';\n${config}`);
}

/** Two transactions that commit in the opposite order of their ids. */
async function commitLate(outbox: TestOutbox): Promise<string[]> {
  await using slow = await outbox.session();
  await slow.begin();
  const late = await slow.insert([{ key: '42' }, { key: '7' }]);
  const early = await outbox.insert([{ key: '42' }, { key: '7' }]);
  await slow.commit();
  return [...early, ...late];
}

async function untilReleased(url: string, position: string): Promise<void> {
  const pool = new pg.Pool({ connectionString: url });
  await using _pool = { [Symbol.asyncDispose]: () => pool.end() };
  const sql =
    'select from pg_replication_slots where database = current_database() and confirmed_flush_lsn > $1';
  await waitUntil(
    'the slot has passed it',
    async () => (await pool.query(sql, [position.split(':')[0]])).rowCount === 1,
  );
}

// history.test.ts replays from MariaDB's store, and mysql-history.test.ts purges its log.
test.each(sourceKinds)(
  'on %s, a bookmark replays the original sequence after a crash and a recycled log',
  { timeout: 180_000 },
  async (kind) => {
    const server = kind === 'postgres' ? undefined : await servers.fresh(kind);
    await using outbox = await testOutbox(kind, server?.url);
    const role = `r_${new URL(outbox.url).pathname.slice(1)}`;
    await using _role = {
      async [Symbol.asyncDispose](): Promise<void> {
        await using session = await outbox.session();
        if (kind === 'postgres') await session.run(`drop owned by ${role} cascade; drop role ${role}`);
      },
    };
    await using folder = new CommandFolder();
    await initialize(folder, outbox, role);
    const dotenv = ['--dotenv', '.env.strandline'];
    const ask = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await folder.ask([...args, ...dotenv]);
      expect(code, stderr + stdout).toBe(0);
      return stdout;
    };
    const run = async (): Promise<ReturnType<CommandFolder['start']>> => {
      const command = folder.start(['run', '--config', CONFIG, ...dotenv]);
      await command.says('ready: running');
      return command;
    };
    const events = (replay: boolean): Line[] =>
      (existsSync(folder.file('events')) ? readFileSync(folder.file('events'), 'utf8') : '')
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line) as Line)
        .filter((line) => line.replay === replay);
    const untilHandled = (ids: readonly string[]): Promise<unknown> =>
      waitUntil('they are handled', () => ids.every((id) => events(false).some((line) => line.id === id)));

    const first = await run();
    await outbox.insert([{ key: '42' }]);
    expect(await ask('bookmark', 'create', 'b')).toMatch(/usable until .*\(7 d 0 h\)/);
    const committed = await commitLate(outbox);
    await untilHandled(committed);
    committed.push(...(await commitLate(outbox)));
    await first.kill();
    committed.push(...(await commitLate(outbox)));
    await run();
    await untilHandled(committed);
    const last = events(false).find(({ id }) => id === committed.at(-1))?.position ?? '';
    await (server === undefined ? untilReleased(outbox.url, last) : purgeAll(server));
    const fromLog = await folder.ask(['tail', '--from', 'b', '--limit', '1', ...dotenv]);
    expect(fromLog.stderr).toContain('_HISTORY_GONE');

    await ask('replay', '--from', 'b', '--yes');
    const original = committed.map((id) => ({
      ...events(false).find((line) => line.id === id),
      replay: true,
    }));
    for (const key of ['42', '7'])
      expect(events(true).filter((line) => line.key === key)).toEqual(
        original.filter((line) => line.key === key),
      );
    expect(await ask('history', '--key', '42')).toContain('7 events of key 42');
  },
);
