import assert from 'node:assert/strict';
import { waitUntil } from '../../kit/src/wait-until.js';
import { ConfiguredPipeline } from '../configured-pipeline.js';
import type { ConfiguredFixture, RecordsFixture } from '../fixtures.js';
import { filesStore } from '../raw-stores.js';
import { insertOf, untilParked } from '../recovery-pipeline.js';
import { storedConfig } from './configs.js';
import { endAtClaim, setUp } from './environments.js';
import { deliver, type Stage } from './stage.js';

/** Postgres transaction ids to use up, so that a test's new server can restore the rows with earlier ones than the horizon. */
const TRANSACTIONS = 1_000;

/** Has a release store the records of a pipeline with `defaults: '0.7'`. */
export async function recordsFixture(stage: Stage): Promise<RecordsFixture> {
  const play = <Result>(scenario: (golden: ConfiguredPipeline) => Promise<Result>): Promise<Result> =>
    stage.play(async ({ db }) => {
      using files = filesStore(stage.library);
      return await scenario(new ConfiguredPipeline(db, '0.7', files));
    });
  return {
    empty: await play(empty),
    line: await play(line),
    planned: await play(planned),
    erased: await play(erased),
    ...(stage.kind === 'postgres' && { horizon: await play(horizon) }),
    ...(stage.kind === 'mysql' && { delayed: await play(delayed) }),
  };
}

/** The outbox was empty at the set-up, and still is. It has a creation time. The pipeline has never been started. */
async function empty(golden: ConfiguredPipeline): Promise<ConfiguredFixture> {
  await golden.db.run('alter table outbox add created_at timestamp null');
  return storedConfig(golden, await setUp(golden));
}

/** The set-up has found the rows 1 and 3, and 2 and 4 have committed since. The pipeline has never been started. */
async function line(golden: ConfiguredPipeline): Promise<ConfiguredFixture> {
  await golden.insert({ 1: 'a', 3: 'a' });
  const setup = await setUp(golden);
  await golden.insert({ 2: 'a', 4: 'a' });
  return storedConfig(golden, setup);
}

/** As `line`, and then the first start has ended as soon as it had saved its offset. There is no checkpoint yet. */
async function planned(golden: ConfiguredPipeline): Promise<ConfiguredFixture> {
  const { setup } = await line(golden);
  await endAtClaim(golden, golden.raw.open());
  return storedConfig(golden, setup);
}

/**
 * The history keeps payloads, and has the rows 1 to 6 in one chunk. The keys gone (2, and the dead letter 5) and left (3) are erased.
 * The role may not delete rows, and the administrator has deleted only those of gone.
 */
async function erased(golden: ConfiguredPipeline): Promise<ConfiguredFixture> {
  const options = { history: { payloads: true } };
  const setup = await setUp(golden);
  golden.failing = ['5'];
  {
    await using pipeline = golden.define(options);
    await pipeline.start();
    const rows = ['a', 'gone', 'left', 'a', 'gone', 'a'].map((key, n) => insertOf(String(n + 1), key));
    await golden.db.run(rows.join().replaceAll(',insert into outbox values', ','));
    await golden.untilHandled(1, 2, 3, 4, 6);
    await untilParked(pipeline, 1);
  }
  await using pipeline = golden.define(options);
  for (const statement of (await pipeline.erase({ key: 'gone' })).statements) await golden.db.run(statement);
  assert.equal((await pipeline.erase({ key: 'gone' })).remainingRows, 0);
  assert.equal((await pipeline.erase({ key: 'left' })).remainingRows, 1);
  return await storedConfig(golden, setup);
}

/** The owner has delivered the rows 1 to 3, and has checked them ahead of a failover. */
async function horizon(golden: ConfiguredPipeline): Promise<NonNullable<RecordsFixture['horizon']>> {
  const setup = await setUp(golden);
  for (let n = 0; n < TRANSACTIONS; n += 1) await golden.db.run('select txid_current()');
  await deliver(golden, { 1: 'a', 2: 'b', 3: 'a' });
  // A check is due only if the server estimates many rows.
  await golden.db.run("update pg_class set reltuples = 100000, relpages = 1 where oid = 'outbox'::regclass");
  await using pipeline = golden.define({ onGap: 'repair' });
  await pipeline.start();
  const checked = await waitUntil('the rows are checked', async () => {
    const note = JSON.parse((await golden.notes()).get('horizon') ?? '{}') as {
      horizon?: { rows: number; transaction: string } | null;
    };
    return note.horizon ?? undefined;
  });
  await pipeline.stop();
  assert.equal(checked.rows, 3);
  return { transaction: checked.transaction, ...(await storedConfig(golden, setup)) };
}

/** The history keeps payloads. Row 1 was committed at once, and row 2 three seconds after its statement began. */
async function delayed(golden: ConfiguredPipeline): Promise<NonNullable<RecordsFixture['delayed']>> {
  const setup = await setUp(golden);
  {
    await using pipeline = golden.define({ history: { payloads: true } });
    await pipeline.start();
    await golden.insert({ 1: 'a' });
    await golden.db.run(
      `insert into outbox select 2, 'a', 'changed', '{"n": 2}' from dual where sleep(3) = 0`,
    );
    await golden.untilHandled(1, 2);
  }
  return { entries: await golden.entries(), ...(await storedConfig(golden, setup)) };
}
