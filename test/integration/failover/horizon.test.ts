import { HORIZON_SCHEDULE } from '@strandline/recovery';
import { Random } from '@strandline/test-kit';
import { testSeed } from '@strandline/test-kit/seed';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../shared/postgres-deployment.js';
import { Host, Site } from './horizon-site.js';

/** `HORIZON_RUNS=500` enlarges the generated part. */
const RUNS = Number(process.env['HORIZON_RUNS'] ?? 40);

const host = new Host();
beforeAll(() => host.start());
afterAll(() => host[Symbol.asyncDispose]());

/** Changes to the table. The ids up to 5 are older than every horizon. */
const CHANGES = {
  insert: (site: Site) => site.insert(3),
  touch: (site: Site, n = 2) => site.sql(`update outbox set key = key where id = ${site.id(n)}`),
  update: (site: Site, n = 2) =>
    site.sql(`update outbox set payload = payload || '!' where id = ${site.id(n)}`),
  delete: (site: Site, n = 2) => site.sql(`delete from outbox where id = ${site.id(n)}`),
  reuse: (site: Site, n = 2) => site.sql(`delete from outbox where id = ${site.id(n)}`, site.row({ id: n })),
  freeze: (site: Site) => site.sql('vacuum freeze outbox'),
  vacuumFull: (site: Site) => site.sql('vacuum full outbox'),
  rewrite: (site: Site) => site.sql("alter table outbox alter payload type text using payload || ''"),
  // A staged table could not be attached without it.
  addColumn: (site: Site) =>
    site.sql(`do $$ declare t regclass; begin
      for t in select oid from pg_class where relname ~ '^(outbox|staged_[0-9]+)$' and not relispartition loop
        execute format('alter table %s add if not exists note text', t);
      end loop; end $$`),
  truncate: (site: Site) => site.sql('truncate outbox', site.row({ id: 1 }), site.row({ id: 2 })),
};

async function afterLostSlot(site: Site, inGap: () => Promise<unknown>): Promise<Error | null> {
  await site.dropSlot();
  await inGap();
  await site.start();
  return site.resumes();
}

/** All comparisons have read only the recent rows, and each row was delivered once. */
async function expectShortRepair(site: Site): Promise<void> {
  expect(new Set(site.outcomes)).toEqual(new Set(['same']));
  // The last row says nothing about those of other keys.
  await expect.poll(() => site.undelivered(), { timeout: 20_000 }).toEqual([]);
  expect(site.payloads).toEqual([...new Set(site.payloads)]);
  expect(await site.pipeline.verify()).toMatchObject({ verdict: 'complete' });
}

async function repairCost(site: Site): Promise<unknown> {
  return (await site.doctor()).find(({ check }) => check === 'pipeline-repair-cost')?.found;
}

describe.each(['serial', 'uuid'] as const)('with %s ids', (ids) => {
  test('a lost slot and a promotion read only the recent rows', async () => {
    await using site = await Site.on(host, ids, 2);
    expect(await site.check()).toBeGreaterThan(7);
    expect(await repairCost(site)).toMatch(/^an automatic repair reads only recent rows/);
    expect(await afterLostSlot(site, () => site.insert(3))).toBeNull();
    expect(site.log.fieldsOf('repairing the gap')).toMatchObject({ isBounded: true });

    await site.release();
    await site.insert(2);
    await host.promote();
    await site.start();
    expect(await site.resumes()).toBeNull();
    expect(site.log.fieldsOf('has passed the check')).toMatchObject({ isBounded: true });
    expect(site.payloads).toEqual(site.payloads.map((_, index) => `p${String(index + 3)}`));
    await expectShortRepair(site);
  });

  test.each(['long', 'nested', 'prepared'] as const)(
    'a %s transaction that began before the horizon commits in the gap',
    async (how) => {
      await using site = await Site.on(host, ids);
      await site.check();
      await site.leaveOpen(how);
      expect(await site.check()).toBeGreaterThan(7);
      expect(await afterLostSlot(site, () => site.commit())).toBeNull();
      await expectShortRepair(site);
    },
  );

  test.each(['touch', 'freeze', 'vacuumFull', 'rewrite'] as const)('%s changes no event', async (change) => {
    await using site = await Site.on(host, ids);
    await site.check();
    expect(await afterLostSlot(site, () => site.insert(2).then(() => CHANGES[change](site)))).toBeNull();
    await expectShortRepair(site);
  });

  test.each(['delete', 'update', 'reuse', 'truncate', 'addColumn'] as const)(
    '%s beside an undelivered row is left to the whole comparison',
    async (change) => {
      await using site = await Site.on(host, ids);
      await site.check();
      const stopped = await afterLostSlot(site, () => site.insert().then(() => CHANGES[change](site)));
      expect(new Set(site.outcomes)).toEqual(new Set(['whole']));
      expect(site.log.fieldsOf('the recent rows are not enough')).toHaveProperty('reason');
      if (change === 'addColumn') expect([stopped, await site.undelivered()]).toEqual([null, []]);
      else expect(stopped?.message).toContain('The automatic repair was refused');
    },
  );

  test('an updated row that is older than the history is left to the whole comparison', async () => {
    await using site = await Site.on(host, ids, 3);
    await site.check();
    expect((await afterLostSlot(site, () => CHANGES.update(site)))?.message).toContain('repair was refused');
    expect(new Set(site.outcomes)).toEqual(new Set(['whole']));
  });

  test('an attached partition is noticed, also if an old row is deleted for each of its rows', async () => {
    await using site = await Site.on(host, ids, 2);
    const attach = await site.stage();
    await site.check();
    await site.release();
    await site.sql(attach);
    await CHANGES.delete(site, 1);
    await host.promote();
    await site.start();
    await site.resumes();
    expect(site.outcomes[0]).toBe('whole');
    expect(site.log.fieldsOf('the log has a gap')).toMatchObject({ code: 'PIPELINE_LOG_INCOMPLETE' });
  });
});

