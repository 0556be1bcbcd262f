import { databaseKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { SERIAL_IDS, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const COLUMNS = `${SERIAL_IDS}, created_at timestamp not null default current_timestamp`;

/** A stopped pipeline with one dead letter for each key, whose handler would now succeed. */
async function withParked(kind: DatabaseKind, ...keys: string[]): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers, COLUMNS);
  await app.init('--prune', '1d');
  app.fail(...keys.map((_, index) => index + 1));
  await app.start();
  for (const [index, key] of keys.entries()) await app.insert([index + 1], key);
  await waitUntil('the keys are parked', async () => (await storedEvents(app)).length === keys.length);
  await app.stop();
  app.fail();
  return app;
}

async function storedEvents(app: VerifyProject): Promise<unknown[]> {
  const rows = await app.sql(`select event_id from ${app.table('dead_letters')} order by event_id`);
  return rows.map((row) => row['event_id']);
}

async function succeeds(app: VerifyProject, line: string): Promise<string> {
  const { code, stdout, stderr } = await app.command(line);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

describe.each(databaseKinds)('a damaged dead letter on %s', (kind) => {
  test('is listed as such, ends no command, and is read from the outbox at a retry', async () => {
    await using app = await withParked(kind, 'a', 'b', 'c', 'd');
    const damage = (change: string, ids: string): Promise<unknown> =>
      app.sql(`update ${app.table('dead_letters')} set ${change} where event_id in (${ids})`);
    await damage(`extra_columns = '{"city":"""}'`, "'1', '4'");
    await damage(`failure_history = '[{'`, "'2'");
    await damage(`payload = '{"""}', payload_format = 'json', headers = '{'`, "'4'");

    const { letters } = JSON.parse(await succeeds(app, 'dead-letters list --json')) as {
      letters: { id: string; key: string; reason: string; error: { code: string | null } }[];
    };
    const [a, b, c] = letters.toSorted((one, other) => one.key.localeCompare(other.key));
    expect(a).toMatchObject({ reason: 'undeliverable', error: { code: 'LETTERS_DAMAGED' } });
    expect([b?.reason, c?.reason]).toEqual(['failed', 'failed']);
    expect(await succeeds(app, `dead-letters show ${String(b?.id)}`)).toContain('cannot be read');
    expect(await succeeds(app, 'dead-letters export')).toContain('LETTERS_DAMAGED');

    await app.start();
    await succeeds(app, 'verify');
    await succeeds(app, 'erase --key c --yes');
    await succeeds(app, 'erase --key d --yes');
    expect(await storedEvents(app)).toEqual(['1', '2']);
    await app.insert([5], 'a');
    await succeeds(app, 'dead-letters retry --yes');
    await app.untilHandled(2, 5);
    expect(app.handled('a')).toEqual(['1', '5']);
  });

  test('whose key was stored in latin1 stops the start until the key is restored, and can be erased', async () => {
    await using app = await withParked(kind, 'Łódź', 'Łuków');
    for (const table of ['dead_letters', 'parked_keys'])
      await app.sql(`update ${app.table(table)} set event_key = replace(event_key, 'Ł', 'A')`);
    await succeeds(app, 'erase --key Łuków --yes');
    expect(await storedEvents(app)).toEqual(['1']);
    await app.insert([3], 'Łódź');

    const error = await app.start().then(
      () => expect.fail('The pipeline has started.'),
      (thrown: unknown) => thrown as Error,
    );
    expect(error).toMatchObject({ code: 'LETTERS_DAMAGED' });
    await app.sql(/update .*;/.exec(error.message)?.[0].replace('<key>', 'Łódź') ?? '');
    await app.start();
    await waitUntil('the new event waits', async () => (await storedEvents(app)).length === 2);
    await succeeds(app, 'dead-letters retry --key Łódź --yes');
    await app.untilHandled(3);
    expect(app.handled('Łódź')).toEqual(['1', '3']);
  });
});
