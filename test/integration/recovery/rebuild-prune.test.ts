import type { OutboxPruner } from '@strandline/core';
import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { memoryOffsets, PermanentError, type OutboxEvent, type Pipeline, type Source } from 'strandline';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

const DAY = 86_400_000;
const WAITS = {
  outcome: 'heldBack',
  figures: { rowsDeleted: 0, heldBack: [{ why: expect.stringContaining('keys release replay:') as string }] },
};

afterEach(() => {
  vi.useRealTimers();
});

/** Only the clock of this process, by which the retention and the pins are measured. */
function skipAhead(milliseconds: number): void {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + milliseconds, shouldAdvanceTime: true });
}

const prune = (pipeline: Pipeline): ReturnType<Pipeline['prune']> =>
  pipeline.prune({ keep: 0, patience: 60_000 });

/** A running pipeline whose three rows are older than its history, so that only the table has them. */
async function expired(
  kind: DatabaseKind,
): Promise<{ stage: HistoryStage; owner: Pipeline; ids: string[] } & AsyncDisposable> {
  const stage = await HistoryStage.create(kind);
  const ids = await stage.deliver(['a', 'a', 'a']);
  skipAhead(8 * DAY);
  const owner = await stage.start();
  await waitUntil(
    'the entries have expired',
    async () => (await owner.history?.ofKey('a'))?.events.length === 0,
  );
  return { stage, owner, ids, [Symbol.asyncDispose]: () => stage[Symbol.asyncDispose]() };
}

