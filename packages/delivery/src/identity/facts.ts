import {
  type Hazard,
  type IdentityMismatch,
  type Offset,
  type Relation,
  type Remedy,
  type StrandlineError,
  type UrlDatabase,
  type UrlDatabaseFacts,
} from '@strandline/core';
import type { Stored } from '../checkpoint/url-database.js';
import type { SavedElsewhere } from '../config/config.js';

/**
 * What the caller is about to do.
 *
 * - `read`, and `stop` for a pause or hold, also work while the source is down.
 * - `start` is a start or takeover, or a command that compares the offset with the log as they do.
 * - `change` is any other command that changes something.
 * - `repair` may follow the outbox into a database of another name.
 * - `replace` sets or resets the offset, and `force` does so with `--force`.
 * - `take over` precedes another attempt of a start, its repair, or a command that ignores the offset's identity.
 * - `claim` is the moment at which a start has the source's lock, and raises the epoch.
 * - `carry over` follows that in a database which has another one's checkpoint, and whose log continues it.
 * - `first claim` precedes the first claim of the SQL store, and `first start` a start that has found no progress in either store.
 * - `starting line` is a start that is about to deliver the rows since a set-up.
 * - `prune` deletes rows that another pipeline may need.
 * - `erase` is the step of `destroy` or `setup --reset` that erases the offset. After a refusal they keep it, and do the rest.
 * - `remove` erases offsets by their stored names, without a database.
 */
export type Intent =
  | 'read'
  | 'stop'
  | 'start'
  | 'change'
  | 'repair'
  | 'replace'
  | 'force'
  | 'take over'
  | 'claim'
  | 'carry over'
  | 'first claim'
  | 'first start'
  | 'starting line'
  | 'prune'
  | 'erase'
  | 'remove';

export interface Objection extends Hazard {
  /** Otherwise it is a warning. */
  readonly refuses: boolean;
  /** That of its error or warning; `PIPELINE_IDENTITY` by default. */
  readonly code?: 'PIPELINE_STORE_BEHIND' | 'PIPELINE_CONFIG' | 'PIPELINE_RUNNING';
  /** The failure that has kept a fact unknown. A refusal for that reason is transient. */
  readonly cause?: unknown;
  /** A refusal is recorded, and `wasRefused` from then on. */
  readonly isLasting?: true;
  /** A warning is logged with these instead of the remedy. */
  readonly differences?: readonly string[];
}

/** One of the checks that `decide` makes. */
export type Rule = (intent: Intent, facts: Facts) => Objection | null;

/** All that `decide` knows. A fact whose type includes an error may be unavailable, and the rule says what follows from that. */
export interface Facts {
  readonly config: ConfigFacts;
  /** Absent unless the databases of the server share one log. */
  readonly urlDatabase: Pick<UrlDatabase, 'name' | 'foreignTable'> | undefined;
  /** What the server knows about that database. */
  readonly inUrlDatabase: UrlDatabaseFacts | StrandlineError;
  /** A first look at `checkpointElsewhere`, which needs only the SQL store. */
  readonly seemsShared: boolean;
  /** A store that is down counts as empty. */
  readonly stored: Stored;
  /** How the outbox of the checkpoint differs from the configured one; null unless it lies in another database. */
  readonly checkpointElsewhere: string | null;
  /** The same for the offset. */
  readonly offsetElsewhere: string | null;
  /** Whether an operator has set or reset the offset, and whose offset that replaced. */
  readonly replaced: 'never' | 'own' | 'elsewhere';
  /** Whether this user still sees the outbox that the checkpoint was saved for. */
  readonly seesFormerOutbox: boolean | StrandlineError;

  readonly comparison: OffsetComparison | StrandlineError;
  /** A process of the pipeline reports that it reaches its source. */
  readonly isSourceReached: boolean;
  /** The offset of the comparison changes while it is watched. */
  readonly isBeingSaved: boolean;

