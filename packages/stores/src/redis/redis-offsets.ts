import { randomUUID } from 'node:crypto';
import {
  findingsOf,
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
import { Calls } from './calls.js';
import { factsOf } from './diagnose/facts.js';
import { DURABILITY_CHECKS } from './diagnose/durability.js';
import { AVAILABILITY_CHECKS } from './diagnose/availability.js';
import { endpointOf } from './endpoint.js';
import { formerControls } from './former-controls.js';
import type { RedisOffsetsOptions, ValidOptions } from './options.js';
import {
  decode,
  decodeReplaced,
  encodeCompleted,
  encodeIdentity,
  encodeReplaced,
  type OffsetHash,
} from './record.js';
import { RedisBookmarks } from './redis-bookmarks.js';
import { claimScript, commitScript, fields, format, removeScript, replaceScript } from './scripts.js';
import { validate } from './validate.js';

/**
 * Stores offsets in Redis 7.0 or newer, or a compatible server, as one hash per pipeline. A Lua script checks the epoch
 * and revision and writes atomically, so neither a former owner nor a delayed command can move an offset back.
 * Bookmarks have a hash of their own.
 *
 * The store connects on first use, and reconnects in the background. A call made while it is disconnected waits until
 * its own timeout, then fails.
 *
 * @throws OffsetsError `OFFSETS_CONFIG` for invalid options.
 */
export function redisOffsets(options: RedisOffsetsOptions): OffsetStore & AsyncDisposable {
  const valid = validate(options);
  return new RedisOffsets(new Calls(endpointOf(valid), valid), valid);
}

class RedisOffsets implements OffsetStore {
  readonly name: string;
  readonly bookmarks: BookmarkStore;
  readonly controls: FormerControls;
  readonly #calls: Calls;
  readonly #options: ValidOptions;
  /** Distinguishes this store's claims from those of other processes; see `claimScript`. */
  readonly #claimant = randomUUID();
  #attempts = 0;

  constructor(calls: Calls, options: ValidOptions) {
    this.name = calls.name;
    this.#calls = calls;
    this.#options = options;
    this.bookmarks = new RedisBookmarks(calls);
    this.controls = formerControls(calls);
  }

  async load(pipeline: string): Promise<Offset | null> {
    const { key, hash } = await this.#readHash(pipeline);
    const isAbsent = hash === null || (hash.format === format && hash.vacant === 'reset');
    return isAbsent ? null : decode(hash, key, this.name);
  }

  async claim(pipeline: string, seed: OffsetSeed, revision?: number): Promise<Offset> {
    const key = this.#calls.keyOf(pipeline, 'offset');
    this.#attempts += 1;
    const attempt = String(this.#attempts);
    const values = await this.#calls.run({
      script: claimScript,
      key,
      args: [
        encodeIdentity(seed.identity),
        seed.watermark,
        new Date().toISOString(),
        this.#claimant,
        attempt,
        String(revision ?? ''),
      ],
    });
    return decode(
      Object.fromEntries(fields.map((name, index) => [name, values[index + 1] ?? null])),
      key,
      this.name,
    );
  }

  async commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    const key = this.#calls.keyOf(pipeline, 'offset');
    mustBeCounter('epoch', offset.epoch);
    mustBeCounter('revision', offset.revision);
    const [result] = await this.#calls.run({
      script: commitScript,
      key,
      args: [
        encodeIdentity(offset.identity),
        offset.watermark,
        encodeCompleted(offset.completed),
        String(offset.epoch),
        String(offset.revision),
        offset.savedAt,
      ],
      connectTimeout: this.#options.commandTimeout,
    });
    return result as CommitResult;
  }

  async replace(
    pipeline: string,
    read: Offset | null,
    by: OffsetChange | null,
  ): Promise<'replaced' | 'changed'> {
    const now = new Date().toISOString();
    const expected =
      read === null
        ? ['', '', '', '']
        : [String(read.epoch), String(read.revision), read.watermark, read.savedAt];
    const change =
      by === null
        ? ['reset', '{}', '', '[]']
        : ['set', encodeIdentity(by.identity), by.watermark, encodeCompleted(by.completed)];
    const [result] = await this.#calls.run({
      script: replaceScript,
      key: this.#calls.keyOf(pipeline, 'offset'),
      args: [...expected, ...change, now, encodeReplaced(read, now)],
    });
    return result as 'replaced' | 'changed';
  }

  async replaced(pipeline: string): Promise<ReplacedOffset | null> {
    const { key, hash } = await this.#readHash(pipeline);
    return hash === null ? null : decodeReplaced(hash, key, this.name);
  }

  names(): Promise<readonly string[]> {
    return this.#calls.pipelines('offset');
  }

  async list(): Promise<readonly RegisteredPipeline[]> {
    const registered: RegisteredPipeline[] = [];
    for (const pipeline of await this.names()) {
      const offset = await this.load(pipeline);
      if (offset !== null) registered.push({ pipeline, offset });
    }
    return registered;
  }

  async remove(pipeline: string): Promise<void> {
    for (const kind of ['controls', 'bookmarks', 'offset'] as const)
      await this.#calls.run({ script: removeScript, key: this.#calls.keyOf(pipeline, kind), args: [] });
  }

  async diagnose(): Promise<readonly Finding[]> {
    const facts = await factsOf(this.#calls, this.#options);
    return findingsOf([...AVAILABILITY_CHECKS, ...DURABILITY_CHECKS], facts);
  }

  close(): Promise<void> {
    return this.#calls.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #readHash(pipeline: string): Promise<{ readonly key: string; readonly hash: OffsetHash | null }> {
    const key = this.#calls.keyOf(pipeline, 'offset');
    const hash: OffsetHash = await this.#calls.hash(key);
    return { key, hash: Object.keys(hash).length === 0 ? null : hash };
  }
}

function mustBeCounter(name: string, value: number): void {
  invariant(
    Number.isSafeInteger(value) && value >= 0,
    `${name} ${String(value)} is not a non-negative integer`,
  );
}
