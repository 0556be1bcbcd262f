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
import type { PipelineConfig } from '../../config/config.js';
import { isCut, furthestSpan, markOf, withMark } from '../history/spans.js';
import { errorFields } from '../../support/error-fields.js';
import { isLogPosition } from '../../support/position.js';
import { checkpointId, fieldsOf, recordsOf, unbound } from '../../support/progress.js';
import { checkpointsOf, loadProgress } from './progress.js';

/** Milliseconds by which the release may delay a stop. It normally waits for one flush of the log. */
const TIMEOUT = 5_000;

const UNSETTLED = 'the log has events that are not settled';

/**
 * Releases the log up to its end when the last process of a caught-up pipeline stops. Never rejects.
 *
 * The log is released only up to a checkpoint, and a checkpoint in the source's database extends the log. So the last
 * checkpoint reserves a position beyond its own write. The log is then read up to there, and only if it has no event is
 * that position saved and confirmed. A start without the offset relies on it only if the log begins exactly there.
 */
export async function releaseFinally(config: PipelineConfig, log: Logger): Promise<void> {
  const store = checkpointsOf(config);
  try {
    if (store === undefined || (await config.source.needsFinalRelease?.()) !== true) return;
    await withDeadline(
      TIMEOUT,
      (signal) => new FinalRelease(config, store, signal).run(log),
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

  async run(log: Logger): Promise<void> {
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
      await this.#release(stream, await this.#load());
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

  async #release(stream: SourceStream, { offset, checkpoint, named }: Stopped): Promise<void> {
    const { epoch } = offset;
    const revision = offset.revision + 1;
    const id = checkpointId(epoch, revision);
    const fieldsAt = await this.#historyFields(stream, offset);
    const last = { id, follows: named, identity: unbound(offset.identity), watermark: offset.watermark };
    const end = await stream.reserve?.((watermark) =>
      this.#save(epoch, { ...last, reserved: { watermark, fields: fieldsAt(watermark) } }),
    );
    if (end === undefined || end === null) throw new Error('no position could be reserved');
    if (await hasEvents(stream, offset.watermark, end)) {
      await this.#save(epoch, checkpoint);
      throw new Error(UNSETTLED);
    }
    const identity = { ...stream.identity, ...fieldsAt(end), ...fieldsOf({ checkpoint: id }) };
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

  /** The mark that extends the history from the offset to a later position. */
  async #historyFields(stream: SourceStream, offset: Offset): Promise<(end: Position) => SourceIdentity> {
    const { name, history } = this.#config;
    if (recordsOf(offset.identity).historyMark === undefined) return () => ({});
    const compare = (a: Position, b: Position): number => stream.compare(a, b);
    const spans = (await history?.store.state(name))?.spans ?? [];
    const last = furthestSpan(withMark(spans, offset, compare), compare);
    const span = spans.find(({ id }) => id === last?.id);
    if (
      last === undefined ||
      span === undefined ||
      isCut(span) ||
      compare(last.through, offset.watermark) < 0
    )
      throw new Error('the history does not reach the offset');
    return (end) => fieldsOf({ historyMark: markOf(span, end) });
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
