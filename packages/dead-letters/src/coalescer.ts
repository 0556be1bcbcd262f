import { setImmediate as nextTurn } from 'node:timers/promises';
import type { LetterFence } from '@strandline/core';
import { CHUNK } from './chunks.js';

interface Pending<Request, Answer> {
  readonly fence: LetterFence;
  readonly request: Request;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
}

/** Serves a batch, and returns a function that gives the answer to each of its requests. */
type Serve<Request, Answer> = (
  fence: LetterFence,
  requests: readonly Request[],
) => Promise<(request: Request) => Answer>;

/**
 * Merges concurrent calls of one owner into batches, as in group commit. The connection runs one statement at a time, so
 * released keys would otherwise queue for a transaction each. If a batch fails, all its calls fail.
 */
export class Coalescer<Request, Answer> {
  readonly #serve: Serve<Request, Answer>;
  #pending: Pending<Request, Answer>[] = [];
  #draining = false;

  constructor(serve: Serve<Request, Answer>) {
    this.#serve = serve;
  }

  call(fence: LetterFence, request: Request): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ fence, request, resolve, reject });
      if (!this.#draining) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#draining = true;
    for (let [first] = this.#pending; first !== undefined; [first] = this.#pending) {
      // Lets the callers that the previous batch has woken join this one.
      await nextTurn();
      const batch = this.#take(first.fence);
      try {
        const requests = batch.map(({ request }) => request);
        const answerTo = await this.#serve(first.fence, requests);
        for (const { request, resolve } of batch) resolve(answerTo(request));
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#draining = false;
  }

  #take({ pipeline, epoch }: LetterFence): Pending<Request, Answer>[] {
    const batch: Pending<Request, Answer>[] = [];
    const rest: Pending<Request, Answer>[] = [];
    for (const call of this.#pending) {
      const fits = batch.length < CHUNK && call.fence.pipeline === pipeline && call.fence.epoch === epoch;
      (fits ? batch : rest).push(call);
    }
    this.#pending = rest;
    return batch;
  }
}
