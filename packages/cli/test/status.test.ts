import {
  advise,
  givingUp,
  NO_CONTROLS,
  question,
  strandline,
  StrandlineError,
  type Controls,
  type InstanceReport,
  type LogState,
  type Offset,
  type PipelineOffsets,
  type Source,
  type WaitingKey,
} from '@strandline/core';
import type { InstanceDetails } from '@strandline/pipeline';
import { Ansis } from 'ansis';
import { describe, expect, test } from 'vitest';
import { fitted } from '../src/commands/status/fit.js';
import { collectState, COUNTED_KEYS } from '../src/inspect/collect.js';
import { reportOf, type StatusReport } from '../src/inspect/report.js';
import { statusText } from '../src/commands/status/text.js';
import { createDisplay, watch } from '../src/commands/status/watch.js';
import { ScriptedPipeline } from './scripted-pipeline.js';

const details: InstanceDetails = {
  repairing: false,
  repairs: 0,
  lastRepair: null,
  paused: null,
  watermark: 'p5',
  settledBefore: '2026-01-01T00:00:00.000000Z',
  watermarkAge: 2,
  source: { state: 'streaming', lagBytes: 0, lagEvents: null, reconnects: 0 },
  oldest: null,
  rates: null,
  error: null,
  offsetsAvailable: true,
  lettersAvailable: true,
  suspecting: false,
  unsaved: 0,
  unsettled: 0,
  bytes: 0,
  strands: 0,
  running: 0,
  stuck: 0,
  backoff: 0,
  exhausted: 0,
  halted: 0,
  held: 0,
  parked: 0,
  full: 0,
  releasing: 0,
  overflowing: 0,
  heldReleased: 0,
  settled: 9,
  turns: [],
  failing: [],
  hot: [],
  parkedKeys: [],
  fullKeys: [],
  succeeded: 9,
  parkedEvents: 0,
  skippedEvents: 0,
  filtered: 0,
  ignored: 0,
  hung: 0,
  hungFor: 0,
  breaker: null,
  partial: false,
  prune: null,
  partitions: null,
};

const offset: Offset = {
  identity: {},
  watermark: 'p5',
  completed: [{ first: 'p7', last: 'p8' }],
  epoch: 3,
  revision: 40,
  savedAt: '2026-01-01T00:00:00.000Z',
};

const log: LogState = {
  identity: {},
  head: 'p9',
  earliest: 'p1',
  retainedBytes: 8_192,
  bytesBehind: () => 400,
  compare: () => 0,
};

function instance(id: string, state: string, rest: Partial<InstanceReport> = {}): InstanceReport {
  return {
    id,
    host: `host-${id}`,
    pid: 7,
    state,
    epoch: null,
    details: null,
    startedAt: '2026-01-01T00:00:00.000Z',
    reportedAt: '2026-01-01T00:00:05.000Z',
    ...rest,
  };
}

interface World {
  /** Awaited by each read of the reports and the controls. */
  readonly sqlStore?: () => Promise<unknown>;
  readonly controls?: Controls;
  readonly offset?: () => Promise<Offset | null>;
  readonly instances?: readonly InstanceReport[];
  readonly log?: () => Promise<LogState>;
  readonly replacedAt?: string;
  readonly parked?: readonly WaitingKey[];
}

async function reported(world: World = {}): Promise<StatusReport> {
  const load = world.offset ?? (() => Promise.resolve(offset));
  const pipeline = new ScriptedPipeline('shop', {
    offsets: {
      load,
      instances: { list: async () => (await world.sqlStore?.(), world.instances ?? []) },
      bookmarks: { list: () => Promise.resolve([]) },
      replaced: () => Promise.resolve({ replacedAt: world.replacedAt }),
      controls: { load: async () => (await (world.sqlStore ?? load)(), world.controls ?? NO_CONTROLS) },
    } as unknown as PipelineOffsets,
    source: { inspect: world.log ?? (() => Promise.resolve(log)) } as unknown as Source,
  });
  const { parked } = world;
  const deadLetters = parked && {
    counts: () => Promise.resolve({ keys: parked.length, waiting: parked.length, skipped: 0 }),
    parkedKeys: () => Promise.resolve(parked.length),
    waitingKeys: (_: unknown, limit: number) => Promise.resolve(parked.slice(0, limit)),
  };
  return reportOf(await collectState(Object.assign(pipeline, deadLetters && { deadLetters }), COUNTED_KEYS));
}

