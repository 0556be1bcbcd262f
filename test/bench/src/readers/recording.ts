import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, webhook, type OutboxEvent } from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { lettersAt, offsetsFor, QUIET, type OffsetsSettings } from './pipeline-parts.js';
import { ReadingRecord } from './reading-record.js';
import { now, type ReaderSettings, type Reading } from './reading.js';

export interface RecordingSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
  readonly history: boolean;
  /** The URL of a webhook. Without one the handler does nothing. */
  readonly receiver?: string;
}

/** Drains a backlog with or without a history. The clock runs until the offset is saved, so it includes the last write. */
export async function readAndRecord(settings: RecordingSettings, ready: () => void): Promise<Reading> {
  const { receiver } = settings;
  const driver = DRIVERS[settings.database];
  const record = new ReadingRecord(settings);
  const streaming = driver.whenStreaming();
  const post = receiver === undefined ? null : webhook({ url: receiver, secret: null });
  const see = (event: OutboxEvent): void => {
    record.see(Number(event.key), ordinalOf(event.payloadText ?? ''));
  };
  const pipeline = definePipeline({
    name: settings.reader,
    source: driver.source(settings, 'committed'),
    offsets: offsetsFor(settings.offsets),
    deadLetters: lettersAt(settings.url),
    ...(settings.history && { history: {} }),
    log: QUIET,
    async handle(event, ctx) {
      if (post !== null) await post(event, ctx);
      see(event);
    },
  });
  await pipeline.start();
  await Promise.race([streaming, pipeline.finished]);
  record.start();
  ready();
  await Promise.race([record.allSeen, pipeline.finished]);
  while (pipeline.status().unsaved > 0) await Promise.race([sleep(1), pipeline.finished]);
  const endedAt = now();
  await pipeline.stop();
  await post?.close();
  return { ...record.reading(), endedAt };
}
