import { waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const ACCEPT = 'verify --accept-reformatted';
const order = (n: number): object => ({ orderId: n, items: [{ sku: 'é', n: 2 }], total: 1.5 });

/** Texts of usual libraries. */
const USUAL = [
  (n: number): string => JSON.stringify(order(n)),
  (n: number): string => `{"orderId": ${String(n)}, "name": "\\u00e9", "a": {"zz": 1, "y": null}}`,
  (n: number): string => JSON.stringify(order(n), null, 2),
];
/** Many keys, a duplicate key, and a number in another form. */
const UNUSUAL = [
  (n: number): string => JSON.stringify({ ...order(n), currency: 'EUR', at: '2026-01-01', by: 7, x: 0 }),
  (n: number): string => `{"n":0,"n":${String(n)}}`,
  (n: number): string => `{"n":${String(n)}e2}`,
];

/** The config of init, on an outbox whose payload and headers keep their text. */
class Shop {
  private constructor(readonly app: VerifyProject) {}

  static async create(kind: DatabaseKind, type = kind === 'postgres' ? 'json' : 'text'): Promise<Shop> {
    const app = await VerifyProject.create(
      kind,
      servers,
      `id serial primary key, k varchar(20), payload ${type}, headers ${type}`,
    );
    const shop = new Shop(app);
    await shop.insert('older than the history', [100], UNUSUAL);
    await app.init();
    // The first id makes it look as if rows get deleted, and the history would then keep the payloads.
    app.edit(/payloads: \w+ }/, 'payloads: false }');
    app.edit(
      '  async handle(event',
      "  onGap: 'repair',\n  onReplayStart({ key = '*' }) { appendFileSync(FOLDER + 'handled', key + ' 0\\n'); },\n$&",
    );
    return shop;
  }

  async insert(key: string, ids: readonly number[], writers: typeof USUAL, shift = 0): Promise<void> {
    for (const [index, id] of ids.entries()) {
      const text = writers[index % writers.length]?.(id + shift) ?? '';
      const literal = this.app.isPostgres ? text : text.replaceAll('\\', '\\\\');
      await this.app.sql(
        `insert into outbox values (${String(id)}, '${key.slice(0, 20)}', '${literal}', '{"zz":"1","a":"2"}')`,
      );
    }
  }

  async retype(type = this.app.isPostgres ? 'jsonb' : 'json'): Promise<void> {
    const change = (column: string): string =>
      this.app.isPostgres
        ? `alter ${column} type ${type} using ${column}::${type}`
        : `modify ${column} ${type}`;
    await this.app.sql(`alter table outbox ${change('payload')}, ${change('headers')}`);
  }

  /** Stops the pipeline after one more event, and discards the log before that. */
  async forgetLog(id: number): Promise<void> {
    // A slot discards its log by itself.
    const discard = this.app.isPostgres ? null : await this.app.markLog();
    await this.insert('other', [id], USUAL);
    await this.app.untilHandled(id);
    await this.app.stop();
    await discard?.();
  }

  /** The exit code, the output, and the ids that the key was given meanwhile. Id 0 is the clearing. */
  async run(line: string, key = ''): Promise<{ code: number; text: string; ids: string }> {
    const before = this.app.handled(key).length;
    const { code, stdout, stderr } = await this.app.command(`${line} --yes`);
    return { code, text: stdout + stderr, ids: this.app.handled(key).slice(before).join() };
  }

  rebuild(key: string): ReturnType<Shop['run']> {
    return this.run(`rebuild --key ${key}`, key);
  }

  /** Loses the log with an unread row, and returns the ids that the next start delivers. */
  async repairAfterLostLog(id: number): Promise<string[]> {
    const before = this.app.handled().length;
    await this.insert('other', [id], USUAL);
    await this.app.loseLog();
    await this.app.start();
    await this.app.untilHandled(id);
    await this.app.stop();
    return this.app.handled().slice(before);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.app[Symbol.asyncDispose]();
  }
}

const having = (text: string): string => expect.stringContaining(text) as string;

