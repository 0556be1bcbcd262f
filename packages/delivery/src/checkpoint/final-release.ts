import type {
  CheckpointStore,
  Logger,
  Offset,
  Position,
  SourceIdentity,
  SourceStream,
  StoredCheckpoint,
} from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';
import { isLogPosition } from '../support/position.js';
import { checkpointId, fieldsOf, ownersOf, recordsOf, unbound } from '../support/progress.js';
import { checkpointsOf, loadProgress } from './progress.js';

/** Milliseconds by which the release may delay a stop. It normally waits for one flush of the log. */
const TIMEOUT = 5_000;

const UNSETTLED = 'the log has events that are not settled';

/** Gives the fields that extend the history from an offset to a later position. Throws if it does not reach the offset. */
export type HistoryMarker = (
  config: PipelineConfig,
  stream: SourceStream,
  offset: Offset,
) => Promise<(end: Position) => SourceIdentity>;

/**
 * Releases the log up to its end when the last process of a caught-up pipeline stops. Never rejects.
 *
 * The log is released only up to a checkpoint, and a checkpoint in the source's database extends the log. So the last
 * checkpoint reserves a position beyond its own write. The log is then read up to there, and only if it has no event is
 * that position saved and confirmed. A start without the offset relies on it only if the log begins exactly there.
 */
export async function releaseFinally(
  config: PipelineConfig,
  marker: HistoryMarker,
  log: Logger,
): Promise<void> {
  const store = checkpointsOf(config);
  try {
    if (store === undefined || !(await config.source.needsFinalRelease())) return;
    await withDeadline(
      TIMEOUT,
      (signal) => new FinalRelease(config, store, signal).run(marker, log),
      () => new Error('it took too long'),
    );
  } catch (error) {
    log.debug({ err: errorFields(error) }, 'the log was not released up to its end');
  }
}

interface Stopped {
  readonly offset: Offset;
  readonly checkpoint: StoredCheckpoint;
  /** The id of the checkpoint that the offset store names. */
  readonly named: string;
}

class FinalRelease {
  readonly #config: PipelineConfig;
  readonly #store: CheckpointStore;
  readonly #signal: AbortSignal;

  constructor(config: PipelineConfig, store: CheckpointStore, signal: AbortSignal) {
    this.#config = config;
    this.#store = store;
    this.#signal = signal;
  }

  async run(marker: HistoryMarker, log: Logger): Promise<void> {
    const { name: pipeline, source, offsets } = this.#config;
    const signal = this.#signal;
    // Each process has removed its own report, so the last one finds none. A standby writes reports too.
    if ((await offsets.instances.list(pipeline)).some(({ state }) => state !== 'failed')) return;
    // Opening confirms the offset that it is given, which must not be ahead of the checkpoint.
    const load = async (): Promise<Offset> => {
      const { offset, checkpoint } = await this.#load();
      return { ...offset, watermark: checkpoint.watermark };
    };
    // Holding the log keeps owners and other stopping processes out, so no new epoch is needed.
    const stream = await source.open({ pipeline, load, claim: load, standby: () => undefined, signal, log });
    signal.addEventListener('abort', () => void stream.close());
    try {
      await this.#release(stream, marker, await this.#load());
      log.info({}, 'released the log up to its end');
    } finally {
      await stream.close();
    }
  }

  async #load(): Promise<Stopped> {
    this.#signal.throwIfAborted();
    const { saved, owner, offset, behind } = await loadProgress(this.#config);
    const named = recordsOf(saved?.identity ?? {}).checkpoint;
    const checkpoint = owner?.checkpoint ?? null;
    if (offset === null || named === undefined || checkpoint === null || behind !== null)
      throw new Error('the offset and the checkpoint differ');
    if (offset.completed.length > 0 || !isLogPosition(checkpoint.watermark)) throw new Error(UNSETTLED);
    return { offset, checkpoint, named };
  }

  async #release(stream: SourceStream, marker: HistoryMarker, stopped: Stopped): Promise<void> {
    const { offset, checkpoint, named } = stopped;
    const { epoch } = offset;
    const { witnesses } = checkpoint;
    const revision = offset.revision + 1;
    const id = checkpointId(epoch, revision);
    const fieldsAt = await marker(this.#config, stream, offset);
    const last = {
      ...(witnesses !== undefined && { witnesses }),
      id,
      follows: named,
      identity: unbound(offset.identity),
      watermark: offset.watermark,
    };
    const end = await stream.reserve?.((watermark) =>
      this.#save(epoch, { ...last, reserved: { watermark, fields: fieldsAt(watermark) } }),
    );
    if (end === undefined || end === null) throw new Error('no position could be reserved');
    if (await hasEvents(stream, offset.watermark, end)) {
      await this.#save(epoch, checkpoint);
      throw new Error(UNSETTLED);
    }
    const records = fieldsOf({ checkpoint: id, ...ownersOf(offset.identity) });
    const identity = { ...stream.identity, ...fieldsAt(end), ...records };
    const next = { ...offset, identity, watermark: end, revision, savedAt: new Date().toISOString() };
    if ((await this.#config.offsets.commit(this.#config.name, next)) !== 'saved')
      throw new Error('the offset has changed');
    stream.confirm(end);
  }

  async #save(epoch: number, checkpoint: StoredCheckpoint): Promise<void> {
    this.#signal.throwIfAborted();
    if ((await this.#store.save({ pipeline: this.#config.name, epoch }, checkpoint)) === 'fenced')
      throw new Error('the SQL store has a newer owner');
  }
}

/** Whether the log has an event after `watermark`. It is read at least up to `end`. */
async function hasEvents(stream: SourceStream, watermark: Position, end: Position): Promise<boolean> {
  // Not `for await`: leaving that loop would end the stream before the confirmation.
  const batches = stream.read({ undeliverable: 'include' })[Symbol.asyncIterator]();
  for (let next = await batches.next(); next.done !== true; next = await batches.next()) {
    const { events, passed } = next.value;
    if (events.some(({ position }) => stream.compare(position, watermark) > 0)) return true;
    if (passed !== null && stream.compare(passed, end) >= 0) return false;
  }
  throw new Error('the log was closed');
}
