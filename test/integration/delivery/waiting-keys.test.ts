import { sourceKinds, waitUntil } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

test('a deferred key does not keep verify --repair from finishing', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.edit('import { PermanentError,', 'import { DeferError, PermanentError,');
  app.edit(/async handle\(.*\{/, "$&\nif (event.key === 'deferred') throw new DeferError('1h');");
  await app.deliver([1]);
  await app.insert([2], 'deferred');
  await app.insert([3]);
  await app.loseLog();
  const { stdout, stderr } = await app.command('verify --repair');
  expect(app.handled(), stdout + stderr).toEqual(['1', '3']);
  const pipeline = await app.start();
  await app.insert([4]);
  await app.untilHandled(4);
  expect(await pipeline.deadLetters?.counts()).toMatchObject({ waiting: 1 });
}, 240_000);

// The other kinds of wait are in the simulation `waits`, whose clock is manual.
describe.each(sourceKinds)('on %s', (kind) => {
  test('held keys release the log, and can still be skipped, parked and released after a restart', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    const first = await app.start();
    const keys = ['released', 'skipped', 'parked'];
    for (const [n, key] of keys.entries()) {
      await first.control.hold(key);
      await app.insert([10 * n + 1, 10 * n + 2], key);
    }
    await app.insert([100], 'flows');
    await app.untilHandled(100);
    const { position } = first.details().oldest ?? expect.fail('No event waits.');

    await waitUntil('the keys have overflowed', () => first.status().heldReleased === 3, {
      deadlineMs: 120_000,
    });
    await waitUntil('the offset has passed them', async () => {
      const offset = await first.offsets.load(first.name);
      return offset?.completed.length === 0 && first.status().unsettled === 0;
    });
    if (app.isPostgres)
      await waitUntil('the slot has passed them', async () => {
        const slots = await app.sql(
          `select from pg_replication_slots where database = current_database()
           and confirmed_flush_lsn > '${/[0-9A-F]+\/[0-9A-F]+/.exec(position)?.[0] ?? ''}'`,
        );
        return slots.length === 1;
      });
    const report = await waitUntil('the owner has reported that', async () => {
      const { stdout } = await app.command('status --json');
      return (
        /"heldReleased": ?3/.test(stdout) && /"unsettled": ?0/.test(stdout) && (JSON.parse(stdout) as object)
      );
    });
    expect(report).toMatchObject({
      pipelines: [{ parkedKeys: 0, lag: { events: 0 }, problemDetails: [{ code: 'KEYS_HELD' }] }],
    });

    expect(await first.control.skip('skipped')).toMatchObject({ outcome: 'done' });
    expect(await first.control.park('parked')).toMatchObject({ outcome: 'done' });
    await app.stop();
    const second = await app.start();
    await app.insert([101], 'flows');
    await app.untilHandled(101);
    expect(keys.flatMap((key) => app.handled(key))).toEqual([]);

    for (const key of keys) await second.control.release(key);
    await app.untilHandled(2, 12);
    expect((await app.command('status')).stdout).toContain('An operator parked it');
    expect(keys.map((key) => app.handled(key))).toEqual([['1', '2'], ['12'], []]);
    await app.command('retry-all');
    await app.untilHandled(22);
    expect(app.handled('parked')).toEqual(['21', '22']);
  }, 240_000);
});
