import type { HandlerContext } from '@strandline/core';
import { delayRetry } from '@strandline/core/mistakes';
import { BrokerError, BrokerRefusedError, OutageError, unavailable } from '../shared/errors.js';
import type { Message } from '../shared/message.js';
import type { Publisher } from '../shared/relay.js';
import { entryOf, type Entry } from './entry.js';
import { entryError, ThrottledError, type FailedEntry } from './failures.js';
import type { AwsService } from './service.js';

/** The batch operation of a queue or topic. */
export interface BatchOperation {
  readonly name: string;
  readonly destination: string;
  readonly maxBytes: number;
  /** The request. Each entry's `Id` is its index. */
  inputOf(entries: readonly Entry[]): object;
}

interface BatchResult {
  readonly Successful?: readonly { readonly Id?: string }[];
  readonly Failed?: readonly FailedEntry[];
}

interface Waiting {
  readonly entry: Entry;
  readonly ctx: HandlerContext;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

const MAX_ENTRIES = 10;
/** The SDK's default for `maxSockets`. Further requests would spend their timeout in its queue. */
const MAX_REQUESTS = 50;
/** Milliseconds for which the pipeline pauses after a throttled request. */
const THROTTLE_DELAY = 200;

export const AWS_CONCURRENCY = MAX_ENTRIES * MAX_REQUESTS;

/** Fills requests with the messages of different keys, and gives each message its own result. */
export class BatchingPublisher implements Publisher {
  readonly #service: AwsService;
  readonly #operation: BatchOperation;
  /** Bounded by the pipeline's concurrency, because each key has one message. */
  readonly #queue: Waiting[] = [];
  #requests = 0;
  #isScheduled = false;

  constructor(service: AwsService, operation: BatchOperation) {
    this.#service = service;
    this.#operation = operation;
  }

  publish(message: Message, ctx: HandlerContext): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ entry: entryOf(message, this.#operation.maxBytes), ctx, resolve, reject });
      this.#schedule();
    });
  }

  close(): void {
    this.#service.close();
  }

  /** Waits for the end of the event loop's iteration, in which the pipeline dispatches other keys. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      while (this.#queue.length > 0 && this.#requests < MAX_REQUESTS) {
        this.#requests += 1;
        void this.#send(this.#take()).finally(() => {
          this.#requests -= 1;
          this.#schedule();
        });
      }
    });
  }

  #take(): Waiting[] {
    let [count, bytes] = [0, 0];
    for (const { entry } of this.#queue) {
      bytes += entry.bytes;
      if (count === MAX_ENTRIES || bytes > this.#operation.maxBytes) break;
      count += 1;
    }
    return this.#queue.splice(0, count);
  }

  /** Never rejects. */
  async #send(taken: readonly Waiting[]): Promise<void> {
    // A call can time out, or lose its ownership, while its message waits.
    for (const { ctx, reject } of taken) if (ctx.signal.aborted) reject(ctx.signal.reason);
    const batch = taken.filter(({ ctx }) => !ctx.signal.aborted);
    if (batch.length === 0) return;
    const { name, destination } = this.#operation;
    try {
      const input = this.#operation.inputOf(batch.map(({ entry }) => entry));
      const { Successful = [], Failed = [] } = await this.#service.call<BatchResult>(name, input);
      for (const [index, waiting] of batch.entries()) {
        const isOwn = ({ Id }: FailedEntry): boolean => Id === String(index);
        const failed = Failed.find(isOwn);
        if (failed !== undefined) fail(waiting, entryError(destination, name, failed));
        else if (Successful.some(isOwn)) waiting.resolve();
        else fail(waiting, unavailable(destination, 'its response does not mention the message'));
      }
    } catch (error) {
      if (batch.length > 1 && mayConcernOneEntry(error))
        for (const waiting of batch) await this.#send([waiting]);
      else for (const waiting of batch) fail(waiting, error);
    }
  }
}

/** The services reject a whole request for some faults of a single entry. */
function mayConcernOneEntry(error: unknown): boolean {
  if (error instanceof BrokerRefusedError) return true;
  return error instanceof BrokerError && error.code === 'BROKER_REJECTED' && !(error instanceof OutageError);
}

function fail({ ctx, reject }: Waiting, error: unknown): void {
  if (error instanceof ThrottledError) delayRetry(ctx, THROTTLE_DELAY, { rateLimited: 'pipeline' });
  reject(error);
}
