import { randomUUID } from 'node:crypto';
import type { Msg, MsgHdrs, NatsConnection as Client } from '@nats-io/transport-node';

/** Stores a message in a stream. It resolves with the reply, and rejects with an error that is named like the client's. */
export interface StreamPublisher {
  publish(
    subject: string,
    body: string | Buffer,
    options: { readonly msgID: string; readonly headers: MsgHdrs; readonly timeout: number },
  ): Promise<{ readonly seq?: number; readonly duplicate?: boolean }>;
}

interface Request {
  readonly subject: string;
  readonly timer: NodeJS.Timeout;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: unknown) => void;
}

interface Reply {
  readonly seq?: number;
  readonly duplicate?: boolean;
  readonly error?: { readonly err_code?: number; readonly description?: string };
}

const NO_RESPONDERS = 503;

/**
 * Publishes with a reply subject, and reads all replies from one subscription. The client's `request`, on which its JetStream
 * `publish` is built, does the same, but creates an `Error` with a stack for each request that succeeds.
 */
export class Requests implements StreamPublisher {
  readonly #client: Client;
  readonly #inbox: string;
  /** By reply subject. */
  readonly #pending = new Map<string, Request>();
  #sent = 0;
  #isSubscribed = false;

  constructor(client: Client, inboxPrefix: string) {
    this.#client = client;
    this.#inbox = `${inboxPrefix}.${randomUUID().replaceAll('-', '')}.`;
    void client.closed().then((error) => {
      this.#fail(error ?? named('ClosedConnectionError'));
    });
    void this.#watchPermissions();
  }

  publish(...[subject, body, options]: Parameters<StreamPublisher['publish']>): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (!this.#isSubscribed) this.#subscribe();
      const { msgID, headers, timeout } = options;
      this.#sent += 1;
      const reply = this.#inbox + this.#sent.toString(36);
      headers.append('Nats-Msg-Id', msgID);
      this.#client.publish(subject, body, { reply, headers });
      const timer = setTimeout(() => this.#take(reply)?.reject(named('TimeoutError')), timeout);
      this.#pending.set(reply, { subject, timer, resolve, reject });
    });
  }

  #subscribe(): void {
    this.#client.subscribe(`${this.#inbox}*`, {
      callback: (error, message) => {
        if (error === null) {
          this.#answered(message);
          return;
        }
        // The server has refused the subscription, which ends it.
        this.#isSubscribed = false;
        this.#fail(error);
      },
    });
    this.#isSubscribed = true;
  }

  #answered(message: Msg): void {
    const request = this.#take(message.subject);
    if (request === undefined) return;
    if (message.data.length === 0 && message.headers?.code === NO_RESPONDERS) {
      request.reject(named('NoRespondersError'));
      return;
    }
    const reply = replyIn(message);
    if (reply.error === undefined) request.resolve(reply);
    else request.reject(named('JetStreamApiError', reply.error.description, reply.error.err_code));
  }

  /** A message that the user may not publish gets no reply. The server reports its subject on the connection. */
  async #watchPermissions(): Promise<void> {
    for await (const status of this.#client.status())
      if (status.type === 'error' && 'subject' in status.error)
        this.#fail(status.error, String(status.error.subject));
  }

  /** Fails the pending requests to one subject, or all of them. */
  #fail(error: unknown, only?: string): void {
    for (const [reply, { subject }] of this.#pending)
      if (only === undefined || only === subject) this.#take(reply)?.reject(error);
  }

  #take(reply: string): Request | undefined {
    const request = this.#pending.get(reply);
    this.#pending.delete(reply);
    clearTimeout(request?.timer);
    return request;
  }
}

/** A plain subscriber can reply with anything. */
function replyIn(message: Msg): Reply {
  try {
    const { seq = 0, duplicate = false, error } = message.json<Reply>();
    return typeof error?.description === 'string' ? { error } : { seq, duplicate };
  } catch {
    return {};
  }
}

function named(name: string, message = '', code?: number): Error {
  return Object.assign(new Error(message), { name, code });
}
