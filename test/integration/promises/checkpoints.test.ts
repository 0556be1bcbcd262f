import { sourceKinds, waitUntil } from '@strandline/test-kit';
import type { Pipeline, StrandlineError } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const refusal = (app: VerifyProject): Promise<StrandlineError> =>
  app.start().then(
    () => expect.fail('It has started.'),
    (error: unknown) => error as StrandlineError,
  );

async function park(app: VerifyProject, pipeline: Pipeline, id: number): Promise<void> {
  app.fail(id);
  await app.insert([id], 'a');
  await waitUntil(
    'the dead letter is saved',
    () => pipeline.status().parkedEvents > 0 && pipeline.status().unsaved === 0,
  );
}

describe.each(sourceKinds)('on %s, with the config that init writes', (kind) => {
  test('a store that was restored without a dead letter never lets its key continue without it', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    const restore = await app.backUpStore();
    await park(app, await app.start(), 2);
    await app.stop();
    await restore();
    app.fail();
    await app.insert([3], 'a');

    if (kind === 'postgres') {
      // The slot has released the event.
      expect((await refusal(app)).code).toBe('PIPELINE_STORE_BEHIND');
      expect(await app.verify()).toMatchObject({ code: 4, ids: ['2'] });
      expect((await app.command('verify --repair')).code).toBe(0);
    }
    await app.start();
    await app.untilHandled(3);
    expect(app.handled('a')).toEqual(['2', '3']);
    expect(await app.verify()).toMatchObject({ code: 0, verdict: 'complete' });
  });

  test('a lost offset resumes at the checkpoint, and stops if the log is gone too', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    await app.insert([2]);
    app.loseOffset();
    await app.deliver([3]);
    expect(app.handled().toSorted()).toEqual(['1', '2', '3']);

    await app.insert([4]);
    app.loseOffset();
    await app.loseLog();
    expect((await refusal(app)).remedy).toContain('verify --repair');
    expect((await app.command('verify --repair')).code).toBe(0);
    expect(app.handled().toSorted()).toEqual(['1', '2', '3', '4']);
  });
});

test('rows that were pruned after the backup of a restored store leave a doubt', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.edit('payloads: false', 'payloads: true');
  app.edit('  async handle(event', "  prune: { keep: 0, createdAt: 'processed_at' },\n  async handle(event");
  await app.deliver([1]);
  const restore = await app.backUpStore();
  await app.deliver([2]);
  await app.start();
  await app.stop();
  await app.sql('delete from outbox');
  await restore();
  expect((await app.command('verify --repair')).code).toBe(5);
});

test('a running owner notices that its store was restored, and delivers the lost dead letter again', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  await app.deliver([1]);
  const restore = await app.backUpStore();
  const pipeline = await app.start();
  await park(app, pipeline, 2);
  await pipeline.control.hold('b');
  await app.insert([3], 'c');
  await app.untilHandled(3);
  await waitUntil('the offset is saved', () => pipeline.status().unsaved === 0);
  app.fail();
  await restore();
  await app.insert([4], 'b');
  await app.insert([5], 'a');

  await app.untilHandled(5);
  expect([app.handled('a'), app.handled('b')]).toEqual([['2', '5'], []]);
  await pipeline.control.release('b');
  await app.untilHandled(4);
});

test('a hold that is lost while no process remembers it pauses the pipeline', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  await app.deliver([1]);
  const restore = await app.backUpStore();
  await (await app.start()).control.hold('a');
  await app.stop();
  await restore();

  const pipeline = await app.start();
  expect(pipeline.status().paused).toBe('operator');
  expect((await app.command('status')).stdout).toContain('has lost a pause or hold');
});

test.each(sourceKinds)(
  'on %s, an offset that an operator has set or reset overrides the checkpoint',
  async (kind) => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    await app.insert([2]);
    expect((await app.command('offsets set now --yes')).code).toBe(0);
    await app.deliver([3]);

    await app.insert([4]);
    await app.loseLog();
    app.loseOffset();
    expect((await app.command('offsets reset --yes')).code).toBe(0);
    if (kind !== 'postgres') app.edit('firstStart:', 'start:');
    await app.deliver([5]);
    expect(app.handled()).toEqual(['1', '3', '5']);
    expect(await app.verify()).toMatchObject({ code: 4, ids: ['2', '4'] });
  },
);

test.each(sourceKinds)(
  'on %s, a store of an older release keeps a pipeline without offset from starting now',
  async (kind) => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    await app.sql(`update ${app.table('letter_owners')} set watermark = 'a position'`);
    await app.insert([2]);
    await app.loseLog();
    app.loseOffset();
    if (kind !== 'postgres') app.edit('firstStart:', 'start:');
    expect((await refusal(app)).message).toMatch(/SQL store shows that the pipeline .*has run/);
  },
);

test('an emptied store stops the pipeline, until the remedy is run', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  await app.sql(`delete from ${app.table('letter_owners')}`);
  const { code, remedy } = await refusal(app);
  expect(code).toBe('PIPELINE_STORE_BEHIND');

  const [, position] = /offsets set '?([^'` ]+)/.exec(remedy) ?? [];
  expect((await app.command(`offsets set ${String(position)} --yes`)).code).toBe(0);
  expect((await app.command('verify')).code).toBe(5);
  expect((await app.command('verify --accept')).code).toBe(0);
  await app.deliver([2]);
  expect(app.handled()).toEqual(['1', '2']);
});