/** Clears the keys and fails. */
async function failRebuild(
  stage: HistoryStage,
  request: Parameters<Pipeline['rebuild']>[0] = {},
): Promise<void> {
  const fail = (): never => {
    throw new PermanentError('fails');
  };
  await using pipeline = stage.rebuildable({ handle: fail, handlers: { second: () => fail() } });
  await expect((await pipeline.rebuild(request)).finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
}

async function rebuiltIds(
  stage: HistoryStage,
  request: Parameters<Pipeline['rebuild']>[0] = {},
): Promise<string[]> {
  const ids: string[] = [];
  await using pipeline = stage.rebuildable({ handle: ({ id }: OutboxEvent) => void ids.push(id) });
  expect(await (await pipeline.rebuild({ ...request, restart: true })).finished).toMatchObject({
    complete: true,
  });
  return ids;
}

/** A source whose pruner calls `pause` before each call of one method. */
function pausingAt(source: Source, method: 'remove' | 'load', pause: () => Promise<unknown>): Source {
  const pruner: Source['pruner'] = async (request) => {
    const real = (await source.pruner?.(request)) ?? expect.fail('There is no pruner.');
    return new Proxy<OutboxPruner>(real, {
      get: (_, name): unknown => {
        const member: unknown = Reflect.get(real, name);
        if (typeof member !== 'function') return member;
        const call = (...args: unknown[]): unknown => Reflect.apply(member, real, args);
        return name === method ? (...args: unknown[]) => pause().then(() => call(...args)) : call;
      },
    });
  };
  return { ...source, pruner };
}

describe.each(sourceKinds)('on %s', (kind) => {
  test.each(kind === 'postgres' ? [{}] : [{ key: 'a' }])(
    'pruning waits for an unfinished rebuild of %o, for however long',
    async (request) => {
      await using setup = await expired(kind);
      const { stage, owner, ids } = setup;
      // It can read neither the holds nor the offset of the rebuild.
      const other = await stage.start({
        name: `${stage.name}_other`,
        history: { payloads: true },
        offsets: memoryOffsets(),
      });
      await failRebuild(stage, request);
      skipAhead(30 * DAY);
      for (const pipeline of [owner, stage.define()]) expect(await prune(pipeline)).toMatchObject(WAITS);
      // It cannot know the name of the rebuild either.
      expect(await prune(other)).toMatchObject({
        outcome: 'heldBack',
        figures: {
          rowsDeleted: 0,
          heldBack: [{ commands: [{ args: ['keys', 'list', '--pipeline', stage.name] }] }],
        },
      });

      expect(await rebuiltIds(stage, request)).toEqual(ids);
      expect((await prune(other)).figures.rowsDeleted).toBe(3);
    },
  );
});

test.each([{}, { key: 'a' }, { handler: 'second' }])(
  'pruning continues when a rebuild of %o is abandoned',
  async (request) => {
    await using setup = await expired('postgres');
    const { stage, owner } = setup;
    await failRebuild(stage, request);
    expect(await prune(owner)).toMatchObject(WAITS);
    expect(await owner.control.release(`replay:${stage.name}-replay`)).toMatchObject({ changed: true });
    expect((await prune(owner)).figures.rowsDeleted).toBe(3);
  },
);

test('a refused attempt to resume a replay whose key was released does not stop pruning again', async () => {
  await using site = await expired('postgres');
  const { stage, owner, ids } = site;
  const fail = ({ id }: OutboxEvent): void => {
    if (id === ids[2]) throw new PermanentError('fails');
  };
  await using pipeline = stage.define({ handle: fail });
  const request = { from: 'earliest', fromTable: true, key: 'a' } as const;
  await expect((await pipeline.replay(request)).finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
  await owner.control.release(`replay:${stage.name}-replay:a`);
  await expect(pipeline.replay(request)).rejects.toMatchObject({ code: 'REPLAY_UNFINISHED' });
  expect(await prune(owner)).toMatchObject({ figures: { rowsDeleted: 3 } });
});

test('a hold without a pin, as an earlier release leaves it, keeps the rows and the history', async () => {
  await using stage = await HistoryStage.create('postgres');
  const history = { payloads: true };
  const ids = await stage.deliver(['a', 'a'], { history });
  await stage.sql('delete from outbox');
  await failRebuild(stage);
  await stage.sql('delete from strandline_history_holds');
  skipAhead(30 * DAY);
  const deadLetters = stage.store();
  await stage.start({ history, deadLetters });
  const store = deadLetters.history?.('if-present');
  await waitUntil('the owner has pinned it', async () => (await store?.holders?.(stage.name))?.length === 1);
  expect(await rebuiltIds(stage)).toEqual(ids);
});

test('a round that has found its rows spares them for a rebuild that begins then', async () => {
  await using setup = await expired('postgres');
  const { stage, ids } = setup;
  const source = pausingAt(stage.source(), 'load', () => failRebuild(stage));
  expect(await prune(stage.define({ source }))).toMatchObject(WAITS);
  expect(await rebuiltIds(stage)).toEqual(ids);
});

test('a rebuild waits for a deletion that is on its way, and then clears nothing', async () => {
  await using setup = await expired('postgres');
  const { stage } = setup;
  let rebuild: Promise<unknown> = Promise.resolve();
  const source = pausingAt(stage.source(), 'remove', () => {
    rebuild = stage
      .rebuildable()
      .rebuild({})
      .catch((error: unknown) => error);
    return waitUntil('the rebuild waits', () => stage.log.count('Waiting for pruning') > 0);
  });
  expect((await prune(stage.define({ source }))).figures.rowsDeleted).toBe(3);
  expect(await rebuild).toMatchObject({ code: 'REPLAY_INCOMPLETE' });
  expect(stage.clearings).toBe(0);
});

test('a plain replay from the table keeps its rows', async () => {
  await using setup = await expired('postgres');
  const { owner } = setup;
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const replay = await owner.replay({ from: 'earliest', fromTable: true, handler: () => released });
  const during = await prune(owner);
  release();
  expect(during).toMatchObject(WAITS);
  expect(await replay.finished).toMatchObject({ events: 3 });
  expect((await prune(owner)).figures.rowsDeleted).toBe(3);
});

test('a round that has not listed a new pipeline spares the rows that it starts from', async () => {
  await using setup = await expired('postgres');
  const { stage } = setup;
  const startFrom = { pipeline: stage.name, at: 'earliest', fromTable: true } as const;
  const start = (): Promise<Pipeline> => stage.start({ name: `${stage.name}_v2`, startFrom });
  expect(await prune(stage.define({ source: pausingAt(stage.source(), 'load', start) }))).toMatchObject({
    outcome: 'heldBack',
    figures: {
      rowsDeleted: 0,
      heldBack: [{ why: expect.stringContaining('startFrom is running') as string }],
    },
  });
  await waitUntil('it has delivered them', () => stage.handled.length === 6);
});

test('a partition is not detached under a rebuild that begins after it was found free', async () => {
  await using stage = await HistoryStage.create('postgres');
  await stage.sql(`drop table outbox;
    create table outbox (id bigint, key text, payload text, created_at timestamp, primary key (id, created_at))
      partition by range (created_at);
    create table p2020 partition of outbox for values from ('2020-01-01') to ('2021-01-01');
    create table p2999 partition of outbox for values from ('2999-01-01') to ('3000-01-01')`);
  const owner = await stage.start({ history: { payloads: true } });
  await stage.sql("insert into outbox values (1, 'a', 'p', '2020-06-01')");
  await stage.untilHandled(['1']);
  const history = { payloads: true };
  const source = pausingAt(stage.source(), 'load', () => failRebuild(stage));
  const during = await stage.define({ source, history }).prune({ keep: DAY, patience: 60_000 });
  expect(during).toMatchObject(WAITS);
  expect(await stage.outbox.idsAbove('0')).toEqual(['1']);

  expect(await rebuiltIds(stage)).toEqual(['1']);
  expect((await owner.prune({ keep: DAY, patience: 60_000 })).figures.partitionsDropped).toBe(1);
});
