import pg from 'pg';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

test('a first start lists the existing rows without an audit, although another slot makes its publication look new', async () => {
  await using servers = new OwnMysqlServers();
  await using app = await VerifyProject.create('postgres', servers);
  await using other = await app.session();
  await other.query(
    `select pg_create_logical_replication_slot('lagging_' || pg_backend_pid(), 'pgoutput', true)`,
  );
  await app.insert([1, 2]);
  await app.init();
  const query = vi.spyOn(pg.Client.prototype, 'query');
  onTestFinished(() => {
    query.mockRestore();
  });
  await app.deliver([3]);
  const statements = JSON.stringify(query.mock.calls.map((call) => call.slice(0, 2)));
  const wasRun = (text: string): boolean => statements.includes(text);
  expect(['pg_copy_logical_replication_slot', 'pg_logical_slot_get_changes'].map(wasRun)).toEqual([
    true,
    false,
  ]);
  expect(await app.verify()).toMatchObject({ verdict: 'complete', delivered: 1, preexisting: 2 });
});
