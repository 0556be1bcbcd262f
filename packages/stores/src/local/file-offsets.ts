import path from 'node:path';
import {
  invariant,
  type BookmarkStore,
  type CommitResult,
  type Finding,
  type FormerControls,
  type Offset,
  type OffsetChange,
  type OffsetSeed,
  type OffsetStore,
  type RegisteredPipeline,
  type ReplacedOffset,
} from '@strandline/core';
import { parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { OffsetsError } from '../offsets-error.js';
import { diagnoseDirectory } from './diagnose.js';
import { EpochFiles } from './epoch-files.js';
import { closedError } from './errors.js';
import { FileBookmarks } from './file-bookmarks.js';
import { formerControls } from './former-controls.js';
import { claim, commit, newestOffset, registeredIn, type Registered } from './ownership.js';
import { directoryName } from './pipeline-name.js';
import { readReplaced, replace } from './replace.js';
import { directoriesIn, hasCode } from './atomic-files.js';
import { requireWritable } from './writable.js';

/** The system errors of a directory that cannot be written. */
const UNWRITABLE = ['EACCES', 'EPERM', 'EROFS', 'ENOENT'];

export interface FileOffsetsOptions {
  /** A directory on a local disk, for pipelines that run on one machine. It is created if it is missing. */
  readonly directory: string;
}

/**
 * Stores offsets in files, for development and for pipelines that run on a single machine.
 *
 * These guarantees hold between all processes that share the directory. They need no locks or clocks, so a killed
 * process leaves nothing locked.
 *
 * - Each epoch has one owner: its claim file is created exclusively, and no epoch is reused.
 * - Every later claim sees a commit that returned `saved`. The owner writes and then checks for a newer claim; a new
 *   owner claims and then reads. Either the commit sees the claim and returns `fenced`, or the claim reads the commit.
 * - An owner writes only the file of its own epoch, so a former owner cannot overwrite a newer offset.
 * - A saved offset survives a machine crash, provided the disk honors fsync.
 *
 * @throws OffsetsError `OFFSETS_CONFIG` for invalid options.
 */
export function fileOffsets(options: FileOffsetsOptions): OffsetStore & AsyncDisposable {
  // Unknown options are ignored beside a directory. Without one, they may be a misspelling of it.
  const directory = (options as Partial<FileOffsetsOptions> | undefined)?.directory;
  const remedy = "Pass a directory, such as fileOffsets({ directory: './offsets' }).";
  const parsed = parseConfig(
    'fileOffsets',
    z.strictObject({ directory: z.string('must be a path').min(1, 'must be a path') }),
    directory === undefined ? options : { directory },
    (problem) => new OffsetsError('OFFSETS_CONFIG', problem, remedy),
  );
  return new FileOffsets(path.resolve(parsed.directory));
}

class FileOffsets implements OffsetStore {
  readonly name: string;
  readonly bookmarks: BookmarkStore;
  readonly controls: FormerControls;
  readonly #directory: string;
  readonly #queue = new KeyedQueue();
  #isClosed = false;

  constructor(directory: string) {
    this.name = `file:${directory}`;
    this.#directory = directory;
    const inDirectory = <T>(pipeline: string, work: (directory: string) => Promise<T>): Promise<T> =>
      this.#serialized(pipeline, (files) => work(files.directory));
    this.bookmarks = new FileBookmarks(inDirectory);
    this.controls = formerControls(inDirectory);
  }

  load(pipeline: string): Promise<Offset | null> {
    return this.#serialized(pipeline, (files) => newestOffset(files, pipeline));
  }

  claim(pipeline: string, seed: OffsetSeed, revision?: number): Promise<Offset> {
    return this.#serialized(pipeline, (files) => claim(files, pipeline, seed, revision));
  }

  async commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    invariant(
      Number.isSafeInteger(offset.epoch) && offset.epoch > 0,
      `epoch ${String(offset.epoch)} is not a positive integer`,
    );
    return this.#serialized(pipeline, (files) => commit(files, pipeline, offset));
  }

  replace(pipeline: string, read: Offset | null, by: OffsetChange | null): Promise<'replaced' | 'changed'> {
    return this.#serialized(pipeline, (files) => replace(files, pipeline, read, by));
  }

  replaced(pipeline: string): Promise<ReplacedOffset | null> {
    return this.#serialized(pipeline, (files) => readReplaced(files, pipeline));
  }

  remove(pipeline: string): Promise<void> {
    return this.#serialized(pipeline, (files) => files.removeAll());
  }

  checkWritable(pipeline: string): Promise<void> {
    return this.#serialized(pipeline, (files) => requireWritable(this.#directory, files.directory));
  }

  diagnose(pipeline?: string): Promise<readonly Finding[]> {
    return diagnoseDirectory(this.#directory, pipeline);
  }

  async list(): Promise<readonly RegisteredPipeline[]> {
    return (await this.#registered()).flatMap(({ pipeline, offset }) => (offset ? { pipeline, offset } : []));
  }

  async names(): Promise<readonly string[]> {
    return (await this.#registered()).map(({ pipeline }) => pipeline);
  }

  async #registered(): Promise<readonly Registered[]> {
    if (this.#isClosed) throw closedError(this.name);
    const registered: Registered[] = [];
    for (const name of await directoriesIn(this.#directory)) {
      const directory = path.join(this.#directory, name);
      const found = await this.#queue.run(directory, () => registeredIn(new EpochFiles(directory)));
      if (found !== null) registered.push(found);
    }
    return registered;
  }

  /** Waits for calls in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#queue.idle();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Serializes calls for one pipeline, so that two commits cannot interleave between their check and their write. */
  async #serialized<T>(pipeline: string, work: (files: EpochFiles) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw closedError(this.name);
    const directory = path.join(this.#directory, directoryName(pipeline));
    return this.#queue.run(directory, () =>
      work(new EpochFiles(directory)).catch(async (error: unknown) => {
        // The system's error does not say which directory is in the way.
        if (error instanceof OffsetsError && UNWRITABLE.some((code) => hasCode(error.cause, code)))
          await requireWritable(this.#directory, directory);
        throw error;
      }),
    );
  }
}

/** Runs tasks with the same name one at a time, and tasks with different names concurrently. */
class KeyedQueue {
  readonly #last = new Map<string, Promise<unknown>>();

  async run<T>(name: string, task: () => Promise<T>): Promise<T> {
    const before = this.#last.get(name);
    const result = (before ?? Promise.resolve()).then(task, task);
    this.#last.set(name, result);
    try {
      return await result;
    } finally {
      if (this.#last.get(name) === result) this.#last.delete(name);
    }
  }

  /** Resolves when the tasks queued so far have finished. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#last.values());
  }
}
