import type {
  Bookmark,
  Controls,
  DeadLetter,
  EventRecord,
  InstanceReport,
  Offset,
  OffsetStore,
  ReplacedOffset,
} from '@strandline/core';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

export const FIXTURES: string = path.join(import.meta.dirname, 'fixtures');
export const PIPELINE = 'golden';

export type Statement = readonly [sql: string, values?: readonly unknown[]];

/** The parts of a delivery that handlers store or send elsewhere. */
export interface Delivery {
  readonly id: string;
  readonly key: string;
  readonly type: string | null;
  readonly payloadText: string | null;
  readonly headersText: string | null;
  readonly idempotencyKey: string;
}

export type StoredLetter = Omit<DeadLetter, 'event'> & { readonly event: EventRecord };

/** What a release wrote to one kind of database, and what it read back. */
export interface DatabaseFixture {
  readonly outbox: { readonly ddl: readonly string[]; readonly inserts: readonly Statement[] };
  readonly deliveries: readonly Delivery[];
  /** Positions of those deliveries, in commit order. */
  readonly positions: readonly string[];
  readonly keyTexts: readonly Delivery[];
  readonly offset: Offset;
  readonly offsetExport: string;
  readonly interruptedReplay: Offset;
  readonly inboxDump: readonly string[];
  readonly lettersDump: readonly string[];
  readonly letters: readonly StoredLetter[];
}

export interface PipelineRecords {
  readonly offset: Offset | null;
  readonly replaced: ReplacedOffset | null;
  readonly bookmarks: readonly Bookmark[];
  readonly controls: Controls;
  readonly instances: readonly InstanceReport[];
}

/** Raw contents by Redis key (without its prefix) or file path, and what the release read from them. */
export interface StoreFixture<Raw> {
  readonly raw: Readonly<Record<string, Raw>>;
  readonly records: Readonly<Record<string, PipelineRecords>>;
}

export interface KafkaFixture {
  readonly identity: Offset['identity'];
  readonly commits: readonly {
    readonly commit: {
      readonly partition: number;
      readonly offset: number;
      readonly metadata: string | null;
    };
    readonly replacedAt: number | null;
    readonly offset: unknown;
    readonly mark: unknown;
  }[];
}

export interface Fixtures {
  readonly postgres: DatabaseFixture;
  readonly mysql: DatabaseFixture;
  readonly mariadb: DatabaseFixture;
  readonly redis: StoreFixture<Record<string, string>>;
  readonly files: StoreFixture<string>;
  readonly kafka: KafkaFixture;
}

export function releases(): string[] {
  return readdirSync(FIXTURES);
}

export function fixture<Name extends keyof Fixtures>(release: string, name: Name): Fixtures[Name] {
  return JSON.parse(readFileSync(path.join(FIXTURES, release, `${name}.json`), 'utf8')) as Fixtures[Name];
}

export async function readRecords(store: OffsetStore, pipeline: string): Promise<PipelineRecords> {
  return {
    offset: await store.load(pipeline),
    replaced: await store.replaced(pipeline),
    bookmarks: await store.bookmarks.list(pipeline),
    controls: await store.controls.load(pipeline),
    instances: await store.instances.list(pipeline),
  };
}
