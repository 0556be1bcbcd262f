import { MemoryDeadLetters, runSql, sourceKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { Pipelines } from '../shared/pipelines.js';

test.each(sourceKinds)(
  "on %s, a user's own store without state() or a history gets a pause that outlasts its process",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using pipelines = new Pipelines(outbox);
    const letters = new MemoryDeadLetters();
    // Without controls, like Redis and files.
    const define = () =>
      pipelines.define(pipelines.record, {
        deadLetters: letters.store(),
        offsets: Object.assign(pipelines.shared.offsets, { controls: undefined, instances: undefined }),
      });
    const first = define();
    await first.start();
    expect(first.history).toBeNull();
    await define().control.pause();
    await pipelines.stop(first);

    const second = define();
    await second.start();
    const ids = await outbox.insert([{ key: 'a' }]);
    await waitUntil('the event waits', () => second.status().unsettled === 1);
    expect(pipelines.ids).toEqual([]);
    await define().control.resume();
    await pipelines.untilHandled(ids);
  },
);

test('with a store that has no checkpoints, an offset under the plain name survives the loss of its slot', async () => {
  await using outbox = await testOutbox('postgres');
  await using pipelines = new Pipelines(outbox);
  const letters = new MemoryDeadLetters();
  const define = () =>
    pipelines.define(pipelines.record, {
      deadLetters: Object.assign(letters.store(), { checkpoints: undefined }),
    });
  const first = define();
  await first.start();
  await pipelines.stop(first);
  // As 0.7.0 without `defaults` has saved it, before a failover.
  const offset = pipelines.savedOffset('app') ?? expect.fail('There is no offset.');
  const former = {
    ownerAddress: 'former:5432',
    ownerServer: 'former',
    serverStart: '2020-01-01T00:00:00.000000Z',
  };
  pipelines.storage.clear();
  pipelines.storage.set('app', { ...offset, identity: { ...offset.identity, ...former } });
  const drop = `select pg_drop_replication_slot(slot_name) from pg_replication_slots where database = current_database() and not active`;
  await waitUntil('the slot is dropped', async () => (await runSql(outbox.url, drop)).length > 0);
  await outbox.insert([{ key: 'a' }]);
  expect((await pipelines.refusal(define())).message).toContain('verify --repair --failover');
  // Behind the same address, only the source's check is left.
  const ownerAddress = offset.identity['ownerAddress'] ?? '';
  pipelines.storage.set('app', { ...offset, identity: { ...offset.identity, ...former, ownerAddress } });
  expect(await pipelines.refusal(define())).toMatchObject({ code: 'PG_SLOT_MISSING' });
});
