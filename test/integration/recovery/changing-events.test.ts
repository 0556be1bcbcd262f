import { insertEvent, type Executor } from '@strandline/outbox';
import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { readFileSync, writeFileSync } from 'node:fs';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { afterAll, describe, expect, test } from 'vitest';
import { readPage } from '../../docs/pages.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CONFIG, type Answered, type StrandlineCommand } from '../shared/strandline-command.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const blocks = ['changing-events', 'erasing'].flatMap((name) => readPage(`docs/guides/${name}.md`).blocks);
const snippet = (words: string): string =>
  blocks.find(({ text }) => text.includes(words))?.text.trim() ?? expect.fail(`The guide lacks ${words}.`);

/** The guide's two releases, and one with its mistake. */
const SCHEMAS = {
  1: snippet('OrderPaid: z.object'),
  2: snippet('OrderPaid: z.union'),
  strict: snippet('OrderPaid: z.object').replace('z.int()', '$&, currency: z.string()'),
};
type Release = keyof typeof SCHEMAS;

/** The config and role of `init`, on the standard table. The projection has a row for each effect. */
class Shop implements AsyncDisposable {
  /** By key, as in `projection`. */
  readonly written = new Map<string, string[]>();
  readonly #pool: pg.Pool | mysql.Pool;

  static async create(kind: DatabaseKind): Promise<Shop> {
    const app = await VerifyProject.create(kind, servers);
    await app.sql('drop table outbox');
    await app.sql('create table entries (seq serial primary key, k varchar(20), entry varchar(50))');
    await app.generate('--create-table');
    for (const [release, text] of Object.entries(SCHEMAS))
      writeFileSync(app.folder.file(`events-${release}.mjs`), text);
    const [driver, pool] = app.isPostgres
      ? ['pg', `new driver.Pool({ connectionString: '${app.adminUrl}' })`]
      : ['mysql2/promise', `driver.createPool({ uri: '${app.adminUrl}', allowPublicKeyRetrieval: true })`];
    app.edit(
      'export default',
      `import driver from '${driver}';
      import { inbox, routeEffect } from 'strandline';
      const { schemas } = await import('./events-' + process.env.RELEASE + '.mjs');
      const pool = ${pool};
      const book = (tx, { key, type, payload: { cents, amount = cents, currency = 'EUR' } }) =>
        tx.query("insert into entries (k, entry) values ('" + key + "', '" + [type, amount, currency].join(' ') + "')");
      const routes = Object.fromEntries(Object.keys(schemas).map((type) => [type, book]));
      export default`,
    );
    app.edit(
      /^ {2}handle\(event[^]*?^ {2}\},$/m,
      `handle: inbox(pool, routeEffect(routes, { schemas, unknown: 'fail' }), { shareTransactions: true }),
      onReplayStart: ({ key }) => pool.query('delete from entries' + (key ? " where k = '" + key + "'" : '')),`,
    );
    return new Shop(app);
  }

  private constructor(readonly app: VerifyProject) {
    this.#pool = app.isPostgres
      ? new pg.Pool({ connectionString: app.adminUrl })
      : mysql.createPool({ uri: app.adminUrl, allowPublicKeyRetrieval: true });
  }

