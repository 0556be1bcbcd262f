import { advise, databaseOf, forPipeline, type Offset, type Remedy } from '@strandline/core';
import { decodeProgress, isSameLog, recordsOf, RETIRE } from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import { START_ENTRIES } from '../ledger/records.js';
import { leftBehind } from '../prune/blockers.js';
import { idFor } from '../prune/history-guard.js';
import type { KnownPipeline } from '../prune/registry.js';
import { refusal, type EraseContext } from './context.js';

/** A pipeline of the outbox. */
export interface Reader {
  readonly pipeline: string;
  /** Where its next start would resume, which is in the log. */
  readonly offset: Offset;
  /** Whether it gives a row the same key as the erasing pipeline does, and since when it has. */
  readonly hasSameKeys: boolean;
  readonly keysChangedAt: string;
  /** Its id for an event of the erasing pipeline, and the reverse. */
  idOf(id: string): string;
  ownIdOf(id: string): string;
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
    if (one !== own && (required.includes(one.pipeline) || (await mayRead(context, one, own))))
      others.push(await readerOf(context, one, own));
  return [...others, last];
}

async function mayRead(
  { pruner, registry }: EraseContext,
  { pipeline, offset, identity }: KnownPipeline,
  own: KnownPipeline,
): Promise<boolean> {
  if (pruner.relationOf(identity) === 'other') return false;
  if (offset === null)
    return (
      Object.keys(identity).length > 0 ||
      (await pruner.isAccountedFor?.(pipeline, await registry.keyMappingOf(pipeline))) !== true
    );
  if (isSameLog(identity, own.identity, 'same')) return true;
  // A table of the same name in another replication topology. Its pipeline holds nothing back, unless it is required to read this one.
  const end = await pruner.end();
  const holdsBack = async (named: readonly string[]): Promise<boolean> =>
    (await pruner.heldBack(end, [{ pipeline, offset }], named)).some(
      ({ who }) => who === `pipeline ${pipeline}`,
    );
  return (await holdsBack([])) || !(await holdsBack([pipeline]));
}

async function readerOf(
  { config, store, lists, pruner, registry }: EraseContext,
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
  if (await isRunByEarlierRelease(config, pipeline, offset))
    throw unchecked(
      pipeline,
      'its owner runs a release before 0.7.0, which would take the erased rows for lost',
      advise`Upgrade all its processes.`,
    );
  const state = await store.state(pipeline);
  // An operator's change of the offset removes the mark.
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
  const [keys, configured] = [await registry.keyMappingOf(pipeline), config.source.keyMapping?.description];
  if (pipeline === config.name && keys !== null && keys !== (configured ?? keys))
    throw unchecked(
      pipeline,
      'it has last run with another key mapping than this config has',
      advise`Start it once with this config.`,
    );
  return {
    pipeline,
    offset,
    hasSameKeys: pipeline === config.name || keys === configured,
    keysChangedAt: notes.keysChangedAt,
    idOf: (id) => idFor(identity, own.identity, id),
    ownIdOf: (id) => idFor(own.identity, identity, id),
  };
}

/** An owner saves its address with the offset since 0.7.0. A stopped pipeline passes, because its next start may be the upgrade. */
async function isRunByEarlierRelease(
  { source, offsets }: EraseContext['config'],
  pipeline: string,
  { identity }: Offset,
): Promise<boolean> {
  if (recordsOf(identity).ownerAddress !== undefined || databaseOf(source)?.address === undefined)
    return false;
  return (await offsets.instances.list(pipeline)).some(({ state }) => state === 'running');
}

export function unchecked(
  pipeline: string,
  why: string,
  remedy: Remedy = advise`Start it. ${RETIRE}`,
  cause?: unknown,
): Error {
  return refusal(`The pipeline ${pipeline} cannot be checked: ${why}.`, forPipeline(remedy, pipeline), cause);
}
