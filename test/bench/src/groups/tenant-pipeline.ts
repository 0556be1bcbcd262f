import { setTimeout as delay } from 'node:timers/promises';
import { definePipeline, type PipelineOptions } from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { FaultError } from '../readers/check.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET, type OffsetsSettings } from '../readers/pipeline-parts.js';
import { now, type Reading, type ReaderSettings } from '../readers/reading.js';
import { ReadingRecord } from '../readers/reading-record.js';

export interface TenantSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
  readonly hasGroups: boolean;
  readonly limits?: Pick<PipelineOptions, 'concurrency' | 'window'>;
  /** In milliseconds. By default the handler returns at once. */
  readonly handlerTime?: number;
  /** The number of events at the start of the log whose reading is timed. */
  readonly burst?: number;
  /** The calls of the first keys time out after this many milliseconds, until the last key has been seen. */
  readonly hanging?: { readonly keys: number; readonly timeout: number };
}

export interface TenantReading extends Reading {
  /** When the pipeline had admitted the whole burst. NaN without `burst`. */
  readonly burstReadAt: number;
}

/** Milliseconds between two looks at the status. */
const LOOK_EVERY = 100;

/** Runs the generated config on an outbox with the header `tenant`. An event counts as seen when its handler starts. */
export async function readTenants(settings: TenantSettings, ready: () => void): Promise<TenantReading> {
  const { handlerTime, burst } = settings;
  let { hanging } = settings;
  const record = new ReadingRecord(settings);
  const driver = DRIVERS[settings.database];
  const streaming = driver.whenStreaming();
  let firstTenant: unknown;
  await using pipeline = definePipeline({
    name: settings.reader,
    source: driver.source({ ...settings, hasHeaders: true }),
    offsets: offsetsFor(settings.offsets),
    ...GENERATED,
    ...settings.limits,
    ...(settings.hasGroups ? { groups: { by: { header: 'tenant' } } } : {}),
    log: QUIET,
    handle(event) {
      // Only once, because parsing the headers is part of what `groups` costs.
      firstTenant ??= event.headers['tenant'];
      if (hanging !== undefined && Number(event.key) < hanging.keys)
        return delay(hanging.timeout).then(() =>
          Promise.reject(new DOMException('no answer', 'TimeoutError')),
        );
      if (hanging !== undefined && Number(event.key) === settings.rows - 1) hanging = undefined;
      record.see(Number(event.key), ordinalOf(event.payloadText ?? ''));
      return handlerTime === undefined ? Promise.resolve() : delay(handlerTime);
    },
  });
  await pipeline.start();
  await Promise.race([streaming, pipeline.finished]);
  record.start();
  ready();
  let burstReadAt = NaN;
  if (burst !== undefined) {
    const timer = setInterval(() => {
      const { settled, unsettled } = pipeline.status();
      if (settled + unsettled < burst) return;
      burstReadAt = now();
      clearInterval(timer);
    }, LOOK_EVERY).unref();
  }
  await Promise.race([record.allSeen, pipeline.finished]);
  await pipeline.stop();
  if (firstTenant === undefined) throw new FaultError('No event had the header that names its group.');
  return { ...record.reading(), burstReadAt };
}
