import { readFileSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CONFIG } from '../shared/strandline-command.js';
import { outboxProject } from './outbox-project.js';

const DOTENV = ['--dotenv', '.env.strandline'];

function printedStatements(output: string): string[] {
  return output.match(/alter table [^;]+;/g) ?? expect.fail(output);
}

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 240_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  let server: EnvironmentServer;

  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  async function existing(name: string, ...ddl: string[]) {
    const project = await outboxProject(kind, server, name);
    await project.as(undefined, ...ddl);
    const flags = [
      '--table',
      'outbox',
      '--id',
      'id',
      '--role',
      name,
      '--out',
      CONFIG,
      '--url',
      server.url(name),
    ];
    return {
      ...project,
      init: (code: number, ...more: string[]) => project.ends(code, 'init', ...flags, ...more),
    };
  }

  test("setup and doctor fail for 0.7.0's table, until the printed statements have run under a running pipeline", async () => {
    const { init, as, ends, start } = await outboxProject(kind, server, 'upgraded');
    const insert = (type: string) =>
      as(
        'app',
        `insert into strandline_outbox (${isPostgres ? 'key' : '`key`'}, type) values ('a', '${type}')`,
      );
    await init();
    await as(undefined, 'alter table strandline_outbox drop column seq');
    const setup = ['setup', '--url', server.url('upgraded')];

    const refusal = await ends(1, ...setup);
    expect(refusal).toContain("snapshotOrder: ['<column>']");
    expect(refusal).not.toContain('will not start');
    expect(printedStatements(await ends(1, 'doctor', ...DOTENV))).toEqual(printedStatements(refusal));

    const running = start('run', ...DOTENV);
    await running.says('ready: ');
    await insert('placed');
    await as('app', ...printedStatements(refusal));
    await insert('paid');
    await waitUntil('both events are handled', () =>
      /"placed"[^]*"paid"/.test(running.stdout + running.stderr),
    );
    await ends(0, ...setup);
    running.child.kill('SIGTERM');
    expect(await running.exitCode(), running.stderr).toBe(0);
    await ends(0, 'verify', ...DOTENV);
  });

  test('init presumes no order, and the printed counter fits a partitioned table that has a column seq', async () => {
    const columns = `id char(36), aggregate_id char(9) not null, type text, payload json, seq int,
      created_at ${isPostgres ? 'timestamp' : 'datetime'} not null default now(), primary key (id, created_at)`;
    const { init, as, ends, folder } = await existing(
      'timed',
      ...(isPostgres
        ? [
            `create table outbox (${columns}) partition by range (created_at)`,
            'create table rest partition of outbox default',
          ]
        : [
            `create table outbox (${columns}) partition by range columns (created_at) (partition rest values less than (maxvalue))`,
          ]),
    );
    await init(0, '--apply');
    const config = readFileSync(folder.file(CONFIG), 'utf8');
    expect(config).not.toMatch(/^ *(snapshotOrder|onGap):/m);

    writeFileSync(folder.file(CONFIG), config.replace(/^ {2}name:/m, "  onGap: 'repair',\n$&"));
    await as(undefined, ...printedStatements(await ends(1, 'doctor', ...DOTENV)));
    expect(await ends(0, 'doctor', ...DOTENV)).not.toContain('can mark progress');
  });

  test.runIf(isPostgres)(
    'init asks, and doctor warns, if a partitioning column can mark progress',
    async () => {
      const { init, ends } = await existing(
        'moved',
        `create table outbox (id bigserial, aggregate_id text not null, type text, payload json, tenant_id int,
        open boolean not null default true, seen_at timestamptz, created_at timestamptz default now()) partition by list (tenant_id)`,
        'create table one partition of outbox for values in (1) partition by list (open)',
        'create table two partition of outbox for values in (2) partition by list ((seen_at is null))',
        'create table rest partition of outbox default partition by range (created_at)',
      );
      expect(await init(2, '--never-updated', 'open')).toContain('--never-updated seen_at');
      await init(0, '--never-updated', 'open', '--never-updated', 'seen_at', '--apply');
      expect(await ends(0, 'doctor', ...DOTENV)).toMatch(
        /warn +postgres-partition-key +partitioned by public.outbox.open, public.outbox.seen_at, which/,
      );
    },
  );
});
