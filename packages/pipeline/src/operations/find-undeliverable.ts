import {
  isUndeliverable,
  type LogReader,
  type Offset,
  type Position,
  type PositionRange,
  type UndeliverableEvent,
} from '@strandline/core';
import {
  AlreadySettled,
  inLog,
  isLogPosition,
  PipelineError,
  type OperationsContext,
} from '@strandline/delivery';

/** Milliseconds to wait for the server to release the log of a process that has just stopped. */
const RELEASE_TIMEOUT = 10_000;

type LogContext = Pick<OperationsContext, 'name' | 'source' | 'signal' | 'log'>;
type Reading = Pick<LogReader, 'read' | 'compare' | 'close'>;

interface FoundEvent {
  readonly event: UndeliverableEvent;
  /** The offset's completed set with this event added. */
  readonly completed: readonly PositionRange[];
}

/**
 * Reads from the watermark to `position`, without calling handlers or saving anything. Throws `PIPELINE_POSITION`
 * unless an unsettled, undeliverable event is there, so a mistyped position cannot lose a good event.
 */
export async function findUndeliverable(
  context: LogContext,
  offset: Offset,
  position: Position,
): Promise<FoundEvent> {
  const { name: pipeline, source, signal, log } = context;
  const { watermark: after, identity } = inLog(offset);
  const inSnapshot = !isLogPosition(after);
  const state = await source.inspect({ pipeline, signal, log });
  if (state.compare(position, state.head) > 0) throw cannotSkip(position, `the log ends at ${state.head}`);
  if (!inSnapshot && state.compare(position, after) <= 0) throw cannotSkip(position, 'it is already settled');
  const reading = await (inSnapshot
    ? openSnapshot(context, offset)
    : source.reader({ pipeline, signal, log, from: { after, identity } }));
  try {
    return await scan(reading, offset, position);
  } finally {
    await reading.close();
  }
}

async function scan(reading: Reading, offset: Offset, position: Position): Promise<FoundEvent> {
  for await (const { events, passed } of reading.read({ undeliverable: 'include' })) {
    const event = events.find((candidate) => reading.compare(candidate.position, position) === 0);
    if (event !== undefined) {
      const settled = new AlreadySettled(offset, (a, b) => reading.compare(a, b));
      if (settled.lookUp(event.position) !== 'new') throw cannotSkip(position, 'it is already settled');
      if (!isUndeliverable(event))
        throw cannotSkip(position, `the event ${event.id} at this position is deliverable`);
      const index = offset.completed.length - settled.remaining.length;
      return {
        event,
        completed: offset.completed.toSpliced(index, 0, { first: event.position, last: event.position }),
      };
    }
    if (passed !== null && reading.compare(passed, position) >= 0) break;
  }
  throw cannotSkip(position, 'no unsettled event has this position');
}

/** Only the log's owner can read the initial snapshot. This takes the source's lock, but not the offset. */
async function openSnapshot({ name, source, signal, log }: LogContext, offset: Offset): Promise<Reading> {
  const busy = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  try {
    return await source.open({
      pipeline: name,
      log,
      signal: AbortSignal.any([signal, busy.signal]),
      load: () => Promise.resolve(offset),
      claim: ({ identity }) => Promise.resolve({ ...offset, identity }),
      standby(owner) {
        timer ??= setTimeout(() => {
          busy.abort(
            new PipelineError(
              'PIPELINE_RUNNING',
              `The log of the pipeline ${name} is in use (${owner}).`,
              'Stop all of its processes first.',
            ),
          );
        }, RELEASE_TIMEOUT);
      },
    });
  } catch (error) {
    busy.signal.throwIfAborted();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

export function cannotSkip(position: Position, reason: string): Error {
  return new PipelineError(
    'PIPELINE_POSITION',
    `Cannot skip ${position}: ${reason}.`,
    'Nothing was changed. Start the pipeline: if an undeliverable event stops it, the error gives the exact command.',
    { position },
  );
}
