import {
  invariant,
  isUndeliverable,
  type LogReader,
  type LogReaderRequest,
  type Offset,
  type OutboxEvent,
  type Position,
  type PositionRange,
} from '@strandline/core';
import {
  AlreadySettled,
  inLog,
  isLogPosition,
  loadProgress,
  type PipelineConfig,
  type ProgressConfig,
} from '@strandline/delivery';

const ATTEMPTS = 10;

/**
 * Receives the ids of events in the log. They are `delivered` if they lie in the offset's settled ranges, although the
 * history may not have them yet.
 */
export type OnIds = (ids: readonly string[], state: 'pending' | 'delivered') => Promise<void>;

type UnreadConfig = ProgressConfig & Pick<PipelineConfig, 'source'>;

/**
 * Passes on the ids of the events between the position where a start would resume and `end`. A caller that reads the
 * history afterwards finds all earlier events there.
 */
export async function readUnreadIds(
  config: UnreadConfig,
  request: Omit<LogReaderRequest, 'from'>,
  end: Position,
  onIds: OnIds,
  options: ReadOptions,
): Promise<void> {
  const load = async (): Promise<Offset | null> => (await loadProgress(config)).offset;
  for (let offset = await load(), attempt = 1; offset !== null; attempt += 1) {
    const { watermark: after, identity } = inLog(offset);
    try {
      await readIds(
        await config.source.reader({ ...request, from: { after, identity }, isOffset: true }),
        end,
        onIds,
        request.signal,
        options,
      );
      return;
    } catch (error) {
      // A running owner may have released the log up to a newer offset.
      const newer = await load();
      if (
        request.signal.aborted ||
        attempt === ATTEMPTS ||
        newer === null ||
        inLog(newer).watermark === after
      )
        throw error;
      offset = newer;
    }
  }
}

/** How many events of the log a start would deliver. Null if it would not begin in the log. */
export async function countUnread(
  config: UnreadConfig,
  request: Omit<LogReaderRequest, 'from'>,
): Promise<number | null> {
  const { offset } = await loadProgress(config);
  if (offset === null || !isLogPosition(offset.watermark)) return null;
  let count = 0;
  const onIds: OnIds = (ids, state) => {
    if (state === 'pending') count += ids.length;
    return Promise.resolve();
  };
  const { head } = await config.source.inspect(request);
  await readUnreadIds(config, request, head, onIds, { completed: offset.completed });
  return count;
}

interface ReadOptions {
  readonly completed?: readonly PositionRange[] | undefined;
  /** Leaves out the events at such positions. */
  readonly skips?: ((position: Position) => boolean) | undefined;
  /** Asked after each batch of events. True ends the reading. */
  readonly isEnough?: () => boolean;
}

/** Reads up to `end`, and closes the reader. */
export async function readIds(
  reader: LogReader,
  end: Position,
  onIds: OnIds,
  signal: AbortSignal,
  { completed = [], skips, isEnough }: ReadOptions = {},
): Promise<void> {
  const settled = new AlreadySettled({ watermark: reader.start, completed }, (a, b) => reader.compare(a, b));
  try {
    for await (const events of eventsUntil(reader, end, signal)) {
      const ids = { pending: [] as string[], delivered: [] as string[] };
      for (const event of events.filter(({ position }) => skips?.(position) !== true))
        ids[!isUndeliverable(event) && settled.covers(event.position) ? 'delivered' : 'pending'].push(
          event.id,
        );
      for (const state of ['pending', 'delivered'] as const)
        if (ids[state].length > 0) await onIds(ids[state], state);
      if (isEnough?.() === true) return;
    }
  } finally {
    await reader.close();
  }
}

/** The reader's events, undeliverable ones included, until it has passed `end`. */
export async function* eventsUntil(
  reader: LogReader,
  end: Position,
  signal: AbortSignal,
): AsyncGenerator<readonly OutboxEvent[]> {
  if (reader.compare(reader.start, end) >= 0) return;
  for await (const { events, passed } of reader.read({ undeliverable: 'include', staysOnServer: true })) {
    yield events;
    if (passed !== null && reader.compare(passed, end) >= 0) return;
  }
  signal.throwIfAborted();
  invariant(false, 'a log reader ended before it was closed');
}
