import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, PermanentError } from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { heapMib } from './heap.js';
import { MemorySampler, type MemoryUse } from './memory-sampler.js';
import { lettersAt, offsetsFor, SILENT, type OffsetsSettings } from './pipeline-parts.js';
import { now, type Reading, type ReaderSettings } from './reading.js';
import { ReadingRecord } from './reading-record.js';

/** Milliseconds between looks whether all is stored, or live again. */
const LOOK_EVERY = 5;
/** Heap measurements during a release. Their collections count towards its time. */
const HEAP_SAMPLES = 4;

export interface ReleasingSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
}

/** Every key is parked with all that follows, and then released: what was seen is what was released. */
export interface ReleasingReading extends Reading {
  /** From the first row of the log until all were stored, in milliseconds. */
  readonly parking: number;
  /** From the release until every key was live again, in milliseconds. */
  readonly releasing: number;
  readonly whileParking: MemoryUse;
  readonly whileReleasing: MemoryUse;
  /** The most that the live heap grew during the release, in MiB. Measured only with several keys. */
  readonly heapGrowth: number;
}

export async function readAndRelease(
  settings: ReleasingSettings,
  ready: () => void,
): Promise<ReleasingReading> {
  const record = new ReadingRecord(settings);
  const driver = DRIVERS[settings.database];
  const streaming = driver.whenStreaming();
  let fails = true;
  const pipeline = definePipeline({
    name: settings.reader,
    source: driver.source(settings, 'committed'),
    offsets: offsetsFor(settings.offsets),
    deadLetters: lettersAt(settings.url),
    parking: settings.keys === 1 ? { limits: { perKey: settings.rows, inAll: settings.rows } } : {},
    log: SILENT,
    handle(event) {
      if (fails) throw new PermanentError('not yet');
      record.see(Number(event.key), ordinalOf(event.payloadText ?? ''));
      return Promise.resolve();
    },
  });
  const parked = new MemorySampler(() => pipeline.status().settled);
  await pipeline.start();
  await Promise.race([streaming, pipeline.finished]);
  record.start();
  ready();
  const begun = now();
  while (pipeline.status().settled < settings.rows) await sleep(LOOK_EVERY);
  const stored = now();
  parked.stop();
  fails = false;
  const released = new MemorySampler(() => record.seen);
  const heap = settings.keys === 1 ? [0] : [heapMib()];
  await pipeline.deadLetters?.retry();
  while (pipeline.status().parked > 0) {
    await sleep(LOOK_EVERY);
    if (settings.keys > 1 && record.seen * HEAP_SAMPLES > (heap.length - 1) * settings.rows)
      heap.push(heapMib());
  }
  const live = now();
  released.stop();
  await pipeline.stop();
  return {
    ...record.reading(),
    ...{ parking: stored - begun, releasing: live - stored },
    ...{ whileParking: parked.use(), whileReleasing: released.use() },
    heapGrowth: Math.max(...heap) - (heap[0] ?? 0),
  };
}
