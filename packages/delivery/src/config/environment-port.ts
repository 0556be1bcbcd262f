import type { OffsetStore, Remedy, SourceIdentity } from '@strandline/core';
import type { PipelineError } from '../support/errors.js';

/** Which environment a pipeline is in. The folder `environment` implements it. */
export interface Environment {
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
  /** For the offset of a pipeline with a plain name, once it has entered. */
  readonly plainId: string | undefined;
  /** The offset store with the names of all environments. */
  readonly sharedOffsets: OffsetStore;
  /** The steps that give a copy progress of its own. They begin in lower case. */
  readonly separating: Remedy;
  /** Changes nothing. Given the signal of an operation, it asks the server to which that is pinned. */
  look(operation?: AbortSignal): Promise<Standing>;
  /** For a command while the source is down: whether the config has an address through which the pipeline runs. */
  hasKnownAddress(): Promise<boolean>;
  /** Before a process writes even its status report. It throws only a question, and leaves any failure to `enter`. */
  admit(): Promise<void>;
  /** For a process that runs the pipeline: throws the question, or records its address and the running server. */
  enter(): Promise<void>;
  /** For a session whose source has connected again. That of a command records nothing. */
  reached(server: string): Promise<void>;
  /** For a claim, because a move may have been confirmed while this process stood by. */
  refuseFenced(offset: SourceIdentity, server: string | undefined): void;
  /**
   * For `setup`: stores that there is no question, and gives a pipeline of an earlier release its record. It adds no address.
   *
   * @param upgrade precedes the record of a pipeline that must not start without a set-up
   */
  confirm(upgrade: () => Promise<void>): Promise<void>;
  /**
   * Records that the pipeline's database has moved here, and fences the former addresses. The offset comes first, so after a crash the
   * question is asked again. Resolves with false if there was no such question, and throws any other.
   */
  move(): Promise<boolean>;
  /** Stores the id if the pipeline has none yet. */
  identity(): Promise<EnvironmentIdentity>;
  /** That of the offset's name. Empty for a plain name. */
  scope(): Promise<string>;
  /** A new pipeline never gets a name without a scope, so this one has run. */
  hasPlainName(): Promise<boolean>;
  /** Whether another pipeline has run in this database, or its start would ask about that, as when the SQL store was lost. */
  mayHaveRun(name: string): Promise<boolean>;
  /** To be called when the pipeline's rows in the SQL store have been deleted. */
  forget(): void;
  /** The pipeline's latest offset for a database of this name in another cluster, and the steps that bring its SQL store here. */
  namesake(): Promise<{ readonly name: string; readonly storeAlong: Remedy } | null>;
}

export interface EnvironmentIdentity {
  /** It survives moves, failovers and the recovery of a lost SQL store. A reset gives a new one. */
  readonly id: string;
  /** For idempotency keys. Null if an earlier release has begun the environment, because receivers have stored its keys. */
  readonly keyPart: string | null;
}

/** What a start would find in the config's database. */
export interface Standing {
  readonly doubt: Doubt | null;
  /** The record or the offset is another place's, as in a copy. `identity` is then not this database's own. */
  readonly isElsewhere: boolean;
  /** The SQL store may be that other place's too, so nothing may be removed from it. */
  readonly isStoreShared: boolean;
  /** Null for a new pipeline. */
  readonly identity: EnvironmentIdentity | null;
}

/** A question that stops a start. */
export interface Doubt {
  /**
   * - `moved`: the record is another database's, and a repair may confirm the move.
   * - `failover`: only a declared failover continues here.
   * - `unfinished`: the offset is this place's, so commands work. The SQL store is lost, or has yet to be set up.
   * - `unknown`: the pipeline may not be as new as it looks.
   */
  readonly kind: 'moved' | 'failover' | 'unfinished' | 'unknown';
  /** `setup` answers it without a flag. */
  readonly awaitsSetup?: true;
  readonly error: PipelineError;
}
