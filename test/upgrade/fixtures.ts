import type {
  Bookmark,
  Controls,
  DeadLetter,
  EventRecord,
  HistoryEntry,
  Offset,
  OffsetStore,
  RememberedId,
  ReplacedOffset,
} from '@strandline/core';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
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

/** A stopped pipeline with a SQL store, and what the release read back from it. */
export interface StoredPipeline {
  /** The outbox and every table of the store. */
  readonly dump: readonly string[];
  readonly offsets: Readonly<Record<string, Offset>>;
  readonly controls: Controls;
  /** Absent before eaeb910. */
  readonly bookmarks?: readonly Bookmark[];
  readonly letters: readonly StoredLetter[];
  readonly verified: Readonly<Record<string, number>>;
  /** The name under which the release knew the server of its SQL store. Absent before 5b5a124. */
  readonly storeServer?: string;
  /** The part of the log that the pipeline has yet to read. Absent if that has no event. */
  readonly log?: UnreadLog;
  /** Only for a pipeline with `defaults`: the statements of its set-up, which need the outbox and precede the rest of the dump. */
  readonly setup?: readonly string[];
  /** How the set-up's records name the outbox table. Absent before 3493b3b. */
  readonly stamp?: Stamp;
  /** Where the dump was taken, if the offset's owner was elsewhere. */
  readonly place?: Partial<Place>;
}

/** A database as an offset names that of its owner: the URL's host and port, and the running server. */
export interface Place {
  readonly address: string;
  readonly server: string;
}

export interface Stamp {
  readonly identity: string;
  readonly storage: string;
}

/** A set of `defaults`, or else `deadLetters` without a history, or no SQL store. */
export type Config = '0.7' | '0.6' | 'deadLetters' | 'none';

/** The whole contents of an offset store, by Redis key (without its prefix) or file path. */
export type RawOffsets =
  | { readonly redis: StoreFixture<Record<string, string>>['raw'] }
  | { readonly files: StoreFixture<string>['raw'] };

/** A pipeline that has run with a real offset store. Its `offsets` are what the release read from `raw`. */
export interface ConfiguredFixture extends StoredPipeline {
  readonly config: Config;
  readonly raw: RawOffsets;
}

export interface UnreadLog {
  readonly after: string;
  /** One transaction each. */
  readonly events: readonly { readonly insert: string; readonly position: string }[];
  readonly through: string;
}

/** `generate/recovery.ts` describes the two pipelines. */
export interface RecoveryFixture {
  readonly replaying: StoredPipeline & { readonly replayFrom: string };
  readonly repairing: StoredPipeline;
}

/** `generate/progress.ts` describes these pipelines. */
export interface ProgressFixture {
  readonly crashed: StoredPipeline;
  readonly moved: StoredPipeline;
  readonly openGaps: StoredPipeline & { readonly beforeOpenGaps: string };
  readonly doubtful: StoredPipeline;
  readonly accepted: StoredPipeline;
}

/** `generate/plans.ts` describes these pipelines. */
export interface PlansFixture {
  readonly marked: StoredPipeline;
  readonly replayingKeys: StoredPipeline & {
    readonly replayed: readonly string[];
    /** Further rows, whose keys fill the second group. Absent before eaeb910. */
    readonly fillers?: Readonly<Record<number, string>>;
  };
  readonly catchingUp: StoredPipeline & { readonly transactions: Readonly<Record<string, unknown>> };
}

/** `generate/rebuilds.ts` describes these pipelines. */
export interface RebuildsFixture {
  readonly failed: StoredPipeline & { readonly run: string };
  readonly killed: StoredPipeline;
  readonly stopped: StoredPipeline;
  readonly expired: StoredPipeline;
}

/** `generate/checks.ts` describes these pipelines. */
export interface ChecksFixture {
  readonly converting: StoredPipeline & { readonly entries: readonly HistoryEntry[] };
  readonly reused: StoredPipeline & { readonly applied: readonly EventRecord[] };
  /** Only eaeb910 wrote one. */
  readonly tableMark?: StoredPipeline;
  readonly checking: StoredPipeline;
  /** Only on MariaDB. */
  readonly refuted?: StoredPipeline;
  /** Only on MariaDB, since 2775013. */
  readonly newServer?: StoredPipeline & { readonly positions: Readonly<Record<string, string>> };
}

/** `generate/ids.ts` describes these pipelines. */
export interface IdsFixture {
  /** `stamped` is absent before 9cf288a. */
  readonly remembered: StoredPipeline & { readonly stamped?: readonly RememberedId[] };
  readonly corrected: StoredPipeline;
  readonly ormInbox: StoredPipeline & {
    readonly events: readonly EventRecord[];
    readonly inboxDump: readonly string[];
  };
}

/** `generate/environments.ts` describes these pipelines. */
export interface EnvironmentsFixture {
  readonly prepared: StoredPipeline;
  readonly planned: StoredPipeline;
  readonly running: StoredPipeline;
}

/** `generate/configs.ts` describes these pipelines. */
export type ConfigsFixture = Readonly<Record<string, ConfiguredFixture>>;

