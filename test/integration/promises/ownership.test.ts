import { setTimeout as sleep } from 'node:timers/promises';
import {
  databaseKinds,
  faultless,
  PipelineRuns,
  rowsInTurn,
  rowsOf,
  sourceKinds,
  TcpProxy,
  testOutbox,
  waitUntil,
  watchFor,
} from '@strandline/test-kit';
import {
  deadLetters,
  type DeadLetterStore,
  type HandlerContext,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { OwnershipLostError } from 'strandline/adapter';
import { describe, expect, test } from 'vitest';
import { impatientStore } from './impatient-store.js';
import { Pipelines } from '../shared/pipelines.js';

/** The handler of one process. It records its calls, and each key that had two calls at once. */
class Process {
  readonly started: string[] = [];
  readonly signals = new Map<string, AbortSignal>();
  readonly overlaps: string[] = [];
  readonly #running = new Set<string>();
  readonly #releases = new Map<string, () => void>();

  /** @param held keys whose handlers run until they are released, ignoring their signal */
  constructor(readonly held: readonly string[] = []) {}

  readonly handle = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    if (this.#running.has(event.key)) this.overlaps.push(event.key);
    this.#running.add(event.key);
    this.started.push(event.id);
    // A handler that passes its signal on reads it at once. That same signal must abort later.
    this.signals.set(event.id, ctx.signal);
    if (this.held.includes(event.key))
      await new Promise<void>((resolve) => {
        this.#releases.set(event.key, resolve);
      });
    this.#running.delete(event.key);
  };

  release(key: string): void {
    this.#releases.get(key)?.();
  }
}

function runs(pipeline: Pipeline): () => boolean {
  return () => pipeline.status().state === 'running';
}

function storeBehind(proxy: TcpProxy): DeadLetterStore {
  return deadLetters(impatientStore(proxy.url));
}

// take-overs.test.ts and the source conformance suite cover a takeover after a graceful stop.
describe.each(databaseKinds)('%s: a standby takes over', (kind) => {
  test('after kill -9, and loses nothing', async () => {
    await using outbox = await testOutbox(kind);
    const witness = await outbox.witness();
    await using pipelines = await PipelineRuns.prepare(outbox, {
      name: 'take-over',
      behaviour: { delay: 2, jitter: true },
    });
    const owner = await pipelines.start();
    const standby = await pipelines.start();
    await standby.untilStatus('it stands by', ({ state }) => state === 'standby');
    const { history } = pipelines;
    await outbox.insert(rowsInTurn(500, 20));
    await history.until('the owner is handling events', () => history.succeeded.size >= 100);
    expect(history.ids('started', 2), 'the standby handles nothing').toEqual([]);

    await owner.kill();
    await outbox.insert(rowsInTurn(100, 20));
    await history.untilSucceeded(600);
    expect(outbox.check(await witness.events(), history)).toMatchObject(faultless);
    expect(await standby.stop()).toEqual({ code: 0, signal: null });
  });
});

test.each(databaseKinds)(
  "%s: with standby: 'fail' a second process is refused until the first has stopped",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using app = new Pipelines(outbox);
    const alone = (): Pipeline => app.define(app.record, { source: { standby: 'fail' } });
    const first = await app.start();
    const refused = await app.refusal(alone());
    expect(refused).toMatchObject({ code: kind === 'postgres' ? 'PG_SLOT_IN_USE' : 'MYSQL_LOCK_HELD' });
    if (kind === 'postgres')
      expect(refused.message).toMatch(/is being read by strandline\/app\/[0-9a-f]{8} \(pid \d+\)/);
    const ids = await outbox.insert(rowsOf('a'));
    await app.untilHandled(1);
    expect(first.status().state).toBe('running');
    await app.stop(first);
    const second = alone();
    await second.start();
    ids.push(...(await outbox.insert(rowsOf('b'))));
    await app.untilHandled(2);
    expect(app.ids).toEqual(ids);
    await app.stop(second);
  },
);

// The pipeline detects the pause by its own clock. The cases below lose the lock on MariaDB too.
describe.each(sourceKinds)('%s: a former owner that was paused during a takeover', (kind) => {
  test('starts no handler when it resumes, although its timers are due', async () => {
    await using outbox = await testOutbox(kind);
    await using pipelines = await PipelineRuns.prepare(outbox, {
      name: 'stopped',
      tuning: { concurrency: 4, retry: { initialDelay: 5, maxDelay: 50, attempts: 1_000 } },
      behaviour: { delay: 10, failRate: 0.1 },
      letters: impatientStore(outbox.url),
    });
    const owner = await pipelines.start();
    const standby = await pipelines.start();
    const { history } = pipelines;
    await outbox.insert(rowsInTurn(200, 20));
    await history.until('the owner is handling events', () => history.succeeded.size >= 50);

    await owner.suspend();
    await outbox.sessionsOf('stopped').end('owner');
    await history.untilSucceeded(200);
    // After a quick takeover, the pause could be too short for the process to detect.
    await sleep(1_500);
    const resumedAt = Date.now();
    owner.signal('SIGCONT');
    await owner.untilStatus('it stands by', ({ state }) => state === 'standby');
    const late = history
      .refresh()
      .entries.filter(({ run, what, at }) => run === owner.run && what === 'started' && at >= resumedAt);
    expect(late.map(({ key, ids }) => `${key}: ${ids.join()}`)).toEqual([]);
    await owner.stop();
    await standby.stop();
  });
});

