import { readFileSync, writeFileSync } from 'node:fs';
import { runSql, waitUntil } from '@strandline/test-kit';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { describe, expect, test } from 'vitest';
import { shop } from '../shared/foreign-outbox.js';
import { OUTBOX_COLUMNS, Service as CurrentService } from '../shared/init-services.js';
import { CONFIG } from '../shared/strandline-command.js';

const REFUSED = { code: 'PIPELINE_IDENTITY' };

const COMMANDS = [
  'status',
  'pause',
  'resume',
  'retry-all',
  'keys hold a',
  'keys list',
  'dead-letters list',
  'dead-letters discard --key a --yes',
  'bookmark create now-ish',
  'history --key a',
  'tail',
  'verify',
  'verify --repair --yes',
  'rebuild --key a --yes',
  'prune',
  'migrate --apply',
  'offsets set now --yes',
  'offsets reset --yes',
  'destroy --yes',
];

/** Its config names its database, as those of 0.5.0 do. */
class Service extends CurrentService {
  override async init(tables?: readonly string[]): Promise<string[]> {
    const statements = await super.init(tables);
    this.dropDefaults();
    return statements;
  }
}

/** Two databases of one server, each after `init --apply`. Staging has production's config, with its own URL and offsets. */
async function environments(kind: 'mysql' | 'mariadb') {
  const [liveDb, stagingDb] = [await shop(kind), await shop(kind)];
  const [live, staging] = [
    new Service('orders', liveDb.role, liveDb.url),
    new Service('orders', liveDb.role, stagingDb.url),
  ];
  for (const db of [liveDb, stagingDb]) await db.run(`create table outbox ${OUTBOX_COLUMNS}`);
  await live.init();
  writeFileSync(
    staging.folder.file('.env.strandline'),
    `STRANDLINE_DATABASE_URL=${live.url.replace(`/${liveDb.name}`, `/${stagingDb.name}`)}\n`,
  );
  await staging.init();
  const copyConfig = (edit = (text: string) => text) => {
    const text = readFileSync(live.folder.file(CONFIG), 'utf8');
    writeFileSync(
      staging.folder.file(CONFIG),
      edit(text.replace(live.offsetsDirectory, staging.offsetsDirectory)),
    );
  };
  copyConfig();
  const store = `strandline_${liveDb.name}`;
  const admin = await createConnection(liveDb.url);
  return {
    ...{ live, staging, liveDb, stagingDb, store, copyConfig },
    insert: (id: number, db = liveDb) => db.run(`insert into outbox values (${String(id)}, 'a', '{}')`),
    /** Of every table in production's SQL store. */
    async checksums() {
      const [tables] = await admin.query<RowDataPacket[]>(`show tables from ${store}`);
      return (
        await admin.query(
          `checksum table ${tables.map((row) => `${store}.${String(Object.values(row)[0])}`).join()}`,
        )
      )[0];
    },
    /** Leaves the checkpoint as 0.5.0 writes it. */
    forgetRecord: () =>
      runSql(
        liveDb.url,
        `update ${store}.strandline_letter_owners set watermark = replace(watermark, 'urlDatabase', 'other')`,
      ),
    async [Symbol.asyncDispose]() {
      await admin.end();
      for (const part of [staging, live, stagingDb, liveDb]) await part[Symbol.asyncDispose]();
    },
  };
}

const warnings = ({ log }: Service) => JSON.stringify(log.lines.filter(({ level }) => level === 'warn'));

