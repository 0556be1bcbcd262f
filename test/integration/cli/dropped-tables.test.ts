// The steps of docs/guides/schema-tools.md, "If a tool has dropped a table".
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CONFIG } from '../shared/strandline-command.js';
import { outboxProject } from './outbox-project.js';

const DOTENV = ['--dotenv', '.env.strandline'];

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 240_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  const insert = `insert into strandline_outbox (${isPostgres ? 'key' : '`key`'}, type) values ('a', 'paid')`;
  const like = (table: string): string => (isPostgres ? `(like ${table} including all)` : `like ${table}`);
  const recreate = [
    `create table shape ${like('strandline_outbox')}`,
    'drop table strandline_outbox',
    `create table strandline_outbox ${like('shape')}`,
    'drop table shape',
  ];
  let server: EnvironmentServer;

  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  const project = (name: string) => outboxProject(kind, server, name);

  /** Its handler lists the events' types in a file, and refuses the type in REFUSED. */
  async function projecting(name: string) {
    const one = await project(name);
    await one.init();
    const source = isPostgres ? 'postgres' : 'mysql';
    writeFileSync(one.folder.file('seen'), '');
    writeFileSync(
      one.folder.file(CONFIG),
      `import { appendFileSync, writeFileSync } from 'node:fs';
      import { definePipeline, env, fileOffsets, PermanentError, ${source} } from 'strandline';
      export default definePipeline({ name: 'shop', onGap: 'repair', offsets: fileOffsets({ directory: 'offsets' }),
        source: ${source}({ url: env('STRANDLINE_DATABASE_URL'), outbox: { preset: 'strandline' } }),
        onReplayStart: () => writeFileSync('seen', ''),
        handle({ type }) {
          if (type === process.env.REFUSED) throw new PermanentError('refused');
          appendFileSync('seen', type);
        } });`,
    );
    const seen = (): string => readFileSync(one.folder.file('seen'), 'utf8');
    return {
      ...one,
      seen,
      write: (...types: string[]) => one.as('app', ...types.map((type) => insert.replace('paid', type))),
      setUp: (code: number) => one.ends(code, 'setup', '--url', server.url(name)),
      /** Runs the pipeline until it has handled this type. */
      runTo: async (type: string): Promise<void> => {
        const run = one.start('run', ...DOTENV);
        await run.says('ready: ');
        await waitUntil(`${type} is handled`, () => seen().endsWith(type) || run.child.exitCode !== null);
        run.child.kill('SIGTERM');
        expect(await run.exitCode(), run.stderr).toBe(0);
      },
    };
  }

  test.each(['tables', 'schema'] as const)(
    "the errors name a schema tool that has dropped the store's %s",
    async (what) => {
      const name = `dropped${what}`;
      const { init, start, ends, as } = await project(name);
      await init();
      const running = start('run', ...DOTENV);
      await running.says('ready: ');
      const store = isPostgres ? 'strandline' : `strandline_${name}`;
      const tables = await as(
        undefined,
        `select table_name as name from information_schema.tables where table_schema = '${store}'`,
      );
      await as(
        undefined,
        // A checkpoint locks the tables in another order than the DROP. It must be the one that gives way.
        ...(isPostgres ? ["set deadlock_timeout = '1min'"] : []),
        what === 'schema'
          ? `drop schema ${store}${isPostgres ? ' cascade' : ''}`
          : `drop table ${tables.map((one) => `${store}.${String(one['name'])}`).join(', ')}`,
      );
      await as('app', insert);
      expect(await running.exitCode()).toBe(1);
      const lost = /schema tool may have dropped[^]*ead letters[^]*parked events[^]*history/;
      expect(running.message).toMatch(lost);
      expect(await ends(1, 'dead-letters', 'list', ...DOTENV)).toMatch(lost);
      const again = start('run', ...DOTENV);
      expect(await again.exitCode()).toBe(1);
      expect(again.message).toMatch(lost);
      expect(again.stderr).not.toContain('No dead letters were lost');

      // The guide's way back.
      const [, position = ''] =
        /offsets set '?([^ '`]+)/.exec(await ends(1, 'setup', '--url', server.url(name))) ?? [];
      await ends(0, 'offsets', 'set', position, '--yes', ...DOTENV);
      await ends(0, 'verify', '--accept', ...DOTENV);
      const resumed = start('run', ...DOTENV);
      await waitUntil(
        'the event is handled',
        () => resumed.stderr.includes('"handled"') || resumed.child.exitCode !== null,
      );
      expect(resumed.stderr).toContain('"handled"');
    },
  );

  /** The key has got 1, its events 2 and 3 were parked in a store that is now dropped, and 4 waits in the log. */
  async function withLostStore(name: string, move?: readonly string[]) {
    const one = await projecting(name);
    const { folder, as, ends, write } = one;
    const store = isPostgres ? 'strandline' : `strandline_${name}`;
    const run = folder.start(['run', ...DOTENV], { env: { REFUSED: '2' } });
    await write('1', '2', '3');
    await waitUntil('the key is parked', async () => {
      const rows = await as(undefined, `select 1 from ${store}.strandline_dead_letters`).catch(() => []);
      return rows.length === 2;
    });
    run.child.kill('SIGTERM');
    await run.exitCode();
    const exported = JSON.parse(await ends(0, 'offsets', 'export', ...DOTENV)) as unknown;
    writeFileSync(folder.file('offset.json'), JSON.stringify(exported));
    if (move) await ends(0, 'offsets', ...move, '--yes', ...DOTENV);
    await as(undefined, `drop schema ${store}${isPostgres ? ' cascade' : ''}`);
    await write('4');
    return one;
  }

  test('the first remedy for a dropped store delivers the parked events from the table', async () => {
    const { ends, setUp, runTo, seen } = await withLostStore('repaired');
    expect(await ends(1, 'run', ...DOTENV)).toMatch(
      /lost, for good: .*`strandline setup .*`strandline verify --repair[^]*rows again: .*`strandline setup .*offsets set/,
    );
    await setUp(1);
    expect(await ends(1, 'verify', '--repair', ...DOTENV)).toContain('delivers every row of the table');
    await ends(1, 'run', ...DOTENV);
    expect(await ends(5, 'verify', '--repair', '--yes', ...DOTENV)).toContain('rows had been deleted');
    await runTo('4');
    expect(seen()).toBe('11234');
    await ends(0, 'verify', '--accept', ...DOTENV);
    expect(await ends(0, 'verify', ...DOTENV)).toMatch(/4 +delivered/);
  });

  test('a move of the offset that no start has applied does not hide a dropped store', async () => {
    const { ends, setUp, runTo, seen } = await withLostStore('moved', ['set', 'now']);
    expect(await setUp(1)).toMatch(/lost, for good: .*`strandline verify --repair/);
    await ends(1, 'run', ...DOTENV);
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    await runTo('4');
    expect(seen()).toBe('11234');
  });

  test('a reset that no start has applied does not hide a dropped store', async () => {
    const { ends, setUp, runTo, seen } = await withLostStore('reset', ['reset']);
    expect(await setUp(1)).toMatch(/was reset[^]*setup --new-environment --start snapshot/);
    expect(await ends(1, 'run', ...DOTENV)).toContain('Was the SQL store lost');
    await ends(0, 'setup', '--new-environment', '--start', 'snapshot', '--url', server.url('reset'));
    await runTo('4');
    expect(seen()).toBe('11234');
  });

  test('an offset that was imported past a dropped store leaves the parked events to a repair', async () => {
    const { ends, setUp, runTo, seen } = await withLostStore('imported');
    await setUp(1);
    expect(await ends(0, 'offsets', 'import', 'offset.json', '--yes', ...DOTENV)).toContain('This gives up');
    expect(await setUp(1)).toContain('Are those events to be delivered?');
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    await runTo('4');
    expect(seen()).toBe('11234');
  });

  test('giving up the parked events of a dropped store needs an acceptance, and a rebuild restores them', async () => {
    const { folder, ends, write, setUp, seen } = await withLostStore('parked');
    const advice = await setUp(1);
    expect(advice).toContain('a key that was parked continues without its waiting events');
    const position = /offsets set '?([^ '`]+)/.exec(advice)?.[1] ?? '';
    const said = await ends(0, 'offsets', 'set', position, '--yes', ...DOTENV);
    expect(said).toContain('This gives up the dead letters');
    expect(said).not.toContain('No events will be');
    expect(await ends(1, 'run', ...DOTENV)).toContain('PIPELINE_STORE_BEHIND');
    expect(await ends(5, 'verify', ...DOTENV)).toContain('verify --accept');
    await ends(0, 'verify', '--accept', ...DOTENV);

    const resumed = folder.start(['run', ...DOTENV]);
    await waitUntil('the key has continued', () => seen() === '14' || resumed.child.exitCode !== null);
    await ends(0, 'rebuild', '--allow-incomplete', '--yes', ...DOTENV);
    await write('5');
    await waitUntil('5 is handled', () => seen().endsWith('5') || resumed.child.exitCode !== null);
    expect(seen()).toBe('12345');
  });

  test.runIf(isPostgres)('the slot shows that the store was lost together with the offset', async () => {
    const { folder, ends, setUp, runTo, seen } = await withLostStore('bothlost');
    rmSync(folder.file('offsets'), { recursive: true });
    expect(await setUp(1)).toContain('setup --new-environment --start snapshot');
    expect(await ends(1, 'run', ...DOTENV)).toContain('Were both stores lost');
    await ends(0, 'setup', '--new-environment', '--start', 'snapshot', '--url', server.url('bothlost'));
    await runTo('4');
    expect(seen()).toBe('11234');
  });

  test.each(['a start', 'the repair'])('%s delivers the waiting events of a recreated outbox', async (by) => {
    const { as, start, ends, write, setUp, runTo, seen } = await projecting(`outbox${String(by.length)}`);
    await write('1');
    await runTo('1');
    await write('2');
    await as(undefined, ...recreate, insert.replace('paid', '3'));
    expect(await setUp(1)).toMatch(/a schema tool has dropped its outbox: run `strandline verify --repair/);
    if (by === 'a start') {
      expect(await start('run', ...DOTENV).exitCode()).toBe(1);
      expect(seen()).toBe('12');
      await setUp(1);
    }
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    expect(seen()).toBe('123');
  });

  test.runIf(isPostgres).each(['unpublished', 'published'])(
    'the remedy of a start brings back the grant on a recreated outbox that is %s',
    async (name) => {
      const { as, ends, write, setUp, runTo, seen } = await projecting(name);
      await write('1');
      await runTo('1');
      await as(undefined, ...recreate, insert.replace('paid', '2'));
      if (name === 'published')
        await as(undefined, 'alter publication strandline_shop add table strandline_outbox');
      expect(await ends(1, 'run', ...DOTENV)).toMatch(
        /dropped its outbox: run `strandline setup .*`strandline verify --repair/,
      );
      await setUp(1);
      await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
      expect(seen()).toBe('12');
    },
  );

  test('the repair delivers the log of an outbox that was recreated twice', async () => {
    const { as, ends, write, setUp, runTo, seen } = await projecting('twice');
    await write('1');
    await runTo('1');
    await write('2');
    // On Postgres, 3 precedes the publication of its table, and so is in no log.
    await as(undefined, ...recreate, insert.replace('paid', '3'));
    await setUp(1);
    await as(undefined, insert.replace('paid', '4'), ...recreate, insert.replace('paid', '5'));
    await setUp(1);
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    await as(undefined, insert.replace('paid', '6'));
    await runTo('6');
    expect(seen()).toBe(isPostgres ? '12456' : '123456');
  });

  test('the repair delivers the log of an outbox that was lost with the store', async () => {
    const { as, ends, setUp, runTo, seen } = await withLostStore('together');
    await as(undefined, ...recreate, insert.replace('paid', '5'));
    await setUp(1);
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    await as(undefined, insert.replace('paid', '6'));
    await runTo('6');
    expect(seen()).toBe('1456');
  });

  test('the waiting events of an outbox that was dropped with its schema wait for the repair', async () => {
    const { as, ends, write, setUp, runTo, seen } = await projecting('whole');
    await write('1');
    await runTo('1');
    await write('2');
    await server.recreate('whole', isPostgres ? 'schema' : 'database');
    await setUp(1);
    await as(undefined, insert.replace('paid', '3'));
    expect(await ends(1, 'run', ...DOTENV)).toContain('setup --reset');
    expect(seen()).toBe('1');
    await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    expect(seen()).toBe('123');
  });

  test('a dropped outbox that setup creates again loses no waiting event', async () => {
    const { as, ends, write, setUp, runTo, seen } = await projecting('outbox');
    await write('1');
    await runTo('1');
    await write('2');
    await as(undefined, 'drop table strandline_outbox');

    await setUp(isPostgres ? 0 : 1);
    await write('3');
    if (!isPostgres) await ends(5, 'verify', '--repair', '--yes', ...DOTENV);
    await runTo('3');
    expect(seen()).toBe('123');
  });
});
