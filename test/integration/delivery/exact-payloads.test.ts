import { insertEvent, type Executor } from '@strandline/outbox';
import { sourceKinds, waitUntil } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { TestReceiver } from '../../../packages/handlers/test/webhook/test-receiver.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const ACCOUNT = 1541815603606036481n;

/** Its schema strips a field. Only the second release assigns the text. */
const handlerOf = (url: string): string => `
  import { route, stringifyJson, webhook } from 'strandline';
  import { z } from 'zod';
  const send = webhook({ url: '${url}', secret: null });
  const handle = (event, ctx) => {
    ctx.log.info({ credit: event.payload }, 'sending');
    if (process.env.RELEASE === '2') event.payloadText = stringifyJson(event.payload);
    return send(event, ctx);
  };
  export default route({ Credited: { schema: z.object({ account: z.bigint() }), handle } }, { unknown: 'fail' });`;

test.each(sourceKinds)(
  'on %s a thread withholds a stripped field, and the next release sends the exact id',
  { timeout: 120_000 },
  async (kind) => {
    await using receiver = await TestReceiver.listen();
    await using app = await VerifyProject.create(kind, servers);
    await app.sql('drop table outbox');
    await app.generate('--create-table');
    writeFileSync(app.folder.file('handler.mjs'), handlerOf(receiver.url()));
    app.edit(
      /^ {2}handle\(event[^]*?^ {2}\},$/m,
      "threads: 1, handle: new URL('./handler.mjs', import.meta.url),",
    );
    const pool = app.isPostgres
      ? new pg.Pool({ connectionString: app.adminUrl })
      : mysql.createPool({ uri: app.adminUrl, allowPublicKeyRetrieval: true });
    await using _ = { [Symbol.asyncDispose]: () => pool.end() };
    const executor: Executor = {
      dialect: kind,
      run: (sql, values) => (pool as pg.Pool).query(sql, [...values]),
    };
    const credit = (account: bigint): Promise<unknown> =>
      insertEvent(executor, { key: 'a', type: 'Credited', payload: { account, hash: 'hunter2' } });
    const accounts = (): unknown[] => receiver.received.map(({ body }) => /"data":(.*)\}/.exec(body)?.[1]);
    const exact = [0n, 1n].map((n) => `{"account":${String(ACCOUNT + n)}}`);

    const first = app.folder.start(['run'], { env: { RELEASE: '1' } });
    await first.says('ready: ');
    for (const n of [0n, 1n]) await credit(ACCOUNT + n);
    const letters = `select 1 from ${app.table('dead_letters')} where state = 'waiting'`;
    await waitUntil('both events wait', async () => (await app.sql(letters)).length === 2);
    first.child.kill('SIGTERM');
    expect(await first.exitCode()).toBe(0);
    expect(accounts()).toEqual([]);
    expect(first.stderr).toContain('EVENT_PAYLOAD_CHANGED');
    expect(first.stderr).toContain(`"credit":${exact[0] ?? ''}`);
    expect(first.stderr).not.toContain('hunter2');

    const second = app.folder.start(['run'], { env: { RELEASE: '2' } });
    await waitUntil('the dead letters are sent', () => accounts().length === 2);
    second.child.kill('SIGTERM');
    expect(await second.exitCode()).toBe(0);

    const replay = app.folder.start(['replay', '--key', 'a', '--from', 'earliest', '--yes'], {
      env: { RELEASE: '2' },
    });
    expect(await replay.exitCode(), replay.stderr).toBe(0);
    expect(accounts()).toEqual([...exact, ...exact]);
  },
);
