import { PostgresEndpoint } from '@strandline/sql';
import { databaseKinds, PostgresChain, waitUntil } from '@strandline/test-kit';
import { afterAll, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { run } from '../shared/postgres-deployment.js';
import { SERIAL_IDS, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const KEY = 'Łódź😀';
const TEXT = 'Ģ ħ – 20 € 😀';

const INIT_CONNECT = `set names latin1, sql_select_limit = 1, sql_safe_updates = 1, max_join_size = 1, completion_type = 2,
  autocommit = 0, sql_auto_is_null = 1, sql_quote_show_create = 0, time_zone = "+05:00", sql_mode = "ANSI", lc_messages = "de_DE"`;

const OF_DATABASE = {
  client_encoding: 'LATIN1',
  datestyle: 'German',
  bytea_output: 'escape',
  standard_conforming_strings: 'off',
  default_transaction_isolation: 'serializable',
  default_transaction_deferrable: 'on',
  quote_all_identifiers: 'on',
  array_nulls: 'off',
  transform_null_equals: 'on',
};

test.each(databaseKinds)("the server's defaults for sessions change nothing on %s", async (kind) => {
  await using app = await VerifyProject.create(kind, servers, SERIAL_IDS);
  if (app.isPostgres)
    for (const [name, value] of Object.entries(OF_DATABASE))
      await app.sql(`alter database ${app.name} set ${name} = '${value}'`);
  // It does not apply to the administrator.
  else await app.sql(`set global init_connect = '${INIT_CONNECT}'`);
  await app.init();
  app.fail(1);
  const pipeline = await app.start();
  for (const id of [1, 2, 3])
    await app.sql(`insert into outbox values (${String(id)}, '${KEY}', '${TEXT}', null)`);
  const stored = `select event_key, payload from ${app.table('dead_letters')}`;
  await waitUntil('the key is parked', async () => (await app.sql(stored)).length === 3);
  expect(await app.sql(stored)).toEqual([1, 2, 3].map(() => ({ event_key: KEY, payload: TEXT })));
  expect(pipeline.status().source?.reconnects).toBe(0);
  await app.stop();

  app.fail();
  await app.start();
  await app.insert([4], KEY);
  await waitUntil('the new event waits', async () => (await app.sql(stored)).length === 4);
  expect((await app.command('dead-letters export')).stdout).toContain(TEXT);
  expect(await app.command(`dead-letters retry --key ${KEY} --yes`)).toMatchObject({ code: 0 });
  await app.untilHandled(4);
  expect(app.handled(KEY)).toEqual(['1', '2', '3', '4']);
  expect(await app.verify()).toMatchObject({ code: 0 });
  expect(await app.command('doctor')).toMatchObject({ code: 0 });
});

test('a standby can be asked for its role although transactions are serializable by default', async () => {
  await using chain = await PostgresChain.start('16', 1);
  await run(chain.primary.url, "alter role postgres set default_transaction_isolation = 'serializable'");
  const show = 'show default_transaction_isolation';
  await waitUntil('the standby has the setting', async () =>
    JSON.stringify(await run(chain.standby.url, show)).includes('serializable'),
  );
  const endpoint = new PostgresEndpoint(`${chain.standby.url}?target_session_attrs=standby`);
  const { session } = await endpoint.open({ connectionTimeoutMillis: 30_000 });
  expect(session.isPrimary).toBe(false);
  await session.end();
});