function text(report: StatusReport, verbose = false): string {
  return statusText(report, new Ansis(0), verbose);
}

const unreachable = Object.assign(new Error('Redis is unreachable. Start it.'), {
  code: 'OFFSETS_UNAVAILABLE',
  remedy: 'Start it.',
});

test('a healthy pipeline takes two lines', async () => {
  const busy = { ...details, ignored: 2, hot: [{ key: '42', events: 8 }] };
  const instances = [instance('a', 'running', { epoch: 3, details: busy }), instance('b', 'standby')];
  expect(text(await reported({ instances })).split('\n')).toEqual([
    'shop  running on host-a (pid 7) since 2026-01-01T00:00:00.000Z, 1 standby',
    '  lag 0 events, 0 s; 9 events succeeded, 2 ignored since the takeover',
    '',
  ]);
});

describe('stuck keys', () => {
  const error = (message: string): WaitingKey['error'] & object => ({ name: 'Error', code: null, message });
  const headings = async (count: number, own: Partial<InstanceDetails> = {}): Promise<string[]> => {
    const parked = Array.from({ length: count }, (_, n) => ({
      key: String(n),
      reason: 'failed',
      error: error(n < 190 ? `no template for order ${String(n)}` : 'no address'),
      releaseAt: null,
    }));
    const instances = [instance('a', 'running', { epoch: 3, details: { ...details, ...own } })];
    const report = await reported({ instances, parked });
    expect(report.stuckKeys).toHaveLength(10);
    return text(report).match(/^ {2}(?:key |\(and ).*/gm) ?? [];
  };

  test('are grouped by cause, also by one that the first ten lack', async () => {
    expect(await headings(200)).toEqual([
      '  key 0 (parked), and 189 more with this cause: 1, 2, 3, …',
      '  key 190 (parked), and 9 more with this cause: 191, 192, 193, …',
    ]);
  });

  test('that were not examined are not ascribed to a cause', async () => {
    expect(await headings(COUNTED_KEYS + 7)).toEqual([
      '  key 190 (parked), and at least 4809 more with this cause: 191, 192, 193, …',
      '  key 0 (parked), and at least 189 more with this cause: 1, 2, 3, …',
      '  (and 7 more parked keys: `strandline dead-letters list --pipeline shop`)',
    ]);
    const one = { state: 'halted', events: 1, attempt: 3, age: 9, nextTryIn: null, error: error('no') };
    const failing = Array.from({ length: 10 }, (_, n) => ({ ...one, key: String(n) }));
    expect(await headings(0, { failing, halted: 200 })).toEqual([
      '  key 0 (halted), and at least 9 more with this cause: 1, 2, 3, …',
      '  (and 190 more halted keys: the console lists them)',
    ]);
  });
});

test('the busiest keys are listed', async () => {
  const listing = async (key: string): Promise<string> => {
    const owner = instance('a', 'running', { epoch: 3, details: { ...details, hot: [{ key, events: 82 }] } });
    return text(await reported({ instances: [owner] }), true);
  };
  expect(await listing('42')).toMatch(/hottest:\n +42 +82 events/);
});

describe('a partitioned log', () => {
  const position = '0:10 1:5 2:7 3:1';
  const state: LogState = { ...log, head: position, earliest: '0:0 1:0 2:0 3:0', bytesBehind: () => null };
  const whole: Offset = { ...offset, watermark: position };
  const member = (id: string, partitions: number[], lagEvents: number): InstanceReport =>
    instance(id, partitions.length === 0 ? 'standby' : 'running', {
      epoch: partitions.length,
      details: {
        ...details,
        partitions,
        unsettled: 2,
        strands: 2,
        watermark: partitions.map((n) => `${String(n)}:1`).join(' '),
        source: { state: 'streaming', lagBytes: null, lagEvents, reconnects: 0 },
      },
    });
  const world = { offset: () => Promise.resolve(whole), log: () => Promise.resolve(state) };

  test('shows every process that shares it, and their combined figures', async () => {
    const report = await reported({
      ...world,
      instances: [member('a', [0, 1, 3], 5), member('b', [2], 0), member('c', [], 0)],
    });
    expect(report.problems).toEqual([]);
    expect(report.owners.map(({ id }) => id)).toEqual(['a', 'b']);
    expect(report.owner?.id).toBe('a');
    expect(report.lag).toMatchObject({ events: 9, moreEvents: false, bytes: null });
    expect(text(report)).toContain('shop  running in 2 processes, 1 standby\n');
    expect(text(report, true)).toContain('partitions 0-1, 3: host-a (pid 7)');
    expect(text(report, true)).toContain('partition 2: host-b (pid 7)');
    expect(text(report)).toMatch(/lag +9 events, /);
    expect(text(report, true)).toContain('5 records to read');
    expect(text(report, true)).toContain('4 events of 4 keys');
  });

  test('reports a problem if a partition has no owner', async () => {
    const report = await reported({ ...world, instances: [member('a', [0, 1], 0)] });
    expect(report.problems).toEqual([
      'no process owns partitions 2-3. If this outlasts a rebalance, check the logs of the processes',
    ]);
  });

  test('shows the number of waiting records while nothing runs', async () => {
    const counted = { ...world, log: () => Promise.resolve({ ...state, eventsBehind: () => 12 }) };
    expect((await reported(counted)).lag).toMatchObject({ events: 12, moreEvents: false });
  });
});

describe('pauses and holds', () => {
  const order = { by: 'ann@shop-1', at: '2026-01-01T00:00:00.000Z', note: 'the bank has called' };
  const held = Array.from({ length: 12 }, (_, n) => ({ key: `key ${String(n)}`, ...order }));

  test('are shown with their author, time and note, and count as problems', async () => {
    const report = await reported({
      instances: [instance('a', 'running', { epoch: 3, details: { ...details, held: 2, strands: 2 } })],
      controls: { revision: 7, paused: order, held },
    });
    expect(report.problems).toEqual([
      'the pipeline was paused by ann@shop-1 at 2026-01-01T00:00:00.000Z: the bank has called. To resume it, run `strandline resume --pipeline shop`',
      '12 keys held: held events wait until they are released. For who holds each key and how to release it, see `strandline keys list --pipeline shop`',
    ]);
    expect(report).toMatchObject({ pausedBy: order, heldKeys: { count: 12 } });
    expect(text(report)).toMatch(
      /key key 0 \(held\), and 11 more with this cause: key 1, key 2, key 3, …\n.*ann@shop-1 has held it since 2026\S+ the bank has called\n.* No\n.*keys release 'key 0' --pipeline shop`\n/,
    );
    expect(text(report, true)).toContain('0 waiting, 0 retrying, 2 held');
  });

  test("are distinguished from a replay's hold", async () => {
    const hold = { ...order, key: 'replay:again', by: 'replay process 1 on shop-1' };
    const report = await reported({
      instances: [instance('a', 'running', { epoch: 3, details: { ...details, paused: 'replay' } })],
      controls: { revision: 7, paused: null, held: [hold] },
    });
    expect(report).toMatchObject({ heldKeys: { count: 0 }, replayHolds: [{ replay: 'again', key: null }] });
    expect(report.problems).toEqual([
      expect.stringMatching(
        /^the replay again has held all keys .*\n.*\n.* release replay:again --pipeline shop`. This gives up /,
      ),
    ]);
    expect(text(report)).not.toContain('operator');
  });

  test('are omitted when there are none', async () => {
    const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details })] });
    expect([report.problems, report.pausedBy, report.heldKeys]).toEqual([[], null, { count: 0, first: [] }]);
    expect(text(report)).not.toContain('held');
  });
});

