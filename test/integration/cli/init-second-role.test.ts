import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { Services, type Service } from '../shared/init-services.js';

async function expectHealthy(service: Service): Promise<void> {
  await using pipeline = await service.define();
  const findings = (await pipeline.deadLetters?.diagnose()) ?? [];
  expect(findings).not.toEqual([]);
  expect(findings.filter(({ result }) => result !== 'pass')).toEqual([]);
  expect(await pipeline.deadLetters?.migrate({ apply: true })).toMatchObject({ sql: '' });
}

/** Each one parks an event, so each writes to the tables of every group. */
async function expectBothWork(shop: Services, ...both: readonly Service[]): Promise<void> {
  for (const service of both) service.fails = ({ id }) => id === '2';
  const pipelines = [];
  for (const service of both) pipelines.push(await service.start());
  await shop.insert([1, 2]);
  for (const pipeline of pipelines)
    await waitUntil('the event is parked', async () => (await pipeline.deadLetters?.counts())?.waiting === 1);
  for (const service of both) await service.stop();
  for (const service of both) await expectHealthy(service);
}

describe.each(databaseKinds)('a second init with its own role on %s', (kind) => {
  test('works beside a pipeline that has run, and destroying that one leaves it intact', async () => {
    await using shop = await Services.create(kind);
    const first = await shop.add();
    await first.start();
    const second = await shop.add();
    await first.stop();
    await expectBothWork(shop, first, second);

    const items = await (await first.define()).destroy();
    expect(items.filter(({ outcome }) => outcome === 'kept')).toEqual([]);
    second.fails = () => false;
    await (await second.start()).retryAll();
    await second.untilHandled(2);
    expect(second.handled.map(({ id }) => id)).toEqual(['1', '2']);
  });

  // Only on Postgres do the tables belong to the role that starts first.
  if (kind !== 'mariadb')
    test.each(kind === 'postgres' ? [0, 1] : [1])(
      'works if neither has run, and number %i starts first',
      async (index) => {
        await using shop = await Services.create(kind);
        const both = [await shop.add(), await shop.add()];
        await expectBothWork(shop, ...(index === 0 ? both : both.toReversed()));
        for (const service of both) expect(await service.init()).toEqual([]);
      },
    );
});

describe('a second init on Postgres', () => {
  test('shares the tables that its administrator creates with the script of migrate', async () => {
    await using shop = await Services.create('postgres');
    const [first, second] = [await shop.add(), await shop.add()];
    await shop.db.run((await (await first.define()).deadLetters?.migrate({ apply: false }))?.sql ?? '');
    await expectBothWork(shop, second, first);
  });

  test('needs no superuser', async () => {
    await using shop = await Services.create('postgres');
    const admin = new URL(shop.db.url);
    [admin.username, admin.password] = [shop.db.role, 'secret'];
    await shop.db.run(`create role ${shop.db.role} login createrole replication password 'secret';
      grant create on database ${shop.db.name} to ${shop.db.role};
      alter table outbox owner to ${shop.db.role}`);
    const first = await shop.add({ admin: admin.href });
    await (await first.start()).stop();
    const second = await shop.add({ admin: admin.href });
    await expectBothWork(shop, second, first);
    expect(await second.init()).toEqual([]);
  });
});
