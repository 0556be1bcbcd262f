import type { Redis } from 'ioredis';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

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
