// The generator runs these with a release, and the tests with the working tree.
import type { HistoryEntry, Offset, RememberedId } from '@strandline/core';
import assert from 'node:assert/strict';
import type {
  DeadLetterStore,
  OutboxEvent,
  Pipeline,
  PipelineOptions,
  RebuildOptions,
  ReplayOptions,
} from 'strandline';
import { TestLog } from '../kit/src/test-log.js';
import { waitUntil } from '../kit/src/wait-until.js';
import type { GoldenDatabase } from './database.js';
import { PIPELINE } from './fixtures.js';

export const OUTBOX_DDL =
  'create table outbox (id bigint primary key, k varchar(20), type varchar(20), payload text)';

export const OUTBOX = {
  table: 'outbox',
  id: 'id',
  key: 'k',
  type: 'type',
  payload: 'payload',
  snapshotOrder: ['id'],
} as const;

/** A replay of several keys, of which the first has no event. */
export function keyReplay(fillers: Readonly<Record<number, string>> = {}): ReplayOptions {
  return { from: 'earliest', keys: ['mistyped', 'a', 'b', 'c', 'd', ...Object.values(fillers), 'e'] };
}

/** A rebuild of several keys. */
export const KEY_REBUILD = { keys: ['bad', 'worse', 'a', 'b'] } as const satisfies RebuildOptions;

export const START_FROM = { pipeline: 'origin', at: 'earliest' } as const;

/** Of each failure of the handler. Its stack names no file. */
const CAUSE = Object.assign(new Error('the warehouse is closed'), { code: 'E_CLOSED', stack: 'closed' });

/** Outbox rows, as the key of each id. */
export type Rows = Readonly<Record<number, string | null>>;

export function insertOf(id: string, key: string | null): string {
  return `insert into outbox values (${id}, ${key === null ? 'null' : `'${key}'`}, 'changed', '{"n": ${id}}')`;
}

/** Its spaces, the order of its members and its number all change when it is parsed, or converted to `jsonb`. */
export function untidyJson(id: string): string {
  return `{"z":1.50,  "n" : ${id}, "a":"\\u00e4"}`;
}

/** A pipeline with dead letters and a history, and the ids that its handler was given. */
export class RecoveryPipeline {
  readonly live: string[] = [];
  readonly replayed: string[] = [];
  /** Every event that was handled, live or in a replay. */
  readonly events: OutboxEvent[] = [];
  /** The keys for which `onReplayStart` was called; undefined stands for all. */
  readonly cleared: (string | undefined)[] = [];
  /** The ids for which the handler fails. */
  failing: readonly string[] = [];

  constructor(
    readonly db: GoldenDatabase,
    readonly storage = new Map<string, Offset>(),
  ) {}

  define(options: Partial<PipelineOptions> = {}): Pipeline {
    const { library } = this.db;
    const pipeline = library.definePipeline({
      name: PIPELINE,
      source: this.source(),
      offsets: library.memoryOffsets({ storage: this.storage }),
      ...this.stateOptions(),
      log: new TestLog(),
      retry: { attempts: 1 },
      handle: (event: OutboxEvent, { replay }) => {
        const { id } = event;
        if (this.failing.includes(id))
          throw Object.assign(new library.PermanentError('refused'), { stack: 'refused', cause: CAUSE });
        (replay ? this.replayed : this.live).push(id);
        this.events.push(event);
      },
      ...options,
    });
    pipeline.finished.catch(() => undefined);
    return pipeline;
  }

  /** The step of the upgrade for a pipeline that has run without `defaults`. */
  async setUp(): Promise<void> {
    await using pipeline = this.define();
    const report = await this.db.library.setup(pipeline, { url: this.db.url });
    assert(report.complete, JSON.stringify(report));
  }

  /** The options that give it a SQL store and a history. */
  protected stateOptions(): Partial<PipelineOptions> {
    return { deadLetters: this.store(), history: {} };
  }

  /** With the hook that a rebuild needs. */
  rebuildable(options: Partial<PipelineOptions> = {}): Pipeline {
    const onReplayStart = ({ key }: { readonly key?: string | undefined }): unknown => this.cleared.push(key);
    return this.define({ onReplayStart, ...options });
  }

  /** Closes the store after its use. */
  async withStore<Result>(use: (store: DeadLetterStore) => Promise<Result> | undefined): Promise<Result> {
    const store = this.store();
    try {
      return await (use(store) ?? assert.fail('the store lacks a feature'));
    } finally {
      await store.close();
    }
  }

  notes(): Promise<ReadonlyMap<string, string>> {
    return this.withStore((store) => store.idLists?.().notes(PIPELINE));
  }

  /** The whole history. */
  entries(): Promise<HistoryEntry[]> {
    return this.withStore(async (store) => {
      const history = store.history?.('required') ?? assert.fail('the store has no history');
      const found: HistoryEntry[] = [];
      for (const { id: span } of (await history.state(PIPELINE))?.spans ?? [])
        for await (const page of history.read(PIPELINE, { span, content: true })) found.push(...page);
      return found;
    });
  }

  /** The ids that have expired from the history, with their checksums and key stamps. */
  rememberedIds(): Promise<RememberedId[]> {
    return this.withStore(async (store) => {
      const history = store.history?.('required') ?? assert.fail('the store has no history');
      const found: RememberedId[] = [];
      for await (const page of history.rememberedChecksums(PIPELINE)) found.push(...page);
      return found;
    });
  }

  async historyVersion(): Promise<number> {
    return Number((await this.db.run('select version from strandline_history_owners'))[0]?.['version']);
  }

  store(): DeadLetterStore {
    const { library, kind, url } = this.db;
    return library.deadLetters(kind === 'postgres' ? { postgres: { url } } : { mysql: { url } });
  }

  source(key = 'k'): Pipeline['source'] {
    const { library, kind, url } = this.db;
    const outbox = { ...OUTBOX, key };
    return (kind === 'postgres' ? library.postgres : library.mysql)({ url, outbox, start: 'now' });
  }

  /** One transaction for each row. */
  async insert(rows: Rows): Promise<void> {
    for (const [id, key] of Object.entries(rows)) await this.db.run(insertOf(id, key));
  }

  /** The ids of a key's handled events, in the order of the calls. */
  idsOf(key: string): string[] {
    return this.events.filter((event) => event.key === key).map(({ id }) => id);
  }

  async untilHandled(...ids: readonly number[]): Promise<void> {
    await waitUntil(`${ids.join()} are handled`, () => ids.every((id) => this.live.includes(String(id))));
  }
}

export async function untilParked(pipeline: Pipeline, count: number): Promise<void> {
  await waitUntil(
    `${String(count)} events are parked`,
    async () => (await pipeline.deadLetters?.counts())?.waiting === count,
  );
}