/** `generate/records.ts` describes these pipelines. */
export interface RecordsFixture {
  readonly empty: ConfiguredFixture;
  readonly line: ConfiguredFixture;
  readonly planned: ConfiguredFixture;
  readonly erased: ConfiguredFixture;
  /** Only on Postgres. */
  readonly horizon?: ConfiguredFixture & { readonly transaction: string };
  /** Only on MySQL. A transaction of MariaDB has one time. */
  readonly delayed?: ConfiguredFixture & { readonly entries: readonly HistoryEntry[] };
}

/** `generate/copies.ts` describes these pipelines. */
export interface CopiesFixture {
  readonly refused: ConfiguredFixture;
  /** Not on MariaDB, where a copy has an offset of its own. */
  readonly fenced?: ConfiguredFixture;
  readonly promoted?: ConfiguredFixture;
}

/** `generate/partition.ts` describes this pipeline. */
export interface PartitionFixture {
  readonly identity: Offset['identity'];
  readonly records: readonly { readonly key: string; readonly value: string }[];
  /** The SQL store, on Postgres. */
  readonly dump: readonly string[];
  readonly raw: RawOffsets;
}

export interface DefaultsFixture {
  /** The sets of `defaults` in the pipelines that are defined in code. Absent in 9cf288a, which has only `'0.6'`. */
  readonly sets?: readonly ('0.6' | '0.7')[];
  readonly yaml: readonly string[];
  /** By the name of a pipeline in that file or in `defaults.ts`. */
  readonly options: Readonly<Record<string, unknown>>;
  readonly slots: readonly { readonly pipeline: string; readonly database: string; readonly slot: string }[];
}

export interface RelaysFixture {
  readonly events: readonly EventRecord[];
  /** By the name of a relay in `relays.ts`: the messages of a live delivery, and then those of a replay. */
  readonly messages: Readonly<Record<string, readonly unknown[]>>;
  /** Likewise, the messages of a rebuild. Absent before 9cf288a. */
  readonly rebuilds?: Readonly<Record<string, readonly unknown[]>>;
  /** The partition of each key in a Kafka topic with `count` partitions. */
  readonly partitions: readonly {
    readonly key: string;
    readonly count: number;
    readonly partition: number;
  }[];
}

export interface YamlFixture {
  readonly lines: readonly string[];
  readonly pipelines: readonly { readonly name: string; readonly source: string }[];
}

export interface Fixtures {
  readonly postgres: DatabaseFixture;
  readonly mysql: DatabaseFixture;
  readonly mariadb: DatabaseFixture;
  readonly redis: StoreFixture<Record<string, string>>;
  readonly files: StoreFixture<string>;
  readonly kafka: KafkaFixture;
  readonly 'postgres-recovery': RecoveryFixture;
  readonly 'mysql-recovery': RecoveryFixture;
  readonly 'mariadb-recovery': RecoveryFixture;
  readonly 'postgres-progress': ProgressFixture;
  readonly 'mysql-progress': ProgressFixture;
  readonly 'mariadb-progress': ProgressFixture;
  readonly 'postgres-plans': PlansFixture;
  readonly 'mysql-plans': PlansFixture;
  readonly 'mariadb-plans': PlansFixture;
  readonly 'postgres-rebuilds': RebuildsFixture;
  readonly 'mysql-rebuilds': RebuildsFixture;
  readonly 'mariadb-rebuilds': RebuildsFixture;
  readonly 'postgres-checks': ChecksFixture;
  readonly 'mysql-checks': ChecksFixture;
  readonly 'mariadb-checks': ChecksFixture;
  readonly 'postgres-ids': IdsFixture;
  readonly 'mysql-ids': IdsFixture;
  readonly 'mariadb-ids': IdsFixture;
  readonly 'postgres-environments': EnvironmentsFixture;
  readonly 'mysql-environments': EnvironmentsFixture;
  readonly 'mariadb-environments': EnvironmentsFixture;
  readonly 'postgres-configs': ConfigsFixture;
  readonly 'mysql-configs': ConfigsFixture;
  readonly 'mariadb-configs': ConfigsFixture;
  readonly 'postgres-records': RecordsFixture;
  readonly 'mysql-records': RecordsFixture;
  readonly 'mariadb-records': RecordsFixture;
  readonly 'postgres-copies': CopiesFixture;
  readonly 'mysql-copies': CopiesFixture;
  readonly 'mariadb-copies': CopiesFixture;
  readonly partition: PartitionFixture;
  readonly defaults: DefaultsFixture;
  readonly relays: RelaysFixture;
  readonly yaml: YamlFixture;
}

/** @param name a fixture that the earliest releases could not write */
export function releases(name: keyof Fixtures = 'files'): string[] {
  return readdirSync(FIXTURES).filter((release) => existsSync(path.join(FIXTURES, release, `${name}.json`)));
}

export function fixture<Name extends keyof Fixtures>(release: string, name: Name): Fixtures[Name] {
  return JSON.parse(readFileSync(path.join(FIXTURES, release, `${name}.json`), 'utf8')) as Fixtures[Name];
}

export async function readRecords(store: OffsetStore, pipeline: string): Promise<PipelineRecords> {
  return {
    offset: await store.load(pipeline),
    replaced: await store.replaced(pipeline),
    bookmarks: await store.bookmarks.list(pipeline),
    controls: (await store.controls?.load(pipeline)) ?? { revision: 0, paused: null, held: [] },
  };
}
