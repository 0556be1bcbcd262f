import { writeFileSync } from 'node:fs';
import type { Finding, RemedyCommand } from '@strandline/core';
import { runSql, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { environmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const POOLS = {
  postgres: "import pg from 'pg'; const pool = new pg.Pool({ connectionString: process.env.APP_URL });",
  mysql:
    "import { createPool } from 'mysql2/promise'; const pool = createPool({ uri: process.env.APP_URL, allowPublicKeyRetrieval: true });",
};

/** What a restore without owners and grants leaves of the SQL store. */
const LOSE_STORE = {
  postgres: [
    'reassign owned by strandline to current_user',
    'revoke all on schema strandline from strandline',
  ],
  mysql: ['revoke all on `strandline\\_shop`.* from strandline'],
};

interface Fields {
  readonly code?: string;
  readonly commands?: readonly RemedyCommand[];
  readonly err?: Fields;
}

/** The commands of the first JSON line that has the code, in the line itself or in its error. */
function commandsIn(stderr: string, code: string): readonly RemedyCommand[] {
  const lines = stderr
    .split('\n')
    .slice(0, -1)
    .filter((line) => line.startsWith('{'));
  const all = lines.map((line) => JSON.parse(line) as Fields).flatMap((line) => [line, line.err]);
  return all.find((one) => one?.code === code)?.commands ?? [];
}

test.each(['postgres', 'mysql'] as const)(
  'on %s, the printed command brings back the grants of the SQL store and of the inbox',
  { timeout: 240_000 },
  async (kind) => {
    await using server = await environmentServer(kind);
    await using folder = new CommandFolder();
    await server.create('shop');
    const env = {
      STRANDLINE_DATABASE_URL: server.url('shop', 'strandline'),
      APP_URL: server.url('shop', 'app'),
    };
    const asAdmin = { ...env, DATABASE_URL: server.url('shop') };
    writeFileSync(
      folder.file(CONFIG),
      `import { definePipeline, env, fileOffsets, inbox, ${kind} } from 'strandline';
      ${POOLS[kind]}
      export default definePipeline({ name: 'orders', offsets: fileOffsets({ directory: 'offsets' }),
        source: ${kind}({ url: env('STRANDLINE_DATABASE_URL'), outbox: { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' } }),
        retry: { attempts: 1000 },
        handle: inbox(pool, (tx, { payload }) => tx.query("insert into payments (order_id, cents) values ('a', " + payload.cents + ')'), { create: false }) });`,
    );
    const paste = async (commands: readonly RemedyCommand[] = []): Promise<void> => {
      expect(commands).toEqual([{ args: ['setup'], when: null, givesUp: 0 }]);
      const answer = await folder.ask(['setup'], asAdmin);
      expect(answer.code, answer.stdout + answer.stderr).toBe(0);
    };
    const paid = (...amounts: number[]): Promise<void> =>
      expect.poll(() => server.payments('shop'), { timeout: 60_000 }).toEqual(amounts);

    expect((await folder.ask(['setup'], asAdmin)).code).toBe(0);
    const first = folder.start(['run'], { env });
    await server.pay('shop', 1);
    await paid(1);
    first.child.kill('SIGTERM');
    await first.exitCode();

    await runSql(server.url('shop'), ...LOSE_STORE[kind]);
    await server.pay('shop', 2);
    const refusal = folder.start(['run'], { env });
    expect(await refusal.exitCode()).toBe(1);
    expect(refusal.stderr).toContain('strandline: LETTERS_SCHEMA');
    expect(refusal.stderr).toContain(
      'Run `strandline setup`, with an administrator in --url or DATABASE_URL.',
    );
    const { pipelines } = JSON.parse((await folder.ask(['doctor', '--json'], env)).stdout) as {
      pipelines: { findings: Finding[] }[];
    };
    await paste(pipelines[0]?.findings.find(({ check }) => check === 'letters-tables')?.commands);

    await runSql(
      server.url('shop'),
      kind === 'postgres'
        ? 'revoke all on strandline_inbox from app'
        : 'rename table strandline_inbox to lost',
    );
    const second = folder.start(['run'], { env });
    await waitUntil('the inbox has failed', () => commandsIn(second.stderr, 'INBOX_SCHEMA').length > 0);
    await paste(commandsIn(second.stderr, 'INBOX_SCHEMA'));
    if (kind === 'mysql') {
      // The new table has no records, although the effects are there.
      expect(await second.exitCode()).toBe(1);
      const [, ...statements] = /^ +- .*(DELETE .*?); (INSERT .*?);/m.exec(second.stderr) ?? [];
      await runSql(server.url('shop'), ...statements);
      folder.start(['run'], { env });
    }
    await paid(1, 2);
  },
);
