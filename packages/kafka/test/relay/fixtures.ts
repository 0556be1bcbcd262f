import { restoreEvent, type HandlerContext, type Logger, type OutboxEvent } from '@strandline/core';

export interface TestLog extends Logger {
  readonly lines: string[];
}

export function testLog(): TestLog {
  const lines: string[] = [];
  const line = (level: string) => (fields: object, message: string) => {
    lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  };
  const log: TestLog = {
    lines,
    debug: line('debug'),
    info: line('info'),
    warn: line('warn'),
    error: line('error'),
    child: () => log,
  };
  return log;
}

export function event(overrides: Partial<OutboxEvent> = {}): OutboxEvent {
  const payloadText = overrides.payloadText === undefined ? '{"cents": 1}' : overrides.payloadText;
  const made = restoreEvent({
    id: '42',
    key: 'order-1',
    type: 'OrderPlaced',
    payloadFormat: 'json',
    headersText: null,
    columns: {},
    position: '16/B374D848:3',
    table: 'public.outbox',
    transaction: { id: '7', ordinal: 1, commitTime: '2026-01-01T00:00:00.123456Z' },
    bytes: 100,
    ...overrides,
    payloadText,
  });
  return Object.defineProperties(made, Object.getOwnPropertyDescriptors({ ...overrides, payloadText }));
}

export function context(overrides: Partial<HandlerContext> = {}): HandlerContext {
  return {
    pipeline: 'shop',
    replay: false,
    signal: new AbortController().signal,
    attempt: 1,
    log: testLog(),
    idempotencyKey: '',
    idempotencyKeyOf: ({ id }) => id,
    settledBefore: null,
    retryAfter: () => undefined,
    ...overrides,
  };
}

export function failureOf(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  return promise.then(
    () => {
      throw new Error('It was expected to fail.');
    },
    (error: unknown) => error as Error,
  );
}
