import { bubblewrap } from '@strandline/servers';
import { testDatabase } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { OUTBOX_TABLE, SetupProject } from '../shared/setup-project.js';
import { BIN, type StrandlineCommand } from '../shared/strandline-command.js';

test('a read-only offsets directory is reported before a slot exists', async () => {
  await using db = await testDatabase();
  await db.pool.query(OUTBOX_TABLE);
  const project = new SetupProject();
  const slot = new URL(db.url).pathname.slice(1);
  project.configure('postgres', { shop: { slot, publication: slot } });
  const { folder } = project;
  const env = { STRANDLINE_DATABASE_URL: db.url, DATABASE_URL: '' };
  const readOnly = [
    '--dev-bind',
    '/',
    '/',
    '--ro-bind',
    folder.file(''),
    folder.file(''),
    '--chdir',
    folder.file(''),
  ];
  const program = [await bubblewrap(), ...readOnly, process.execPath, BIN] as const;
  const start = (command: string): StrandlineCommand => folder.start([command], { env, program });
  const report = /offsets in \S+\/offsets.* is on a read-only file system \(EROFS\)/;

  const setup = start('setup');
  expect(await setup.exitCode(), setup.stderr).toBe(1);
  expect(setup.stdout).toMatch(report);
  expect(setup.stdout).toContain('fits the config');
  expect(setup.stdout).toContain('If the pipeline runs on another');
  const doctor = start('doctor');
  expect(await doctor.exitCode()).toBe(1);
  expect(doctor.stdout).toMatch(report);
  const run = start('run');
  expect(await run.exitCode()).toBe(1);
  expect(run.message).toContain('OFFSETS_UNAVAILABLE');
  expect(run.message).toMatch(report);
  const slots = await db.pool.query('select from pg_replication_slots where database = current_database()');
  expect(slots.rowCount).toBe(0);

  await folder.start(['run'], { env }).says('ready: running');
  const standby = start('run');
  expect(await standby.exitCode()).toBe(1);
  expect(standby.stderr).toMatch(report);
  expect(standby.stderr).not.toContain('standing by');
  for (const command of folder.started) await command.kill();
});
