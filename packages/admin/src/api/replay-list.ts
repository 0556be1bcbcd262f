import { randomUUID } from 'node:crypto';
import { errorFields, type Replay } from '@strandline/pipeline';
import { problemOf, type Problem } from './problem.js';
import { LISTED_KEYS, planView } from './replay-plan.js';
import type { replaySchema } from './replay-schemas.js';
import type { z } from './route-helpers.js';

type ReplayView = z.infer<typeof replaySchema>;

/** The numbers of runs and of dry runs above which the oldest finished one is dropped. */
const MAX_RUNS = 50;
const MAX_DRY_RUNS = 10;
const MAX_MESSAGE_LENGTH = 1_000;

interface StartedReplay {
  /** A name is used again, by later replays and by other processes. */
  readonly id: string;
  readonly pipeline: string;
  readonly replay: Replay;
  /** Null unless the replay has failed. */
  error: Problem | null;
  failure?: ReplayView['failure'];
  /** The view of a dry run that has completed. It is kept, because its plan can have a million keys. */
  planned?: ReplayView;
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
    const { dryRun } = replay.status();
    const isAlike = (one: StartedReplay): boolean => one.replay.status().dryRun === dryRun;
    // Starting a run under the same name resumes it, so the new entry replaces the old one. A dry run replaces nothing.
    if (!dryRun)
      this.#started = this.#started.filter(
        (one) => one.pipeline !== pipeline || one.replay.name !== replay.name || !isAlike(one),
      );
    this.#started.push(started);
    const alike = this.#started.filter(isAlike);
    if (alike.length > (dryRun ? MAX_DRY_RUNS : MAX_RUNS)) {
      const oldest = alike.find((one) => one.replay.status().state !== 'running');
      this.#started = this.#started.filter((one) => one !== oldest);
    }
    replay.finished.catch((error: unknown) => {
      started.error = problemOf(error, pipeline).problem;
      started.failure = failureOf(error);
    });
    return started;
  }
}

/** The error of a replay names the handler's own only by its name. Its message is shown here as that of a dead letter is. */
function failureOf(error: unknown): ReplayView['failure'] {
  const { code, key = null, cause } = error as { code?: string; key?: string; cause?: unknown };
  if (cause === undefined || (code !== 'REPLAY_FAILED' && code !== 'REPLAY_HOOK')) return undefined;
  return { key, message: errorFields(cause).message.slice(0, MAX_MESSAGE_LENGTH) };
}

export function viewOf(started: StartedReplay): ReplayView {
  const { id, replay, error, failure, planned } = started;
  if (planned !== undefined) return planned;
  const status = replay.status();
  const summary = replay.summary();
  const incompleteKeys = (status.keyCounts ?? status.inbox) && summary.incompleteKeys?.slice(0, LISTED_KEYS);
  const unsettledKeys = summary.unsettledKeys?.slice(0, LISTED_KEYS);
  const view = {
    id,
    ...status,
    ...(incompleteKeys && { incompleteKeys }),
    ...(unsettledKeys && { unsettledKeys }),
    error,
    ...(failure && { failure }),
  };
  return summary.plan === undefined ? view : (started.planned = { ...view, plan: planView(summary.plan) });
}
