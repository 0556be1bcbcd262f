import {
  advise,
  compareIdentities,
  forPipeline,
  givingUp,
  strandline,
  StrandlineError,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { AlreadySettled, deadLettersCommand, parkable, type CompleteSource } from '@strandline/delivery';
import { isPinned, pinningReplays } from '../history/pin.js';
import { finishOrAbandon } from '../prune/history-guard.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { refusal, type EraseContext } from './context.js';
import { findReaders, unchecked, type Reader } from './readers.js';
import type { Traces } from './traces.js';

/*
 * An owner looks for erasure marks only when its session begins. If event 7 were erased while it still waited in the
 * log, a running owner would deliver it and record its payload. So each pipeline must have settled the listed events
 * before they are erased. A running owner then never meets them again, and any later owner finds their marks.
 *
 * The simple test, which pruning uses, is that the pipeline's offset has reached the end of the log. A stopped pipeline
 * never passes it, nor does one with a held key. For such a pipeline, the log after its offset is read, and must
 * contain no listed event that is unsettled.
 */

/**
 * Milliseconds: how long to wait for a running pipeline to settle an event that has just committed, and how often to
 * check.
 */
const PATIENCE = 3_000;
const POLL_INTERVAL = 250;

/** Resolves with the pipelines of the outbox once each has settled the events with these ids. Throws `PIPELINE_ERASE`. */
export function whenSettled(context: EraseContext, ids: ReadonlySet<string>): ReturnType<typeof findReaders> {
  return whenPassed(context, (_, { id }) => ids.has(id));
}

/**
 * Like `whenSettled`, for all events that the keys have had so far. An event whose row was deleted before a pipeline read
 * it exists only in the log, and can be listed only once a history has recorded it.
 */
export function whenRecorded(
  context: EraseContext,
  keys: ReadonlySet<string>,
): ReturnType<typeof findReaders> {
  return whenPassed(context, ({ hasSameKeys }, event) => hasSameKeys && keys.has(parkable(event).key));
}

async function whenPassed(
  context: EraseContext,
  isWanted: Wanted['isWanted'],
): ReturnType<typeof findReaders> {
  const { pruner, signal } = context;
  const end = await pruner.end();
  const giveUpAt = performance.now() + PATIENCE;
  for (;;) {
    signal.throwIfAborted();
    const readers = await findReaders(context);
    let obstacle: Error | null = null;
    for (const reader of readers)
      obstacle ??= await obstacleOf(context, reader, readers.at(-1) ?? reader, { isWanted, end });
    if (obstacle === null) return readers;
    if (performance.now() > giveUpAt) throw obstacle;
    await pause(POLL_INTERVAL, signal);
  }
}

/**
 * Throws `PIPELINE_ERASE` while a replay of any of the pipelines is running or unfinished. A replay may have read the
 * key's events already, and an unfinished rebuild has records of the events that it has yet to deliver.
 *
 * Events that an earlier erasure has marked are safe from any replay since. So an erasure can be repeated while its own
 * closing rebuild is unfinished, and then continues that.
 */
export async function refuseDuringReplay(
  { config, store }: EraseContext,
  traces: readonly Traces[],
): Promise<void> {
  if (traces.every(({ unmarked }) => unmarked.size === 0)) return;
  for (const { pipeline } of traces.map(({ reader }) => reader)) {
    const controls = pipeline === config.name ? config.offsets.controls : undefined;
    if (!(await isPinned(store, pipeline, controls))) continue;
    const remedy = finishOrAbandon(await pinningReplays(store, pipeline, controls));
    throw refusal(
      `A rebuild, replay or startFrom of the pipeline ${pipeline} is running or unfinished, and may deliver events of the key.`,
      forPipeline(remedy, pipeline),
    );
  }
}

export function beingRetried({ pipeline, hasSameKeys }: Reader, key: string | undefined): Error {
  // Discarding is suggested only for a pipeline with the same keys. Under another mapping, the key can have other
  // people's events too.
  const ifHeld =
    hasSameKeys && key !== undefined
      ? givingUp(
          advise`If the key is held, release it, or run ${deadLettersCommand('discard', key)}.`,
          "all the key's dead letters",
        )
      : 'If the key is held, release it.';
  return refusal(
    `A dead letter with one of these events is on its way to the handler of the pipeline ${pipeline}.`,
    forPipeline(
      advise`Let that pipeline run until it has handled the event, or has parked it again. ${strandline('status')} shows what its key waits for. ${ifHeld}`,
      pipeline,
    ),
  );
}

interface Wanted {
  readonly isWanted: (reader: Reader, event: OutboxEvent) => boolean;
  readonly end: Position;
}

async function obstacleOf(
  context: EraseContext,
  reader: Reader,
  own: Reader,
  wanted: Wanted,
): Promise<Error | null> {
  const { pipeline, offset } = reader;
  const hasSameTables =
    compareIdentities(offset.identity, own.offset.identity, 'table', 'outboxes') === 'same';
  // After a failover, the pipeline's positions may mean other events on this server. Its next start checks that against
  // the rows, so they must not be deleted before then.
  if (hasSameTables && (await isUnproven(context, reader)))
    return unchecked(pipeline, 'it has not read from this server since a failover', advise`Start it.`);
  const heldBack = await context.pruner.heldBack(wanted.end, [{ pipeline, offset }], [pipeline]);
  if (!heldBack.some(({ who }) => who === `pipeline ${pipeline}`)) return null;
  // A position counts the rows of the pipeline's own tables, so this config cannot tell which events precede it.
  if (!hasSameTables)
    return unchecked(pipeline, 'it also reads other tables, and has not reached the end of the log');
  try {
    const event = await firstUnsettled(context, reader, wanted);
    if (event === undefined) return null;
    return refusal(
      `The pipeline ${pipeline} has not handled or parked the event ${event.id} yet.`,
      forPipeline(
        advise`Let it run until it has. ${strandline('status')} shows whether it is stopped or paused, or what the key waits for. If you hold the key, release it, or repeat this once its events have overflowed to the dead-letter table, normally within a minute.`,
        pipeline,
      ),
    );
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    // A running owner may also have released that part of the log just now.
    const remedy = advise`Start it. If it stops at a gap, follow its message. ${strandline('verify')} shows what is missing.`;
    return unchecked(
      pipeline,
      `the log cannot be read from its offset (${String(error.code)})`,
      remedy,
      error,
    );
  }
}

async function isUnproven(context: EraseContext, reader: Reader): Promise<boolean> {
  const [{ signal, log }, { pipeline, offset }] = [context, reader];
  const recovery = await (await sourceOf(context, reader)).recovery?.({ pipeline, signal, log });
  return (await recovery?.isUnproven(offset)) === true;
}

async function sourceOf(
  { config, signal, log }: EraseContext,
  { pipeline, offset }: Reader,
): Promise<CompleteSource> {
  return pipeline === config.name
    ? config.source
    : config.source.sibling({ pipeline, signal, log, identity: offset.identity });
}

async function firstUnsettled(
  context: EraseContext,
  of: Reader,
  { isWanted, end }: Wanted,
): Promise<OutboxEvent | undefined> {
  const [{ store, signal, log }, { pipeline, offset }] = [context, of];
  const [{ identity, watermark: after }, opening] = [offset, { pipeline, signal, log }];
  const source = await sourceOf(context, of);
  await using reader = await source.reader({ ...opening, from: { after, identity }, isOffset: true });
  const settled = new AlreadySettled(offset, (a, b) => reader.compare(a, b));
  for await (const page of eventsUntil(reader, end, signal)) {
    const events = page.filter((event) => isWanted(of, event));
    if (events.length === 0) continue;
    // An event must be recorded as well as settled. A new owner inherits the settled ranges of a crashed one, and
    // records their events, with their payloads, when it reads them again.
    const recorded = await store.lookUp(
      pipeline,
      events.map(({ id }) => id),
    );
    const found = events.find(
      ({ id, position }) => !settled.covers(position) || recorded.get(id)?.pending !== false,
    );
    if (found !== undefined) return found;
  }
  return undefined;
}
