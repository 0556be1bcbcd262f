import {
  copyEvent,
  cut,
  isUndeliverable,
  readThrown,
  routeCheckOf,
  type OutboxEvent,
  type RouteCheck,
} from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import { SkippedLive } from './skipped-live.js';

/** The distinct problems that are named. Events with others are only counted. */
const NAMED = 5;
const MAX_TYPE_LENGTH = 100;
const REMEDY =
  "Make the route accept these events, with a default or a conversion in the schema, or a route or 'ignore' for the type. Then rebuild again.";

interface Refusal {
  readonly first: Pick<OutboxEvent, 'key' | 'id'>;
  /** By type and problem. */
  readonly counts: Map<string, number>;
  others: number;
}

/**
 * Finds the events at which the handler's route would stop a rebuild, before the rebuild has cleared anything. A schema
 * that has gained a required field, for example, refuses all older events. Only counts are kept: for each key of a
 * group, or else for the whole range.
 */
export class RefusedEvents {
  readonly #replay: OpenReplayRequest;
  readonly #check: RouteCheck;
  readonly #skipped: SkippedLive;
  readonly #refusals = new Map<string, Refusal>();

  /** Null if the handler is no route, or is not loaded. */
  static of(replay: OpenReplayRequest): RefusedEvents | null {
    const check = routeCheckOf(replay.request.userHandler ?? replay.config.code.current?.handle);
    return check && new RefusedEvents(replay, check);
  }

  private constructor(replay: OpenReplayRequest, check: RouteCheck) {
    const origin = replay.config.origin.orCurrent();
    this.#replay = replay;
    this.#check = (event) => origin.run(() => check(copyEvent(event)));
    this.#skipped = new SkippedLive(replay.config, replay.log);
  }

  async check(events: readonly OutboxEvent[]): Promise<void> {
    const problems = new Map<OutboxEvent, string>();
    for (const event of events) {
      const problem = isUndeliverable(event) ? null : await this.#problemOf(event);
      if (problem !== null) problems.set(event, problem);
    }
    if (problems.size > 0) await this.#skipped.find([...problems.keys()]);
    for (const [event, problem] of problems) if (!this.#skipped.has(event)) this.#count(event, problem);
  }

  /** In a replay of several keys: each key that cannot be rebuilt, with the reason. */
  reasons(): (readonly [string, string])[] {
    return [...this.#refusals].map(([key, refusal]) => [key, `${textOf(refusal)} ${REMEDY}`]);
  }

  /** Throws `REPLAY_INCOMPLETE` if it has found any. */
  refuse(): void {
    const [refusal] = this.#refusals.values();
    if (refusal === undefined) return;
    const { key, id } = refusal.first;
    const problem = `${textOf(refusal)} The first is event ${JSON.stringify(id)}. This attempt has not cleared their keys.`;
    throw new PipelineError('REPLAY_INCOMPLETE', problem, REMEDY, { key });
  }

  /**
   * If the schema throws, it is tried once more, because the rebuild would retry it too. Only the error's name is
   * reported, because its message may quote the payload.
   */
  #problemOf(event: OutboxEvent): Promise<string | null> {
    return this.#check(event)
      .catch(() => this.#check(event))
      .catch((error: unknown) => `validation throws ${readThrown(error).name}`);
  }

  #count({ key, id, type }: OutboxEvent, problem: string): void {
    const name = this.#replay.request.keys === undefined ? '' : key;
    const refusal = this.#refusals.get(name) ?? {
      first: { key, id },
      counts: new Map<string, number>(),
      others: 0,
    };
    this.#refusals.set(name, refusal);
    const text = `of type ${JSON.stringify(type && cut(type, MAX_TYPE_LENGTH))} (${problem.replaceAll(/\[\d+\]/g, '[]')})`;
    const before = refusal.counts.get(text);
    if (before === undefined && refusal.counts.size === NAMED) refusal.others += 1;
    else refusal.counts.set(text, (before ?? 0) + 1);
  }
}

function textOf({ counts, others }: Refusal): string {
  const all = [...counts, ...(others > 0 ? [['with other problems', others] as const] : [])];
  const parts = all.map(([text, count]) => `${String(count)} ${count === 1 ? 'event' : 'events'} ${text}`);
  return `The handler's route would refuse ${parts.join(', and ')}.`;
}