describe.each(['postgres', 'mysql'] as const)("on %s, after the payload's type has changed", (kind) => {
  test('keys are rebuilt once after the printed step, and a repair repeats nothing', async () => {
    await using shop = await Shop.create(kind);
    const { app } = shop;
    const owner = await app.start();
    app.fail(3, 6);
    await shop.insert('usual', [1, 2, 3], USUAL);
    await shop.insert('unusual', [4, 5, 6], UNUSUAL);
    await waitUntil('two events are parked', () => owner.status().parkedEvents === 2);
    await shop.retype();
    await shop.forgetLog(7);
    app.fail();

    for (const line of ['rebuild --key unusual', 'rebuild']) {
      const refused = await shop.run(line, 'unusual');
      expect(refused).toMatchObject({ text: having(`run \`strandline ${ACCEPT}\``), ids: '' });
      expect([refused.code === 0, refused.text.includes('--allow-incomplete')]).toEqual([false, false]);
    }
    expect(await shop.run(ACCEPT)).toMatchObject({ code: 0, text: having('Accepted 7 reformatted rows') });
    expect(await shop.rebuild('usual')).toMatchObject({ code: 0, ids: '0,1,2,3' });
    expect(await shop.rebuild('unusual')).toMatchObject({ code: 0, ids: '0,4,5,6' });

    // The dead letters have the earlier text, and the rebuilds have delivered them.
    const restarted = await app.start();
    const before = app.handled();
    for (const key of ['usual', 'unusual'])
      expect((await shop.run(`dead-letters retry --key ${key}`)).code).toBe(0);
    await waitUntil('nothing is parked', () => restarted.status().parkedEvents === 0);
    await app.stop();
    expect(app.handled()).toEqual(before);

    expect(await shop.repairAfterLostLog(8)).toEqual(['8']);
    expect(await app.verify()).toMatchObject({ code: 0, missing: 0 });
    expect(await shop.rebuild('unusual')).toMatchObject({ code: 0, ids: '0,4,5,6' });
  });

  test('the rows from before a repaired gap are accepted too', async () => {
    await using shop = await Shop.create(kind);
    await shop.app.start();
    await shop.insert('a', [1, 2, 3], UNUSUAL);
    await shop.forgetLog(4);
    expect(await shop.repairAfterLostLog(5)).toEqual(['5']);
    await shop.app.start();
    await shop.retype();
    await shop.forgetLog(6);

    expect(await shop.rebuild('a')).toMatchObject({ code: 5, ids: '', text: having(ACCEPT) });
    expect(await shop.run(ACCEPT)).toMatchObject({ code: 0 });
    expect(await shop.rebuild('a')).toMatchObject({ code: 0, ids: '0,1,2,3' });
  });

  test('no row is accepted that has taken an id, or has lost its payload', async () => {
    await using shop = await Shop.create(kind, 'text');
    const { app } = shop;
    const keys = ['kept', 'before', 'after', 'unread', 'emptied', 'later'];
    const reuse = async (key: string): Promise<void> => {
      await app.sql(`delete from outbox where k = '${key}'`);
      await shop.insert(key, [keys.indexOf(key) + 1], UNUSUAL, 50);
    };
    await app.start();
    for (const [index, key] of keys.entries()) await shop.insert(key, [index + 1], UNUSUAL);
    await reuse('before');
    await app.acceptReuse();
    await shop.retype();
    await reuse('after');
    await app.sql("update outbox set payload = null where k = 'emptied'");
    await shop.forgetLog(7);
    await reuse('unread');

    expect(await shop.run(ACCEPT)).toMatchObject({ code: 5, text: having('Accepted 3 reformatted rows') });
    await reuse('later');
    expect(await shop.rebuild('kept')).toMatchObject({ code: 0, ids: '0,1' });
    for (const key of keys.slice(1))
      expect([key, await shop.rebuild(key)]).toMatchObject([key, { code: 5, ids: '' }]);
  });

  test('a lost log proves nothing: the repair stops until the rows are accepted as the recorded events', async () => {
    await using shop = await Shop.create(kind);
    const { app } = shop;
    await app.start();
    await shop.insert('a', [1, 2, 3], UNUSUAL);
    await shop.forgetLog(4);
    await shop.retype();
    await shop.insert('a', [5], USUAL);
    await app.loseLog();

    expect(await shop.run(ACCEPT, 'a')).toMatchObject({ code: 1, text: having('no id was reused') });
    await expect(app.start()).rejects.toThrow('automatic repair was refused');
    expect(app.handled('a')).toEqual(['1', '2', '3']);

    expect(await shop.run('verify --accept-changed 5')).toMatchObject({ code: 4 });
    await app.start();
    await app.untilHandled(5);
    await shop.forgetLog(6);
    expect(app.handled('a')).toEqual(['1', '2', '3', '5']);
    expect(await shop.run(ACCEPT)).toMatchObject({ text: having('Accepted 5') });
  });
});

test('rows whose entries have expired are accepted too', async () => {
  await using shop = await Shop.create('postgres');
  const { app } = shop;
  app.edit('retention: 7 * 24 * 3_600_000', 'retention: 1000');
  await app.start();
  await shop.insert('a', [1, 2, 3], UNUSUAL);
  await app.untilHandled(3);
  await waitUntil(
    'they have expired',
    async () =>
      (await app.sql(`select 1 from ${app.table('history_ids')} where pending = 3`)).length > 0 &&
      (await app.sql(`select 1 from ${app.table('history')}`)).length === 0,
  );
  await shop.retype();
  await shop.forgetLog(4);
  expect(await shop.rebuild('a')).toMatchObject({ code: 5, ids: '', text: having(ACCEPT) });
  expect((await shop.run(ACCEPT)).code).toBe(0);
  expect(await shop.rebuild('a')).toMatchObject({ code: 0, ids: '0,1,2,3' });
  expect(await shop.repairAfterLostLog(5)).toEqual(['5']);
});

test('startFrom is refused until the rows are accepted, and then delivers each once', async () => {
  await using shop = await Shop.create('postgres');
  const { app } = shop;
  await app.start();
  await shop.insert('a', [1, 2, 3], [...USUAL.slice(0, 1), ...UNUSUAL]);
  await shop.retype();
  await shop.forgetLog(4);
  const [first, second] = [
    `name: '${app.name}',`,
    `name: '${app.name}_2', startFrom: { pipeline: '${app.name}', at: 'earliest' },`,
  ];
  app.edit('    outbox: {', `    publication: 'strandline_${app.name}',\n$&`);
  app.edit(first, second);
  await expect(app.start()).rejects.toThrow(ACCEPT);
  app.edit(second, first);
  expect((await shop.run(ACCEPT)).code).toBe(0);
  app.edit(first, second);
  await app.start();
  await shop.insert('a', [5], USUAL);
  await app.untilHandled(5);
  expect(app.handled('a').join()).toBe('1,2,3,1,2,3,5');
});