describe('pruning', () => {
  const prune: NonNullable<typeof details.prune> = {
    outbox: 'public.outbox',
    state: 'waiting',
    rowsDeleted: 12_000,
    partitionsDropped: 1,
    candidates: 7,
    oldest: '2026-01-01T00:00:00.000Z',
    finishedAt: null,
    paused: null,
    error: null,
    heldBack: [{ who: 'pipeline mails', why: 'it has not settled\u001b[31m them' }],
  };
  const shown = async (parts: Partial<typeof prune>, verbose = false): Promise<string> =>
    text(
      await reported({
        instances: [
          instance('a', 'running', { epoch: 3, details: { ...details, prune: { ...prune, ...parts } } }),
        ],
      }),
      verbose,
    );

  test('shows what holds rows back, without reporting a problem', async () => {
    const said = await shown({});
    expect(await shown({}, true)).toContain(
      'public.outbox: waiting for pipelines to settle old rows, 12000 rows deleted, 1 partition dropped, 7 old rows ' +
        'held back, oldest from 2026-01-01T00:00:00.000Z\n',
    );
    expect(said).toMatch(/held back by:\n +pipeline mails +it has not settled/);
    expect(said).not.toMatch(/\u001b|\n {2}! /);
  });

  test('shows why it pauses, and its last error', async () => {
    expect(await shown({ state: 'deleting', paused: '40 sessions are at work' }, true)).toContain(
      'public.outbox: deleting, 12000 rows deleted, 1 partition dropped, 7 old rows held back, ' +
        'oldest from 2026-01-01T00:00:00.000Z, pausing: 40 sessions are at work',
    );
    expect(
      await shown({ state: 'failed', error: { code: 'PG_PRIVILEGE', message: 'May not delete.' } }),
    ).toContain('failed: PG_PRIVILEGE: May not delete.');
  });

  test('is omitted if the pipeline does not prune', async () => {
    const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details })] });
    expect(text(report, true)).not.toContain('prune');
  });
});

