import type { HistoryStore } from '@strandline/core';
import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  mysql,
  postgres,
  type OutboxEvent,
  type Pipeline,
  type RebuildOptions,
  type ReplayOptions,
  type ReplaySummary,
  type Source,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';

type Options = Parameters<HistoryStage['define']>[0];
type Outcome = Partial<ReplaySummary> & { ids: string[]; cleared: (string | undefined)[]; refusal?: string };

const EARLIEST = { from: 'earliest' } as const;

/** Replays one event at a time into a separate handler. A request without `from` is a rebuild. */
async function run(
  stage: HistoryStage,
  request: ReplayOptions | RebuildOptions,
  options?: Options,
): Promise<Outcome> {
  const outcome: Outcome = { ids: [], cleared: [] };
  const handler = ({ id }: OutboxEvent): void => void outcome.ids.push(id);
  await using pipeline = stage.define({
    concurrency: 1,
    onReplayStart: 'from' in request ? undefined : ({ key }) => void outcome.cleared.push(key),
    ...options,
  });
  try {
    const replay = await ('from' in request
      ? pipeline.replay({ handler, ...request })
      : pipeline.rebuild({ handler, ...request }));
    return { ...(await replay.finished), ...outcome };
  } catch (error) {
    expect(error).toMatchObject({ code: 'REPLAY_INCOMPLETE' });
    return { ...outcome, refusal: (error as Error).message };
  }
}

function historyOf(stage: HistoryStage): HistoryStore {
  const deadLetters = stage.store();
  // The stage stops this pipeline, which closes the store.
  stage.define({ deadLetters });
  return deadLetters.history?.('required') ?? expect.fail('The store has no history.');
}

/** Runs an owner until it has expired all entries, and has forgotten the ids of these deleted rows. */
async function expire(stage: HistoryStage, options?: Options, gone: readonly string[] = []): Promise<void> {
  await stage.sql('update strandline_history_segments set opened_at = 0, written_at = 0');
  const store = historyOf(stage);
  const owner: Pipeline = await stage.start(options);
  await waitUntil('the entries have expired', async () => (await store.expired(stage.name)) === null);
  await waitUntil('the ids are forgotten', async () => (await store.lookUp(stage.name, gone)).size === 0);
  await owner.stop();
}

/** As release 5b5a124 does it, which records no keys. */
async function expireUnlisted(stage: HistoryStage): Promise<void> {
  await stage.sql('update strandline_history_segments set opened_at = 0, written_at = 0');
  const store = historyOf(stage);
  const fence = { pipeline: stage.name, epoch: (await store.state(stage.name))?.epoch ?? 0 };
  for (let segment; (segment = await store.expired(stage.name)) !== null;)
    await store.expire(fence, segment, segment.ids);
}

async function deleteAndExpire(stage: HistoryStage, ids: readonly string[]): Promise<void> {
  await stage.sql(`delete from outbox where id in (${ids.join()})`);
  await expire(stage, {}, ids);
}

function sourceOf({ kind, outbox: { url } }: HistoryStage, outbox: object, start = 'now'): Source {
  const options = {
    url,
    outbox: { table: 'outbox', id: 'id', key: 'key', payload: 'payload', ...outbox },
    start: start as 'now' | 'snapshot',
  };
  return kind === 'postgres' ? postgres(options) : mysql(options);
}

/** A shared server's binlog has every event, so a replay from `earliest` would not depend on the history. */
async function stageOn(kind: DatabaseKind): Promise<HistoryStage> {
  const stage = await HistoryStage.create(kind);
  const source = stage.source.bind(stage);
  stage.source = (start) => {
    const whole = source(start);
    if (kind === 'postgres') return whole;
    return {
      ...whole,
      inspect: async (request) => {
        const state = await whole.inspect(request);
        return { ...state, earliest: stage.savedOffset(stage.name)?.watermark ?? state.earliest };
      },
    };
  };
  return stage;
}

const refused = (reason: RegExp): object => ({
  ids: [],
  cleared: [],
  refusal: expect.stringMatching(reason) as string,
});
const listed = (key: string, reason: RegExp): object => ({
  complete: false,
  incompleteKeys: [{ key, reason: expect.stringMatching(reason) as string }],
});

