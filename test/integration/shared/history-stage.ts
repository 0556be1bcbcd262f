import { recordOf, StrandlineError, type EventRecord, type OutboxEvent } from '@strandline/core';
import { rowsOf, testOutbox, waitUntil, type DatabaseKind, type TestOutbox } from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  mysql,
  postgres,
  type DeadLetterStore,
  type Pipeline,
  type PipelineOptions,
  type ReplayOptions,
  type Source,
} from 'strandline';
import { expect } from 'vitest';
import { Stage } from './stage.js';

type Options = { readonly [Name in keyof PipelineOptions]?: PipelineOptions[Name] | undefined };

/** An outbox whose pipelines record a history in its database, and the events that they have handled. */
export class HistoryStage extends Stage<[options?: Options]> {
  /** The calls of the hook that `rebuildable` adds. */
  clearings = 0;

  private constructor(
    readonly kind: DatabaseKind,
    readonly outbox: TestOutbox,
  ) {
    super(outbox);
  }

  static async create(kind: DatabaseKind): Promise<HistoryStage> {
    return new HistoryStage(kind, await testOutbox(kind));
  }

  /** Slots and locks are named after the pipeline, and the server is shared. */
  get name(): string {
    return new URL(this.outbox.url).pathname.slice(1);
  }

  /** As the owner of the table, who may also prune it. Each pipeline gets a slot of its own. */
  source(start: 'now' | 'snapshot' = 'now'): Source {
    const options = {
      url: this.outbox.url,
      outbox: { table: 'outbox', id: 'id', key: 'key', payload: 'payload' },
      start,
    };
    return this.kind === 'postgres' ? postgres(options) : mysql(options);
  }

  /** As if the log ended with the last event that was handled. */
  releasedSource(): Source {
    return releasedUpTo(this.source(), this.savedOffset(this.name)?.watermark ?? '');
  }

  store(url = this.outbox.url): ReturnType<typeof deadLetters> {
    return deadLetters(this.kind === 'postgres' ? { postgres: { url } } : { mysql: { url } });
  }

  /** Options for a run that records nothing, as one of an earlier release without `history` did. */
  get unrecorded(): Options {
    return { deadLetters: withoutHistory(this.store()) };
  }

  define(options: Options = {}): Pipeline {
    const pipeline = definePipeline({
      name: this.name,
      source: this.source(),
      ...this.shared,
      deadLetters: this.store(),
      commitInterval: 10,
      handle: this.record,
      ...options,
    } as PipelineOptions);
    return this.keep(pipeline);
  }

  /** With the hook that a rebuild needs, and that a replay is refused for. */
  rebuildable(options: Options = {}): Pipeline {
    return this.define({ onReplayStart: () => (this.clearings += 1), ...options });
  }

  /** Inserts a row for each key, and returns their ids. */
  insert(...keys: string[]): Promise<string[]> {
    return this.outbox.insert(rowsOf(...keys));
  }

  /** Runs a pipeline until it has handled new rows. */
  async deliver(keys: readonly string[], options?: Options): Promise<string[]> {
    const pipeline = await this.start(options);
    const before = this.handled.length;
    const ids = await this.insert(...keys);
    await this.untilHandled(ids, before);
    await pipeline.stop();
    return ids;
  }

  async untilHandled(ids: readonly string[], from = 0): Promise<void> {
    await waitUntil(`${ids.join()} are handled`, () => {
      const seen = new Set(this.handled.slice(from).map(({ id }) => id));
      return ids.every((id) => seen.has(id));
    });
  }

  async sql(statement: string): Promise<void> {
    await using session = await this.outbox.session();
    await session.run(statement);
  }

  /** Replays into a separate handler, one event at a time, as if the log ended with the last event that was handled. */
  async replay(request: ReplayOptions, options: Options = {}): Promise<OutboxEvent[]> {
    const events: OutboxEvent[] = [];
    await using pipeline = this.define({ source: this.releasedSource(), concurrency: 1, ...options });
    const replay = await pipeline.replay({
      handler: (event: OutboxEvent) => void events.push(event),
      ...request,
    });
    expect((await replay.finished).state).toBe('completed');
    return events;
  }

  async replayedIds(request: ReplayOptions, options?: Options): Promise<string[]> {
    return (await this.replay(request, options)).map(({ id }) => id).sort((a, b) => Number(a) - Number(b));
  }

  async expectRefusal(request: ReplayOptions, message: RegExp, options?: Options): Promise<void> {
    await expect(this.replay(request, options)).rejects.toMatchObject({
      code: 'REPLAY_INCOMPLETE',
      message: expect.stringMatching(message) as string,
    });
  }
}

/** The store as a user's own, which need not support a history. */
export function withoutHistory(store: DeadLetterStore): DeadLetterStore {
  return Object.assign(store, { history: undefined });
}

/** Each key's events, in order and in full. */
export function byKey(events: readonly OutboxEvent[]): Record<string, EventRecord[]> {
  const keys: Record<string, EventRecord[]> = {};
  for (const event of events) (keys[event.key] ??= []).push({ ...recordOf(event), bytes: 0 });
  return keys;
}

/** A shared server's binlog cannot be purged, so this hides it. history-replay.test.ts purges a real one. */
function releasedUpTo(source: Source, earliest: string): Source {
  if (source.name === 'postgres') return source;
  return {
    ...source,
    inspect: async (request) => ({ ...(await source.inspect(request)), earliest }),
    reader: async (request) => {
      const [reader, state] = [await source.reader(request), await source.inspect(request)];
      if (state.compare(reader.start, earliest) >= 0) return reader;
      await reader.close();
      throw new StrandlineError('MYSQL_HISTORY_GONE', 'The binlog was purged.', 'None.');
    },
  };
}
