import type { DeadLetterStore, LogReaderRequest, OutboxReader } from '@strandline/core';
import { TestLog } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, postgres, type OutboxEvent, type Pipeline } from 'strandline';
import { expect } from 'vitest';
import { VerifyProject } from './verify-project.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'k', payload: 'payload', snapshotOrder: ['id'] };

interface Options {
  readonly url?: string;
  readonly start?: 'now' | 'snapshot';
  readonly silenceTimeout?: number;
}

/** An outbox that is read as the role which `init` creates. */
export class ScannedOutbox implements AsyncDisposable {
  readonly log = new TestLog();
  readonly handled: string[] = [];
  readonly #ended = new AbortController();
  readonly #opened: { close(): Promise<void> }[] = [];

  static async on(server: { readonly url: string }): Promise<ScannedOutbox> {
    const project = await VerifyProject.on(server, server.url);
    await project.generate('--table', 'outbox', '--key', 'k', '--start', 'snapshot');
    return new ScannedOutbox(project);
  }

  private constructor(readonly project: VerifyProject) {}

  get request(): Omit<LogReaderRequest, 'from'> {
    return { pipeline: this.project.name, signal: this.#ended.signal, log: this.log };
  }

  source(options: Options = {}): ReturnType<typeof postgres | typeof mysql> {
    const { isPostgres, url } = this.project;
    return (isPostgres ? postgres : mysql)({ url, outbox: OUTBOX, ...options });
  }

  async reader(options?: Options): Promise<OutboxReader> {
    const reader = (await this.source(options).outbox?.(this.request)) ?? expect.fail('There is no outbox.');
    this.#opened.push(reader);
    return reader;
  }

  /** It notes the id of each event, and then calls `handle`. */
  pipeline(
    { deadLetters, ...options }: Options & { deadLetters?: DeadLetterStore },
    handle?: (event: OutboxEvent) => unknown,
  ): Pipeline {
    const pipeline = definePipeline({
      name: this.project.name,
      source: this.source(options),
      offsets: memoryOffsets(),
      ...(deadLetters && { deadLetters }),
      log: this.log,
      handle: async (event) => {
        this.handled.push(event.id);
        await handle?.(event);
      },
    });
    pipeline.finished.catch(() => undefined);
    this.#opened.push({ close: () => pipeline.stop() });
    return pipeline;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    await Promise.all(this.#opened.map((one) => one.close()));
    await this.project[Symbol.asyncDispose]();
  }
}

export async function allIds(scan: AsyncIterable<readonly string[]>): Promise<string[]> {
  const ids: string[] = [];
  for await (const page of scan) ids.push(...page);
  return ids;
}
