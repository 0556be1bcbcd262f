import { advise, type OutboxEvent } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import { rebuildKey } from '../report/advice.js';
import { afterAddingHook, useWholeRebuild } from '../request/refusals.js';
import type { Standing } from './standings.js';

/** The keys with a missing event are kept in memory. */
const MAX_KEYS = 1_000_000;

const OUT_OF_ORDER =
  'The inbox lacks an event of this key and has applied a later one, so the replay leaves the key as it is. The event would come out of order. If you can, restore the database again while the pipeline is paused, and replay then.';

const PASSED_OVER =
  'The inbox also lacks an earlier event of this key, of another type, so the replay leaves the key as it is. Replay it without --type.';

type Doubt = Extract<Standing, { readonly state: 'in doubt' }>;

/**
 * Finds the keys that a replay must not give to an inbox. It is shown their events once, in order, before any is applied.
 *
 * Suppose that a backup has event 1 of a key and lacks 2, and the live pipeline has applied 3 since the restore. Applying 2 now would
 * give the key 1, 3, 2. Event 3 counts even if it has another type than the replay asks for, or lies after the range.
 */
export class InboxCheck {
  /** By key, the reason. */
  readonly refused = new Map<string, string>();
  readonly #replay: OpenReplayRequest;
  /** The keys with an event that the replay would apply. */
  readonly #lacking = new Set<string>();
  /** The keys with a missing event that the request's type leaves out. */
  readonly #passedOver = new Set<string>();

  constructor(replay: OpenReplayRequest) {
    this.#replay = replay;
  }

  /** Whether events after the range can still cause a refusal. */
  get isOpen(): boolean {
    return this.#lacking.size > 0;
  }

  /** For an event that the replay does not deliver: whether its standing matters. */
  follows({ key }: OutboxEvent): boolean {
    return this.#lacking.has(key);
  }

  /**
   * Throws `REPLAY_REFUSED` for an event in doubt, except in a replay of several keys, which refuses only its key.
   * @param isWanted the request selects the event
   */
  see({ key }: OutboxEvent, standing: Standing, isWanted: boolean): void {
    const { request, config } = this.#replay;
    if (this.refused.has(key)) return;
    if (standing.state === 'recorded' && this.#lacking.has(key)) this.#refuse(key, OUT_OF_ORDER);
    // Another handler has had no live events that its replay could fall behind.
    const isMissing = standing.state === 'missing' && request.isLive;
    if (isMissing && !isWanted) this.#passedOver.add(key);
    if (isMissing && isWanted) {
      if (this.#passedOver.has(key)) this.#refuse(key, PASSED_OVER);
      else this.#lacking.add(key);
    }
    if (standing.state === 'in doubt' && isWanted) {
      if (request.keys === undefined)
        throw doubtError('REPLAY_REFUSED', this.#replay, standing, 'This attempt has applied nothing.');
      this.#refuse(key, `${doubtText(standing)} The replay leaves the key as it is.`);
    }
    if (this.#lacking.size + this.#passedOver.size + this.refused.size > MAX_KEYS)
      throw new PipelineError(
        'REPLAY_REFUSED',
        `The inbox lacks events of more than ${String(MAX_KEYS)} keys, whose order one replay cannot check. Nothing was applied.`,
        advise`Pause the pipeline, and replay the range in parts with --to, the oldest first. ${useWholeRebuild(request, config)}`,
      );
  }

  #refuse(key: string, problem: string): void {
    const { request, config } = this.#replay;
    this.#lacking.delete(key);
    this.refused.set(
      key,
      `${problem} ${afterAddingHook(rebuildKey(key, request.handlerName), config).remedy}`,
    );
  }
}

/** @param outcome a sentence about what the replay has done */
export function doubtError(
  code: 'REPLAY_REFUSED' | 'REPLAY_INCOMPLETE',
  { request, config }: OpenReplayRequest,
  doubt: Doubt,
  outcome: string,
): PipelineError {
  return new PipelineError(
    code,
    `${doubtText(doubt)} ${outcome}`,
    advise`After a restore, start later (--from), shortly before the time of the backup. ${useWholeRebuild(request, config)}`,
  );
}

function doubtText({ expiredUntil }: Doubt): string {
  if (expiredUntil === null)
    return 'A row of the outbox differs from the event that the inbox has recorded under its id, so the replay could apply that event a second time.';
  const time = new Date(expiredUntil).toISOString();
  return `The range reaches back further than the inbox's records, so the replay could apply events a second time. Records may have expired for events up to ${time}, and for rows that a repair or --from-table has read.`;
}
