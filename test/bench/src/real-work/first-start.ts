import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, StrandlineError, type Pipeline } from 'strandline';
import { DRIVERS } from '../databases/drivers.js';
import { generatedOptions } from '../readers/generated-config.js';
import { offsetsFor, QUIET, type OffsetsSettings } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';

/** `verify` is unavailable until a first start has listed the existing rows. The interval is in milliseconds. */
const VERIFY = { attempts: 120, interval: 1_000 };

/** Does the work of a pipeline's first start while it is paused, so that a later start finds the whole backlog. */
export async function passFirstStart(settings: ReaderSettings, offsets: OffsetsSettings): Promise<void> {
  const define = (): Pipeline =>
    definePipeline({
      name: settings.reader,
      source: DRIVERS[settings.database].source(settings),
      offsets: offsetsFor(offsets),
      ...generatedOptions(settings.pipelineUrl),
      log: QUIET,
      handle: () => undefined,
    });
  await using pipeline = define();
  await pipeline.control.pause();
  await pipeline.start();
  for (let attempt = 1; ; attempt += 1) {
    try {
      await pipeline.verify();
      break;
    } catch (error) {
      const isEarly = error instanceof StrandlineError && error.code === 'VERIFY_UNAVAILABLE';
      if (!isEarly || attempt === VERIFY.attempts) throw error;
      await sleep(VERIFY.interval);
    }
  }
  await pipeline.stop();
  await using stopped = define();
  await stopped.control.resume();
}
