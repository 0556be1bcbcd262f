import { databaseKinds, programFile, sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import type { StrandlineCommand } from '../shared/strandline-command.js';
import { range, VerifyProject } from '../shared/verify-project.js';

// Promise 6 for the readers of the table and of the SQL store. The large rows follow many small ones, and together exceed the heap.
// MySQL and MariaDB have the same readers. MariaDB takes the cases that fill the SQL store, because its max_allowed_packet is smaller.

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const HEAP_MB = 128;
/** Buffers are outside the heap. */
const RESIDENT_MB = 400;
const SMALL = 2_000;
const LARGE = 130;
const IDS = range(1, SMALL + LARGE + 20);
const KEYS = 5;
const LONG = { timeout: 600_000 };
const PATIENT = { deadlineMs: 300_000, everyMs: 200 };
const HANDLE = '  async handle(event';

/** One row is larger than a page. */
const LENGTH = `case when n = ${String(SMALL + 50)} then 9000000 when n > ${String(SMALL)} and n <= ${String(SMALL + LARGE)} then 1000000 else 10 end`;
const DOCUMENT = `concat('{"id":"', n, '","text":"', repeat('x', ${LENGTH}), '"}')`;

function create(
  kind: DatabaseKind,
  payload = kind === 'postgres' ? 'text' : 'longtext',
): Promise<VerifyProject> {
  const id = kind === 'postgres' ? 'bigserial' : 'bigint auto_increment';
  const time = "created_at timestamp not null default '2020-01-01 00:00:00'";
  return VerifyProject.create(
    kind,
    servers,
    `id ${id} primary key, k varchar(20), payload ${payload}, ${time}`,
  );
}

async function init(app: VerifyProject, ...flags: string[]): Promise<void> {
  await app.init('--payload', 'payload', ...flags);
  // A small window lets a small heap, and so fewer rows, show the same.
  app.edit(HANDLE, `  window: { bytes: 2 ** 23 },\n${HANDLE}`);
  app.edit(
    'export default',
    "if (process.env.PEAK) process.on('exit', () => console.error('peak', process.resourceUsage().maxRSS));\n$&",
  );
}

async function fill(app: VerifyProject, { keys = KEYS, payload = DOCUMENT, ids = IDS } = {}): Promise<void> {
  await using session = await app.session();
  for (let from = 0; from < ids.length; from += 20) {
    const numbers = ids.slice(from, from + 20).map((id) => `select ${String(id)} as n`);
    await session.query(`insert into outbox (id, k, payload)
      select n, concat('k', n % ${String(keys)}), ${payload} from (${numbers.join(' union all ')}) numbers`);
  }
}

function start(app: VerifyProject, line: string): StrandlineCommand {
  return app.folder.start(line.split(' '), {
    program: [process.execPath, `--max-old-space-size=${String(HEAP_MB)}`, programFile('command')],
    env: { PEAK: '1', LOG_LEVEL: 'fatal' },
  });
}

async function ends(command: StrandlineCommand, code = 0): Promise<string> {
  expect(await command.exitCode(), (command.stdout + command.stderr).slice(-3_000)).toBe(code);
  const peak = Number(/peak (\d+)/.exec(command.stderr)?.[1]) / 1_024;
  expect(peak).toBeLessThan(RESIDENT_MB);
  return command.stdout;
}

async function run(
  app: VerifyProject,
  isDone = (): boolean | Promise<boolean> => new Set(app.handled()).size >= IDS.length,
): Promise<void> {
  const command = start(app, 'run');
  const { child } = command;
  await waitUntil(
    'the work is done',
    () => (child.exitCode ?? child.signalCode) !== null || isDone(),
    PATIENT,
  );
  child.kill('SIGTERM');
  await ends(command);
}

/** Each key has had its events once and in order, since the last check. */
function expectHandled(app: VerifyProject, ids = IDS, keys = KEYS): void {
  const byKey = (list: number[]): number[] => list.toSorted((a, b) => (a % keys) - (b % keys));
  expect(byKey(app.handled().map(Number))).toEqual(byKey(ids));
  writeFileSync(app.folder.file('handled'), '');
}

async function expectRebuilds(app: VerifyProject): Promise<void> {
  app.edit(HANDLE, `  onReplayStart() {},\n${HANDLE}`);
  await ends(start(app, 'rebuild --yes'));
  expectHandled(app);
  await ends(
    start(
      app,
      `rebuild --yes ${range(0, KEYS - 1)
        .map((key) => `--key k${String(key)}`)
        .join(' ')}`,
    ),
  );
  expectHandled(app);
}

/** Runs the pipeline until it has recorded which rows precede its history. */
async function firstStart(app: VerifyProject): Promise<void> {
  await app.start();
  await waitUntil('verify has its baseline', async () => (await app.command('verify')).code === 0, PATIENT);
  await app.stop();
}

test.each([
  ['postgres', false],
  ['postgres', true],
  ['mysql', false],
  ['mariadb', true],
] as const)(
  'rows that turn large on %s: a snapshot and the readers of its history, with payloads: %s',
  LONG,
  async (kind, payloads) => {
    await using app = await create(kind);
    await init(app, '--start', 'snapshot');
    app.edit('payloads: false', `payloads: ${String(payloads)}`);
    await fill(app);
    await run(app, async () => app.handled().length >= IDS.length && !(await app.isInSnapshot()));
    expectHandled(app);
    if (!payloads) {
      await ends(start(app, 'replay --from earliest --yes'));
      expectHandled(app);
    }
    await expectRebuilds(app);
    // startFrom takes the pages that the rebuilds have just read from this database.
    if (!app.isPostgres) return;

    app.edit(
      `name: '${app.name}',`,
      `name: '${app.name}_2', startFrom: { pipeline: '${app.name}', at: 'earliest' },`,
    );
    app.edit(/(firstStart|start): 'snapshot',/, `publication: 'strandline_${app.name}',`);
    await run(app);
    expectHandled(app);
  },
);

// Each server sorts JSON in its own way.
describe.each(databaseKinds)('rows that turn large on %s', (kind) => {
  test('a snapshot of JSON in an order without an index', LONG, async () => {
    await using app = await create(kind, kind === 'postgres' ? 'jsonb' : 'json');
    await init(app, '--start', 'snapshot', '--snapshot-order', 'created_at');
    await fill(app, { payload: app.isPostgres ? `${DOCUMENT}::jsonb` : DOCUMENT });
    await run(app);
    expectHandled(app);
  });
});

describe.each(sourceKinds)('rows that turn large on %s', (kind) => {
  test('a snapshot that resumes with the large rows in the log', LONG, async () => {
    await using app = await create(kind);
    await init(app, '--start', 'snapshot');
    await fill(app, { ids: IDS.slice(0, SMALL) });
    await app.folder.start(['run'], { env: { KILL_AT: '1' } }).exitCode();
    await fill(app, { ids: IDS.slice(SMALL) });
    await run(app);
    expect(new Set(app.handled().map(Number))).toEqual(new Set(IDS));
  });

  test('rebuilds from rows that precede the history', LONG, async () => {
    await using app = await create(kind);
    await fill(app);
    await init(app, '--start', 'now');
    await firstStart(app);
    await expectRebuilds(app);
  });

  test('verify and a repair, of missing rows and beside recorded ones', LONG, async () => {
    await using app = await create(kind);
    await init(app);
    await firstStart(app);
    await app.deliver([1]);
    // Postgres then finds the rows of a page in the opposite order.
    await fill(app, { ids: IDS.slice(1).reverse() });
    await app.loseLog();
    expect(JSON.parse(await ends(start(app, 'verify --json'), 4))).toMatchObject({ missing: IDS.length - 1 });
    await ends(start(app, 'verify --repair --yes'));
    expectHandled(app);
    await ends(start(app, 'verify --accept-reformatted --yes'));

    await app.insert([5_000]);
    await app.loseLog();
    await ends(start(app, 'verify --repair --yes'));
    expectHandled(app, [5_000]);
  });

  test('verify and pruning, with the id inside the payload', LONG, async () => {
    await using app = await create(kind);
    await init(app, '--id', 'payload.id', '--prune');
    app.edit('payloads: false', 'payloads: true');
    await firstStart(app);
    await fill(app);
    app.edit('  prune:', '  // prune:');
    await run(app);
    expectHandled(app);
    await ends(start(app, 'verify'));
    app.edit('  // prune: {', '  prune: { every: 100,');
    await run(app, async () => (await app.sql('select id from outbox')).length <= 1);
  });
});

describe.each(['postgres', 'mariadb'] as const)('rows that turn large on %s', (kind) => {
  test('dead letters of many keys are stored, listed, exported and retried', LONG, async () => {
    await using app = await create(kind);
    await init(app);
    await firstStart(app);
    const keys = 500;
    await fill(app, { keys });
    app.fail(...range(1, keys));
    const stored = `select id from ${app.table('dead_letters')}`;
    await run(app, async () => (await app.sql(stored)).length === IDS.length);
    const listed = await ends(start(app, 'dead-letters list --json --limit 5000'));
    expect(JSON.parse(listed)).toHaveProperty('letters.length', IDS.length);
    const exporting = start(app, 'dead-letters export');
    exporting.child.stdout.removeAllListeners('data').resume();
    await ends(exporting);
    expect(exporting.stderr).toMatch(/Exported 2,?150 /);

    await ends(start(app, 'dead-letters retry --yes'));
    // Batches across keys load the most keys at once.
    const record =
      "appendFileSync(FOLDER + 'handled', events.map(({ key, id }) => key + ' ' + id + '\\n').join(''))";
    app.edit(
      / {2}async handle\(event[^]*\n {2}\},/,
      `batch: { across: 'keys' }, handle(events) { ${record}; },`,
    );
    await run(app);
    expectHandled(app, IDS, keys);
  });
});

test('large objects on postgres: a snapshot, the log and a replay', LONG, async () => {
  await using app = await create('postgres', 'oid');
  await init(app, '--start', 'snapshot');
  const payload = `lo_from_bytea(0, convert_to(${DOCUMENT}, 'UTF8'))`;
  const half = SMALL + LARGE / 2;
  await fill(app, { payload, ids: IDS.slice(0, half) });
  await run(app, () => app.handled().length >= half);
  await fill(app, { payload, ids: IDS.slice(half) });
  await run(app);
  expectHandled(app);
  await ends(start(app, 'replay --from earliest --yes'));
  expectHandled(app);
});
