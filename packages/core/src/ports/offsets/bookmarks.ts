import type { Position } from '../../position.js';
import type { SourceIdentity } from './source-identity.js';

/** A named position in a pipeline's log, where a replay can start or end. */
export interface Bookmark {
  /** 1 to 100 letters, digits, dots, hyphens or underscores. */
  readonly name: string;
  /** The last position before the bookmark. */
  readonly position: Position;
  /** The log that the position belongs to. */
  readonly identity: SourceIdentity;
  /** The commit time at the position by the server's clock, ISO 8601 UTC; null if unknown. */
  readonly committedAt: string | null;
  /** When the bookmark was created, ISO 8601 UTC. */
  readonly createdAt: string;
}

/** Stores the bookmarks of pipelines. It throws the offset store's errors. */
export interface BookmarkStore {
  /** Sorted by name. */
  list(pipeline: string): Promise<readonly Bookmark[]>;
  get(pipeline: string, name: string): Promise<Bookmark | null>;
  /** Stores the bookmark. Returns `exists` and changes nothing if the name is taken. */
  create(pipeline: string, bookmark: Bookmark): Promise<'created' | 'exists'>;
  /** Returns whether the bookmark existed. */
  delete(pipeline: string, name: string): Promise<boolean>;
}
