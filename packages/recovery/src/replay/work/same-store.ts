import type { OperationCheckpoints } from '@strandline/core';
import { checkpointsOf, PipelineError } from '@strandline/delivery';
import type { OpenReplayRequest } from '../reading/open-replay.js';

/**
 * Throws `REPLAY_EFFECTS_LOST` if the SQL store has failed over or restarted. Call it before keys are released: their effects and
 * witnesses may have gone to the former server, and the release would reach the new one.
 *
 * @param server the store's server when the run began
 */
export async function requireSameStore(
  { config, request }: Pick<OpenReplayRequest, 'config' | 'request'>,
  server: string | undefined,
): Promise<void> {
  const checkpoints: OperationCheckpoints | undefined = checkpointsOf(config);
  // Ask over a new connection. An open one may still reach a former primary, which has the effects and shows no
  // change.
  if ((await checkpoints?.server?.(null)) !== server)
    throw new PipelineError(
      'REPLAY_EFFECTS_LOST',
      `The SQL store failed over or restarted during the replay ${request.name}, and may have lost effects that the replay had applied.`,
      'Run the same replay again. It starts over.',
    );
}