test('a row that was updated before the check leaves no horizon', async () => {
  await using site = await Site.on(host, 'serial');
  await CHANGES.update(site);
  await expect.poll(() => site.check()).toBe('a delivered row was updated, or its id was reused');
  expect(await repairCost(site)).toMatch(/whole outbox.*because a delivered row was updated/);
  expect((await afterLostSlot(site, () => site.insert()))?.message).toContain('repair was refused');
  expect(new Set(site.outcomes)).toEqual(new Set(['whole']));
});

test('rows that were loaded behind an open transaction are checked once it has ended', async () => {
  await using site = await Site.on(host, 'serial');
  HORIZON_SCHEDULE.rows = Infinity;
  await site.leaveOpen('long');
  await site.sql("insert into outbox select n, 'load', 'p' || n from generate_series(20001, 30100) n");
  expect(await site.check()).toBe('a transaction has stayed open while many rows were written');
  expect(await repairCost(site)).not.toMatch(/\d{5} rows are checked beforehand/);
  await site.commit();
  await expect.poll(() => site.check()).toBeGreaterThan(10_100);
  expect(await afterLostSlot(site, () => site.insert())).toBeNull();
  await expectShortRepair(site);
});

test('a stop at the last row of a repair leaves the horizon in use', async () => {
  await using site = await Site.on(host, 'serial');
  await site.check();
  await site.dropSlot();
  // After so many events, admission lets the handlers run before it reads on.
  await site.sql("insert into outbox select n, n, 'p' || n from generate_series(20001, 21000) n");
  await site.runUntil('p21000');
  await host.promote();
  await site.start();
  expect(await site.resumes()).toBeNull();
  expect(site.log.fieldsOf('has passed the check')).toMatchObject({ isBounded: true });
  await expectShortRepair(site);
});

test('after an upgrade, all rows are compared until the first check', async () => {
  await using site = await Site.on(host, 'serial');
  HORIZON_SCHEDULE.rows = Infinity;
  await site.release();
  await site.sql("delete from strandline_id_lists where list_name = 'horizon'");
  expect(await repairCost(site)).toMatch(/whole outbox.*has not got to that yet/);
  expect(await afterLostSlot(site, () => site.insert())).toBeNull();
  expect(new Set(site.outcomes.splice(0))).toEqual(new Set(['whole']));

  await site.check();
  expect(await afterLostSlot(site, () => site.insert())).toBeNull();
  await expectShortRepair(site);
});

test('new rows that take the ids and the transaction ids of lost commits are not taken for checked', async () => {
  await using site = await Site.on(host, 'serial');
  await site.check();
  await site.release();
  await host.copy(site.name);
  await site.start();
  await site.sql(site.row({ id: 100 }));
  await site.check();
  await site.release();
  await host.promote(site.name);
  await site.dropSlot();
  await site.sql(site.row({ id: 100 }));
  await site.start();
  expect(await site.resumes()).toMatchObject({ code: 'PG_TIMELINE' });
  expect(await site.define().repair({ review: () => undefined })).toMatchObject({ settled: 2 });
  await site.start();
  expect(await afterLostSlot(site, () => site.insert())).toBeNull();
  expect(site.outcomes).not.toContain('different');
  expect(await site.undelivered()).toEqual([]);
});