describe.each(databaseKinds)('%s: a former owner that has lost its connection', (kind) => {
  test('starts no more handlers, aborts the running ones, and stands by once the last has ended', async () => {
    await using outbox = await testOutbox(kind);
    await using proxy = await TcpProxy.start(outbox.url);
    await using pipelines = new Pipelines(outbox, 'app');
    const sessions = outbox.sessionsOf('app');
    const [a, b] = [new Process(['stubborn']), new Process()];
    const former = await pipelines.start(a.handle, {
      source: {
        url: proxy.url,
        silenceTimeout: 3_000,
        connectTimeout: 1_000,
        reconnect: { initialDelay: 20, maxDelay: 50 },
      },
      deadLetters: storeBehind(proxy),
    });
    const newer = await pipelines.start(b.handle);
    const first = await outbox.insert(rowsOf('stubborn'));
    first.push(...(await outbox.insert(rowsOf('stubborn', 'stubborn'))));
    const [held = ''] = first;
    await waitUntil('it is in flight', () => a.started.length === 1);

    // The server ends its session, and it cannot reconnect.
    proxy.freezeNewOnes();
    await sessions.end('owner');
    await waitUntil('the standby has taken over', runs(newer));
    const after = await outbox.insert(rowsOf('other'));
    await waitUntil('the new owner has handled all events', () => b.started.length === 4);
    expect(b.started.toSorted()).toEqual([...first, ...after]);
    expect(former.status().state).not.toBe('standby');

    proxy.thaw();
    const signal = a.signals.get(held);
    await waitUntil('the signal is aborted', () => signal?.aborted === true);
    expect(signal?.reason).toBeInstanceOf(OwnershipLostError);
    const { epoch } = newer.status();
    // The handler ignores its signal. Until it ends, this process is neither the owner nor a standby.
    await newer.stop();
    const more = await outbox.insert(rowsOf('stubborn', 'other'));
    await sessions.untilNobodyOwns();
    await watchFor(500, 'nothing starts here', () => a.started.length === 1);
    expect(former.status().state).not.toBe('standby');

    a.release('stubborn');
    await waitUntil('it owns again', () => a.started.length > 1);
    a.release('stubborn');
    await waitUntil('the rest is handled here', () => a.started.length === 3);
    a.release('stubborn');
    expect(a.started).toEqual([held, ...more]);
    expect(a.overlaps).toEqual([]);
    // An opening that exceeds one of the short timeouts after its claim is repeated, and uses up an epoch.
    expect(former.status().epoch).toBeGreaterThan(epoch ?? Infinity);
    expect(pipelines.savedOffset('app')?.epoch).toBe(former.status().epoch);
    await former.stop();
  });

  test('starts no more handlers after a network partition, while a standby takes over', async () => {
    const silenceTimeout = 1_000;
    await using outbox = await testOutbox(kind);
    await using proxy = await TcpProxy.start(outbox.url);
    await using pipelines = new Pipelines(outbox, 'app');
    const [a, b] = [new Process(['slow']), new Process()];
    const former = await pipelines.start(a.handle, {
      source: { url: proxy.url, silenceTimeout, connectTimeout: 1_000 },
      deadLetters: storeBehind(proxy),
      concurrency: 1,
    });
    const newer = await pipelines.start(b.handle);
    await outbox.insert(rowsOf('slow', 'x', 'y', 'z'));
    await waitUntil(
      'one runs, and the rest waits',
      () => a.started.length === 1 && former.status().unsettled === 4,
    );

    // The connections carry no more data, and are not closed.
    proxy.freeze();
    proxy.freezeNewOnes();
    await waitUntil('the standby has taken over', runs(newer));
    await waitUntil('the new owner has handled all events', () => b.started.length === 4);
    a.release('slow');
    await watchFor(300, 'nothing more starts', () => a.started.length === 1);
    proxy.thaw();
    await waitUntil('it stands by', () => former.status().state === 'standby', { deadlineMs: 15_000 });
    expect(a.started).toHaveLength(1);
    await newer.stop();
    await former.stop();
  });

  test('learns of the takeover from the offset store while the server is unreachable', async () => {
    await using outbox = await testOutbox(kind);
    await using proxy = await TcpProxy.start(outbox.url);
    await using pipelines = new Pipelines(outbox, 'app');
    const [a, b] = [new Process(['slow', 'x']), new Process()];
    const former = await pipelines.start(a.handle, {
      source: { url: proxy.url, connectTimeout: 1_000 },
      deadLetters: storeBehind(proxy),
    });
    const newer = await pipelines.start(b.handle);
    const [slow = ''] = await outbox.insert(rowsOf('slow', 'x'));
    await waitUntil('two are in flight', () => a.started.length === 2);

    // The former owner does not notice that its connections are dead.
    proxy.freeze();
    proxy.freezeNewOnes();
    await outbox.sessionsOf('app').end('owner');
    await waitUntil('the standby has taken over', runs(newer));
    await waitUntil('the new owner has handled all events', () => b.started.length === 2);
    expect(former.status().state).toBe('running');
    const { epoch } = newer.status();
    a.release('x');
    await waitUntil('the signal is aborted', () => a.signals.get(slow)?.aborted === true);
    expect(a.signals.get(slow)?.reason).toBeInstanceOf(OwnershipLostError);
    a.release('slow');

    proxy.thaw();
    // Its first query may take a dead connection from the pool, and fails only after the default `silenceTimeout` of 30 s.
    await waitUntil('it stands by', () => former.status().state === 'standby', { deadlineMs: 45_000 });
    await outbox.insert(rowsOf('slow', 'x'));
    await waitUntil('the new owner has handled the new events', () => b.started.length === 4);
    expect(a.started).toHaveLength(2);
    expect(pipelines.savedOffset('app')?.epoch).toBe(epoch);
    await newer.stop();
    await former.stop();
  });
});