describe.each(['mysql', 'mariadb'] as const)('on %s, with the config of another database', (kind) => {
  test('a start and every command are refused before any write', async () => {
    await using e = await environments(kind);
    await e.live.start();
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
    await e.live.stop();
    await e.insert(1);
    const before = await e.checksums();

    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
    for (const command of COMMANDS) {
      const { code, stderr } = await e.staging.command(...command.split(' '));
      expect([code, stderr], command).toEqual([1, expect.stringContaining(REFUSED.code)]);
    }
    const doctor = await e.staging.command('doctor', '--json');
    expect([doctor.code, doctor.stdout]).toEqual([1, expect.stringContaining('pipeline-environment')]);
    const pipeline = await e.staging.define();
    for (const call of [
      () => pipeline.control.pause(),
      () => pipeline.destroy(),
      () => pipeline.verify(),
      () => pipeline.repair(),
      () => pipeline.replay({ from: 'earliest', key: 'a', dryRun: true }),
      () => pipeline.tail()[Symbol.asyncIterator]().next(),
      () => pipeline.deadLetters?.migrate({ apply: true }),
    ])
      await expect(call()).rejects.toMatchObject(REFUSED);
    expect(await e.checksums()).toEqual(before);

    // The remedy.
    await e.staging.init();
    await Promise.all([e.live.start(), e.staging.start()]);
    await e.insert(2, e.stagingDb);
    await Promise.all([e.live.untilHandled(1), e.staging.untilHandled(1)]);
    expect([e.live.handled, e.staging.handled]).toMatchObject([[{ id: '1' }], [{ id: '2' }]]);
    expect(warnings(e.live) + warnings(e.staging)).not.toContain('environment');
  });

  test.each(['table', 'schema'])('correcting only the %s is refused too', async (option) => {
    await using e = await environments(kind);
    await e.live.start();
    await e.live.stop();
    const before = await e.checksums();
    e.copyConfig((text) =>
      text.replace(new RegExp(`(${option}: '\\w*)${e.liveDb.name}`), `$1${e.stagingDb.name}`),
    );
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
    for (const command of ['pause', 'destroy --yes', 'offsets set now --yes', 'verify --repair --yes'])
      expect((await e.staging.command(...command.split(' '))).stderr).toContain(REFUSED.code);
    expect(await e.checksums()).toEqual(before);
  });

  test.each([
    [/schema: '\w+'/g, 'no database'],
    [/(?:table|schema): '[\w.]+'/g, 'its database'],
  ])(
    'an environment that has run by itself is refused when it gets %s, whose owner has recorded %s',
    async (options, recorded) => {
      await using e = await environments(kind);
      await e.staging.init();
      for (const [service, db] of [
        [e.live, e.liveDb],
        [e.staging, e.stagingDb],
      ] as const) {
        await service.start();
        await e.insert(1, db);
        await service.untilHandled(1);
        await service.stop();
      }
      if (recorded === 'no database') await e.forgetRecord();
      const file = e.staging.folder.file(CONFIG);
      writeFileSync(
        file,
        readFileSync(file, 'utf8').replace(options, (text) => text.replace(e.stagingDb.name, e.liveDb.name)),
      );
      await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
      expect((await e.staging.command('pause')).stderr).toContain(REFUSED.code);
    },
  );

  test.each(['set now', 'reset', 'in memory'])(
    "production's SQL store is refused with offsets that are %s",
    async (offsets) => {
      await using e = await environments(kind);
      await e.staging.init();
      for (const service of [e.live, e.staging]) {
        await service.start();
        await service.stop();
      }
      const file = e.staging.folder.file(CONFIG);
      let config = readFileSync(file, 'utf8').replace(/schema: '\w+'/, `schema: '${e.store}'`);
      if (offsets === 'in memory')
        config = `import { memoryOffsets } from 'strandline';\n${config.replace(/fileOffsets\(.*\)/, 'memoryOffsets()')}`;
      else await e.staging.command('offsets', ...offsets.split(' '), '--yes');
      writeFileSync(file, config);
      const before = await e.checksums();
      await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
      expect((await e.staging.command('pause')).stderr).toContain(REFUSED.code);
      const reader = await e.staging.define();
      await reader.replay({ from: 'earliest', dryRun: true }).then(
        ({ finished }) => finished,
        () => undefined,
      );
      await waitUntil('a read warns', () => warnings(e.staging).includes('belongs to another database'));
      expect(await e.checksums()).toEqual(before);
    },
  );

  test('offsets set --force moves a pipeline to another outbox, and a reset does not', async () => {
    await using e = await environments(kind);
    await e.live.start();
    await e.live.stop();
    e.copyConfig((text) =>
      text.replace(`'${e.liveDb.name}.`, "'").replace(e.staging.offsetsDirectory, e.live.offsetsDirectory),
    );
    await e.staging.command('offsets', 'reset', '--force', '--yes');
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
    expect(await e.staging.command('offsets', 'set', 'now', '--force', '--yes')).toMatchObject({ code: 0 });
    await e.staging.start();
    await e.insert(2, e.stagingDb);
    await e.staging.untilHandled(1);
    expect(e.staging.handled).toMatchObject([{ id: '2' }]);
  });

  test('a repair follows the outbox into another database only once the old table is gone', async () => {
    await using e = await environments(kind);
    await e.live.start();
    for (const db of [e.liveDb, e.stagingDb]) await e.insert(1, db);
    await e.live.untilHandled(1);
    await e.live.stop();
    e.copyConfig((text) =>
      text.replace(`'${e.liveDb.name}.`, "'").replace(e.staging.offsetsDirectory, e.live.offsetsDirectory),
    );
    const before = await e.checksums();
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
    expect((await e.staging.command('verify', '--repair', '--yes')).stderr).toContain('rename that table');
    expect(await e.checksums()).toEqual(before);

    await e.liveDb.run('rename table outbox to former_outbox');
    expect(await e.staging.command('verify', '--repair', '--yes')).toMatchObject({ code: 0 });
    await e.staging.start();
    await e.insert(2, e.stagingDb);
    await e.staging.untilHandled(1);
    expect(e.staging.handled).toMatchObject([{ id: '2' }]);
    expect(warnings(e.staging)).not.toContain('last owned');
  });

  test('the start record protects a pipeline whose owner has recorded no database', async () => {
    await using e = await environments(kind);
    await e.live.start();
    await e.live.stop();
    await e.forgetRecord();
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
  });

  test('a pipeline that began with it keeps working and warns, until the database of the outbox takes over', async () => {
    await using e = await environments(kind);
    await e.staging.start();
    await e.staging.stop();
    const owner = await e.staging.start();
    await e.insert(1);
    await e.staging.untilHandled(1);
    expect(warnings(e.staging)).toContain('which has its own table');

    await e.live.start();
    expect(warnings(e.live)).toContain(
      `last owned by a process whose URL names the database ${e.stagingDb.name}`,
    );
    await owner.stop();
    await e.insert(2);
    await e.live.untilHandled(1);
    await expect(e.staging.start()).rejects.toMatchObject(REFUSED);
  });

  test('a standby that was admitted with a warning is checked again when it takes over', async () => {
    await using e = await environments(kind);
    await e.live.start();
    await e.stagingDb.run('drop table outbox');
    const standby = await e.staging.start();
    expect(warnings(e.staging)).toContain(`belongs to the URL with the database ${e.liveDb.name}`);
    await e.stagingDb.run(`create table outbox ${OUTBOX_COLUMNS}`);
    await e.live.stop();
    await e.insert(1);
    await expect(standby.finished).rejects.toMatchObject(REFUSED);
    expect(e.staging.handled).toEqual([]);
  });

  test('the printed commands change the URL on purpose, and lose and repeat nothing', async () => {
    await using e = await environments(kind);
    await e.live.start();
    await e.insert(1);
    await e.live.untilHandled(1);
    await e.live.stop();
    await e.insert(2);
    writeFileSync(e.staging.folder.file('offset.json'), (await e.live.command('offsets', 'export')).stdout);
    const command = ['offsets', 'import', 'offset.json', '--force'];
    expect((await e.staging.command('status')).stderr).toContain(command.join(' '));
    expect(await e.staging.command(...command, '--yes')).toMatchObject({ code: 0 });
    await e.staging.start();
    await e.staging.untilHandled(1);
    await e.staging.stop();
    await e.staging.start();
    await e.insert(3);
    await waitUntil('the last event', () => e.staging.handled.at(-1)?.id === '3');
    expect(e.staging.handled).toMatchObject([{ id: '2' }, { id: '3' }]);
    expect(await e.staging.command('verify')).toMatchObject({ code: 0 });
  });

  test('a set-up that reads it on purpose gets no warning', async () => {
    await using e = await environments(kind);
    await e.stagingDb.run(`revoke select on outbox from ${e.liveDb.role}`);
    await e.stagingDb.run('drop table outbox');
    await e.staging.init([`${e.liveDb.name}.outbox`]);
    await e.staging.start();
    await e.staging.stop();
    await e.staging.start();
    await e.insert(1);
    await e.staging.untilHandled(1);
    expect(warnings(e.staging)).not.toContain('environment');
  });
});
