import { randomUUID } from 'node:crypto';
import type { Replay } from '@strandline/pipeline';
import { problemOf, type Problem } from './problem.js';
import type { z } from './route-helpers.js';
import type { replaySchema } from './schemas.js';

/** The number of replays above which the oldest finished one is dropped. */
const MAX_REPLAYS = 50;
const LISTED_KEYS = 1_000;

interface StartedReplay {
  /** A name is used again, by later replays and by other processes. */
  readonly id: string;
  readonly pipeline: string;
  readonly replay: Replay;
  /** Null unless the replay has failed. */
  error: Problem | null;
}

/** The replays that were started through the API. Each stops with its pipeline. */
export class ReplayList {
  #started: StartedReplay[] = [];

  /** Newest first. */
  of(pipeline: string): readonly StartedReplay[] {
    return this.#started.filter((one) => one.pipeline === pipeline).reverse();
  }

  add(pipeline: string, replay: Replay): StartedReplay {
    const started: StartedReplay = { id: randomUUID(), pipeline, replay, error: null };
    // Starting a replay under the same name resumes it, so the new entry replaces the old one.
    this.#started = this.#started.filter(
      (one) => one.pipeline !== pipeline || one.replay.name !== replay.name,
    );
    this.#started.push(started);
    if (this.#started.length > MAX_REPLAYS) {
      const oldest = this.#started.find((one) => one.replay.status().state !== 'running');
      this.#started = this.#started.filter((one) => one !== oldest);
    }
    replay.finished.catch((error: unknown) => {
      started.error = problemOf(error, pipeline).problem;
    });
    return started;
  }
}

export function viewOf({ id, replay, error }: StartedReplay): z.infer<typeof replaySchema> {
  const status = replay.status();
  const summary = replay.summary();
  const incompleteKeys = status.keyCounts && summary.incompleteKeys?.slice(0, LISTED_KEYS);
  const unsettledKeys = summary.unsettledKeys?.slice(0, LISTED_KEYS);
  return {
    id,
    ...status,
    ...(incompleteKeys && { incompleteKeys }),
    ...(unsettledKeys && { unsettledKeys }),
    error,
  };
}
