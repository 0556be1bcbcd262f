import {
  inboxAccessOf,
  inboxNeedsOf,
  type HandlerParts,
  type InboxAccess,
  type OutboxEvent,
  type PipelineResource,
} from '@strandline/core';
import { ByteReader, ByteWriter } from './wire/bytes.js';
import { readEvent, writeEvent } from './wire/events.js';

type Resources = NonNullable<HandlerParts['resources']>;
type Ask = (question: InboxQuestion) => Promise<unknown>;

/** A call of the `InboxAccess`, the `resources` or the `INBOX_NEEDS` of a module's handler, as it is sent to a thread. */
export type InboxQuestion = { /** The index of the handler's module. */ readonly handler: number } & (
  | { readonly method: keyof InboxAccess; readonly request: object; readonly events: ArrayBuffer }
  | { readonly method: 'resources'; readonly request: Parameters<Resources> }
  | { readonly method: 'needs' }
  /** Removes the resource that the handler's latest list has at this index. */
  | { readonly method: 'remove'; readonly request: number }
);

/** The main thread's proxy for the `InboxAccess` of a module's handler. */
export function askingThread(handler: number, ask: Ask): InboxAccess {
  const send = <T>(
    method: keyof InboxAccess,
    request: object,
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
    losses: (request) => send('losses', request),
    refusal: (owner) => send('refusal', owner),
  };
}

/** The same for its `resources`. */
export function resourcesInThread(handler: number, ask: Ask): Resources {
  return async (...request) => {
    const listed = (await ask({ handler, method: 'resources', request })) as PipelineResource[];
    return listed.map((one, index) => ({
      ...one,
      remove: () =>
        ask({ handler, method: 'remove', request: index }) as ReturnType<PipelineResource['remove']>,
    }));
  };
}

/** The worker's side of all these. */
export function answering(handlers: readonly HandlerParts[]): Ask {
  const lists: (readonly PipelineResource[] | undefined)[] = [];
  return async (question) => {
    const handler = handlers[question.handler];
    if (question.method === 'needs') return inboxNeedsOf(handler ?? {}) ?? [];
    if (question.method === 'resources') {
      const list = (lists[question.handler] = (await handler?.resources?.(...question.request)) ?? []);
      return list.map(({ name, detail, shared, statement }) => ({ name, detail, shared, statement }));
    }
    if (question.method === 'remove') {
      const resource = lists[question.handler]?.[question.request];
      if (resource === undefined) throw new Error('The thread that has listed it has exited.');
      return resource.remove();
    }
    const { method, request } = question;
    const events: OutboxEvent[] = [];
    for (const reader = new ByteReader(question.events); !reader.atEnd;) events.push(readEvent(reader));
    // Nothing else is asked of a handler without an inbox.
    return (
      inboxAccessOf(handler)?.[method]?.(request as never, events) ?? (method === 'coverage' ? 'none' : null)
    );
  };
}
