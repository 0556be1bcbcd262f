import { NO_CONTROLS, recordOf, type OffsetStore } from '@strandline/core';
import assert from 'node:assert/strict';
import { EnvironmentPipeline, ROLE } from '../environment-pipeline.js';
import type { EnvironmentsFixture, StoredPipeline } from '../fixtures.js';
import { stampOf } from '../place.js';
import { untilParked, type RecoveryPipeline } from '../recovery-pipeline.js';
import { dump } from './dump.js';
import { assertContains, type Stage } from './stage.js';

type Scenario = (golden: EnvironmentPipeline, setup: readonly string[]) => Promise<StoredPipeline>;

/** Has a release set up a database for a pipeline with `defaults`, and begin to run it there. */
export async function environmentsFixture(stage: Stage): Promise<EnvironmentsFixture> {
  const afterSetup = (scenario: Scenario): Promise<StoredPipeline> =>
    stage.play(async ({ db }: RecoveryPipeline) => {
      const golden = new EnvironmentPipeline(db);
      return scenario(golden, await setUpEmpty(golden));
    });
  return {
    prepared: await afterSetup(prepared),
    planned: await afterSetup(planned),
    running: await afterSetup(running),
  };
}

/** Sets up the empty outbox, and then writes the rows 1 and 2. */
async function setUpEmpty(golden: EnvironmentPipeline): Promise<string[]> {
  const setup = await setUp(golden);
  await golden.insert({ 1: 'a', 2: 'a' });
  return setup;
}

/** Returns the statements that the release has run. */
export async function setUp(golden: RecoveryPipeline): Promise<string[]> {
  await using pipeline = golden.define();
  const { complete, steps } = await golden.db.library.setup(pipeline, { url: golden.db.url });
  assert.ok(complete);
  return steps.filter(({ done }) => done).map(({ text }) => text.replace('<password>', ROLE.password));
}

/** The pipeline has never been started. */
async function prepared(golden: EnvironmentPipeline, setup: readonly string[]): Promise<StoredPipeline> {
  return assertContains(await storedEnvironment(golden, setup), /wasEmpty:true/);
}

/** The first start has planned the rows 1 and 2, and has ended as soon as it had saved that offset. */
async function planned(golden: EnvironmentPipeline, setup: readonly string[]): Promise<StoredPipeline> {
  await endAtClaim(golden, golden.db.library.memoryOffsets({ storage: golden.storage }));
  return assertContains(await storedEnvironment(golden, setup), /wasReset:false,.*offset:\{identity/);
}

export async function endAtClaim(golden: RecoveryPipeline, offsets: OffsetStore): Promise<void> {
  const claim = offsets.claim.bind(offsets);
  offsets.claim = async (...given) => {
    await claim(...given);
    throw new Error('killed');
  };
  {
    await using pipeline = golden.define({ offsets });
    await assert.rejects(pipeline.start(), /killed/);
  }
  assert.deepEqual(golden.live, []);
}

/** The first start has delivered the rows 1 and 2, and the log 4. Row 3 is a dead letter, and the bookmark `before` precedes it. */
async function running(golden: EnvironmentPipeline, setup: readonly string[]): Promise<StoredPipeline> {
  golden.failing = ['3'];
  await using pipeline = golden.define();
  await pipeline.start();
  await golden.untilHandled(1, 2);
  await pipeline.bookmark('before');
  await golden.insert({ 3: 'bad', 4: 'a' });
  await golden.untilHandled(4);
  await untilParked(pipeline, 1);
  await pipeline.stop();
  const name = await golden.newOffsetName();
  assert.deepEqual([...golden.storage.keys()], [name]);

  await using stopped = golden.define();
  const { rows, delivered, pending, preexisting, missing } = await stopped.verify();
  const letters = (await stopped.deadLetters?.list()) ?? [];
  const stored = {
    ...(await storedEnvironment(golden, setup)),
    bookmarks: await golden.db.library.memoryOffsets({ storage: golden.storage }).bookmarks.list(name),
    letters: letters.map((letter) => ({ ...letter, event: recordOf(letter.event) })),
    verified: { rows, delivered, pending, preexisting, missing },
  };
  return assertContains(stored, /offsetScope:strandline_golden\./);
}

/** Unlike `stored`, it runs no command, because a pipeline without a checkpoint has nothing to verify. */
export async function storedEnvironment(
  golden: RecoveryPipeline,
  setup: readonly string[],
): Promise<StoredPipeline> {
  const { db } = golden;
  const listed = await db.run(`select table_name as name from information_schema.tables
    where table_schema = '${db.ownSchema}' order by 1`);
  const tables = listed.map(({ name }) => `${db.ownSchema}.${String(name)}`);
  const owners = `select format('alter table %I.%I owner to %I', schemaname, tablename, tableowner) as text
    from pg_tables where schemaname = '${db.ownSchema}' order by 1`;
  return {
    setup,
    stamp: await stampOf(db),
    offsets: Object.fromEntries(golden.storage),
    controls: NO_CONTROLS,
    letters: [],
    verified: {},
    storeServer: await golden.withStore((store) => store.checkpoints?.server?.()),
    dump: [
      ...(await dump(db, ['outbox', ...tables])),
      ...(db.kind === 'postgres' ? await db.run(owners) : []).map(({ text }) => String(text)),
    ],
  };
}