test('transaction ids wrap around between the horizon and the gap', async () => {
  await using own = await new Host().start();
  await using site = await Site.on(own, 'serial');
  const [{ last = '' } = {}] = await site.sql('select max(xmin::text::int) as last from outbox');
  await site.dropSlot();
  await site.sql('vacuum freeze');
  await run(own.server.url, 'vacuum freeze');
  await own.setNextTransactionId(2 ** 32 - 500);
  await site.start();
  await site.resumes();
  await site.check();
  site.outcomes.length = 0;

  const stopped = await afterLostSlot(site, async () => {
    await site.insert();
    const end = `${String(2 ** 32)} + ${last}`;
    await site.sql(`do $$ begin while txid_current() < ${end} loop commit; end loop; end $$`);
    await site.insert();
  });
  expect(stopped).toBeNull();
  await expectShortRepair(site);
});

describe('generated histories', () => {
  const seen = { same: 0, whole: 0, different: 0, refused: 0 };
  const seeds = Array.from({ length: RUNS }, (_, index) => testSeed + index);

  test.each(seeds)('plan the same rows and refuse alike, seed %i', async (seed) => {
    const random = new Random(seed);
    await using site = await Site.on(host, random.pick(['serial', 'uuid']), random.pick([0, 3]));
    const [story, attach] = [[`seed ${String(seed)}`], [await site.stage()]];
    const change = async (phase: string, most: number): Promise<void> => {
      for (let left = random.between(0, most); left > 0; left -= 1) {
        const name = random.chance(0.5)
          ? random.pick(['insert', 'touch', 'freeze'] as const)
          : random.pick([...(Object.keys(CHANGES) as (keyof typeof CHANGES)[]), 'attach'] as const);
        story.push(`${phase}: ${name}`);
        if (name === 'attach') await site.sql(...attach.splice(0));
        else await CHANGES[name](site, random.between(1, 9));
      }
    };
    // A pipeline that has stopped at a reused id checks nothing.
    const acceptReuse = async (): Promise<void> => {
      if (!story.some((step) => /reuse|truncate/.test(step))) return;
      for (let stop = await site.resumes(); stop !== null; stop = await site.resumes()) {
        expect(stop, story.join('; ')).toMatchObject({ code: 'HISTORY_IDS_REUSED' });
        await site.release();
        await using pipeline = site.define();
        await pipeline.verify({ acceptReused: 'new' });
        await site.start();
      }
    };
    const fault = random.pick(['lost slot', 'promotion', 'promotion, lost slot', 'lost commits']);
    await change('before the check', 1);
    await acceptReuse();
    // Statements that lock the table would wait for an open transaction, and a restart would end it.
    const isOpen = fault !== 'lost commits' && random.chance(0.4);
    if (isOpen) await site.leaveOpen(random.pick(['long', 'nested', 'prepared']));
    await site.check();
    if (!isOpen) await change('after the check', 2);
    await site.resumes();
    if (fault === 'lost commits') {
      await site.release();
      await host.copy(site.name);
      await site.start();
      await change('lost', 2);
      await acceptReuse();
      await (random.chance(0.5) ? site.check() : site.resumes());
    }
    await (fault.includes('slot') ? site.dropSlot() : site.release());
    if (fault === 'lost commits') {
      await host.promote(site.name);
      if (random.chance(0.5)) await site.dropSlot();
    }
    await site.commit();
    await change(`at the ${fault}`, 3);
    if (fault.includes('promotion')) await host.promote();
    await site.start();
    const stopped = await site.resumes();

    expect(site.outcomes, story.join('; ')).not.toContain('different');
    if (stopped === null) expect(await site.undelivered(), story.join('; ')).toEqual([]);
    else expect(stopped, story.join('; ')).toHaveProperty('remedy');
    for (const outcome of site.outcomes) seen[outcome] += 1;
    seen.refused += Number(stopped !== null);
  });

  test('have had each outcome', () => {
    expect(Math.min(seen.same, seen.whole, seen.refused)).toBeGreaterThan(RUNS / 10);
  });
});
