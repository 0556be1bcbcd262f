import { SOURCE_OPERATION, type Offset } from '@strandline/core';
import { startMariadb, startPostgres } from '@strandline/servers';
import { runSql, TcpProxy, TestLog } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, postgres, type Source } from 'strandline';
import { expect, test } from 'vitest';

const outbox = { table: 'outbox', id: 'id', key: 'k' };
const TABLE = 'create table outbox (id int primary key, k text)';

test.each([
  ['postgres', 'PG_UNREACHABLE', startPostgres],
  ['mariadb', 'MYSQL_UNREACHABLE', startMariadb],
] as const)(
  '%s: verify and a replay end when the address moves to another server',
  async (kind, code, start) => {
    await using one = await start({ origin: 'local', exclusive: true });
    await using other = await start({ origin: 'local', exclusive: true });
    const url = await one.createDatabase('shop');
    for (const database of [url, await other.createDatabase('shop')]) await runSql(database, TABLE);
    const { username, password } = new URL(url);
    await runSql(
      other.url,
      kind === 'postgres'
        ? `alter role ${username} password '${password}'`
        : `set password = password('${password}')`,
    );
    await using address = await TcpProxy.start(url);
    const real = (kind === 'postgres' ? postgres : mysql)({ url: address.url, outbox, start: 'now' });
    let moves = false;
    const source: Source = {
      ...real,
      async reader(request) {
        if (moves) address.redirect(other.url);
        // On MariaDB the open sessions stay, so only the dump can notice.
        if (moves && kind === 'postgres')
          await real.inspect({ ...request, ...{ [SOURCE_OPERATION]: undefined } }).catch(() => null);
        return real.reader(request);
      },
    };
    const storage = new Map<string, Offset>();
    const define = () =>
      definePipeline({
        name: 'orders',
        source,
        offsets: memoryOffsets({ storage }),
        log: new TestLog(),
        handle: () => undefined,
      });
    {
      await using first = define();
      await first.start();
    }
    await runSql(url, "insert into outbox values (1, 'a')");
    await using pipeline = define();
    const replay = async () =>
      (await pipeline.replay({ from: 'earliest', to: 'now', dryRun: true })).finished;

    for (const operation of [() => pipeline.verify(), replay]) {
      moves = true;
      await expect(operation()).rejects.toMatchObject({
        code,
        transient: true,
        cause: { message: expect.stringContaining('has changed') as string },
      });
      moves = false;
      address.redirect(url);
      expect((await pipeline.verify()).verdict).toBe('complete');
    }
  },
  120_000,
);

test('mariadb: a binlog that is reset during an operation is not taken for the one that it has seen', async () => {
  await using server = await startMariadb({ origin: 'local', exclusive: true });
  const url = await server.createDatabase('shop');
  await runSql(url, TABLE, 'reset master', "insert into outbox values (1, 'a')");
  const [source, ended] = [mysql({ url, outbox }), new AbortController()];
  const request = {
    pipeline: 'orders',
    log: new TestLog(),
    signal: ended.signal,
    [SOURCE_OPERATION]: ended.signal,
  };
  try {
    const recovery = await source.recovery?.(request);
    if (recovery === undefined) throw new Error('The source has no recovery.');
    const saved = await recovery.restart();
    expect(await recovery.relate?.(saved)).toEqual({ kind: 'same' });
    // Only the creation time differs, which has whole seconds.
    await runSql(url, 'do sleep(1.1)', 'reset master', "insert into outbox values (2, 'a')");
    expect(await recovery.relate?.(saved)).toEqual({ kind: 'unrelated' });
  } finally {
    ended.abort();
  }
});
