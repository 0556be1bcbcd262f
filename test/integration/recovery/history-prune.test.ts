import { databaseKinds, waitUntil } from '@strandline/test-kit';
import type { Pipeline } from 'strandline';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

const DAY = 86_400_000;

afterEach(() => {
  vi.useRealTimers();
});

/** Only the clock of this process, by which the retention is measured. */
function skipAhead(milliseconds: number): void {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + milliseconds, shouldAdvanceTime: true });
}

const prune = (pipeline: Pipeline, dryRun = false): ReturnType<Pipeline['prune']> =>
  pipeline.prune({ keep: 0, patience: 60_000, dryRun });

describe.each(databaseKinds)('pruning with a history on %s', (kind) => {
  test('keeps rows within the retention, and rows that were never read even after it', async () => {
    await using stage = await HistoryStage.create(kind);
    const early = await stage.deliver(['a']);
    const missed = await stage.insert('a');
    await stage.define().offset.set('now');
    const late = await stage.deliver(['a']);
    const running = await stage.start();
    expect(await prune(running)).toMatchObject({ figures: { rowsDeleted: 0 } });
    await running.stop();

    skipAhead(8 * DAY);
    const later = await stage.start();
    await waitUntil(
      'the entries have expired',
      async () => (await later.history?.ofKey('a'))?.events.length === 0,
    );
    expect(await stage.outbox.idsAbove('0')).toEqual([...early, ...missed, ...late]);
    expect((await prune(later, true)).survey?.rows).toBe(2);
    const { outcome, figures } = await prune(later);
    expect(await stage.outbox.idsAbove('0')).toEqual(missed);
    expect(outcome).toBe('heldBack');
    expect(figures.heldBack[0]?.why).toContain('never recorded');
  });

  test('drops a partition only when its rows are free', async () => {
    await using stage = await HistoryStage.create(kind);
    await stage.sql('drop table outbox');
    const key = kind === 'postgres' ? 'key' : '`key`';
    const columns = `${key} varchar(64), payload text, created_at`;
    if (kind === 'postgres')
      await stage.sql(`create table outbox (id bigint, ${columns} timestamp, primary key (id, created_at))
          partition by range (created_at);
        create table p2020 partition of outbox for values from ('2020-01-01') to ('2021-01-01');
        create table p2021 partition of outbox for values from ('2021-01-01') to ('2022-01-01')`);
    else
      await stage.sql(`create table outbox (id bigint, ${columns} datetime, primary key (id, created_at))
        partition by range columns (created_at) (partition p2020 values less than ('2021-01-01'),
          partition p2021 values less than ('2022-01-01'), partition later values less than (maxvalue))`);
    const insert = (id: number, year: number): Promise<void> =>
      stage.sql(
        `insert into outbox (id, ${key}, created_at) values (${String(id)}, 'a', '${String(year)}-06-01')`,
      );
    await insert(1, 2020);
    const pipeline = await stage.start({ history: { payloads: true } });
    await insert(2, 2021);
    await stage.untilHandled(['2']);

    const { figures } = await pipeline.prune({ keep: DAY, patience: 60_000 });
    expect(figures).toMatchObject({ partitionsDropped: 1, rowsDeleted: 0 });
    expect(await stage.outbox.idsAbove('0')).toEqual(['1']);
  });
});

test('a bookmark is refused once the events after it have expired', async () => {
  await using stage = await HistoryStage.create('postgres');
  await stage.deliver([]);
  await stage.define().bookmark('old');
  await stage.deliver(['a']);
  skipAhead(8 * DAY);
  const pipeline = await stage.start();
  await waitUntil(
    'the entry has expired',
    async () => (await pipeline.history?.ofKey('a'))?.events.length === 0,
  );
  await pipeline.stop();
  const fresh = await stage.deliver(['a']);

  await stage.expectRefusal({ from: { bookmark: 'old' } }, /history\.retention/);
  expect(await stage.define().previewReplay({ from: 'earliest' })).toMatchObject({
    complete: false,
    omissions: [expect.stringMatching(/expired/)],
  });
  expect(await stage.replayedIds({ from: 'earliest' })).toEqual(fresh);
  expect(await stage.define().bookmarks.diagnose()).toContainEqual(
    expect.objectContaining({ check: 'pipeline-bookmarks', result: 'warn' }),
  );
});

test('a running replay keeps its rows beyond the retention', async () => {
  await using stage = await HistoryStage.create('postgres');
  const history = { retention: 120_000 };
  await stage.deliver(['a'], { history });
  const pipeline = await stage.start({ history });
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const replay = await pipeline.replay({ from: 'earliest', key: 'a', handler: () => released });
  skipAhead(history.retention);
  const during = await prune(pipeline);
  release();
  await replay.finished;
  expect(during.figures.rowsDeleted).toBe(0);
  expect((await prune(pipeline)).figures.rowsDeleted).toBe(1);
});

test("a pipeline whose history has the payloads keeps the rows that another pipeline's history needs", async () => {
  await using stage = await HistoryStage.create('postgres');
  const name = `${stage.name}_other`;
  await stage.start();
  const other = await stage.start({ name, history: { payloads: true } });
  const ids = await stage.insert('a');
  await waitUntil('both have handled it', () => stage.handled.length === 2);
  expect((await prune(other)).figures.rowsDeleted).toBe(0);

  skipAhead(8 * DAY);
  // The implied store has neither history.
  const implied = { history: { payloads: true }, deadLetters: undefined };
  await expect(prune(stage.define({ name, ...implied }))).rejects.toThrow('does not name that SQL store');
  const { figures } = await prune(stage.define({ name: `${stage.name}_third`, ...implied }));
  expect(figures.heldBack).toMatchObject([stage.name, name].map((one) => ({ who: `pipeline ${one}` })));
  expect(await stage.outbox.idsAbove('0')).toEqual(ids);
  expect((await prune(other)).figures.rowsDeleted).toBe(1);
});