describe('the owner', () => {
  test('is the running process with the highest epoch', async () => {
    const { owner, standbys, others, problems } = await reported({
      instances: [
        instance('c', 'standby', { epoch: 1 }),
        instance('b', 'running', { epoch: 2 }),
        instance('a', 'running', { epoch: 3, details }),
        instance('d', 'starting'),
      ],
    });
    expect(owner?.id).toBe('a');
    expect(standbys.map(({ id }) => id)).toEqual(['c']);
    expect(others.map(({ id }) => id)).toEqual(['b', 'd']);
    expect(problems).toEqual([]);
  });

  test('is unknown if the offset has a higher epoch than any running process', async () => {
    const { owner, problems } = await reported({ instances: [instance('b', 'running', { epoch: 2 })] });
    expect(owner).toBeNull();
    expect(problems).toEqual([
      'no process is running the pipeline. Start it with `strandline run --pipeline shop`',
    ]);
  });

  test('is not denied while a process holds the lock of the source', async () => {
    const { problemDetails } = await reported({ log: () => Promise.resolve({ ...log, isOwned: true }) });
    expect(problemDetails).toMatchObject([{ code: 'OWNER_NOT_REPORTING', severity: 'critical' }]);
  });

  test('remains the owner while it drains', async () => {
    const { owner } = await reported({ instances: [instance('a', 'stopping', { epoch: 3, details })] });
    expect(owner?.state).toBe('stopping');
  });

  test('is no longer the owner after it fails, and its error is shown', async () => {
    const error = { name: 'PostgresSourceError', code: 'PG_SLOT_LOST', message: 'The slot is gone.' };
    const { problems } = await reported({
      instances: [instance('a', 'failed', { epoch: 3, details: { ...details, error } })],
    });
    expect(problems[0]).toBe(
      'the pipeline failed on host-a (pid 7) at 2026-01-01T00:00:05.000Z: PostgresSourceError PG_SLOT_LOST: The slot is gone. Follow the remedy in its log, then restart it',
    );
  });

  test('is identified even if its details come from an incompatible release', async () => {
    const report = await reported({
      instances: [instance('a', 'running', { epoch: 3, details: { new: 1 } })],
    });
    expect(report.owner?.details).toBeNull();
    expect(report.problems).toHaveLength(1);
    expect(text(report)).toContain('shop  running on host-a (pid 7) since 2026-01-01T00:00:00.000Z\n');
  });
});

