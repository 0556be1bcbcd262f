import { recordOf, type EventRecord } from '@strandline/core';
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { InboxAdapter } from 'strandline';
import { waitUntil } from '../../kit/src/wait-until.js';
import type { IdsFixture, StoredPipeline } from '../fixtures.js';
import { untilParked, type RecoveryPipeline } from '../recovery-pipeline.js';
import { dump } from './dump.js';
import { ageHistory, assertContains, deliver, stored, untilExpired, type Stage } from './stage.js';

/** Has a release store the records by which it tells an event from another one with its id. */
export async function idsFixture(stage: Stage): Promise<IdsFixture> {
  return {
    remembered: await stage.play(remembered),
    corrected: await stage.play(corrected),
    ormInbox: await stage.play(ormInbox),
  };
}

/** Rows 1, 2 and 3 have expired from the history, which has no entry left. They are still in the table. */
async function remembered(golden: RecoveryPipeline): Promise<IdsFixture['remembered']> {
  await deliver(golden, { 1: 'a', 2: 'b', 3: 'c' });
  await ageHistory(golden);
  {
    await using pipeline = golden.define();
    await pipeline.start();
    await untilExpired(golden);
  }
  assert.deepEqual(await golden.entries(), []);
  const stamped = await golden.rememberedIds();
  assert.equal(stamped.filter(({ stamp }) => stamp !== undefined).length, 3);
  return { stamped, ...assertContains(await stored(golden), /expired key digests:/) };
}

/**
 * The history keeps payloads from row 2 on. Row 1 was rewritten, and an operator has accepted it as reformatted. Row 2 was discarded, and
 * replaced by a row of the type `corrected` with its id and key. The dead letter is deleted, so only the mark tells the two apart.
 */
async function corrected(golden: RecoveryPipeline): Promise<StoredPipeline> {
  const { db } = golden;
  const options = { history: { payloads: true } };
  await deliver(golden, { 1: 'a' });
  await db.run(`update outbox set payload = '{"n": 1e0}'`);
  golden.failing = ['2'];
  {
    await using pipeline = golden.define(options);
    const { reformatted } = await pipeline.verify({ acceptReformatted: true });
    assert.deepEqual(reformatted, { accepted: 1, refused: 0 });
    await pipeline.start();
    await golden.insert({ 2: 'a' });
    await untilParked(pipeline, 1);
    assert.equal(await pipeline.deadLetters?.discard('a'), 1);
    golden.failing = [];
    // The mark tells the rows apart by their commit times, which a binlog has in whole seconds.
    await delay(1_000);
    await db.run('delete from outbox where id = 2');
    await db.run("insert into outbox values (2, 'a', 'corrected', '{}')");
    await golden.untilHandled(2);
  }
  {
    await using pipeline = golden.define(options);
    await pipeline.start();
    const letters = 'select 1 from strandline_dead_letters';
    await waitUntil('the discarded letter is deleted', async () => (await db.run(letters)).length === 0);
  }
  return stored(golden);
}

/**
 * An inbox on an adapter has applied row 1. The effect of row 2 has sent COMMIT and then failed, and the event is parked. Postgres has
 * refused that commit. On MySQL and MariaDB it has left the record with its mark.
 */
async function ormInbox(golden: RecoveryPipeline): Promise<IdsFixture['ormInbox']> {
  const { db } = golden;
  const [schema, table] = [`create schema ${db.ownSchema}`, `${db.ownSchema}.strandline_inbox`];
  await db.run(schema);
  const events: EventRecord[] = [];
  const handle = db.library.inbox(hidingConnection(db.adapter()), async (tx, event) => {
    events.push(recordOf(event));
    if (event.id === '1') return;
    await tx.query('commit');
    throw new Error('The second half has failed.');
  });
  {
    await using pipeline = golden.define({ handle });
    await pipeline.start();
    // A dead letter keeps the stack of its error, which would name the checkout's folder.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    await golden.insert({ 1: 'a', 2: 'a' });
    await untilParked(pipeline, 1);
    Error.stackTraceLimit = stackTraceLimit;
  }
  const inboxDump = [schema, ...(await dump(db, [table]))];
  assert.equal(/X'0{16}/.test(inboxDump.join()), db.kind !== 'postgres');
  return { events, inboxDump, ...(await stored(golden)) };
}

interface Querying {
  query(sql: string): Promise<unknown>;
}

/**
 * An inbox that finds the connection closes it before the effect's COMMIT, which leaves no mark. It looks in `tx`, and at the driver's
 * calls while `runSql` is on the stack.
 */
function hidingConnection(adapter: InboxAdapter<Querying>): InboxAdapter<Querying> {
  return {
    transaction: (work) => adapter.transaction((tx) => work({ query: (sql) => tx.query(sql) })),
    runSql: (tx, sql) => Promise.resolve().then(() => tx.query(sql)),
  };
}
