import type { Replay, ReplaySummary } from '@strandline/pipeline';
import type { Pipeline } from '@strandline/pipeline/parsed';
import type { Row } from '../../recovery/database.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Outcome } from '../../recovery/world.js';
import type { Interruption } from './scenario.js';
import type { RebuildWorld } from './world.js';

/** Milliseconds. */
export const COMMAND_TIMEOUT = 90_000;

export interface Attempt {
  /** The name of the run. */
  readonly role: string;
  readonly interruption: Interruption | null;
  readonly start: (pipeline: Pipeline, process: Process) => Promise<Replay>;
  /** Called before each call of the hook or the handler. */
  readonly called?: () => void;
}

export interface Attempted {
  /** The value is null if Ctrl-C came while the run was opening. */
  readonly outcome: Outcome<ReplaySummary | null>;
  readonly process: Process;
  /** The keys for which the hook has failed. */
  readonly failedKeys: readonly string[];
}

/** Runs a rebuild or replay in a process of its own, until it ends or is interrupted. */
export async function attempt(
  stage: RebuildWorld,
  { role, interruption, start, called }: Attempt,
): Promise<Attempted> {
  const { world, application } = stage;
  const state: { calls: number; replay?: Replay; failing?: Row; isStopped?: true; isKilled?: true } = {
    calls: 0,
  };
  const failedKeys: string[] = [];
  let kill = (): void => undefined;
  const killed = new Promise<Outcome<null>>((resolve) => {
    kill = () => {
      resolve({ kind: 'killed' });
    };
  });
  const interrupt = (): void => {
    if (interruption?.calls !== state.calls || ['failure', 'hook'].includes(interruption.by)) return;
    world.clock.answer(process, interruption.delay, () => {
      world.say(() => `${process.name} gets ${interruption.by}`);
      if (interruption.by === 'release') {
        world.clock.after(0, () => {
          stage.take({ kind: 'abandon', name: role });
        });
        return;
      }
      if (interruption.by === 'stop') {
        state.isStopped = true;
        void (state.replay ?? pipeline).stop();
        return;
      }
      // The next attempt cannot tell a key that never had events from one whose events have gone since.
      if (KEYS.some((key) => !stage.rows.some((row) => row.key === key))) stage.halfRebuilt.expect();
      process.isDead = true;
      state.isKilled = true;
      world.clock.after(0, kill);
    });
  };
  const { process, pipeline } = application.define(role, {
    called: () => {
      called?.();
      state.calls += 1;
      interrupt();
    },
    fails: (row) =>
      interruption?.by === 'failure' && state.calls >= interruption.calls && (state.failing ??= row) === row,
    hookFails: (keys) => {
      if (interruption?.by !== 'hook' || failedKeys.length > 0) return false;
      // The first call fails, or the one for a later key.
      if (keys.length === 1 && state.calls < interruption.calls - 2) return false;
      stage.halfRebuilt.expect();
      failedKeys.push(...keys);
      return true;
    },
  });
  interrupt();
  const running = world.runIn({ process, pipeline }, COMMAND_TIMEOUT, async () => {
    try {
      state.replay = await start(pipeline, process);
    } catch (error) {
      if (state.isStopped === true) return null;
      throw error;
    }
    return state.replay.finished;
  });
  const outcome = await Promise.race([running, killed]);
  if (outcome.kind === 'killed' && state.isKilled !== true) stage.broken('a command hangs', process.name);
  return { outcome, process, failedKeys };
}
