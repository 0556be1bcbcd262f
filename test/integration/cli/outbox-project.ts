import { writeFileSync } from 'node:fs';
import { runSql, type DatabaseKind, type Row } from '@strandline/test-kit';
import { expect, onTestFinished } from 'vitest';
import type { EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

export interface OutboxProject {
  readonly folder: CommandFolder;
  readonly start: (...args: string[]) => StrandlineCommand;
  /** Expects the exit code, and returns the output. */
  readonly ends: (code: number, ...args: string[]) => Promise<string>;
  readonly init: (admin?: string) => Promise<string>;
  /** Only the config, for `setup`. */
  readonly configure: () => Promise<string>;
  /** As the administrator, unless a role is given. */
  readonly as: (role: string | undefined, ...statements: string[]) => Promise<Row[]>;
  readonly owner: () => Promise<unknown>;
}

/** A database, and a project whose `.env` names this user. On MySQL, `app` may only use one other table. */
export async function outboxProject(
  kind: DatabaseKind,
  server: EnvironmentServer,
  name: string,
  user: string | null = 'app',
): Promise<OutboxProject> {
  await (kind === 'postgres'
    ? server.run(`create database ${name} owner app`)
    : server.run(`create database ${name}`, `grant create, select on ${name}.orders to app`));
  const folder = new CommandFolder();
  onTestFinished(async () => {
    await folder[Symbol.asyncDispose]();
    for (const slot of await server.slots(name))
      await server.run(`select pg_drop_replication_slot('${String(slot)}')`);
  });
  if (user !== null) writeFileSync(folder.file('.env'), `DATABASE_URL=${server.url(name, user)}\n`);
  const start = (...args: string[]) => folder.start(args, { env: { DATABASE_URL: undefined } });
  const ends = async (code: number, ...args: string[]): Promise<string> => {
    const command = start(...args);
    expect(await command.exitCode(), command.stdout + command.stderr).toBe(code);
    return command.stdout + command.message;
  };
  const flags = ['--create-table', '--name', 'shop', '--out', CONFIG];
  return {
    ...{ folder, start, ends },
    init: (admin?: string) =>
      ends(0, 'init', ...flags, '--role', name, '--apply', '--url', server.url(name, admin)),
    configure: () => ends(0, 'init', ...flags, '--url', server.url(name)),
    as: (role: string | undefined, ...statements: string[]) => runSql(server.url(name, role), ...statements),
    owner: async () =>
      (
        await runSql(
          server.url(name),
          "select tableowner from pg_tables where tablename = 'strandline_outbox'",
        )
      )[0]?.['tableowner'],
  };
}
