import type { OffsetStore } from '@strandline/core';
import type { Redis } from 'ioredis';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Library } from './database.js';
import type { RawOffsets } from './fixtures.js';

/** A directory or a Redis prefix, which several processes may open. */
export interface RawStore {
  open(): OffsetStore;
  dump(): Promise<RawOffsets>;
}

/** A temporary directory with these files. */
export function filesStore(
  library: Library,
  files: Readonly<Record<string, string>> = {},
): RawStore & Disposable {
  const directory = mkdtempSync(path.join(tmpdir(), 'strandline-golden-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(directory, name)), { recursive: true });
    writeFileSync(path.join(directory, name), text);
  }
  return {
    open: () => library.fileOffsets({ directory }),
    dump: () => Promise.resolve({ files: dumpFiles(directory) }),
    [Symbol.dispose]() {
      rmSync(directory, { recursive: true });
    },
  };
}

/** Writes these hashes under a prefix that ends with a colon. */
export async function redisStore(
  library: Library,
  { url, client, prefix }: { readonly url: string; readonly client: Redis; readonly prefix: string },
  hashes: Readonly<Record<string, Record<string, string>>> = {},
): Promise<RawStore> {
  for (const [key, hash] of Object.entries(hashes)) await client.hset(prefix + key, hash);
  return {
    open: () => library.redisOffsets({ url, keyPrefix: prefix.slice(0, -1) }),
    dump: async () => ({ redis: await dumpRedis(client, prefix) }),
  };
}

export function dumpFiles(directory: string): Record<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter((name) => statSync(path.join(directory, name)).isFile());
  return Object.fromEntries(files.map((name) => [name, readFileSync(path.join(directory, name), 'utf8')]));
}

export async function dumpRedis(
  client: Redis,
  prefix: string,
): Promise<Record<string, Record<string, string>>> {
  const hashes: Record<string, Record<string, string>> = {};
  for (const key of (await client.keys(`${prefix}*`)).sort())
    hashes[key.slice(prefix.length)] = await client.hgetall(key);
  return hashes;
}
