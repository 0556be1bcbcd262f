import { startPostgres } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import { expect } from 'vitest';
import type { StrandlineCommand } from '../../shared/strandline-command.js';
import { shop } from '../../shared/foreign-outbox.js';
import { blocksOf, commandsOf, DocShell } from './doc-shell.js';
import type { Project } from './project.js';

const FOLDER = 'first-steps';
const ADMIN_URL = /postgres:\/\/postgres\b[^\s'"]*\/shop/g;
const RUN = /\bstrandline run\b/;
const INSERT = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
  values ('Order', 42, 'OrderShipped', '{}') returning id`;

type Query = (sql: string) => Promise<Record<string, string>[]>;

/** Follows First steps on a new Postgres, then the docs for replaying a key and recovering from a dropped slot. */
export async function expectManualWorks(project: Project): Promise<void> {
  // A setting of its own selects a private server, on which the names in the docs are free.
  await using server = await startPostgres({ settings: { max_replication_slots: '10' } });
  const url = await server.createDatabase('shop');
  const query: Query = async (sql) => {
    const client = new pg.Client(url);
    await client.connect();
    try {
      return (await client.query<Record<string, string>>(sql)).rows;
    } finally {
      await client.end();
    }
  };
  const shell = new DocShell(project, FOLDER);

  const pipeline = await followFirstSteps(project, shell, url, query);
  const rows = await query('select aggregate_id as key, id from outbox_events order by id');
  const ofKey42 = rows.filter(({ key }) => key === '42').map(({ id }) => id);
  expect(ofKey42.length).toBeGreaterThan(1);
  await waitUntil('every row is handled', () => handled(pipeline).length >= rows.length, {
    deadlineMs: 60_000,
  });
  expect(handled(pipeline, '42')).toEqual(ofKey42);
  expect(await query('select distinct usename from pg_stat_replication')).toEqual([
    { usename: 'strandline' },
  ]);

  const replay = await followSection(shell, 'docs/guides/replay.md', 'Replay one key', 0);
  expect(handled(replay)).toEqual(ofKey42);

  const missRow = async (running: StrandlineCommand): Promise<Record<string, string> | undefined> => {
    await stop(running);
    await waitUntil(
      'the slot is free',
      async () => (await query('select from pg_replication_slots where active')).length === 0,
      { deadlineMs: 60_000 },
    );
    await query('select pg_drop_replication_slot(slot_name) from pg_replication_slots');
    return (await query(INSERT))[0];
  };
  const repaired = await missRow(pipeline);
  const repairing = shell.start('exec npx strandline run');
  await repairing.says('"msg":"handled"');
  expect(handled(repairing)).toEqual([repaired?.['id']]);

  const missed = await missRow(repairing);
  const config = `${FOLDER}/strandline.config.ts`;
  project.write(config, project.read(config).replace(/^ +onGap: 'repair'/m, "onGap: 'stop'"));
  expect((await shell.run('npx strandline run', 1)).stderr).toContain('PG_SLOT_MISSING');
  await followSection(shell, 'docs/runbooks/lost-slot.md', 'Diagnosis', 4);
  const repair = await followSection(shell, 'docs/runbooks/lost-slot.md', 'Steps', 0);
  expect(handled(repair)).toEqual([missed?.['id']]);

  const restarted = shell.start('exec npx strandline run');
  await restarted.says('ready: running');
  const [live] = await query(INSERT);
  await restarted.says('"msg":"handled"');
  expect(handled(restarted)).toEqual([live?.['id']]);
  await stop(restarted);
}

/** Runs the statements of First steps on MySQL, where `init` must propose the mapping that the page shows. */
export async function expectFirstStepsOnMysql(project: Project): Promise<void> {
  await using db = await shop('mysql');
  const statements = blocksOf('docs/first-steps.md')
    .filter(({ language, text }) => language === 'sql' && !text.startsWith('-- Postgres'))
    .flatMap(({ text }) => text.split(/;\s*$/m).filter((statement) => statement.trim() !== ''));
  for (const statement of statements) await db.run(statement);
  const { stdout } = await project.run(project.strandline, ['init', '--dry-run', '--url', db.url]);
  expect(stdout).toMatch(/id +id\b[^]*key +aggregate_id\b[^]*type +event_type\b[^]*payload +payload\b/);
}

/** Returns the `strandline run` that the page leaves running. */
async function followFirstSteps(
  project: Project,
  shell: DocShell,
  url: string,
  query: Query,
): Promise<StrandlineCommand> {
  let pipeline: StrandlineCommand | undefined;
  for (const block of blocksOf('docs/first-steps.md')) {
    if (block.language === 'sql' && !block.text.startsWith('-- MySQL')) await query(block.text);
    const file = /^\/\/ ([\w.-]+\.ts)\n/.exec(block.text)?.[1];
    if (file !== undefined) project.write(`${FOLDER}/${file}`, block.text);
    for (const command of commandsOf([block])) {
      if (RUN.test(command)) {
        pipeline = shell.start(`exec ${command}`);
        await pipeline.says('ready: running');
      } else await shell.run(command.replaceAll(ADMIN_URL, url));
    }
  }
  if (pipeline === undefined) throw new Error('docs/first-steps.md does not start a pipeline.');
  return pipeline;
}

/** Runs the commands of a section, confirming any question, and returns the last. */
async function followSection(
  shell: DocShell,
  file: string,
  heading: string,
  exitCode: number,
): Promise<StrandlineCommand> {
  let last: StrandlineCommand | undefined;
  for (const command of commandsOf(blocksOf(file, heading))) {
    const confirmed = command.startsWith('strandline replay') ? `${command} --yes` : command;
    last = await shell.run(`LOG_LEVEL=info npx ${confirmed}`, exitCode);
  }
  if (last === undefined) throw new Error(`"${heading}" of ${file} has no commands.`);
  return last;
}

/** Signals only npx. Under load, a signal to the whole group can arrive twice and cut the shutdown short. */
async function stop(command: StrandlineCommand): Promise<void> {
  command.child.kill('SIGTERM');
  await command.exitCode();
}

/** The ids that the generated handler has logged. */
function handled(command: StrandlineCommand, key?: string): string[] {
  return (command.stderr.match(/^\{.*"msg":"handled"\}$/gm) ?? [])
    .map((line) => JSON.parse(line) as { key: string; id: string })
    .filter((event) => key === undefined || event.key === key)
    .map(({ id }) => id);
}
