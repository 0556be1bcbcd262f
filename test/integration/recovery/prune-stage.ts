import assert from 'node:assert/strict';
import type { OutboxPruner } from '@strandline/core';
import {
  MysqlTestOutbox,
  TestLog,
  waitUntil,
  PostgresTestOutbox,
  type TestOutbox,
} from '@strandline/test-kit';
import {
  definePipeline,
  mysql,
  postgres,
  type Pipeline,
  type PruneStatus,
  type PruneOptions,
  type RowTime,
  type Source,
} from 'strandline';
import { Stage } from '../shared/stage.js';

/** Pruning options with which one round follows another at once. */
export const CONTINUOUSLY = { every: 100, duty: 1 };

const MAPPING = { table: 'outbox', id: 'id', key: 'key', payload: 'payload', snapshotOrder: ['id'] };

/** Several pipelines on one outbox and one offset store. Each records the ids that it has handled. */
export class PruneStage extends Stage<[name: string, prune?: PruneOptions, start?: 'now' | 'snapshot']> {
  readonly #outbox: TestOutbox;
  readonly #handled = new Map<string, Set<string>>();
  readonly #holds = new Map<string, Promise<void>>();

  constructor(outbox: TestOutbox) {
    super();
    this.#outbox = outbox;
  }

  define(name: string, prune?: PruneOptions, start: 'now' | 'snapshot' = 'now'): Pipeline {
    const seen = new Set<string>();
    this.#handled.set(name, seen);
    const pipeline = definePipeline({
      name,
      source: this.#source(name, start),
      ...this.shared,
      commitInterval: 20,
      // Without the payloads, the history would keep every row for its retention.
      history: { payloads: true },
      ...(prune === undefined ? {} : { prune }),
      handle: async (event) => {
        await this.#holds.get(name);
        seen.add(event.id);
      },
    });
    return this.keep(pipeline);
  }

  /** Holds a pipeline's handlers until the returned function is called. */
  hold(name: string): () => void {
    let release: () => void = () => undefined;
    this.#holds.set(
      name,
      new Promise((resolve) => {
        release = resolve;
      }),
    );
    return release;
  }

  ids(name: string): Set<string> {
    return this.#handled.get(name) ?? new Set();
  }

  /** Returns the ids that at least one pipeline has not handled. */
  notHandledByAll(ids: Iterable<string>): string[] {
    return [...ids].filter((id) => [...this.#handled.values()].some((seen) => !seen.has(id)));
  }

  /** Connects as the administrator, who may delete rows. Each pipeline has its own slot or server id. */
  #source(name: string, start: 'now' | 'snapshot'): Source {
    const outbox = this.#outbox;
    const options = { url: outbox.url, start, outbox: MAPPING };
    if (outbox instanceof MysqlTestOutbox) return mysql({ ...options, serverId: outbox.db.serverId() });
    assert(outbox instanceof PostgresTestOutbox);
    const { db } = outbox;
    return postgres({ ...options, slot: db.slot(name), publication: db.publication(name) });
  }
}

export function untilPruning(
  what: string,
  pipeline: Pipeline,
  matches: (status: PruneStatus) => boolean,
): Promise<PruneStatus> {
  return waitUntil<PruneStatus | null>(what, () => {
    const { prune } = pipeline.status();
    return prune !== null && matches(prune) ? prune : null;
  });
}

/** @param blocker as the status names it, such as `pipeline slow` */
export function untilHeldBackBy(pipeline: Pipeline, blocker: string): Promise<PruneStatus> {
  return untilPruning(`${blocker} holds pruning back`, pipeline, ({ heldBack }) =>
    heldBack.some(({ who }) => who === blocker),
  );
}

export async function untilEmpty(outbox: TestOutbox): Promise<void> {
  await waitUntil('the outbox is empty', async () => (await outbox.idsAbove('0')).length === 0);
}

interface Age {
  readonly keep: number;
  readonly createdAt?: RowTime;
}

/** The source's pruner, without a pipeline. */
export async function prunerOf(url: string, age: Age): Promise<OutboxPruner> {
  const source = (url.startsWith('postgres') ? postgres : mysql)({ url, outbox: MAPPING });
  const { signal } = new AbortController();
  const request = { pipeline: 'p', signal, log: new TestLog(), ignoreSlots: [], replicas: [], dryRun: false };
  const pruner = await source.pruner?.({ createdAt: null, ...request, ...age });
  if (pruner === null || pruner === undefined) throw new Error('The source has no pruner.');
  return pruner;
}

/** The primary key values of the rows that are old enough to be deleted, sorted. */
export async function oldRowsIn(url: string, age: Age): Promise<string[]> {
  await using pruner = await prunerOf(url, age);
  const { old } = await pruner.look(null, 100);
  return old.flat().toSorted();
}
