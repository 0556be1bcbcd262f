import { startMariadb, startMysql } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { InitProject } from '../shared/mysql-init-project.js';

test.each([
  ['MySQL', startMysql],
  ['MariaDB', startMariadb],
])('an owner on %s keeps five sessions, and wait_timeout ends none', async (_, start) => {
  await using server = await start();
  await using app = await InitProject.createWithHistory(server);
  const sessions = () =>
    app.sql(
      `select time as seconds, command as what from information_schema.processlist where user = '${app.name}'`,
    );
  await app.sql('set global wait_timeout = 2');
  const pipeline = await app.start();
  await app.insert(1);
  await app.delivered(1);
  await waitUntil('the dump has outlasted the timeout', async () =>
    (await sessions()).some(({ seconds, what }) => String(what).startsWith('Binlog Dump') && seconds > 3),
  );
  await waitUntil('five sessions are left', async () => (await sessions()).length === 5);
  await app.insert(2);
  await app.delivered(1, 2);
  expect(pipeline.status().source?.reconnects).toBe(0);
  await app.stop();
  await waitUntil('the dump has ended too', async () => (await sessions()).length === 0);
});
