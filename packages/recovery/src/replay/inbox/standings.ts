import {
  isUndeliverable,
  mayHaveExpired,
  type InboxAnswer,
  type LogReader,
  type OutboxEvent,
} from '@strandline/core';
import { decodePosition, storedAs } from '@strandline/delivery';
import { listsOf } from '../../history/notes.js';
import { RebuiltEvents } from '../../history/rebuilt-events.js';
import { isLogSpan } from '../../history/spans.js';
import { LiveBacklog } from '../handover/live-backlog.js';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import type { InboxDesk } from './inbox-desk.js';

/**
 * What an event is to a replay into an inbox.
 *
 * | state      | the event                                                   | the replay                     |
 * | ---------- | ----------------------------------------------------------- | ------------------------------ |
 * | `recorded` | has been applied                                            | leaves it out                  |
 * | `missing`  | was settled, but has no record, as after a restore          | applies it                     |
 * | `in doubt` | has no record, and may have been applied all the same       | refuses                        |
 * | `owed`     | is pending or parked                                        | leaves it to the live pipeline |
 * | `unwanted` | is ignored by a route, or was skipped or discarded          | leaves it out                  |
 * | `other`    | reaches no inbox that the replay sees, or is undeliverable  | delivers it, as any replay     |
 *
 * An owed event must not be applied here. It would have `ctx.replay` set, and its record would then keep the live pipeline from
 * sending the mail or writing the follow-up event that the effect has left out.
 */
export type Standing =
  | { readonly state: 'recorded' | 'missing' | 'owed' | 'unwanted' | 'other' }
  /** `expiredUntil` is as in `InboxAnswer`, and null if the cause is a row that differs from the recorded event of its id. */
  | { readonly state: 'in doubt'; readonly expiredUntil: number | null };

interface LiveState {
  readonly backlog: LiveBacklog;
  readonly rebuilt: RebuiltEvents | null;
}

/** Judges the events of one reader. The live pipeline's state is read at the first page, when the keys are held. */
export class Standings {
  readonly #desk: InboxDesk;
  readonly #replay: OpenReplayRequest;
  readonly #reader: LogReader;
  readonly #keys: readonly string[] | undefined;
  #live: LiveState | undefined;
  #hasRereads: boolean | undefined;

  /** @param keys undefined for all */
  constructor(
    desk: InboxDesk,
    replay: OpenReplayRequest,
    reader: LogReader,
    keys: readonly string[] | undefined,
  ) {
    this.#desk = desk;
    this.#replay = replay;
    this.#reader = reader;
    this.#keys = keys;
  }

  /** In the order of the events. */
  async of(events: readonly OutboxEvent[]): Promise<Map<OutboxEvent, Standing>> {
    const standings = new Map<OutboxEvent, Standing>();
    if (events.length === 0) return standings;
    // First, because a dry run holds no keys. An event that is handled between the two reads must not look settled and missing.
    if (this.#replay.request.isLive) this.#live ??= await this.#readLive();
    const hasRereads = (this.#hasRereads ??= await this.#findRereads());
    const answers = await this.#desk.lookUp(events, this.#reader.identity);
    for (const [index, event] of events.entries())
      standings.set(event, standingOf(event, answers[index], hasRereads));
    if (this.#live === undefined) return standings;
    const { backlog, rebuilt } = this.#live;
    const lacking = events.filter((_, index) => answers[index]?.state === 'missing');
    const kept = new Set(await backlog.discarded.without(lacking, backlog));
    for (const event of lacking) {
      if (!kept.has(event) || backlog.isSkipped(event)) standings.set(event, { state: 'unwanted' });
      // The live pipeline settles an event without a call if a rebuild has delivered it.
      else if (backlog.has(event) && rebuilt?.has(event) !== true) standings.set(event, { state: 'owed' });
    }
    return standings;
  }

  /** Whether a snapshot or repair may have read rows that were delivered before it. The first snapshot of a history has not. */
  async #findRereads(): Promise<boolean> {
    const { config } = this.#replay;
    const state = await config.history?.store.state(storedAs(config));
    return state?.spans.slice(1).some((span) => !isLogSpan(span)) ?? true;
  }

  async #readLive(): Promise<LiveState> {
    const { config, liveOffsets = config.offsets } = this.#replay;
    const reader = this.#reader;
    const backlog = new LiveBacklog(
      { ...this.#replay, config: { ...config, offsets: liveOffsets } },
      reader,
      null,
    );
    await backlog.open(this.#keys);
    const lists = config.partitioned === undefined ? listsOf(config) : undefined;
    const hasRun = lists !== undefined && (await config.history?.store.state(config.name)) !== null;
    const rebuilt = hasRun ? new RebuiltEvents(lists, config.name, (a, b) => reader.compare(a, b)) : null;
    await rebuilt?.load();
    return { backlog, rebuilt };
  }
}

/** By the inbox's answer alone. */
function standingOf(event: OutboxEvent, answer: InboxAnswer | undefined, hasRereads: boolean): Standing {
  if (answer?.state === 'recorded') return { state: 'recorded' };
  if (answer?.state === 'ignored') return { state: 'unwanted' };
  if (answer?.state !== 'missing' || isUndeliverable(event)) return { state: 'other' };
  const { kind } = decodePosition(event.position);
  // The history does not have this row, so nothing shows whether it was updated after its delivery, or has reused the id.
  if (kind === 'older row' && answer.knowsId) return { state: 'in doubt', expiredUntil: null };
  const isUndated = kind === 'older row' || kind === 'repair' || (kind === 'snapshot' && hasRereads);
  return mayHaveExpired(event, answer, isUndated)
    ? { state: 'in doubt', expiredUntil: answer.expiredUntil }
    : { state: 'missing' };
}
