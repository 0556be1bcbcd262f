import { startPostgres } from '@strandline/servers';
import { STOCK, TestLog } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, postgres } from 'strandline';
import { expect, test } from 'vitest';
import { Deployment, MAPPING, row } from '../shared/postgres-deployment.js';

test('Postgres 13 is refused by its version', async () => {
  await using server = await startPostgres({ version: '13' });
  await using pipeline = definePipeline({
    name: 'old',
    source: postgres({ url: server.url, outbox: MAPPING }),
    offsets: memoryOffsets(),
    log: new TestLog(),
    handle: () => undefined,
  });
  await expect(pipeline.start()).rejects.toMatchObject({ code: 'PG_VERSION' });
});

test.each(['14', '17'])(
  'Postgres %s: a crash and a harmless change pass, and a gap stops',
  async (version) => {
    await using server = await startPostgres({ version, exclusive: true, settings: STOCK });
    await using app = await Deployment.create(server);
    const publish = (what: string): string => `alter publication $name set (publish = '${what}')`;
    await app.startWithRow({ visibility: 'logged' });
    await server.stop('immediate');
    await server.start();
    await app.sql(publish('insert, truncate'), row(2));
    await app.caughtUp();
    // The SQL store has crashed too, so the pipeline starts over and may repeat a row.
    const before = app.ids;
    expect([...new Set(before)]).toEqual([1, 2]);
    await app.sql([publish('truncate'), row(3), publish('insert'), row(4)].join(';'));
    await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
    await app.delivers(...before, 3, 4);
  },
);
