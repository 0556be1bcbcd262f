/** The questions of docs/guides/environments.md, with the config that `init` writes. `failover/physical-copy` has the disk copies. */
import { readFileSync, writeFileSync } from 'node:fs';
import { runSql } from '@strandline/test-kit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { shop } from '../shared/foreign-outbox.js';
import { OUTBOX_COLUMNS, Service, Services } from '../shared/init-services.js';
import { CONFIG } from '../shared/strandline-command.js';

const REFUSED = { code: 'PIPELINE_IDENTITY' };

const CHANGES = [
  'pause',
  'resume',
  'retry-all',
  'keys hold a',
  'dead-letters discard --key a --yes',
  'bookmark create now-ish',
  'replay --from earliest --yes',
  'migrate --apply',
  'offsets set now --yes',
  'offsets reset --force --yes',
  'destroy --yes',
];

const ids = ({ handled }: Service) => handled.map(({ id }) => id);

function rewrite({ folder }: Service, edit: (text: string) => string): void {
  writeFileSync(folder.file(CONFIG), edit(readFileSync(folder.file(CONFIG), 'utf8')));
}

async function run(service: Service, until: number): Promise<void> {
  await service.start();
  await service.untilHandled(until);
  await service.stop();
}

async function offsetNames(service: Service): Promise<string[]> {
  const { stdout } = await service.command('offsets', 'list', '--json');
  return [...stdout.matchAll(/"name": ?"(.*?)"/g)].map(([, name = '']) => name);
}

describe.each(['postgres', 'mysql'] as const)('on %s', (kind) => {
  /** The pipeline has delivered the row 1, and the row 2 waits. */
  async function production() {
    const services = await Services.create(kind);
    onTestFinished(() => services[Symbol.asyncDispose]());
    const service = await services.add();
    await services.insert([1]);
    await run(service, 1);
    await services.insert([2]);
    const setup = (...flags: string[]) => service.command('setup', '--url', services.db.url, ...flags);
    return { services, service, setup };
  }

  test('a renamed pipeline stops, and under its former name has lost nothing', async () => {
    const { service, setup } = await production();
    const [former, renamed] = [`name: '${service.name}'`, `name: '${service.name}x'`];
    rewrite(service, (text) => text.replace(former, renamed));
    const { code, stdout } = await setup();
    expect([code, stdout]).toEqual([1, expect.stringContaining('--new-consumer')]);
    await expect(service.start()).rejects.toMatchObject(REFUSED);
    expect((await service.command('verify')).code).toBe(1);

    rewrite(service, (text) => text.replace(renamed, former));
    await run(service, 2);
    expect(ids(service)).toEqual(['1', '2']);
  });

  test.each([
    [['--new-consumer'], ['3']],
    [
      ['--start', 'snapshot'],
      ['1', '2', '3'],
    ],
  ])('after setup %j a further consumer gets the rows %j', async (flags, rows) => {
    const { services, service, setup } = await production();
    rewrite(service, (text) => text.replace(`name: '${service.name}'`, `name: '${service.name}x'`));
    expect(await setup(...flags)).toMatchObject({ code: 0 });
    await services.insert([3]);
    // A deploy repeats the set-up without the flag.
    expect(await setup()).toMatchObject({ code: 0 });
    await run(service, 1 + rows.length);
    expect(ids(service)).toEqual(['1', ...rows]);
  });

  test('a lost SQL store stops the pipeline, and its recovery keeps the id', async () => {
    const { services, service, setup } = await production();
    const names = await offsetNames(service);
    await services.db.run(
      kind === 'postgres' ? 'drop schema strandline cascade' : `drop database ${services.store}`,
    );
    for (const flags of [[], ['--new-environment']]) expect(await setup(...flags)).toMatchObject({ code: 1 });
    const error = await service.start().then(
      () => expect.fail('It has started.'),
      (thrown: unknown) => thrown as { code: string; commands: { args: string[] }[] },
    );
    expect(error.code).toBe('PIPELINE_STORE_BEHIND');
    for (const { args } of error.commands.slice(-2))
      expect(await service.command(...args, '--yes')).toMatchObject({ code: 0 });
    await run(service, 2);
    expect([ids(service), await offsetNames(service)]).toEqual([['1', '2'], names]);
  });

  test('a reset takes a new id, and can deliver the seed events', async () => {
    const { service, setup } = await production();
    const [before] = await offsetNames(service);
    expect((await setup('--start', 'snapshot')).stdout).toContain('changes nothing without --reset');
    expect(await setup('--reset', '--start', 'snapshot', '--yes')).toMatchObject({ code: 0 });
    await run(service, 3);
    expect(ids(service)).toEqual(['1', '1', '2']);
    const after = await offsetNames(service);
    expect([after.length, after.includes(before ?? '')]).toEqual([1, false]);
  });
});