describe.each(sourceKinds)('on %s', (kind) => {
  test('a key without expired events is whole, also after rows were deleted', async () => {
    await using stage = await stageOn(kind);
    const old = await stage.deliver(['old', 'old']);
    await expire(stage);
    const [later = '', ...ids] = await stage.deliver(['old', 'new', 'new']);
    const whole = { ids, complete: true, omissions: [] };

    expect(await run(stage, { ...EARLIEST, key: 'new' })).toMatchObject(whole);
    expect(await run(stage, { key: 'new' })).toMatchObject({ ...whole, cleared: ['new'] });
    expect(await run(stage, { ...EARLIEST, key: 'old' })).toMatchObject({
      ids: [later],
      complete: false,
      omissions: [expect.stringMatching(/older than the history/)],
    });
    expect(await run(stage, { key: 'old' })).toMatchObject({ ids: [...old, later], complete: true });

    await stage.sql(`delete from outbox where id = ${old[0] ?? ''}`);
    const owner = await stage.start();
    const store = historyOf(stage);
    await waitUntil('the id is forgotten', async () => (await store.lookUp(stage.name, old)).size === 1);
    await owner.stop();
    for (const fromTable of [false, true]) {
      expect(await run(stage, { ...EARLIEST, key: 'new', fromTable })).toMatchObject(whole);
      expect(await run(stage, { ...EARLIEST, key: 'old', fromTable })).toMatchObject({
        complete: false,
        omissions: [expect.stringMatching(/deleted/)],
      });
    }
    expect(await run(stage, { keys: ['old', 'new'] })).toMatchObject({
      ...listed('old', /deleted/),
      ids,
      cleared: ['new'],
    });
    expect(await run(stage, {})).toMatchObject(refused(/deleted/));
  });

  test('the keys that an earlier release has expired are taken from their rows', async () => {
    await using stage = await stageOn(kind);
    const old = await stage.deliver(['before']);
    await expireUnlisted(stage);
    old.push(...(await stage.deliver(['listed'])));
    await expire(stage);
    old.push(...(await stage.deliver(['rolled back'])));
    await expireUnlisted(stage);
    await expire(stage, {}, []);
    old.push(...(await stage.deliver(['last'])));
    await expire(stage);
    await deleteAndExpire(stage, old);
    const keys = ['before', 'listed', 'rolled back', 'last', 'new'];
    await stage.deliver(keys);

    expect(await run(stage, { keys })).toMatchObject({ cleared: ['new'], keyCounts: { incomplete: 4 } });
  });

  test('rows whose order is unknown refuse a rebuild and a replay, unless it is accepted', async () => {
    await using stage = await stageOn(kind);
    await stage.sql('create table t (id varchar(20) primary key, k varchar(20), payload text, n int)');
    await stage.sql("insert into t values ('z', 'two', '1', 1), ('y', 'two', '2', 2), ('x', 'one', '3', 3)");
    const unordered = { source: sourceOf(stage, { table: 't', key: 'k' }) };
    await (await stage.start(unordered)).stop();

    expect(await run(stage, {}, unordered)).toMatchObject(refused(/outbox\.snapshotOrder/));
    expect(await run(stage, { keys: ['one', 'two'] }, unordered)).toMatchObject({
      ...listed('two', /outbox\.snapshotOrder/),
      ids: ['x'],
      cleared: ['one'],
    });
    const fromTable = { ...EARLIEST, fromTable: true };
    expect(await run(stage, { ...fromTable, key: 'one' }, unordered)).toMatchObject({ complete: true });
    for (const selection of [{}, { key: 'two' }, { keys: ['two'] }]) {
      expect((await run(stage, { ...fromTable, ...selection }, unordered)).ids).toEqual([]);
      const { ids, complete } = await run(
        stage,
        { ...fromTable, ...selection, acceptOrder: true },
        unordered,
      );
      expect({ complete, hasRows: ids.includes('y') }).toEqual({ complete: true, hasRows: true });
    }
    const ordered = { source: sourceOf(stage, { table: 't', key: 'k', snapshotOrder: ['n'] }) };
    expect(await run(stage, { key: 'two' }, ordered)).toMatchObject({ ids: ['z', 'y'], complete: true });
  });

  test('a rebuild does not follow ids that the history has seen out of order', async () => {
    await using stage = await stageOn(kind);
    await stage.sql('create table t (id serial primary key, k varchar(20), payload text)');
    await stage.sql("insert into t values (51, 'a', '1'), (1, 'a', '2')");
    const options = { source: sourceOf(stage, { table: 't', key: 'k' }) };
    const owner = await stage.start(options);
    await stage.sql("insert into t values (52, 'b', '1'), (2, 'b', '2')");
    await stage.untilHandled(['52', '2']);
    await owner.stop();

    expect(await run(stage, {}, options)).toMatchObject(refused(/Rows 52 and 2/));
    expect(await run(stage, { keys: ['a', 'b'] }, options)).toMatchObject({
      ...listed('a', /Rows 52 and 2/),
      ids: ['52', '2'],
    });
  });

  test('a rebuild has the rows from before the first start, except those that snapshotWhere left out', async () => {
    await using stage = await stageOn(kind);
    const [, ...before] = await stage.insert('a', 'a');
    const options = { source: sourceOf(stage, { snapshotWhere: `id >= ${before[0] ?? ''}` }, 'snapshot') };
    const ids = [...before, ...(await stage.deliver(['a'], options))];
    expect(await run(stage, {}, options)).toMatchObject({ ids, complete: true, tableOrder: null });
    await expire(stage, options);
    for (const selection of [{}, { key: 'a' }])
      expect(await run(stage, selection, options)).toMatchObject({ ids, complete: true });

    await using late = await stageOn(kind);
    const all = [...(await late.insert('a')), ...(await late.deliver(['a']))];
    expect(await run(late, {})).toMatchObject({ ids: all, complete: true, tableOrder: 'id' });
  });

  test('a history that was turned on later refuses a rebuild, unless that may be incomplete', async () => {
    await using stage = await stageOn(kind);
    const ids = [...(await stage.deliver(['a'], stage.unrecorded)), ...(await stage.deliver(['a']))];
    const fromTable = { ...EARLIEST, fromTable: true };

    expect(await run(stage, fromTable)).toMatchObject({ ids, complete: false });
    expect(await run(stage, {})).toMatchObject(refused(/may have been deleted/));
    expect(await run(stage, { allowIncomplete: true })).toMatchObject({ ids, cleared: [undefined] });
    expect(await run(stage, { key: 'a' })).toMatchObject({
      ...listed('a', /may have been deleted.*#keys-that-cannot-be-rebuilt/),
      cleared: [],
    });
  });

  test('a group of 2,500 keys is read by the index', async () => {
    await using stage = await stageOn(kind);
    const keys = Array.from({ length: 2_500 }, (_, index) => `k${String(index)}`);
    await stage.deliver([...keys, 'other']);
    const found: string[] = [];
    for await (const page of historyOf(stage).read(stage.name, { span: 1, keys, content: false }))
      found.push(...page.map(({ key }) => key));
    expect(found).toEqual(keys);
  });
});

// The cases above read the table and the expired keys on each database. These vary only what the history has recorded.
describe('on postgres', () => {
  test('a key whose row was gone before its entry expired is never whole again', async () => {
    await using stage = await stageOn('postgres');
    await deleteAndExpire(stage, await stage.deliver(['first']));
    await deleteAndExpire(stage, await stage.deliver(['second', 'first']));
    const ids = await stage.deliver(['first', 'second', 'new']);

    expect(await run(stage, { keys: ['first', 'second', 'new'] })).toMatchObject({
      ids: ids.slice(2),
      cleared: ['new'],
      keyCounts: { incomplete: 2 },
    });
  });

  test('no key is whole if an earlier release has expired an event whose row is gone', async () => {
    await using stage = await stageOn('postgres');
    await stage.deliver(['listed']);
    await expire(stage);
    const lost = await stage.deliver(['lost']);
    await expireUnlisted(stage);
    await deleteAndExpire(stage, lost);
    await stage.deliver(['lost']);

    expect(await run(stage, { key: 'lost' })).toMatchObject({ ...listed('lost', /deleted/), cleared: [] });
  });

  test('after a change of the key mapping, a key has the expired events of the rows that it maps to', async () => {
    await using stage = await stageOn('postgres');
    const remapped = { source: sourceOf(stage, { key: ({ id }: { id: unknown }) => `k${String(id)}` }) };
    const [id = ''] = await stage.deliver(['old']);
    await expire(stage, remapped);
    await stage.sql('delete from outbox');
    await expire(stage, remapped, [id]);

    expect(await run(stage, { key: `k${id}` }, remapped)).toMatchObject(listed(`k${id}`, /deleted/));
  });

  test('a rebuild reads no table that cannot have older rows, and needs none with payloads', async () => {
    await using stage = await stageOn('postgres');
    const history = { payloads: true };
    const ids = await stage.deliver(['a', 'a'], { history });
    await stage.sql('delete from outbox');
    const source = stage.source();
    const unscanned: Source = {
      ...source,
      outbox: async (request) => {
        const outbox = (await source.outbox?.(request)) ?? null;
        return outbox && Object.assign(outbox, { scan: () => expect.fail('The table was scanned.') });
      },
    };

    for (const selection of [{}, { key: 'a' }])
      expect(await run(stage, selection, { history, source: unscanned })).toMatchObject({
        ids,
        complete: true,
        tableOrder: null,
      });
  });
});
