import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { startMariadb, startMysql } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { InitProject } from '../shared/mysql-init-project.js';

/** Gives each session a limit of 200 ms, whatever the session asks for. */
async function limitingProxy(target: number): Promise<AsyncDisposable & { readonly port: number }> {
  const proxy = createServer((client) => {
    const server = connect(target, '127.0.0.1');
    client.on('data', (chunk: Buffer) => {
      // The packets keep their length.
      const text = chunk
        .toString('latin1')
        .replace('max_execution_time = 0', 'max_execution_time=200')
        .replace('max_statement_time = 0', 'max_statement_time=0.2');
      server.write(text, 'latin1');
    });
    server.pipe(client);
    for (const socket of [client, server])
      socket.on('error', () => undefined).on('close', () => [client.destroy(), server.destroy()]);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (proxy.address() as AddressInfo).port,
    [Symbol.asyncDispose]: () => Promise.resolve(void proxy.close()),
  };
}

/** The seconds for which a standby's present query has waited for the lock, and null if there is none. */
async function lockWait(app: InitProject): Promise<number | null> {
  const [row] = await app.sql(
    "select time as seconds from information_schema.processlist where state = 'User lock'",
  );
  return row === undefined ? null : Number(row['seconds']);
}

async function sessionLimits(app: InitProject): Promise<string | undefined> {
  const { stdout } = await app.folder.ask(['doctor', '--verbose'], {
    ...app.variables,
    STRANDLINE_DATABASE_URL: app.url,
  });
  return /^ *(\w+) +mysql-session-limits/m.exec(stdout)?.[1];
}

describe.each([
  ['MySQL', startMysql, () => ['set global max_execution_time = 1000']],
  [
    'MariaDB',
    startMariadb,
    (user: string) => [
      `alter user ${user} with max_statement_time 1`,
      'set global max_statement_time = 1, global idle_transaction_timeout = 1',
    ],
  ],
])('a time limit of %s', (_, start, limits) => {
  test("ends neither a standby's wait nor the dump", async () => {
    await using server = await start({ exclusive: true });
    await using app = await InitProject.createWithHistory(server);
    await app.sql(...limits(app.name));
    const owner = await app.start();
    const standby = app.start();
    await waitUntil('the wait has outlasted the limit', async () => ((await lockWait(app)) ?? 0) > 2);
    await app.insert(1);
    await app.delivered(1);
    expect(owner.status().source?.reconnects).toBe(0);
    expect(await sessionLimits(app)).toBe('pass');
    await owner.stop();
    await standby;
    await app.insert(2);
    await app.delivered(1, 2);
  });

  test('that a proxy keeps in force lets a standby take over, and doctor warns of it', async () => {
    await using server = await start({ exclusive: true });
    await using proxy = await limitingProxy(server.port);
    await using app = await InitProject.createWithHistory(server);
    const owner = await app.start();
    app.port = proxy.port;
    const waits = async (): Promise<string> =>
      JSON.stringify(
        await app.sql("select id from information_schema.processlist where state = 'User lock'"),
      );
    const standby = app.start();
    const waiting = await waitUntil('it waits', async () => (await lockWait(app)) !== null && waits());
    expect(await sessionLimits(app)).toBe('warn');
    await waitUntil('the same session still waits', async () => (await waits()) === waiting);
    await owner.stop();
    await standby;
    await app.insert(1);
    await app.delivered(1);
  });
});
