import {
  definePipeline,
  webhook,
  webhookBatch,
  type OutboxEvent,
  type Pipeline,
  type PipelineOptions,
} from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { lettersAt, offsetsFor, QUIET, SILENT } from '../readers/pipeline-parts.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import type { EffectsDatabase, Handle } from './effects-database.js';
import type { PipelineLane, RealWorkSettings } from './lane.js';
import { decidedOf, isPoison, selectionFor } from './poison.js';

const SECRET = `whsec_${Buffer.alloc(32, 7).toString('base64')}`;
export const ACROSS_KEYS = { across: 'keys' } as const;

export async function runPipeline(
  lane: PipelineLane,
  settings: RealWorkSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<void> {
  const streaming = DRIVERS[settings.database].whenStreaming();
  await using pipeline = pipelineFor(lane, settings, effects, record);
  await pipeline.start();
  await Promise.race([streaming, pipeline.finished]);
  record.start();
  await Promise.race([record.allSeen, pipeline.finished]);
}

export function commonOptions(
  settings: RealWorkSettings,
): Pick<PipelineOptions, 'name' | 'source' | 'offsets' | 'deadLetters' | 'log'> {
  return {
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings, 'committed'),
    offsets: offsetsFor(settings.offsets),
    deadLetters: lettersAt(settings.url),
    log: QUIET,
  };
}

export function pipelineFor(
  lane: PipelineLane,
  settings: RealWorkSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Pipeline {
  const common = commonOptions(settings);
  const see = (event: OutboxEvent): void => {
    record.see(Number(event.key), ordinalOf(event.payloadText ?? ''));
  };
  const single = (handle: Handle<OutboxEvent>): Pipeline =>
    definePipeline({ ...common, handle: followedBy(handle, see) });
  const seeAll = (events: readonly OutboxEvent[]): void => {
    for (const event of events) see(event);
  };
  const batched = (handle: Handle<readonly OutboxEvent[]>): Pipeline =>
    definePipeline({ ...common, batch: ACROSS_KEYS, handle: followedBy(handle, seeAll) });
  switch (lane.kind) {
    case 'no-op':
      return single(() => Promise.resolve());
    case 'no-op batches':
      return batched(() => Promise.resolve());
    case 'inbox':
      return single(effects.inbox());
    case 'webhook':
      return single(webhook({ url: lane.receiver, secret: SECRET }));
    case 'webhookBatch':
      return batched(webhookBatch({ url: lane.receiver, secret: SECRET }));
    case 'batchInbox': {
      const handle = effects.batchInbox(selectionFor(lane.poison, settings.keys));
      if (lane.poison === undefined) return batched(handle);
      const options = { batch: ACROSS_KEYS, onFailure: 'skip', log: SILENT } as const;
      return definePipeline({ ...common, ...options, handle: withPoison(handle, settings.keys, seeAll) });
    }
  }
}

function followedBy<Input>(handle: Handle<Input>, see: (input: Input) => void): Handle<Input> {
  const followed: Handle<Input> = async (input, ctx) => {
    await handle(input, ctx);
    see(input);
  };
  // With the handler's `open` and `close`.
  return Object.assign(followed, handle);
}

/** A poison event counts as seen when it is reported, or fails alone. The pipeline then stores it as a dead letter. */
function withPoison(
  handle: Handle<readonly OutboxEvent[]>,
  keys: number,
  see: (events: readonly OutboxEvent[]) => void,
): Handle<readonly OutboxEvent[]> {
  return async (events, ctx) => {
    try {
      await handle(events, ctx);
    } catch (error) {
      if (events.length === 1 && events.every((event) => isPoison(event, keys))) see(events);
      throw error;
    }
    see(decidedOf(events, keys));
  };
}
