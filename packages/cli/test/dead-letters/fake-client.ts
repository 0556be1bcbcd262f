import {
  restoreEvent,
  type DeadLetter,
  type FailedAttempts,
  type DeadLetterCounts,
  type DeadLetterFilter,
  type DeadLetterState,
} from '@strandline/core';
import type {
  DeadLetterPageOptions,
  DeadLetterClient,
  DeadLetterPlan,
  DeadLetterReport,
  DeadLetterRequest,
} from '@strandline/pipeline';
import { PassThrough } from 'node:stream';
import type { DeadLetterContext } from '../../src/commands/dead-letters/options.js';

export const PAYLOAD = 'the-payload-of-4711';
export const PASSWORD = 'hunter2';

/** The n-th dead letter. Its error contains a password and a terminal escape sequence. */
export function letter(n: number, key: string, state: DeadLetterState = 'waiting'): DeadLetter {
  const message = `no answer from postgres://shop:${PASSWORD}@db/shop\u001b[2J\nsecond line`;
  return {
    id: String(n),
    place: n,
    state,
    reason: 'failed',
    parkedAt: '2026-01-01T00:00:00.000Z',
    failure: {
      error: {
        name: 'TimeoutError',
        code: 'E_TIME',
        message,
        stack: `TimeoutError: ${message}\n\tat handle`,
      },
      attempts: 7,
      firstFailedAt: '2026-01-01T00:00:00.000Z',
      lastFailedAt: '2026-01-01T00:00:01.000Z',
      history: [
        failed(1, 3, { name: 'TypeError', code: null, message: 'not yet' }),
        failed(7, 7, { name: 'TimeoutError', code: 'E_TIME', message: 'no answer\u001b[2J' }),
      ],
    },
    event: restoreEvent({
      id: `e${String(n)}`,
      key,
      type: 'paid',
      payloadText: `{"a": "${PAYLOAD}"}`,
      payloadFormat: 'json',
      headersText: '{"h": 1}',
      columns: { tenant: 'acme' },
      position: `p${String(n)}`,
      bytes: 400,
      table: 'public.outbox',
      transaction: { id: '77', ordinal: 2, commitTime: '2026-01-01T00:00:00.000000Z' },
    }),
  };
}

function failed(first: number, last: number, error: FailedAttempts['error']): FailedAttempts {
  const at = (n: number): string => `2026-01-01T00:00:00.00${String(n)}Z`;
  return { first, last, firstFailedAt: at(first), lastFailedAt: at(last), error };
}

/** An in-memory client that returns pages of two dead letters and records every change. */
class FakeClient implements DeadLetterClient {
  readonly asked: unknown[] = [];
  /** The keys whose delivery does not stop. */
  running: string[] = [];

  constructor(readonly letters: DeadLetter[]) {}

  list(
    { state, key }: DeadLetterFilter = {},
    { after, limit = 100 }: DeadLetterPageOptions = {},
  ): Promise<DeadLetter[]> {
    const found = this.letters.filter(
      (one) =>
        Number(one.id) > Number(after ?? 0) &&
        (state ?? one.state) === one.state &&
        (key ?? one.event.key) === one.event.key,
    );
    return Promise.resolve(found.slice(0, Math.min(2, limit)));
  }

  show(id: string): Promise<DeadLetter | null> {
    return Promise.resolve(this.letters.find((one) => one.id === id) ?? null);
  }

  waitingKeys(): Promise<never[]> {
    return Promise.resolve([]);
  }

  async parkedKeys(): Promise<number> {
    return (await this.counts()).keys;
  }

  counts(): Promise<DeadLetterCounts> {
    const waiting = this.letters.filter(({ state }) => state === 'waiting');
    return Promise.resolve({
      keys: new Set(waiting.map(({ event }) => event.key)).size,
      waiting: waiting.length,
      skipped: this.letters.filter(({ state }) => state === 'skipped').length,
    });
  }

  retry(filter: DeadLetterFilter = {}): Promise<readonly string[]> {
    this.asked.push(['retry', filter]);
    return Promise.resolve([...new Set(this.letters.map(({ event }) => event.key))]);
  }

  plan(request: DeadLetterRequest): Promise<DeadLetterPlan> {
    const { action, key = 'b' } = request;
    const ofKey = this.letters.filter(({ event }) => event.key === key).length;
    const events = action === 'skip' ? Math.min(1, ofKey) : ofKey;
    const skipped = action === 'retry' ? events : 0;
    return Promise.resolve({
      request,
      summary: `The plan has ${String(events)} events.`,
      keys: [{ key, waiting: events - skipped, skipped }],
      ...{ keyCount: 1, events, skipped, outOfOrder: skipped > 0, first: null },
      ...{ plannedAt: '', through: '9', digest: 'shown' },
    });
  }

  async carryOut(given: DeadLetterPlan | DeadLetterRequest): Promise<DeadLetterReport> {
    const plan = 'request' in given ? given : await this.plan(given);
    const { action, key = 'b' } = plan.request;
    this.asked.push([action, key, ...('request' in given ? [given.digest] : [])]);
    const skipped = this.letters.find(({ event }) => event.key === key) ?? null;
    return { plan, events: plan.events, released: [key], skipped, unconfirmed: this.running };
  }

  skip(): Promise<never> {
    return Promise.reject(new Error('The commands act through carryOut.'));
  }

  discard(): Promise<never> {
    return this.skip();
  }

  migrate(): Promise<null> {
    return Promise.resolve(null);
  }

  diagnose(): Promise<never[]> {
    return Promise.resolve([]);
  }

  async *export({ state }: DeadLetterFilter = {}): AsyncGenerator<DeadLetter> {
    for (const one of this.letters) {
      if ((state ?? one.state) === one.state) yield await Promise.resolve(one);
    }
  }
}

interface FakeClientWithStreams {
  readonly at: DeadLetterContext;
  readonly client: FakeClient;
  /** The output so far. */
  readonly wrote: { stdout: string; stderr: string };
}

/** A command context with a fake client. `typed` is the terminal input; without it, stdin is not a terminal. */
export function clientWith(letters: DeadLetter[], typed?: string): FakeClientWithStreams {
  const client = new FakeClient(letters);
  const wrote = { stdout: '', stderr: '' };
  const stdin = Object.assign(new PassThrough(), { isTTY: typed !== undefined, setRawMode: () => undefined });
  stdin.end(typed ?? '');
  const output = (name: 'stdout' | 'stderr') => {
    const stream = new PassThrough();
    stream.on('data', (text: Buffer) => (wrote[name] += text.toString()));
    return stream;
  };
  const streams = { stdin, stdout: output('stdout'), stderr: output('stderr') };
  const at: DeadLetterContext = {
    pipeline: 'orders',
    client,
    streams,
    explain: () => Promise.resolve(''),
    heldAmong: () => Promise.resolve([]),
    configured: [],
  };
  return { at, client, wrote };
}
