import type { Offset, OpenRequest, OutboxEvent, Source } from '@strandline/core';
import { offsetName, TestLog, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  definePipeline,
  memoryOffsets,
  mysql,
  postgres,
  type MysqlOptions,
  type Pipeline,
  type PostgresOptions,
} from 'strandline';
import { acceptOrder } from '../../shared/accept-order.js';

export type Mapping = Pick<PostgresOptions, 'outbox' | 'outboxes'> & Pick<MysqlOptions, 'metadata'>;

interface Database {
  readonly url: string;
  readonly name: string;
}

/** The ways in which a row reaches a handler. Call `begin`, write rows, and then read them by each path. */
export class Paths implements AsyncDisposable {
  readonly log = new TestLog();
  /** A comparison cannot settle the doubt about a table that was swapped in, if its ids have got another text. */
  acceptsSwaps = false;
  readonly #kind: DatabaseKind;
  readonly #database: Database;
  readonly #mapping: Mapping;
  readonly #storage = new Map<string, Offset>();
  readonly #pipelines: Pipeline[] = [];
  #live: { readonly pipeline: Pipeline; readonly events: OutboxEvent[] } | null = null;

  constructor(kind: DatabaseKind, database: Database, mapping: Mapping) {
    this.#kind = kind;
    this.#database = database;
    this.#mapping = mapping;
  }

  /** Leaves one pipeline running, and for `backlog` and `replayOfLog` another one stopped at the end of the log. */
  async begin({ backlog = true } = {}): Promise<void> {
    this.#live = this.#define('live');
    if (backlog) {
      const stopped = this.#define('stopped').pipeline;
      await stopped.start();
      await stopped.stop();
      // A pipeline that has run and is not defined could be the other one's former name.
      this.#define('stopped');
    }
    await this.#live.pipeline.start();
  }

  async live(count: number): Promise<OutboxEvent[]> {
    if (this.#live === null) throw new Error('Call begin first.');
    await this.#handled(this.#live, count);
    return this.#live.events;
  }

  /** Call it before `backlog`, which releases the log on Postgres. */
  async replayOfLog(): Promise<OutboxEvent[]> {
    const { pipeline, events } = this.#define('stopped');
    const position = this.#watermark(pipeline) ?? '';
    const replay = await pipeline.replay({ from: { position } });
    await replay.finished;
    return events;
  }

  /** The events of a restart, when the catalog is newer than the rows. */
  async backlog(count: number): Promise<OutboxEvent[]> {
    const run = this.#define('stopped');
    await run.pipeline.start();
    await this.#handled(run, count);
    return run.events;
  }

  /** The rows of a start snapshot, and their replay, which finds them in the table by the ids in the history. */
  async snapshot(count: number): Promise<{ snapshot: OutboxEvent[]; replayOfTable: OutboxEvent[] }> {
    const deliver = async (): Promise<OutboxEvent[]> => {
      const run = this.#define('snapshot');
      await run.pipeline.start();
      await this.#handled(run, count);
      return run.events;
    };
    const snapshot = await deliver().catch(async (error: unknown) => {
      // A key can have rows in several tables.
      if ((error as { code?: string }).code !== 'PIPELINE_ORDER_UNKNOWN') throw error;
      await acceptOrder(this.#define('snapshot').pipeline);
      return deliver();
    });
    const again = this.#define('snapshot');
    const replay = await again.pipeline.replay({ from: 'earliest' });
    await replay.finished;
    return { snapshot, replayOfTable: again.events };
  }

  /** Reads the table as a repair does: it lists the ids, and then looks them up. */
  async repair(beforeReading?: () => Promise<unknown>): Promise<OutboxEvent[]> {
    const request = { pipeline: this.#database.name, log: this.log, signal: new AbortController().signal };
    const reader = await this.#source('table').outbox?.(request);
    if (reader === null || reader === undefined) throw new Error('The source has no outbox reader.');
    try {
      const ids: string[] = [];
      for await (const page of reader.scan('insertion')) ids.push(...page);
      const transaction = { id: '1', ordinal: 1, commitTime: '2026-01-01T00:00:00.000000Z' };
      const existing = await reader.existing(ids);
      await beforeReading?.();
      const events = await reader.read(existing.map((id) => ({ id, position: 'p', transaction })));
      return events.filter((event) => event !== null);
    } finally {
      await reader.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#pipelines.map((pipeline) => pipeline.stop()));
  }

  async #handled(run: { pipeline: Pipeline; events: readonly OutboxEvent[] }, count: number): Promise<void> {
    const isDone = (): boolean =>
      run.events.length >= count && this.#watermark(run.pipeline)?.startsWith('snapshot') === false;
    await Promise.race([
      waitUntil(`${String(count)} rows are handled`, isDone, { deadlineMs: 60_000 }),
      run.pipeline.finished,
    ]);
    await run.pipeline.stop();
  }

  #watermark({ name }: Pipeline): string | undefined {
    return this.#storage.get(offsetName(this.#storage.keys(), name))?.watermark;
  }

  #define(name: string): { pipeline: Pipeline; events: OutboxEvent[] } {
    const events: OutboxEvent[] = [];
    const pipeline = definePipeline({
      name: `${this.#database.name}-${name}`,
      source: this.#source(name),
      offsets: memoryOffsets({ storage: this.#storage }),
      commitInterval: 10,
      log: this.log,
      handle: (event: OutboxEvent) => void events.push(event),
      onUndeliverable: 'stop',
    });
    pipeline.finished.catch(() => undefined);
    this.#pipelines.push(pipeline);
    return { pipeline, events };
  }

  #source(name: string): Source {
    const start = name === 'snapshot' ? 'snapshot' : 'now';
    const options = { url: this.#database.url, start, ...this.#mapping } as const;
    if (this.#kind === 'postgres') return postgres(options);
    const source = mysql({ ...options, foldKeys: false });
    return this.acceptsSwaps ? { ...source, open: (request) => source.open(withoutSwaps(request)) } : source;
  }
}

function withoutSwaps(request: OpenRequest): OpenRequest {
  return {
    ...request,
    onDoubt: (doubt) => {
      if (!doubt.problem.includes('was renamed to')) request.onDoubt?.(doubt);
    },
  };
}

/** The id without the table's name, the key, the payload's text, and how the payload is decoded. */
export function fieldsOf({ id, table, key, payload, payloadText }: OutboxEvent): string[] {
  const decoded = payload === payloadText ? 'text' : 'json';
  const ownId = id.startsWith(`${table}:`) ? id.slice(table.length + 1) : id;
  return [ownId, key, payloadText ?? 'NULL', Buffer.isBuffer(payload) ? 'bytes' : decoded];
}

/** Lists the rows that a path lacks, and those that it has in excess. */
export function mismatches(
  expected: readonly (readonly unknown[])[],
  paths: Readonly<Record<string, readonly (readonly unknown[])[]>>,
): string[] {
  return Object.entries(paths).flatMap(([path, rows]) => {
    const counts = new Map<string, number>();
    const count = (row: readonly unknown[], step: number): void => {
      const text = JSON.stringify(row);
      counts.set(text, (counts.get(text) ?? 0) + step);
    };
    for (const row of expected) count(row, 1);
    for (const row of rows) count(row, -1);
    return [...counts]
      .filter(([, lacking]) => lacking !== 0)
      .map(([row, lacking]) => `${path} ${lacking > 0 ? 'lacks' : 'has'} ${row.slice(0, 300)}`);
  });
}
