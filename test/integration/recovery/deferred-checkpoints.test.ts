import { databaseKinds, storedName, waitUntil } from '@strandline/test-kit';
import { fileOffsets } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CONFIG } from '../shared/strandline-command.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

describe.each(databaseKinds)('on %s, with the config that init writes', (kind) => {
  test('a crash before the history is written repeats no event and leaves no hole, also in a restored offset', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    const owner = app.folder.start(['run', '--config', CONFIG]);
    await app.insert([2]);
    await app.untilHandled(2);
    {
      await using blocker = await app.session();
      await blocker.query('begin');
      await blocker.query(`select * from ${app.table('history_owners')} for update`);
      await app.insert(range(3, 30));
      await app.untilHandled(30);
      await using offsets = fileOffsets({ directory: app.folder.file('offsets') });
      const revision = async () => (await offsets.load(await storedName(offsets, app.name)))?.revision ?? NaN;
      // The first save may have begun before the last event settled.
      const awaited = (await revision()) + 2;
      await waitUntil('that progress is saved', async () => (await revision()) >= awaited);
      await owner.kill();
    }
    expect(await app.verify()).toMatchObject({ code: 0, delivered: 30, pending: 0 });
    if (kind !== 'mysql') {
      const { offset, offsets } = await app.define();
      await waitUntil(
        'its report has expired',
        async () => (await offsets.instances.list(app.name)).length === 0,
      );
      if (kind === 'postgres') await offset.import(await offset.export());
      else {
        await offset.set('now');
        await offset.undo();
      }
      await app.stop();
    }
    await app.deliver([31]);
    expect(
      app
        .handled()
        .map(Number)
        .toSorted((a, b) => a - b),
    ).toEqual(range(1, 31));
    expect(await app.verify()).toMatchObject({ code: 0, verdict: 'complete' });
    const [stored] = await app.sql(`select sum(entries) as n from ${app.table('history_segments')}`);
    expect(Number(stored?.['n'])).toBe(31);
  });
});
