import { forPipeline, remedyOf, type Remedy, type RemedyLike } from '@strandline/core';

/** The records that one pipeline of the outbox had of the erased events. */
export interface ErasedPipeline {
  readonly name: string;
  /** Entries of its history. They keep their ids, and lose their keys and any payload. */
  readonly entries: number;
  readonly deadLetters: number;
  /** The ids of the events that it has delivered, so that its destination has copies. */
  readonly delivered: readonly string[];
  /** The ids for which its records do not show that, such as those of rows that are older than its history. */
  readonly mayHaveDelivered: readonly string[];
  /** The keys that it gave the events, as far as they are known. */
  readonly keys: readonly string[];
  /** Whether it may have given some events further keys, which nothing shows any more. Those cannot be rebuilt. */
  readonly mayLackKeys: boolean;
  /** Null unless it has `onReplayStart`, is the erasing pipeline or among `pipelines`, and has keys that are not rebuilt yet. */
  readonly rebuild: ClosingRebuild | null;
}

export interface ClosingRebuild {
  readonly keys: readonly string[];
  /** If it is `unfinished`, `remains` says why. */
  readonly state: 'planned' | 'completed' | 'unfinished';
}

/** A place that still has, or may have, a payload or a key. */
export interface Remainder extends Remedy {
  /** Null for the outbox. */
  readonly pipeline: string | null;
  readonly problem: string;
}

export interface EraseReport {
  /** The keys that have or have had events, with the number of their events that are among `ids`. */
  readonly keys: readonly { readonly key: string; readonly events: number }[];
  /** The keys of which nothing is known, as when one is mistyped. */
  readonly unknownKeys: readonly string[];
  /** The keys that may have had further events, which have expired and whose rows are gone. Any pipeline may have delivered those. */
  readonly prunedKeys: readonly string[];
  /** The ids of the events, including those that an earlier erasure of these keys has listed. */
  readonly ids: readonly string[];
  readonly pipelines: readonly ErasedPipeline[];
  /** How many of the events had an outbox row, and how many still have one. */
  readonly rows: number;
  readonly remainingRows: number;
  /** The large objects that those rows refer to, which are deleted with them. */
  readonly largeObjects: number;
  /** SQL with which a privileged user deletes what this one may not. Empty in a dry run, because the events must be marked first. */
  readonly statements: readonly string[];
  /** The erasure is complete only if this is empty. A dry run does not look. */
  readonly remains: readonly Remainder[];
}

export function remainder(pipeline: string | null, problem: string, remedy: RemedyLike): Remainder {
  const given = remedyOf(remedy);
  return { pipeline, problem, ...(pipeline === null ? given : forPipeline(given, pipeline)) };
}

/** The first few of some ids, for a sentence. */
export function some(ids: readonly string[]): string {
  return ids.slice(0, 5).join(', ') + (ids.length > 5 ? `, and ${String(ids.length - 5)} more` : '');
}
