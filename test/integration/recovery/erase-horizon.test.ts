import { waitUntil } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Host, Site } from '../failover/horizon-site.js';

const host = new Host();
beforeAll(() => host.start());
afterAll(() => host[Symbol.asyncDispose]());

/** Erases a key with a row on each side of the horizon. The role may not delete them, so this returns the statements that do. */
async function erased(site: Site): Promise<readonly string[]> {
  await site.sql(site.row({ key: 'ann' }));
  await site.check();
  await site.sql(site.row({ key: 'ann' }));
  await site.resumes();
  const report = await site.pipeline.erase({ key: 'ann' });
  expect(report).toMatchObject({ rows: 2, remainingRows: 2 });
  return report.statements;
}

/** A check that began before the rows were deleted can fail, and the next one reads them all. */
async function untilChecked(site: Site): Promise<void> {
  await waitUntil('the owner has a horizon', async () => typeof (await site.check()) === 'number');
}

async function afterLostSlot(site: Site, ...inGap: string[]): Promise<Error | null> {
  await site.dropSlot();
  await site.sql(site.row({ key: 'ann' }), ...inGap);
  await site.start();
  return site.resumes();
}

describe.each(['serial', 'uuid'] as const)('with %s ids, a slot is lost after an erasure', (ids) => {
  test.each([
    ['never', 'same'],
    ['before the next check', 'same'],
    ['in the gap', 'whole'],
  ] as const)('whose statement runs %s', async (when, outcome) => {
    await using site = await Site.on(host, ids);
    const statements = await erased(site);
    if (when === 'before the next check') await site.sql(...statements);
    await untilChecked(site);
    expect(await afterLostSlot(site, ...(when === 'in the gap' ? statements : []))).toBeNull();
    expect(new Set(site.outcomes)).toEqual(new Set([outcome]));
    expect([await site.undelivered(), site.payloads]).toEqual([[], [...new Set(site.payloads)]]);
    expect(await site.pipeline.verify()).toMatchObject({ verdict: 'complete' });
  });

  test('and another deleted row still stops the repair', async () => {
    await using site = await Site.on(host, ids);
    await site.sql(...(await erased(site)));
    await untilChecked(site);
    const stopped = await afterLostSlot(site, `delete from outbox where id = ${site.id(2)}`);
    expect(stopped?.message).toContain('The automatic repair was refused');
  });
});
