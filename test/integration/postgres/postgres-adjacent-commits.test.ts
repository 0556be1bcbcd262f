import { startPostgres } from '@strandline/servers';
import {
  faultless,
  PipelineRuns,
  PostgresTestOutbox,
  testDatabase,
  type CommittedEvent,
  type OutboxSession,
  type PostgresTransaction,
} from '@strandline/test-kit';
import { expect, test } from 'vitest';

/** Rounds in which the two records are adjacent. A confirmation that is too large fails in each of them. */
const ROUNDS = 3;
/** The server's own background writes can come between the two commits. */
const MAX_TRIES = 20;

/** One commit record can end where the next one starts, so confirming one byte too many loses a transaction. */
test.each([
  ['both are sent at once, and the process is killed while it handles the second', 'together'],
  ['the process is killed before the second commits', 'apart'],
] as const)(
  'the second of two transactions with adjacent commit records is delivered when %s',
  async (_, kind) => {
    // No other test may write between the two commits.
    await using server = await startPostgres({ exclusive: true });
    await using outbox = await PostgresTestOutbox.create(server.url);
    const { db } = outbox;
    const witness = await outbox.witness();
    await using one = await outbox.session();
    await using other = await outbox.session();
    // Nor may the pipeline's checkpoint.
    await using store = await testDatabase();
    const letters = { postgres: { url: store.url } };
    await using runs = await PipelineRuns.prepare(outbox, {
      name: 'touching',
      letters,
      behaviour: { hold: ['*'] },
    });
    const { history } = runs;
    let run = await runs.start();

    const insert = async (session: OutboxSession, key: string): Promise<void> => {
      await session.begin();
      await session.insert([{ key }]);
    };
    const handle = async ({ id, key }: CommittedEvent): Promise<void> => {
      run.release(key);
      await history.until(`event ${id} had succeeded`, () => history.succeeded.has(id), 10_000);
    };
    for (let touching = 0, tried = 0; touching < ROUNDS; tried += 1) {
      expect(tried, 'something else writes to this server between two commits').toBeLessThan(MAX_TRIES);
      await insert(one, `x${String(tried)}`);
      await insert(other, `y${String(tried)}`);
      await Promise.all([one.commit(), ...(kind === 'together' ? [other.commit()] : [])]);
      const seen = await witness.transactions();
      const first = at(seen, kind === 'together' ? -2 : -1);
      await handle(first.event);
      // With `apart`, the slot is confirmed exactly up to the end of the first, which is where the second starts.
      const confirmed = kind === 'together' ? first.commitLsn : first.endLsn;
      await db.waitFor('the first is confirmed', confirmedUpTo, [db.slot(), String(confirmed)]);
      await run.kill();
      if (kind === 'apart') await other.commit();
      const second = at(await witness.transactions(), -1);
      if (second.commitLsn === first.endLsn) touching += 1;
      run = await runs.start();
      await handle(second.event);
    }
    expect(outbox.check(await witness.events(), history)).toMatchObject(faultless);
    expect(await run.stop()).toEqual({ code: 0, signal: null });
  },
);

const confirmedUpTo = `SELECT confirmed_flush_lsn >= '0/0'::pg_lsn + $2::numeric FROM pg_replication_slots
  WHERE slot_name = $1`;

/** A transaction of one row, counted from the end of the list. */
function at(
  transactions: readonly PostgresTransaction[],
  index: number,
): PostgresTransaction & { readonly event: CommittedEvent } {
  const transaction = transactions.at(index);
  const event = transaction?.events[0];
  if (transaction === undefined || event === undefined)
    throw new Error('The witness saw no such transaction.');
  return { ...transaction, event };
}