describe('lag', () => {
  test('is zero for an idle owner at the end of the log, despite unrelated writes', async () => {
    const { lag } = await reported({ instances: [instance('a', 'running', { epoch: 3, details })] });
    expect(lag).toEqual({ events: 0, moreEvents: false, bytes: 400, seconds: 0 });
  });

  test("is a lower bound while the owner's window is full", async () => {
    const busy = {
      ...details,
      paused: 'window',
      unsettled: 10_000,
      oldest: { key: 'k', id: '1', position: 'p6', age: 75 },
    };
    const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details: busy })] });
    expect(report.lag).toEqual({ events: 10_000, moreEvents: true, bytes: 400, seconds: 75 });
    expect(text(report, true)).toContain(
      '10000 events or more, 400 B of log, 1 min 15 s, 8.0 KiB retained by the server\n',
    );
    expect(text(report, true)).toContain('the window is full of unsettled events');
  });

  test('is zero if the owner reports no bytes and the offset is at the end of the log', async () => {
    const untold = { ...details, source: { state: 'streaming', lagBytes: null, reconnects: 0 } };
    const { lag } = await reported({
      instances: [instance('a', 'running', { epoch: 3, details: untold })],
      log: () => Promise.resolve({ ...log, bytesBehind: () => 0 }),
    });
    expect(lag).toEqual({ events: 0, moreEvents: false, bytes: 0, seconds: 0 });
  });

  test('is known only in bytes without an owner', async () => {
    expect((await reported()).lag).toEqual({ events: null, moreEvents: true, bytes: 400, seconds: null });
  });

  test('is zero without an owner if nothing was written after the offset', async () => {
    const read = { ...log, bytesBehind: () => 0 };
    expect((await reported({ log: () => Promise.resolve(read) })).lag).toEqual({
      events: 0,
      moreEvents: false,
      bytes: 0,
      seconds: 0,
    });
  });

  test('is not measured for a position from another log', async () => {
    const foreign: LogState = {
      ...log,
      bytesBehind: () => {
        throw new Error('no such position');
      },
    };
    expect((await reported({ log: () => Promise.resolve(foreign) })).lag.bytes).toBeNull();
  });
});

describe("a failure's remedy", () => {
  const reset = givingUp(advise`run ${strandline('setup', '--reset', '--dotenv', '/srv/.env')}.`, 2);
  const remedy = question('Is this a copy?', ['it is', reset]);
  const fault = { code: 'VERIFY_UNAVAILABLE', causeCode: 'PG_SLOT_LOST', message: 'It is gone.', ...remedy };
  const error = { name: 'Error', code: fault.code, message: 'It is gone. Is this a…' };
  const failed = (id: string, second: number): InstanceReport =>
    instance(id, 'failed', {
      reportedAt: `2026-01-01T00:00:0${String(second)}.000Z`,
      details: { ...details, error, fault },
    });

  test("is printed as lines, with the reader's flags, and only for the latest failure", async () => {
    const report = await reported({ instances: [failed('a', 5), failed('b', 7), failed('c', 6)] });
    expect(text(report)).toContain(
      [
        '  ! the pipeline failed on host-b (pid 7) at 2026-01-01T00:00:07.000Z: Error VERIFY_UNAVAILABLE: It is gone',
        '    Is this a copy?',
        '    - If it is: run `strandline setup --reset --pipeline shop`. This gives up 2 undelivered events.',
        '  ! no process',
      ].join('\n'),
    );
    expect(report.problemDetails.filter(({ code }) => code === 'FAILED')).toMatchObject([
      {
        causeCode: 'PG_SLOT_LOST',
        commands: [{ args: ['setup', '--reset', '--pipeline', 'shop'], givesUp: 2 }],
      },
      { causedBy: 'FAILED', action: 'See the latest failure' },
      { causedBy: 'FAILED' },
    ]);
    expect(JSON.stringify(report)).not.toContain('/srv');
  });

  const later = '2026-01-01T00:00:06.000Z';
  test.each<[string, World]>([
    ['saved', { offset: () => Promise.resolve({ ...offset, savedAt: later }) }],
    ['deleted', { offset: () => Promise.resolve(null), replacedAt: later }],
  ])('is withdrawn once the offset has been %s', async (_, world) => {
    const report = await reported({ ...world, instances: [failed('a', 5)] });
    expect(report.problemDetails[0]).toMatchObject({
      code: 'FAILED',
      commands: [{ args: ['run', '--pipeline', 'shop'] }],
    });
    expect(text(report)).not.toMatch(/--reset|ever has/);
  });

  test('is shown for a query, a pipeline that cannot open, and pruning', async () => {
    const ddl = 'Run:\ncreate table a (b int);';
    const prune = {
      outbox: 'outbox',
      state: 'failed',
      rowsDeleted: 0,
      partitionsDropped: 0,
      candidates: 0,
      oldest: null,
      finishedAt: null,
      heldBack: [],
      paused: null,
      error: fault,
    };
    const owner = instance('a', 'running', {
      epoch: 3,
      details: { ...details, notOpened: fault.code, fault, prune },
    });
    expect(
      text(await reported({ instances: [owner] })).match(
        /^ +- If it is: run `strandline setup --reset --pipeline shop`/gm,
      ),
    ).toHaveLength(2);
    const report = await reported({
      log: () => Promise.reject(new StrandlineError('PG_SETUP', 'No table.', ddl)),
    });
    expect(text(report)).toContain(
      '! cannot query the source: PG_SETUP: No table\n    Run:\n    create table a (b int);\n',
    );
    expect(report.problemDetails.at(-1)).toMatchObject({ code: 'QUERY_FAILED', causeCode: 'PG_SETUP' });
  });

  test('keeps its rows in a low terminal, or is left out whole', async () => {
    const whole = text(await reported({ instances: [failed('a', 5)] }), true);
    expect(fitted(whole, 7, 200)).toMatch(
      /^shop .*\n {2}! the pipeline failed.*\n.*\n.*2 undelivered events\.\n {2}! no process.*\n…/,
    );
    expect(fitted(whole, 7, 60)).not.toMatch(/copy|reset/);
  });
});

