import {
  definePipeline,
  relayKafka,
  relayNats,
  relayPubsub,
  relayRabbitmq,
  relaySqs,
  webhook,
  webhookBatch,
  type OutboxEvent,
  type Pipeline,
  type PipelineOptions,
} from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import { now, type Reading } from '../readers/reading.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import type { EffectsDatabase, Handle } from './effects-database.js';
import { WEBHOOK_KEY, type PipelineLane, type RealWorkSettings } from './lane.js';

const SECRET = `whsec_${WEBHOOK_KEY.toString('base64')}`;
const ACROSS_KEYS = { across: 'keys' } as const;

export interface PipelineReading extends Reading {
  /** Milliseconds from the last event to `endedAt`, if the clock includes the stop. */
  readonly stopping?: number;
  /** Milliseconds that the start took, before the clock. */
  readonly starting?: number;
}

/** The clock runs until the pipeline has stopped, so that it includes the last write to the history. */
export async function runPipeline(
  lane: PipelineLane,
  settings: RealWorkSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<PipelineReading> {
  const streaming = DRIVERS[settings.database].whenStreaming();
  await using pipeline = pipelineFor(lane, settings, effects, record);
  const calledAt = now();
  await pipeline.start();
  await Promise.race([streaming, pipeline.finished]);
  record.start();
  await Promise.race([record.allSeen, pipeline.finished]);
  await pipeline.stop();
  const [endedAt, reading] = [now(), record.reading()];
  return { ...reading, endedAt, starting: reading.startedAt - calledAt, stopping: endedAt - reading.endedAt };
}

function commonOptions(
  settings: RealWorkSettings,
): Pick<PipelineOptions, 'name' | 'source' | 'offsets' | 'log'> & typeof GENERATED {
  return {
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(settings.offsets),
    log: QUIET,
    ...GENERATED,
  };
}

function pipelineFor(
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
    case 'relay':
      return batched(relayKafka({ brokers: lane.brokers, topic: lane.topic }));
    case 'broker':
      return single({ relayNats, relayPubsub, relayRabbitmq, relaySqs }[lane.factory](lane.options as never));
    case 'inbox':
      return single(effects.inbox());
    case 'webhook':
      return single(webhook({ url: lane.receiver, secret: SECRET }));
    case 'webhookBatch':
      return batched(webhookBatch({ url: lane.receiver, secret: SECRET }));
    case 'batchInbox':
      return batched(effects.batchInbox());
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
