import { startMysql } from '@strandline/servers';
import * as strandline from 'strandline';
import { expect, onTestFinished, test } from 'vitest';
import { DATABASE, GoldenDatabase } from '../../upgrade/database.js';
import { PIPELINE } from '../../upgrade/fixtures.js';
import { deliver } from '../../upgrade/generate/stage.js';
import { OUTBOX_DDL, RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';

test('pruning waits for a namesake that has left for another MySQL server, until a repair brings it here', async () => {
  const storage: RecoveryPipeline['storage'] = new Map();
  const onNewServer = async (): Promise<RecoveryPipeline> => {
    const server = await startMysql({ exclusive: true });
    onTestFinished(() => server[Symbol.asyncDispose]());
    const db = new GoldenDatabase(strandline, 'mysql', await server.createDatabase(DATABASE), PIPELINE);
    onTestFinished(() => db[Symbol.asyncDispose]());
    await db.run(OUTBOX_DDL);
    return new RecoveryPipeline(db, storage);
  };
  const [former, here, elsewhere] = [await onNewServer(), await onNewServer(), await onNewServer()];
  const named = (name: string): Partial<strandline.PipelineOptions> => ({
    name,
    deadLetters: former.store(),
    history: { payloads: true },
  });
  const repair = async (on: RecoveryPipeline, name: string): Promise<void> => {
    await using pipeline = on.define(named(name));
    expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ state: 'completed' });
  };
  await deliver(former, {}, named('billing'));
  // Without billing in its config, mails would be taken for a rename.
  await using _billing = former.define(named('billing'));
  await deliver(former, { 1: 'a' }, named('mails'));
  await elsewhere.insert({ 1: 'a' });
  await repair(elsewhere, 'billing');
  await here.insert({ 1: 'a', 2: 'a' });
  await repair(here, 'mails');

  await using mails = here.define(named('mails'));
  await mails.start();
  const { rowsDeleted, heldBack } = (await mails.prune({ keep: 0, patience: 0 })).figures;
  expect(heldBack.find(({ who }) => who === 'pipeline billing')?.why).toMatch(
    /another replication topology.*verify --repair/,
  );
  expect(rowsDeleted).toBe(0);

  here.live.length = 0;
  await repair(here, 'billing');
  // A reset would have passed over this row.
  expect(here.live).toEqual(['2']);
  expect((await mails.prune({ keep: 0, patience: 30_000 })).figures).toMatchObject({
    rowsDeleted: 2,
    heldBack: [],
  });
});