describe.each(['mysql', 'mariadb'] as const)("on %s, with production's names in the config", (kind) => {
  /** Two databases of one server with one role. Staging has production's config, with its own URL and offsets. */
  async function environments(names: readonly ('table' | 'store')[]) {
    const [liveDb, stagingDb] = [await shop(kind), await shop(kind)];
    const live = new Service('orders', liveDb.role, liveDb.url);
    const staging = new Service('orders', liveDb.role, stagingDb.url);
    onTestFinished(async () => {
      for (const part of [staging, live, stagingDb, liveDb]) await part[Symbol.asyncDispose]();
    });
    for (const db of [liveDb, stagingDb]) await db.run(`create table outbox ${OUTBOX_COLUMNS}`);
    await live.init();
    const url = live.url.replace(`/${liveDb.name}`, `/${stagingDb.name}`);
    writeFileSync(staging.folder.file('.env.strandline'), `STRANDLINE_DATABASE_URL=${url}\n`);
    await staging.init();
    await run(live, 0);
    await liveDb.run("insert into outbox values (1, 'a', '{}')");
    const own = readFileSync(staging.folder.file(CONFIG), 'utf8');
    staging.dropDefaults();
    rewrite(staging, (text) =>
      text
        .replace(
          `table: '${stagingDb.name}.`,
          `table: '${(names.includes('table') ? liveDb : stagingDb).name}.`,
        )
        .replace(
          `'strandline_${stagingDb.name}'`,
          `'strandline_${(names.includes('store') ? liveDb : stagingDb).name}'`,
        ),
    );
    const store = `strandline_${liveDb.name}`;
    /** Of every table in production's SQL store. */
    const checksums = async () => {
      const tables = await runSql(liveDb.url, `show tables from ${store}`);
      return runSql(
        liveDb.url,
        `checksum table ${tables.map((row) => `${store}.${String(Object.values(row)[0])}`).join()}`,
      );
    };
    return { live, staging, stagingDb, own, checksums };
  }

  test.each([[['table', 'store']], [['table']], [['store']]] as const)(
    'staging is refused before any write if it names the %j',
    async (names) => {
      const { live, staging, stagingDb, own, checksums } = await environments(names);
      const before = await checksums();
      await expect(staging.start()).rejects.toMatchObject(REFUSED);
      for (const command of names.length === 2 ? CHANGES : ['pause']) {
        const { code, stderr } = await staging.command(...command.split(' '));
        expect([code, stderr], command).toEqual([1, expect.stringContaining(REFUSED.code)]);
      }
      const status = await staging.command('status');
      expect([status.code, status.stdout]).toEqual([1, expect.stringContaining(REFUSED.code)]);
      // The warning is in the pipeline's log, which only a process of its own shows.
      const listed = staging.folder.start(['dead-letters', 'list']);
      await listed.exitCode();
      expect(listed.stderr).toContain(REFUSED.code);
      expect(await checksums()).toEqual(before);

      rewrite(staging, () => own);
      await Promise.all([live.start(), staging.start()]);
      await stagingDb.run("insert into outbox values (2, 'a', '{}')");
      await Promise.all([live.untilHandled(1), staging.untilHandled(1)]);
      expect([ids(live), ids(staging)]).toEqual([['1'], ['2']]);
    },
  );
});