describe('unreachable servers', () => {
  test('an unreachable offset store is reported, and the source is still shown', async () => {
    const report = await reported({ offset: () => Promise.reject(unreachable) });
    expect(report.unasked).toEqual([
      {
        place: 'offsets',
        code: 'OFFSETS_UNAVAILABLE',
        message: 'Redis is unreachable. Start it.',
        remedy: 'Start it.',
      },
    ]);
    expect(report.problems).toEqual([
      'cannot query the offset store: OFFSETS_UNAVAILABLE: Redis is unreachable. Start it.',
    ]);
    expect(text(report, true)).toMatch(/saved +unknown\n/);
    expect(text(report, true)).toContain('8.0 KiB retained by the server');
  });

  test('without the reports, it says that it cannot know, and where to ask', async () => {
    const down = new StrandlineError('LETTERS_UNAVAILABLE', 'The database is unreachable.', 'Start it.');
    const report = await reported({ sqlStore: () => Promise.reject(down) });
    expect(report.problemDetails.map(({ code }) => code)).toEqual(['QUERY_FAILED']);
    expect(report.problems).toEqual([expect.stringMatching(/cannot be known from here.*\/healthz/)]);
    expect(report).toMatchObject({ owner: null, pausedBy: null, heldKeys: null });
  });

  test('an unreachable source is reported, and the owner is still shown', async () => {
    const report = await reported({
      log: () => Promise.reject(new Error('connect postgres://a:hunter2@db/shop\nrefused')),
      instances: [instance('a', 'running', { epoch: 3, details })],
    });
    expect(report.problems).toEqual([
      'cannot query the source: Error: connect postgres://***@db/shop. Run `strandline doctor --pipeline shop`',
    ]);
    expect(text(report)).toContain('shop  running on host-a');
    expect(text(report, true)).toContain('0 events, bytes unknown, 0 s\n');
  });
});