  /** Commits the key's next event, as that release would. */
  async write(key: string, release: 1 | 2): Promise<void> {
    const earlier = this.written.get(key) ?? [];
    const amount = earlier.length + 1;
    const type = release === 2 && amount % 2 === 0 ? 'OrderRefunded' : 'OrderPaid';
    const currency = release === 2 && type === 'OrderPaid' ? 'USD' : undefined;
    const executor: Executor = {
      dialect: this.app.isPostgres ? 'postgres' : 'mysql',
      run: (sql, values) => (this.#pool as pg.Pool).query(sql, [...values]),
    };
    await insertEvent(executor, {
      key,
      type,
      payload: release === 1 ? { cents: amount } : { amount, ...(currency && { currency }) },
    });
    this.written.set(key, [...earlier, `${type} ${String(amount)} ${currency ?? 'EUR'}`]);
  }

  async projection(): Promise<Map<string, string[]>> {
    const found = new Map<string, string[]>();
    for (const { k, entry } of await this.app.sql('select k, entry from entries order by seq'))
      found.set(String(k), [...(found.get(String(k)) ?? []), String(entry)]);
    return found;
  }

  async expectExact(): Promise<void> {
    const total = [...this.written.values()].flat().length;
    await waitUntil(
      'all are applied',
      async () => [...(await this.projection()).values()].flat().length >= total,
      { everyMs: 100 },
    );
    expect(await this.projection()).toEqual(this.written);
  }

  untilFailures(count: number, attempts = 1): Promise<unknown> {
    const failed = `select 1 from ${this.app.table('dead_letters')} where state = 'waiting' and attempts = ${String(attempts)}`;
    return waitUntil('the keys are parked', async () => (await this.app.sql(failed)).length === count, {
      everyMs: 100,
    });
  }

  async run(release: Release): Promise<StrandlineCommand> {
    const command = this.#start('strandline run', release);
    await command.says('ready: ');
    return command;
  }

  async command(line: string, release: Release = 2): Promise<Answered> {
    const command = this.#start(line, release);
    return { code: Number(await command.exitCode()), stdout: command.stdout, stderr: command.stderr };
  }

  #start(line: string, release: Release): StrandlineCommand {
    return this.app.folder.start(line.split(' ').slice(1), { env: { RELEASE: String(release) } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pool.end();
    await this.app[Symbol.asyncDispose]();
  }
}

async function stop(command: StrandlineCommand): Promise<void> {
  command.child.kill('SIGTERM');
  expect(await command.exitCode(), command.stderr).toBe(0);
}

describe.each(sourceKinds)('on %s, the guide to changing events', { timeout: 240_000 }, (kind) => {
  test('takes a rolling deploy under writes, a rollback and a rebuild', async () => {
    await using shop = await Shop.create(kind);
    const keys = ['a', 'b', 'c', 'd'];
    const first = await shop.run(1);
    for (let n = 0; n < 5; n += 1) for (const key of keys) await shop.write(key, 1);
    await shop.expectExact();
    for (const line of [snippet('rebuild --dry-run'), 'strandline rebuild --yes']) {
      const { code, stderr } = await shop.command(line, 'strict');
      expect([code > 0, stderr]).toEqual([true, expect.stringContaining(snippet('would refuse'))]);
    }

    let release: 1 | 2 = 2;
    const writing = new AbortController();
    using _ = {
      [Symbol.dispose]: () => {
        writing.abort();
      },
    };
    const writes = waitUntil(
      'the writes end',
      async () => {
        if (writing.signal.aborted) return true;
        for (const key of keys) await shop.write(key, release);
        await shop.write('old', 1);
        return false;
      },
      { everyMs: 100, deadlineMs: 240_000 },
    );
    const untilApplied = async (some: readonly string[]): Promise<void> => {
      const wanted = new Map(shop.written);
      await waitUntil(
        'those keys go on',
        async () => {
          const found = await shop.projection();
          return some.every((key) => Number(found.get(key)?.length) > Number(wanted.get(key)?.length));
        },
        { everyMs: 100 },
      );
    };
    const replace = async (owner: StrandlineCommand, next: Release): Promise<StrandlineCommand> => {
      const standby = await shop.run(next);
      await stop(owner);
      return standby;
    };
    await shop.untilFailures(4);
    // Another old instance takes over first.
    const second = await replace(first, 1);
    await shop.untilFailures(4, 2);
    const deployed = await replace(second, 2);
    await untilApplied(keys);

    const rolledBack = await replace(deployed, 1);
    await shop.untilFailures(4);
    release = 1;
    await untilApplied(['old']);
    const byKey = await shop.command('strandline rebuild --key a --key old --yes --json', 1);
    expect([byKey.code, JSON.parse(byKey.stdout)]).toMatchObject([
      5,
      { keyCounts: { replayed: 1 }, incompleteKeys: [{ key: 'a' }] },
    ]);

    await replace(rolledBack, 2);
    await untilApplied(keys);
    writing.abort();
    await writes;
    await shop.expectExact();
    await shop.app.sql("update entries set entry = 'wrong'");
    expect(await shop.command('strandline rebuild --yes')).toMatchObject({ code: 0 });
    await shop.expectExact();
  });

  test("erases one person's data, and keeps rebuilds and the automatic repair", async () => {
    await using shop = await Shop.create(kind);
    const { app } = shop;
    expect(readFileSync(app.folder.file(CONFIG), 'utf8')).toContain("onGap: 'repair'");
    const owner = await shop.run(1);
    for (const key of ['41', '42', '43', '41']) await shop.write(key, 1);
    await shop.write('42', 2);
    await shop.untilFailures(1);
    const command = snippet('erase --key 42').replace(' --key 43', '').trim();
    expect((await shop.command(`${command} --dry-run`)).stdout).toMatch(/^2 events: .*1 dead letter\n/s);
    const erase = `${command} --yes`;
    const { code, stdout } = await shop.command(erase);
    expect(code).toBe(5);
    await app.sql(/^ {2}(delete from .*)$/m.exec(stdout)?.[1] ?? expect.fail(stdout));
    expect(await shop.command(erase)).toMatchObject({ code: 0 });
    expect(await app.sql("select 1 from entries where k = '42'")).toEqual([]);
    shop.written.delete('42');
    expect(await app.sql(`select 1 from ${app.table('dead_letters')}`)).toEqual([]);

    // A binlog still has the events.
    await app.sql("update entries set entry = 'wrong'");
    expect(await shop.command('strandline rebuild --yes')).toMatchObject({ code: 0 });
    await shop.expectExact();

    await stop(owner);
    await shop.write('43', 1);
    await app.loseLog();
    await shop.run(2);
    await shop.write('42', 1);
    await shop.expectExact();
    expect(await shop.command('strandline verify')).toMatchObject({ code: 0 });
  });
});
