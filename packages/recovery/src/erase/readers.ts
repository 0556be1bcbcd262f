import {
  advise,
  forPipeline,
  givesSameKeys,
  type Offset,
  type Remedy,
  type SourceIdentity,
} from '@strandline/core';
import { decodeProgress, isSameLog, recordsOf } from '@strandline/delivery';
import { ErasedKeys } from '../history/erased-keys.js';
import { HistoryNotes } from '../history/notes.js';
import type { Ledger } from '../ledger/ledger.js';
import { START_ENTRIES } from '../ledger/records.js';
import { leftBehind } from '../prune/blockers.js';
import { RETIRE } from '../prune/held-back.js';
import { idFor } from '../prune/history-guard.js';
import type { KnownPipeline } from '../prune/registry.js';
import { refusal, type EraseContext } from './context.js';

/** A pipeline that reads the outbox, and may therefore have records of the erased events. */
export interface Reader {
  readonly pipeline: string;
  /** Where the pipeline's next start would resume. This is always in the log, never in a snapshot or repair. */
  readonly offset: Offset;
  /** Whether the pipeline gives each row the same key as the erasing pipeline does. A key function counts only if both configs share it. */
  readonly hasSameKeys: boolean;
  /** When its key mapping last changed, in ISO 8601. Empty if it never has. */
  readonly keysChangedAt: string;
  /** Its notes when it was found. */
  readonly ledger: Ledger;
  readonly erasedKeys: ErasedKeys;
  /**
   * `idOf` translates an event id of the erasing pipeline into this pipeline's id for the same row. `ownIdOf` does the
   * reverse.
   */
  readonly idOf: (id: string) => string;
  readonly ownIdOf: (id: string) => string;
}

/** Every pipeline that reads the outbox, with the erasing one last. Throws `PIPELINE_ERASE` if one cannot be checked. */
export async function findReaders(context: EraseContext): Promise<readonly [...Reader[], Reader]> {
  const { config, pruner, registry } = context;
  for (const { pipeline, mapping } of await registry.awaited())
    if (mapping === null || (await pruner.isAccountedFor?.(pipeline, mapping)) !== true)
      throw unchecked(
        pipeline,
        'it is set up and has not started, so it has yet to deliver the rows since then',
      );
  const found = await registry.all();
  const own = found.find(({ pipeline }) => pipeline === config.name);
  if (own === undefined) throw unchecked(config.name, 'it has never run', advise`Start it once.`);
  const required = [
    ...(config.prune?.pipelines ?? []),
    ...(await leftBehind(pruner, registry, found, config.name)),
  ];
  const absent = required.find((name) => !found.some(({ pipeline }) => pipeline === name));
  if (absent !== undefined)
    throw unchecked(
      absent,
      'prune.pipelines names it, and the stores do not know it',
      advise`Start it once, or remove it from that list.`,
    );
  const last = await readerOf(context, own, own);
  const others: Reader[] = [];
  for (const one of found)
    if (one !== own && (required.includes(one.pipeline) || (await mayRead(context, one, own.identity))))
      others.push(await readerOf(context, one, own));
  return [...others, last];
}

export async function mayRead(
  { pruner, registry }: EraseContext,
  { pipeline, offset, identity }: Omit<KnownPipeline, 'atCheckpoint'>,
  own: SourceIdentity,
): Promise<boolean> {
  if (pruner.relationOf(identity) === 'other') return false;
  if (offset === null)
    return (
      Object.keys(identity).length > 0 ||
      (await pruner.isAccountedFor?.(pipeline, await registry.keyMappingOf(pipeline))) !== true
    );
  if (isSameLog(identity, own, 'same')) return true;
  // The offset names a table of the same name, but in another log. That may be an unrelated replication topology.
  // `heldBack` shows it: it reports the pipeline of an unrelated topology only when it is told that the pipeline must
  // read this outbox.
  const end = await pruner.end();
  const holdsBack = async (named: readonly string[]): Promise<boolean> =>
    (await pruner.heldBack(end, [{ pipeline, offset }], named)).some(
      ({ who }) => who === `pipeline ${pipeline}`,
    );
  return (await holdsBack([])) || !(await holdsBack([pipeline]));
}

async function readerOf(
  { config, projections, store, lists, pruner, registry }: EraseContext,
  { pipeline, offset, identity }: KnownPipeline,
  own: KnownPipeline,
): Promise<Reader> {
  if (offset === null) throw unchecked(pipeline, 'it has no offset');
  if (pruner.relationOf(identity) !== 'reads')
    throw unchecked(pipeline, 'its offset does not name this outbox');
  const { at, isCommitted } = decodeProgress(offset);
  if (at.kind !== 'log')
    throw unchecked(
      pipeline,
      'it has not finished a start snapshot, a repair or its startFrom events',
      advise`Let it run until it has.`,
    );
  const state = await store.state(pipeline);
  // An offset without `historyMark` shows that its owner kept no history. That holds only if an owner has saved the
  // offset, because an operator's change removes the mark too.
  const hasStoppedRecording =
    pipeline !== config.name && isCommitted && recordsOf(identity).historyMark === undefined;
  if (state === null || hasStoppedRecording)
    throw unchecked(
      pipeline,
      'it records no history in this SQL store',
      advise`Give it history and the same deadLetters, and start it once. ${RETIRE}`,
    );
  const notes = await HistoryNotes.read(lists, pipeline);
  if (notes.all.ids(START_ENTRIES).length > 0)
    throw unchecked(
      pipeline,
      'it still has the copy of its startFrom events',
      advise`Let it run for a few seconds, in which it deletes that.`,
    );
  const { keyMapping } = config.source;
  const [keys, configured] = [await registry.keyMappingOf(pipeline), keyMapping?.description];
  const its = projections.find((one) => one.config.name === pipeline)?.config.source.keyMapping;
  if (pipeline === config.name && keys !== null && keys !== (configured ?? keys))
    throw unchecked(
      pipeline,
      'it has last run with another key mapping than this config has',
      advise`Start it once with this config.`,
    );
  return {
    pipeline,
    offset,
    hasSameKeys:
      pipeline === config.name ||
      (keys === configured && (keyMapping?.isComputed !== true || givesSameKeys(keyMapping, its))),
    keysChangedAt: notes.keysChangedAt,
    ledger: notes.all,
    erasedKeys: new ErasedKeys(lists, pipeline, notes),
    idOf: (id) => idFor(identity, own.identity, id),
    ownIdOf: (id) => idFor(own.identity, identity, id),
  };
}

export function unchecked(
  pipeline: string,
  why: string,
  remedy: Remedy = advise`Start it. ${RETIRE}`,
  cause?: unknown,
): Error {
  return refusal(`The pipeline ${pipeline} cannot be checked: ${why}.`, forPipeline(remedy, pipeline), cause);
}