describe('obstacles to delivery', () => {
  const notable: InstanceDetails = {
    ...details,
    unsettled: 6,
    strands: 4,
    running: 1,
    stuck: 1,
    backoff: 1,
    halted: 1,
    parked: 2,
    full: 1,
    turns: [{ key: 'slow\u001b[2J', id: '1', attempt: 2, age: 3_700, stuck: true }],
    failing: [
      {
        key: 'bad',
        state: 'backoff',
        events: 2,
        attempt: 4,
        age: 12.3,
        nextTryIn: 1.5,
        error: { name: 'TypeError', code: null, message: 'no stock' },
      },
    ],
    hot: [{ key: 'hot', events: 512 }],
    parkedKeys: ['p1', 'p2'],
    fullKeys: ['p2'],
    rates: { admitted: 100.5, settled: 90 },
  };

  test('slow, failing, hot and parked keys are listed, with control characters escaped', async () => {
    const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details: notable })] });
    const shown = text(report, true);
    expect(shown).toContain(
      '6 events of 4 keys, 2 keys in flight (1 stuck), 0 waiting, 1 retrying, 1 halted\n',
    );
    expect(shown).toContain('100.5/s read, 90/s settled\n');
    expect(shown).toMatch(/slow\\u001b\[2J +event 1 +attempt 2 +for 1 h 1 min, stuck\n/);
    expect(shown).toMatch(
      /key bad \(retrying\)\n +Why it waits: +Its handler failed 4 times. Last error: TypeError: no stock\n +Resumes by itself: +Yes, it is retried in 2 s\n +What to do: /,
    );
    expect(shown).toMatch(/hot +512 events\n/);
    expect(shown).not.toContain('\u001b');
    expect(report.problems).toEqual([
      '2 keys parked: parked events are not delivered. Fix the cause. For keys that do not resume by themselves, run `strandline retry-all --pipeline shop`',
      '1 key halted: the offset cannot advance. Fix the cause. For keys that do not resume by themselves, run `strandline retry-all --pipeline shop`',
      '1 key reached the dead-letter limit: the offset cannot advance. Fix the cause, then run `strandline retry-all --pipeline shop`. To store more dead letters meanwhile, raise parking.limits',
    ]);
  });

  test.each([
    ['offsetsAvailable', { offsetsAvailable: false }],
    ['lettersAvailable', { lettersAvailable: false }],
    ['source', { source: { state: 'reconnecting', lagBytes: null, reconnects: 4 } }],
  ])('%s of the owner is a problem', async (_, part) => {
    const { problems } = await reported({
      instances: [instance('a', 'running', { epoch: 3, details: { ...details, ...part } })],
    });
    expect(problems).toHaveLength(1);
  });
});

describe('the dead-letter table', () => {
  const seen = {
    pipeline: 'shop',
    at: Date.parse('2026-01-01T00:01:00.000Z'),
    offset: { value: offset },
    bookmarks: { value: [] },
    controls: { value: NO_CONTROLS },
    log: { value: log },
    instances: {
      value: [instance('a', 'running', { epoch: 3, details: { ...details, parked: 2, releasing: 1 } })],
    },
  };

  test('does not call keys parked that are being delivered', () => {
    const report = reportOf({
      ...seen,
      letters: { value: { keys: 2, waiting: 10, skipped: 1 } },
      parkedKeys: 0,
    });
    expect(report).toMatchObject({
      problems: [],
      letters: { keys: 2, waiting: 10, skipped: 1 },
      offset: { age: 60 },
    });
    expect(text(report, true)).toMatch(
      /stored +10 dead letters waiting in 2 keys, 1 skipped event, 1 key being delivered\n/,
    );
  });

  test('fails the check for parked keys, hung handlers and an open breaker', () => {
    const breaker = { state: 'open', since: 'noon', nextProbeAt: 'one', throttledUntil: null };
    const troubled = { ...details, parkedEvents: 10, hung: 32, hungFor: 31, breaker };
    const instances = { value: [instance('a', 'running', { epoch: 3, details: troubled })] };
    const report = reportOf({ ...seen, instances, letters: null, parkedKeys: 2 });
    expect(report.problems).toEqual([
      expect.stringContaining('the circuit breaker is open'),
      expect.stringContaining('2 keys parked'),
      expect.stringContaining('32 handlers hung'),
    ]);
    expect(text(report)).toMatch(/9 events succeeded, 10 parked since/);
    expect(text(report, true)).toMatch(/breaker +open since noon, next probe at one/);
  });

  test('is reported when unreachable, and the owner supplies the number of parked keys', () => {
    const report = reportOf({
      ...seen,
      letters: { error: { code: 'LETTERS_UNAVAILABLE', message: 'It is unreachable.' } },
    });
    expect(report.problems).toEqual([
      'cannot query the dead-letter table: LETTERS_UNAVAILABLE: It is unreachable. Run `strandline doctor --pipeline shop`',
      expect.stringMatching(/^1 key parked/),
    ]);
    expect(text(report, true)).toMatch(/stored +1 key parked, 1 key being delivered\n/);
  });

  test('is not called the offset store when the pause cannot be read from it', () => {
    const away = { error: { code: 'LETTERS_UNAVAILABLE', message: 'It is unreachable.' } };
    const { problems } = reportOf({ ...seen, letters: away, controls: away });
    expect(problems.filter((one) => one.startsWith('cannot query'))).toEqual([
      expect.stringMatching(/^cannot query the dead-letter table/),
    ]);
  });
});

