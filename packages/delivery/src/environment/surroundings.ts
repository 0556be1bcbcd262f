import {
  parseIdentity,
  StrandlineError,
  type DeadLetterStore,
  type LogReaderRequest,
  type Offset,
  type OffsetSeed,
  type OffsetStore,
  type Source,
  type SourceDatabase,
  type SourceIdentity,
} from '@strandline/core';
import { isOfReplay } from '../support/progress.js';
import { databaseIn, type Here } from './place.js';
import type { EnvironmentRecords } from './record.js';
import { derivedScope, joinName, PLAIN, splitName } from './scope.js';

/** A pipeline's source and stores as they were configured, so with the names of all environments. */
export interface Surroundings {
  readonly name: string;
  readonly source: Source;
  readonly database: SourceDatabase;
  readonly offsets: OffsetStore;
  readonly deadLetters: DeadLetterStore;
  readonly records: EnvironmentRecords;
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
  /** The SQL store follows from the source's URL, so no other environment uses it. */
  readonly hasOwnStore: boolean;
  /** The config says that the first start delivers earlier events. */
  readonly startsEarlier: boolean;
  readonly request: Omit<LogReaderRequest, 'from'>;
}

/** A pipeline's offset in any environment. */
export interface FoundOffset extends OffsetSeed {
  readonly pipeline: string;
  readonly scope: string;
  /** Unix milliseconds, by the clock of its owner. */
  readonly savedAt: number;
  /** The pipeline has another offset for a database of the same name, as in a copy. */
  readonly hasNamesake: boolean;
}

export async function identify({ database, request }: Surroundings): Promise<Here> {
  return { ...(await database.identify(request)), address: database.address };
}

/** The offsets of all pipelines, the latest first. */
export async function findOffsets({ name, offsets }: Surroundings, here: Here): Promise<FoundOffset[]> {
  // A user may be denied the listing, and a reset leaves only the offset that it has replaced.
  const listed = (await offsets.list().catch(unlessTransient)) ?? [];
  const found = new Map<string, (OffsetSeed & Partial<Offset>) | null>(
    listed.map(({ pipeline, offset }) => [pipeline, offset]),
  );
  for (const stored of [PLAIN, derivedScope(here)].map((scope) => joinName(name, scope)))
    if (!found.has(stored)) found.set(stored, await lastOffset(offsets, stored));
  return [...found]
    .flatMap(([stored, offset]) => {
      if (offset === null || isOfReplay(offset.identity)) return [];
      const [{ bare, scope }, { identity, watermark, savedAt = '' }] = [splitName(stored), offset];
      return [{ pipeline: bare, scope, identity, watermark, savedAt: Date.parse(savedAt) || 0 }];
    })
    .map((one, _, all) => ({ ...one, hasNamesake: all.some((other) => areNamesakes(one, other)) }))
    .sort((a, b) => b.savedAt - a.savedAt);
}

/** By their scopes: this pipeline's offsets that a reset has replaced, if no start has followed. */
export async function findResets({ name, offsets }: Surroundings): Promise<Map<string, OffsetSeed>> {
  const found = new Map<string, OffsetSeed>();
  for (const stored of (await offsets.names?.().catch(unlessTransient)) ?? []) {
    const { bare, scope } = splitName(stored);
    const replaced = bare === name ? await offsets.replaced(stored) : null;
    if (replaced?.offset && replaced.resetEpoch !== undefined) found.set(scope, replaced.offset);
  }
  return found;
}

function areNamesakes<T extends Omit<FoundOffset, 'hasNamesake'>>(one: T, other: T): boolean {
  return (
    one !== other &&
    one.pipeline === other.pipeline &&
    databaseIn(one.identity) === databaseIn(other.identity)
  );
}

/** The offset, or else the one that a reset has replaced. */
export async function lastOffset(offsets: OffsetStore, stored: string): Promise<OffsetSeed | null> {
  return (await offsets.load(stored)) ?? (await offsets.replaced(stored))?.offset ?? null;
}

/** True for a source without a table, whose waiting events nothing shows. */
export async function hasRows({ source, request }: Surroundings): Promise<boolean> {
  const outbox = (await source.outbox?.(request)) ?? null;
  if (outbox === null) return true;
  try {
    for await (const page of outbox.scan('all')) if (page.length > 0) return true;
    return false;
  } finally {
    await outbox.close();
  }
}

/** Whether a saved identity names a table of the config. The schemas are not compared unless the config has one. */
export function readsSameOutbox({ database }: Surroundings, saved: SourceIdentity): boolean {
  const plain = (name: string): string => name.replaceAll(/["`]/g, '').toLowerCase();
  const { table = '', outboxes = '[]' } = parseIdentity(saved);
  const theirs = [table, ...(JSON.parse(outboxes) as string[])].map(plain);
  const ours = database.settings().tables.map(plain);
  if (ours.length === 0) return table === '';
  return ours.some((name) => theirs.some((other) => other === name || other.endsWith(`.${name}`)));
}

/** For what this user may not be allowed to see. */
export function unlessTransient(error: unknown): null {
  if (error instanceof StrandlineError && !error.transient) return null;
  throw error;
}