  /** The hosts of the source's URL. Absent unless the source is `postgres()` or `mysql()`. */
  readonly address: string | undefined;
  /** The running server to which that address leads. */
  readonly runningServer: string | StrandlineError;
  /** Who saved the offset, or the one that a reset has replaced. Null if there is neither. */
  readonly lastOwner: LastOwner | null | StrandlineError;
  /** Who saves the offset while it is watched, which takes seconds. */
  readonly nextOwner: Owner | null;
  /** The caller may wait for that. */
  readonly mayWatch: boolean;
  /** The SQL store has a refusal for this address. */
  readonly wasRefused: boolean;
  /** The servers to which this process has seen its address lead. */
  readonly seenHere: readonly string[];
  /** Whether a process has the source's lock on this server, and whether the offset is for an unrelated log. */
  readonly log: { readonly isOwned: boolean; readonly isUnrelated: boolean };
  /** Who saved the offset of the database whose checkpoint this one has. Null once this one has an offset of its own. */
  readonly formerOwner: (Owner & Pick<LastOwner, 'isRecent'>) | null;
  /** That offset changes while it is watched. */
  readonly isFormerBeingSaved: boolean;

  /** The pipeline has a checkpoint among the application's tables, where `deadLetters` keeps it unless it is given a schema. */
  readonly hasOtherStore: boolean;
  readonly hasHistory: boolean;
  /** The pipeline's offsets for databases that this one may have replaced. */
  readonly formerDatabases: readonly FormerDatabase[];
  /** A set-up has found the outbox empty, or an operator has reset the pipeline or called the environment new. */
  readonly isConfirmedNew: boolean;

  /**
   * What the set-up has recorded: whether the outbox was empty, whether an operator has called the environment new, and which tables of
   * the config it has not seen.
   */
  readonly startingLine: {
    readonly wasEmpty: boolean;
    readonly isNew: boolean;
    readonly unseen: readonly string[];
  };
  readonly tableChange: TableChange | null;
  /** The id of a row that is dated before the set-up. */
  readonly rowBeforeSetup: string | null;
  /** The pipeline that a pruning round considers has a starting line in this outbox. */
  readonly isAwaited: boolean;

  /** The pipeline that a pruning round considers; null if no store knows it. */
  readonly reader: { readonly relation: Relation; readonly hasOffset: boolean } | null;
  /** The pruned outbox, and whether that pipeline must have an offset for it. */
  readonly pruning: { readonly outbox: string; readonly isNamed: boolean };

  /** Null unless the offset has this database's identity, but another server seems to have saved it. */
  readonly savedElsewhere: SavedElsewhere | null;
  /** One of the stored names to remove whose offset an owner is saving. */
  readonly nameInUse: string | null;
}

export interface ConfigFacts {
  readonly pipeline: string;
  /** The name of the offset store. */
  readonly offsetStore: string;
  /** The variable with its Redis URL, if that is known. */
  readonly offsetsVariable: string | null;
  readonly isVolatile: boolean;
  /** The SQL store follows from the source's URL, so no other environment uses it. */
  readonly hasOwnStore: boolean;
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
  /** Absent unless the source is `postgres()` or `mysql()`. */
  readonly database: 'postgres' | 'mysql' | undefined;
}

/** How the source judges the saved offset. */
export type OffsetComparison =
  | { readonly kind: 'none' }
  | { readonly kind: 'offset store down'; readonly cause: unknown }
  /** Only the configured names were compared, and they match. */
  | { readonly kind: 'source down'; readonly cause: unknown }
  | { readonly kind: 'mismatch'; readonly mismatch: IdentityMismatch; readonly saved: Offset };

/** As the offset records it. Releases before 0.7.0 record neither part. */
export interface Owner {
  readonly address?: string | undefined;
  readonly server?: string | undefined;
}

export interface LastOwner extends Owner {
  /** Those of the owner that a declared failover has fenced. */
  readonly fencedAddress?: string | undefined;
  readonly fencedServer?: string | undefined;
  /** No operator has replaced its offset since. */
  readonly isCommitted: boolean;
  /** It has saved in the last minutes, by this process's clock. */
  readonly isRecent: boolean;
}

export interface FormerDatabase {
  /** The stored name of its offset. */
  readonly offsetName: string;
  /** The steps that bring its SQL store here. Null if it has run without one, under the plain name. */
  readonly storeAlong: Remedy | null;
  /** The other pipelines whose checkpoint in the SQL store is this database's own. Empty if the offset is this database's too. */
  readonly neighbours: readonly { readonly runsInBoth: boolean; readonly beganEmpty: boolean }[];
}

/** What has happened to the outbox since a set-up. */
export type TableChange =
  | { readonly kind: 'replaced' | 'other ids'; readonly table: string }
  | { readonly kind: 'reused id'; readonly id: string };
