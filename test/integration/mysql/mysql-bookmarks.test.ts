import { waitUntil } from '@strandline/test-kit';
import { type OutboxEvent, type Pipeline, type ReplayOptions } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { InitProject } from '../shared/mysql-init-project.js';
import { endDumps, purge } from '../shared/mysql-topology.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const REFUSED = { code: 'MYSQL_POSITION_AHEAD' };

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index);

/** The new log has the same file names and GTIDs as the old one. Only its creation time, in whole seconds, differs. */
async function reset(app: InitProject): Promise<void> {
  await endDumps(app.primary);
  const second = Math.floor(Date.now() / 1_000);
  await waitUntil('the next second has begun', () => Date.now() >= (second + 1) * 1_000 + 20);
  await app.sql(app.primary.kind === 'mysql' ? 'reset binary logs and gtids' : 'reset master');
}

async function repair(app: InitProject): Promise<void> {
  const { code, stdout, stderr } = await app.command('verify', '--repair', '--yes');
  expect(code, stdout + stderr).toBe(0);
}

/** Creates the bookmark, and a copy as earlier releases saved it: without the creation time of its file. */
async function mark(app: InitProject, pipeline: Pipeline, name: string): Promise<void> {
  const bookmark = await pipeline.bookmarks.create(name);
  const position = bookmark.position.replace(/(\.\d+:\d+):\d+;/, '$1;');
  const { bookmarks } = pipeline.offsets;
  await bookmarks.create(app.request.pipeline, { ...bookmark, name: `${name}-released`, position });
}

async function replayed(
  pipeline: Pipeline,
  from: ReplayOptions['from'],
  to: ReplayOptions['to'] = 'now',
): Promise<number[]> {
  const ids: number[] = [];
  const handler = ({ id }: OutboxEvent): void => void ids.push(Number(id));
  const replay = await pipeline.replay({ from, to, handler });
  await replay.finished;
  return ids;
}

describe.each([
  ['mysql', 'with GTIDs', {}],
  ['mysql', 'without GTIDs', { 'gtid-mode': 'OFF' }],
  ['mariadb', 'with GTIDs', {}],
] as const)('a bookmark on %s %s', { timeout: 120_000 }, (kind, _, settings) => {
  test('is refused after a reset before the first start, although the new log has grown past it', async () => {
    await using app = await InitProject.create(await servers.fresh(kind, settings));
    const pipeline = await app.define();
    await app.insert(1);
    await mark(app, pipeline, 'old');
    const { position } = await pipeline.bookmarks.create('printed');
    await reset(app);
    await pipeline.bookmarks.create('new');
    await app.insert(...range(2, 60));

    for (const target of [{ bookmark: 'old' }, { bookmark: 'old-released' }, { position }]) {
      await expect(replayed(pipeline, target)).rejects.toMatchObject(REFUSED);
      await expect(replayed(pipeline, { bookmark: 'new' }, target)).rejects.toMatchObject(REFUSED);
      await expect(pipeline.offset.set(target)).rejects.toMatchObject(REFUSED);
      await expect(pipeline.bookmarks.create('copy', target)).rejects.toMatchObject(REFUSED);
    }
    const usable = (await pipeline.bookmarks.list()).filter(({ reachable }) => reachable);
    expect(usable.map(({ name }) => name)).toEqual(['new']);
    expect(await replayed(pipeline, { bookmark: 'new' })).toEqual(range(2, 60));
  });

  test('is refused after a reset, although its file has been purged since', async () => {
    await using app = await InitProject.create(await servers.fresh(kind, settings));
    const pipeline = await app.define();
    await pipeline.bookmarks.create('old');
    await reset(app);
    await app.insert(1);
    await purge(app);
    await app.insert(...range(2, 60));
    await expect(replayed(pipeline, { bookmark: 'old' })).rejects.toMatchObject({
      code: expect.stringMatching(/^MYSQL_(POSITION_AHEAD|HISTORY_GONE)$/) as string,
    });
  });

  test('resolves in its own generation of the history, also after two resets and a purge', async () => {
    await using app = await InitProject.createWithHistory(await servers.fresh(kind, settings));
    await app.deliver(1);
    await mark(app, await app.define(), 'first');
    await app.deliver(2, 3);
    const { position: printed } = await (await app.define()).bookmarks.create('middle');
    await app.deliver(4);
    await reset(app);
    await (await app.define()).bookmarks.create('unrepaired');
    await repair(app);
    await expect(replayed(await app.define(), { position: printed })).rejects.toMatchObject(REFUSED);
    await app.deliver(...range(5, 80));
    await expect(replayed(await app.define(), { position: printed })).rejects.toMatchObject(REFUSED);
    expect(await replayed(await app.define(), { bookmark: 'unrepaired' })).toEqual(range(5, 80));
    await mark(app, await app.define(), 'second');
    await app.deliver(81);
    await reset(app);
    await repair(app);
    await app.deliver(...range(82, 250));

    const pipeline = await app.define();
    for (const suffix of ['', '-released']) {
      const [first, second] = [{ bookmark: `first${suffix}` }, { bookmark: `second${suffix}` }];
      expect(await replayed(pipeline, first)).toEqual(range(2, 250));
      expect(await replayed(pipeline, second)).toEqual(range(81, 250));
      expect(await replayed(pipeline, first, { bookmark: 'middle' })).toEqual([2, 3]);
      expect(await replayed(pipeline, first, second)).toEqual(range(2, 80));
      expect(await pipeline.bookmarks.show(first.bookmark)).toMatchObject({
        keptBy: 'history',
        bytes: null,
      });
    }
    const changed = { from: { bookmark: 'second' }, keysChangedSince: { bookmark: 'first' }, dryRun: true };
    expect(await (await pipeline.replay(changed)).finished).toMatchObject({ events: 170 });
    await expect(pipeline.offset.set({ bookmark: 'first' })).rejects.toMatchObject(REFUSED);
    await purge(app);
    await repair(app);
    expect(await replayed(pipeline, { bookmark: 'first' })).toEqual(range(2, 250));
    expect(await replayed(pipeline, { bookmark: 'second' })).toEqual(range(81, 250));
  });
});
