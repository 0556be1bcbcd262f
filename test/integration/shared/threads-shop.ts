import {
  MemoryHistory,
  testOutbox,
  TestLog,
  type HistoryEntry,
  type OutboxRow,
  type TestOutbox,
} from '@strandline/test-kit';
import { definePipeline, type Pipeline, type ThreadedPipelineOptions } from 'strandline';
import { Stage } from './stage.js';

/** One step of `threads/handler.mjs`. */
export type Step = Readonly<Record<string, unknown>> & { readonly what: string };

type Settings = Partial<Omit<ThreadedPipelineOptions, 'name' | 'source' | 'offsets' | 'log'>>;

export function moduleOf(name: string): URL {
  return new URL(`threads/${name}.mjs`, import.meta.url);
}

/** A row that asks its handler for something. */
export function row(key: string, ...steps: readonly Step[]): OutboxRow {
  return { key, payload: JSON.stringify({ do: steps }) };
}

/** A pipeline on an outbox of its own whose handlers run in threads, and what they have done, by the lines of their log. */
export class ThreadsShop extends Stage<[settings?: Settings]> {
  readonly history = new MemoryHistory();
  override readonly log = new HistoryLog(this.history);

  static async open(): Promise<ThreadsShop> {
    // What threads do with events is the same for every log.
    return new ThreadsShop(await testOutbox('postgres'));
  }

  private constructor(readonly outbox: TestOutbox) {
    super(outbox);
  }

  define(settings: Settings = {}): Pipeline {
    const pipeline = definePipeline({
      name: 'threads',
      source: this.outbox.source(),
      ...this.shared,
      retry: { initialDelay: 1, maxDelay: 20 },
      threads: 2,
      handle: moduleOf('handler'),
      ...settings,
    });
    return this.keep(pipeline);
  }

  /**
   * What is wrong with the order of calls in threads that ended in between: of each key an event starts only when the one
   * before it has succeeded, the same event starts again only when it has failed or its thread has ended, and a thread
   * that has been replaced does nothing more. And all ids must have succeeded.
   */
  faults(ids: readonly string[]): string[] {
    const done = new Set(this.log.calls.filter(({ what }) => what === 'succeeded').map(({ id }) => id));
    const faults = ids.filter((id) => !done.has(id)).map((id) => `${id} is missing`);
    const last = new Map<string, Called>();
    for (const call of this.log.calls) {
      const before = last.get(call.key);
      last.set(call.key, call);
      const says = (what: string): void =>
        void faults.push(`${call.key}: ${call.what} ${call.id} (thread ${String(call.threadId)}): ${what}`);
      if (call.what !== 'started') {
        if (before?.what !== 'started' || before.id !== call.id) says('ends without a start');
        else if (before.threadId !== call.threadId) says('has gone on beside another thread');
        continue;
      }
      if (before === undefined) continue;
      const isNext = before.what === 'succeeded' && BigInt(call.id) > BigInt(before.id);
      const isAgain =
        call.id === before.id && (before.what === 'failed' || call.threadId !== before.threadId);
      if (!isNext && !isAgain) says(`follows ${before.what} ${before.id}`);
    }
    return faults;
  }

  /** The errors of failed attempts, in order: key and code. */
  get failures(): { readonly key: string; readonly code: string }[] {
    return this.log.lines
      .filter(({ message }) => message.startsWith('handler failed'))
      .map(({ fields }) => {
        const { key, err } = fields as { key: string; err: { code: string } };
        return { key, code: err.code };
      });
  }
}

/** A line that a handler writes about itself. */
interface Called extends Pick<HistoryEntry, 'what' | 'key' | 'attempt' | 'at'> {
  readonly id: string;
  readonly position: string;
  readonly threadId: number;
}

/** Puts lines that handlers write about themselves into the history. */
class HistoryLog extends TestLog {
  readonly calls: Called[] = [];
  readonly #history: MemoryHistory;
  override readonly info = (fields: object, message: string): void => {
    this.lines.push({ level: 'info', message, fields });
    if (message !== 'history') return;
    const { what, id, key, position, attempt, at } = fields as Called;
    this.calls.push(fields as Called);
    this.#history.record({ what, run: 1, attempt, key, ids: [id], positions: [position], at });
  };

  constructor(history: MemoryHistory) {
    super();
    this.#history = history;
  }
}
