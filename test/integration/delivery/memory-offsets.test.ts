import { slotWithDefaults, sourceKinds, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { Services, type Service } from '../shared/init-services.js';

async function inMemory(shop: Services, start: 'now' | 'snapshot'): Promise<Service> {
  const service = await shop.add();
  await service.init(['outbox'], ['--start', start]);
  service.edit(/fileOffsets\(.*\)/, 'memoryOffsets()');
  service.edit('fileOffsets', 'memoryOffsets');
  service.edit(/(?:firstS|s)tart: '/, "start: '");
  return service;
}

/** Starts with a new offset store, and returns what is delivered up to a new row. */
async function runUntil(shop: Services, service: Service, id: number): Promise<number[]> {
  await service.start();
  await shop.insert([id]);
  await waitUntil('the new row is handled', () => service.handled.at(-1)?.id === String(id));
  await service.stop();
  return service.handled.splice(0).map((event) => Number(event.id));
}

describe.each(sourceKinds)('offsets in memory beside a SQL store on %s', (kind) => {
  test("start: 'snapshot' delivers the rows at every start", async () => {
    await using shop = await Services.create(kind);
    const service = await inMemory(shop, 'snapshot');
    const drop = `select pg_drop_replication_slot('${slotWithDefaults(service.name, shop.db.name)}')`;
    await shop.insert([1]);
    for (const expected of [
      [1, 2],
      [1, 2, 3],
      [1, 2, 3, 4],
    ]) {
      expect(await runUntil(shop, service, expected.length)).toEqual(expected);
      if (kind === 'postgres')
        await waitUntil('the slot is dropped', () =>
          shop.db.run(drop).then(
            () => true,
            () => false,
          ),
        );
    }
  });

  test("start: 'now' skips nothing that was written in between", async () => {
    await using shop = await Services.create(kind);
    const service = await inMemory(shop, 'now');
    await runUntil(shop, service, 1);
    await shop.insert([2]);
    expect(await runUntil(shop, service, 3)).toEqual([2, 3]);
  });

  if (kind === 'postgres')
    test('a slot that remains is continued, with a warning', async () => {
      await using shop = await Services.create(kind);
      const service = await inMemory(shop, 'snapshot');
      await runUntil(shop, service, 1);
      await shop.transaction(["insert into outbox values (2, 'a', '{}')", 'delete from outbox']);
      expect(await runUntil(shop, service, 3)).toEqual([2, 3]);
      expect(service.log.count('does not deliver the existing rows again')).toBe(1);
    });
});
