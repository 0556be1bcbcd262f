import { inboxAccessOf, type InboxAccess, type InboxRequest, type OutboxEvent } from '@strandline/core';
import { ByteReader, ByteWriter } from './wire/bytes.js';
import { readEvent, writeEvent } from './wire/events.js';

/** A call of the `InboxAccess` of a module's handler, as it is sent to a thread. */
export interface InboxQuestion {
  /** The index of the handler's module. */
  readonly handler: number;
  readonly method: keyof InboxAccess;
  readonly request: InboxRequest;
  readonly events: ArrayBuffer;
}

/** The main thread's proxy for the `InboxAccess` of a module's handler. */
export function askingThread(
  handler: number,
  ask: (question: InboxQuestion) => Promise<unknown>,
): InboxAccess {
  const send = <T>(
    method: keyof InboxAccess,
    request: InboxRequest,
    events: readonly OutboxEvent[] = [],
  ): Promise<T> => {
    const writer = new ByteWriter();
    for (const event of events) writeEvent(writer, event);
    return ask({ handler, method, request, events: writer.take() }) as Promise<T>;
  };
  return {
    coverage: (request) => send('coverage', request),
    lookUp: (request, events) => send('lookUp', request, events),
    suspendExpiry: (request) => send('suspendExpiry', request),
  };
}

/** The worker's side of `askingThread`. */
export function answerOf(
  handlers: readonly object[],
  { handler, method, request, events: bytes }: InboxQuestion,
): Promise<unknown> {
  const events: OutboxEvent[] = [];
  for (const reader = new ByteReader(bytes); !reader.atEnd;) events.push(readEvent(reader));
  // Nothing else is asked of a handler without an inbox.
  return inboxAccessOf(handlers[handler])?.[method](request as never, events) ?? Promise.resolve('none');
}
