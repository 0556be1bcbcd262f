import {
  advise,
  originalOf,
  sendsEvents,
  strandline,
  warning,
  type LogReader,
  type Order,
  type OutboxEvent,
  type Position,
  type ReplayNotes,
} from '@strandline/core';
import { AlreadySettled, inLog, isLogPosition, loadProgress } from '@strandline/delivery';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import { logWarning, textOf, type ReplayWarning } from '../report/replay-warning.js';
import type { Tally } from '../report/tally.js';

const WROTE_EVENTS = {
  problem:
    'The handler called insertEvent, insertEvents or emitEvent while ctx.replay was true. ' +
    'If it wrote the same follow-up events in live delivery, they now exist twice, and every later rebuild applies both.',
  ...warning(
    'HANDLER_FOLLOW_UP',
    'Put the call under if (!ctx.replay). To undo the effect of the copies, make their handlers ignore them, and rebuild their keys.',
  ),
};

interface LiveState {
  readonly hasHad: (position: Position) => boolean;
  readonly paused: Order | null;
}

/**
 * Warns of two risks in one unit of a replay, in the log and in the summary. Nothing here fails a call or the replay.
 *
 * The first is a handler that writes follow-up events while it is replayed, so that they may exist twice.
 *
 * The second is the order at the destination of a webhook or relay. Suppose that the destination was restored from a
 * backup without event 2, and has received event 3 since. The replay sends 2 and 3. The destination drops 3 as a
 * duplicate, and so ends with 2. No store says when a destination was restored. The warning therefore comes whenever
 * the replay sends an event that the live pipeline has settled, and tells the operator how to decide.
 */
export class HandlerWarnings implements ReplayNotes {
  /** This is no warning: `HandlerWork` ends the replay. */
  hasMetHiddenInbox = false;
  readonly #replay: OpenReplayRequest;
  readonly #log: Pick<LogReader, 'compare'>;
  readonly #tally: Tally;
  /** Read at the first event that is sent. The keys are held then, so the live pipeline has not passed their pending events. */
  #live: Promise<LiveState> | null = null;
  #checking: Promise<void> | null = null;

  constructor(replay: OpenReplayRequest, log: Pick<LogReader, 'compare'>, tally: Tally) {
    this.#replay = replay;
    this.#log = log;
    this.#tally = tally;
  }

  wroteEvents(): void {
    this.#warn('wrote events', WROTE_EVENTS);
  }

  metHiddenInbox(): void {
    this.hasMetHiddenInbox = true;
  }

  sent(events: readonly OutboxEvent[]): void {
    const { isLive, mode } = this.#replay.request;
    // Another handler has had no live events, and a rebuild clears each key first.
    if (!isLive || mode === 'rebuild' || this.#tally.warnings.has('order')) return;
    const positions = events.map((event) => originalOf(event).position);
    this.#checking = (this.#live ??= this.#readLive()).then(({ hasHad, paused }) => {
      if (positions.some(hasHad)) this.#warn('order', orderWarning(paused));
    });
  }

  /**
   * The dry run's form of `sent`. If the handler is a webhook or relay, or a route that has one, every event counts as
   * sent.
   */
  wouldHandle(events: readonly OutboxEvent[]): void {
    if (events.length > 0 && sendsEvents(this.#replay.config.code.current?.handle)) this.sent(events);
  }

  /** Resolves when the summary has every warning. Never rejects. */
  async settled(): Promise<void> {
    await this.#checking;
  }

  /** If the stores cannot be read, or their positions not be compared, every event counts as one that the destination has had. */
  async #readLive(): Promise<LiveState> {
    const { config, liveOffsets = config.offsets } = this.#replay;
    try {
      const [{ offset }, { paused }] = await Promise.all([
        loadProgress({ ...config, offsets: liveOffsets }),
        config.offsets.controls.load(config.name),
      ]);
      if (offset === null) return { hasHad: () => false, paused };
      const { watermark, completed } = inLog(offset);
      const compare = (a: Position, b: Position): number => this.#log.compare(a, b);
      const ranges = completed.filter(({ first }) => isLogPosition(first));
      const settled = new AlreadySettled({ watermark, completed: ranges }, compare);
      const hasHad = (position: Position): boolean => {
        try {
          return !isLogPosition(position) || compare(position, watermark) <= 0 || settled.covers(position);
        } catch {
          return true;
        }
      };
      return { hasHad, paused };
    } catch {
      return { hasHad: () => true, paused: null };
    }
  }

  #warn(kind: 'wrote events' | 'order', found: ReplayWarning): void {
    if (this.#tally.warnings.has(kind)) return;
    this.#tally.warnings.set(kind, textOf(found, this.#replay.config.name));
    logWarning(this.#replay.log, found);
  }
}

/**
 * An operator who has followed the guide, and paused the pipeline, gets this warning too. The text for a paused
 * pipeline therefore says first when the order is safe, so that nobody restores the destination again without need.
 */
function orderWarning(paused: Order | null): ReplayWarning {
  const found = 'A webhook or relay has had live events after the start of this range.';
  const [pause, resume] = [strandline('pause'), strandline('resume')];
  const risk = advise`destination was restored and has accepted newer events since, it applies the lost ones out of order, as in 1, 3, 2. Then restore it again while the pipeline is paused (${pause}) and no live message waits in a broker, replay all that the backup lacks, and run ${resume}. See docs/guides/replay.md.`;
  if (paused === null) return { problem: found, ...warning('REPLAY_DESTINATION', advise`If the ${risk}`) };
  return {
    problem: `${found} The pipeline has been paused since ${paused.at}.`,
    ...warning(
      'REPLAY_DESTINATION',
      advise`If the destination came back only after that, and no live message waited in a broker, the order is kept: run ${resume} when the replay has completed. But if the ${risk}`,
    ),
  };
}
