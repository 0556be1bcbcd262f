import type { Offset, OffsetSeed, OffsetStore, PositionRange } from '@strandline/core';

/** An empty backend of an offset store, for one case. */
export interface OffsetStoreBackend extends AsyncDisposable {
  /** Opens another store over the same data, as another process would. */
  open(): OffsetStore;
  /** Deletes a pipeline's offset directly in the backend, as a failover or an eviction does. */
  lose(pipeline: string): Promise<void>;
  /** Set if the store parses watermarks and ranges, so that it cannot keep arbitrary text in them. */
  readonly takesOnly?: 'positions';
  /** Ways to corrupt a pipeline's stored offset, by name. The store must report each as `OFFSETS_CORRUPT`. */
  readonly corruptions?: Readonly<Record<string, (pipeline: string) => Promise<void>>>;
  /** Overwrites a pipeline's bookmark `a` and replaced offset with this text. */
  readonly corruptOtherRecords?: (pipeline: string, text: string) => Promise<void>;
}

/** Declares a case that gets a new backend and a store over it. */
export type Each = (
  name: string,
  test: (backend: OffsetStoreBackend, store: OffsetStore) => Promise<void> | void,
) => void;

export const seed: OffsetSeed = { identity: { system: '7301', slot: 'shop' }, watermark: '0/1000:0' };
export const otherIdentity = { system: '7301', slot: 'shop', timeline: '2' };

/** Names of pipelines that a store must keep apart. */
export const oddNames = {
  unicode: 'störungs-πίναξ-注文-🦀',
  'composed and decomposed': 'caf\u00e9 cafe\u0301',
  braces: '{a}b{c}}{',
  'only braces': '}{',
  'slashes and dots': '../../etc/./passwd',
  'a dot': '.',
  'spaces, quotes and controls': ' \'"`\n\t\0\\ ',
  'percent signs': '%7B%%20',
  'glob characters': '*?[a-z]',
  'very long': 'shop/'.repeat(2_000),
} as const;

export function range(first: string, last = first): PositionRange {
  return { first, last };
}

export function next(offset: Offset, change: Partial<Offset>): Offset {
  return { ...offset, revision: offset.revision + 1, savedAt: '2026-01-02T03:04:05.678Z', ...change };
}
