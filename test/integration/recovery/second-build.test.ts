import { waitUntil } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** The handler hides its inbox in another function, and appends each event's id to the table `built`. */
const PROJECTION = `
  onReplayStart: ({ key }) => pool.query('delete from built where k = coalesce($1, k)', [key]),
  handle: (event, ctx) => apply(event, ctx),
  log: globalThis[NAME],
});
`;

async function project(start: 'startFrom' | 'snapshot'): Promise<VerifyProject> {
  const app = await VerifyProject.create('postgres', servers);
  await app.init('--start', 'snapshot');
  await app.insert([1, 2], 'a');
  await app.sql('create table built (n serial, k text, id int); grant all on built, built_n_seq to public');
  if (start === 'startFrom') {
    await app.deliver([3]);
    app.edit(/ *start: 'snapshot',.*\n/, '');
    app.edit(
      `name: '${app.name}',`,
      `name: '${app.name}_2', startFrom: { pipeline: '${app.name}', at: 'earliest' },`,
    );
    app.edit('    outbox: {', `    publication: 'strandline_${app.name}',\n    outbox: {`);
  } else await app.insert([3]);
  await app.sql('grant create on schema public to public');
  Object.assign(globalThis, { [app.name]: app.log });
  app.edit(
    'export default',
    `import pg from 'pg';
import { inbox } from 'strandline';
const NAME = '${app.name}';
const pool = new pg.Pool({ connectionString: '${app.url}', idleTimeoutMillis: 100 }).on('error', () => undefined);
const apply = inbox(pool, (tx, { key, id }) => tx.query('insert into built (k, id) values ($1, $2)', [key, id]));
export default`,
  );
  app.edit(
    / {2}async handle\(event[^]*$/,
    PROJECTION.replace('$1', () => '$$1'),
  );
  return app;
}

describe.each(['startFrom', 'snapshot'] as const)('a pipeline with an inbox and %s', (start) => {
  test('applies nothing twice after a reset, says so, and is filled again by a rebuild', async () => {
    await using app = await project(start);
    const built = async (): Promise<unknown[]> =>
      (await app.sql('select id from built order by k, n')).map(({ id }) => id);
    const warnings = (): number => app.log.count('an emptied table is not filled again');
    const deliver = async (id: number): Promise<void> => {
      await app.start();
      await app.insert([id], 'a');
      await waitUntil('it is applied', async () => (await built()).includes(id));
      await waitUntil('the other key is applied', async () => (await built()).includes(3));
      await app.stop();
    };
    await deliver(4);
    expect(warnings()).toBe(0);

    const { stdout } = await app.command('offsets reset --yes');
    expect(stdout).toMatch(/inbox.*skip.*strandline rebuild/);
    // Postgres takes a start snapshot only when it creates the slot.
    if (start === 'snapshot') await app.loseLog();
    await deliver(5);
    await deliver(6);
    expect(warnings()).toBe(1);
    expect(await built()).toEqual([1, 2, 4, 5, 6, 3]);

    await app.sql('delete from built');
    await using pipeline = await app.start();
    await (
      await pipeline.rebuild()
    ).finished;
    expect(await built()).toEqual([1, 2, 4, 5, 6, 3]);
  });
});