describe('trends', () => {
  const trends = {
    stalledAfter: 5,
    stalledFor: 0,
    breakerOpenFor: 0,
    failingFor: 6,
    logGrowingFor: 0,
    pendingGrowingFor: 0,
  };
  const codes = async (parts: Partial<InstanceDetails>): Promise<string[]> => {
    const instances = [instance('a', 'running', { epoch: 3, details: { ...details, ...parts } })];
    return (await reported({ instances })).problemDetails.map(({ code, severity }) => `${severity} ${code}`);
  };

  test("are judged by the owner's limit, and may be absent", async () => {
    expect(await codes({ trends })).toEqual(['critical NOTHING_SUCCEEDS']);
    expect(await codes({ trends: { ...trends, stalledAfter: 60 } })).toEqual([]);
    expect(await codes({ parked: 2, overflowing: 2 })).toEqual(['info KEYS_CATCHING_UP']);
  });
});

test('an outage is printed as one problem, and JSON keeps its consequences', async () => {
  const trends = {
    stalledAfter: 5,
    stalledFor: 9,
    breakerOpenFor: 9,
    failingFor: 9,
    logGrowingFor: 9,
    pendingGrowingFor: 0,
  };
  const error = { name: 'TypeError', code: null, message: 'fetch failed; caused by ECONNREFUSED' };
  const outage: InstanceDetails = {
    ...details,
    trends,
    breaker: { state: 'open', since: 'noon', nextProbeAt: 'one', throttledUntil: null },
    outageError: error,
    retrying: 23,
    failing: [{ key: 'victim', state: 'backoff', events: 2, attempt: 1, age: 9, nextTryIn: 1, error }],
    hot: [{ key: 'victim', events: 2 }],
  };
  const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details: outage })] });
  expect(report.problemDetails.map(({ code }) => code)).toEqual([
    'BREAKER_OPEN',
    'STALLED',
    'BACKLOG_GROWING',
    'KEYS_FAILING',
  ]);
  expect(report.problems.at(-1)).toMatch(/^23 keys failing/);
  expect(text(report)).not.toContain('victim');
  expect(text(report).split('  ! ').slice(1)).toEqual([
    expect.stringMatching(
      /^handler calls keep failing.*\n +Cause: TypeError: fetch failed; caused by ECONNREFUSED\n +If the cause is an outage.* If it is a bug/,
    ),
  ]);
});

describe('--watch', () => {
  test('without a terminal, prints when the status changes and not when only time passes', async () => {
    let written = '';
    const display = createDisplay(
      {
        write: (text, done) => {
          written += text;
          done?.();
        },
      },
      false,
    );
    const report = await reported({ instances: [instance('a', 'running', { epoch: 3, details })] });
    await display.show('one\n', [report]);
    await display.show('two\n', [{ ...report, at: 'later', lag: { ...report.lag, seconds: 9 } }]);
    await display.show('three\n', [{ ...report, bookmarks: 1 }]);
    display.done();
    expect(written).toBe('one\nthree\n');
  });

  test('on a terminal, redraws in place within the available rows', async () => {
    let written = '';
    const display = createDisplay(
      { isTTY: true, columns: 80, rows: 6, write: (text) => (written += text) },
      true,
    );
    await display.show(Array.from({ length: 20 }, (_, n) => `line ${String(n)}\n`).join(''), []);
    await display.show('other\n', []);
    display.done();
    expect(written).toContain('line 0\nline 1\nline 2\nline 3\n… Ctrl-C prints the rest\n');
    expect(written).not.toContain('line 4');
    expect(written).toContain('\u001b');
    expect(written).toContain('other\n');
  });

  test('refreshes until stopped, and returns the last result', async () => {
    const stop = new AbortController();
    let looks = 0;
    const last = await watch(() => {
      looks += 1;
      if (looks === 2) stop.abort();
      return Promise.resolve(looks);
    }, stop.signal);
    expect(last).toBe(2);
  });
});
