import type { CommitResult, HandlerContext, OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { Mistakes } from '../../src/config/mistakes.js';
import { BatchCallContext } from '../../src/engine/batch-context.js';
import { handlerScope, CallContext } from '../../src/engine/handler-context.js';
import { Session } from '../../src/session/session.js';
import {
  event,
  FakeStore,
  gate,
  recordingLog,
  offsetAt,
  pipelineConfig,
  until,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';

function contextOf(
  of: Partial<OutboxEvent>,
  { name = 'shop', batch = false, attempt = 1, keyPart = null as string | null } = {},
): CallContext {
  const scope = handlerScope(
    { mistakes: new Mistakes(false), name, batch: batch ? { max: 10 } : undefined },
    recordingLog().log,
  );
  scope.environment = { id: 'shop', keyPart };
  const head = { ...event('k', 1), ...of };
  return batch ? new BatchCallContext(head, [head], attempt, scope) : new CallContext(head, attempt, scope);
}

describe('an abort', () => {
  it('reaches onAbort listeners, including those added afterwards', () => {
    const reasons: unknown[] = [];
    const [before, after] = [contextOf({}), contextOf({})];
    before.abort('early');
    for (const ctx of [before, after]) ctx.onAbort((reason) => reasons.push(reason));
    after.abort('late');
    expect(reasons).toEqual(['early', 'late']);
    expect(after.signal.aborted).toBe(true);
  });

  it('reaches every listener that a handler has added, once', () => {
    const calls: string[] = [];
    const ctx = contextOf({});
    const add = (name: string): void => {
      ctx.addAbortListener((reason) => calls.push(`${name}: ${String(reason)}`));
    };
    add('first');
    add('second');
    ctx.abort('stop');
    add('late');
    expect(calls).toEqual(['first: stop', 'second: stop', 'late: stop']);
  });
});

describe('ctx.replay', () => {
  it('is false for the live pipeline', () => {
    expect(contextOf({}).replay).toBe(false);
  });

  it('is true in a replay, whose events keep the idempotency keys of the live pipeline', () => {
    const scope = handlerScope(
      { mistakes: new Mistakes(false), name: 'shop-replay', batch: undefined },
      recordingLog().log,
      'shop',
    );
    const ctx = new CallContext(event('k', 1), 1, scope);
    expect(ctx).toMatchObject({ replay: true, pipeline: 'shop-replay' });
    expect(ctx.idempotencyKey).toBe('shop/public.outbox/1');
  });
});

describe('ctx.idempotencyKey', () => {
  it('consists of the pipeline, table and event id, and is the same for every attempt', () => {
    expect(contextOf({ id: '42', position: 'p1' }).idempotencyKey).toBe('shop/public.outbox/42');
    expect(contextOf({ id: '42', position: 'p2' }, { attempt: 7 }).idempotencyKey).toBe(
      'shop/public.outbox/42',
    );
  });

  it.each([
    ['another pipeline', contextOf({ id: '42' }, { name: 'mails' })],
    ['another table', contextOf({ id: '42', table: 'public.outbox_2' })],
    ['another event', contextOf({ id: '43' })],
  ])('differs for %s', (_, ctx) => {
    expect(ctx.idempotencyKey).not.toBe(contextOf({ id: '42' }).idempotencyKey);
  });

  it.each([
    ['a long id', 'x'.repeat(10_000)],
    ['a line break', 'a\r\nb'],
    ['non-Latin characters', 'тест'],
    ['a slash', 'a/b'],
    ['a lone surrogate', '\ud800'],
    ['an id that resembles a hash', `sha256:${'0'.repeat(64)}`],
  ])('is a valid header value for %s', (_, id) => {
    const key = contextOf({ id }).idempotencyKey;
    expect(key).toMatch(/^shop\/sha256:[0-9a-f]{64}$/);
    expect(key).toBe(contextOf({ id }).idempotencyKey);
    expect(key).not.toBe(contextOf({ id: `${id}x` }).idempotencyKey);
  });

  it('is unambiguous when a table name or id contains a slash', () => {
    expect(contextOf({ table: 'a/b', id: 'c' }).idempotencyKey).not.toBe(
      contextOf({ table: 'a', id: 'b/c' }).idempotencyKey,
    );
  });

  const keyPart = '5d41402a9f3b';
  const uuid = '0190a5c2-7b3e-7c1d-9f4a-2e6b8d0c1a3f';

  it.each([
    uuid,
    uuid.toUpperCase(),
    uuid.replaceAll('-', ''),
    `0x${uuid.replaceAll('-', '')}`,
    `public.outbox:${uuid}`,
  ])('is the same in every environment for the UUID %s', (id) => {
    expect(contextOf({ id }, { keyPart }).idempotencyKey).toBe(contextOf({ id }).idempotencyKey);
  });

  it.each([
    '42',
    'public.outbox:42',
    '42'.padStart(32, '0'),
    `${uuid}-1`,
    `7:${uuid}`,
    '01J2K3M4N5P6Q7R8S9T0V1W2X3',
  ])('includes a new environment for the id %s', (id) => {
    expect(contextOf({ id }, { keyPart }).idempotencyKey).toMatch(
      /^shop\/5d41402a9f3b\/(public\.outbox\/|sha256:)/,
    );
  });

  it('has at most 200 characters in a new environment', () => {
    const of = { name: 'p'.repeat(50), keyPart };
    for (let length = 100; length < 150; length += 1)
      expect(contextOf({ id: 'x'.repeat(length) }, of).idempotencyKey.length).toBeLessThanOrEqual(200);
  });

  it('throws for a batch, whose events have one each', () => {
    const ctx = contextOf({ id: '42' }, { batch: true });
    expect(() => ctx.idempotencyKey).toThrow(expect.objectContaining({ code: 'PIPELINE_BATCH' }));
    expect(ctx.idempotencyKeyOf(event('k', 43))).toBe('shop/public.outbox/43');
  });
});

describe('ctx.settledBefore', () => {
  /** Committed in the n-th second. */
  const at = (n: number): string => `2026-01-01T00:00:0${String(n)}.000000Z`;
  const committed = (key: string, n: number): OutboxEvent => ({
    ...event(key, n),
    transaction: { id: String(n), ordinal: 1, commitTime: at(n) },
  });

  function running(handle: (event: OutboxEvent, ctx: HandlerContext) => unknown): {
    readonly store: FakeStore;
    readonly stream: ScriptedStream;
    readonly session: Session;
    readonly seen: (string | null)[];
    readonly stop: () => Promise<void>;
  } {
    const store = new FakeStore();
    const stream = new ScriptedStream(offsetAt(0));
    const seen: (string | null)[] = [];
    const { log } = recordingLog();
    const config = pipelineConfig({
      offsets: store,
      commitInterval: 1,
      drainTimeout: 0,
      handle: (event, ctx) => {
        seen.push(ctx.settledBefore);
        return handle(event, ctx);
      },
    });
    const session = new Session({ config, stream, claimed: null, log });
    const finished = session.run();
    return {
      store,
      stream,
      session,
      seen,
      stop: async () => {
        session.shutdown.stop();
        await finished;
      },
    };
  }

  it('is null until an offset is saved, and then the commit time of the last settled event', async () => {
    const { stream, session, seen, stop } = running(() => undefined);
    stream.give([committed('a', 1), committed('b', 2)], 3);
    await until(
      'it is saved',
      () => session.executor.progress.settled === 2 && session.committer.unsaved === 0,
    );
    stream.give([committed('a', 4)]);
    await until('it is handled', () => seen.length === 3);
    expect(seen).toEqual([null, null, at(2)]);
    await stop();
  });

  it('stays at the oldest unsettled event', async () => {
    const slow = gate();
    const { stream, session, seen, stop } = running(({ key }) => (key === 'slow' ? slow.promise : undefined));
    stream.give([committed('a', 1), committed('slow', 2), committed('b', 3)], 4);
    await until(
      'the others are saved',
      () => session.executor.progress.settled === 2 && session.committer.unsaved === 0,
    );
    stream.give([committed('a', 5)]);
    await until('it is handled', () => seen.length === 4);
    expect(seen.at(-1)).toBe(at(2));
    slow.open();
    await until(
      'all is saved',
      () => session.executor.progress.settled === 4 && session.committer.unsaved === 0,
    );
    stream.give([committed('a', 6)]);
    await until('it is handled', () => seen.length === 5);
    expect(seen.at(-1)).toBe(at(5));
    await stop();
  });

  it('moves when the offset is saved, and not before', async () => {
    const { store, stream, session, seen, stop } = running(() => undefined);
    const answer = gate<CommitResult>();
    store.answer = () => answer.promise;
    stream.give([committed('a', 1)]);
    await until('a commit is attempted', () => store.commits.length > 0);
    stream.give([committed('a', 2)]);
    await until('it is handled', () => seen.length === 2);
    expect(seen).toEqual([null, null]);
    answer.open('saved');
    await until('it is saved', () => session.committer.unsaved === 0);
    stream.give([committed('a', 3)]);
    await until('it is handled', () => seen.length === 3);
    expect(seen.at(-1)).toBe(at(2));
    await stop();
  });
});
