import type { PipelineConfig } from '../../config/config.js';
import type { ReplayStart } from '../../config/options.js';
import { PipelineError } from '../../support/errors.js';
import type { ReplayRequest } from './options.js';

type Call = Pick<ReplayStart, 'from' | 'to' | 'complete' | 'key' | 'signal' | 'log'>;

/**
 * Calls `onReplayStart`, which may empty a projection. Throws `REPLAY_HOOK`.
 *
 * @param wait decides how long the hook is awaited
 */
export async function callStartHook(
  { onReplayStart }: PipelineConfig,
  { name, filter, handlerName, isLive, keys }: ReplayRequest,
  call: Call,
  wait: (hook: Promise<unknown>) => Promise<unknown> = (hook) => hook,
): Promise<void> {
  const start = {
    replay: name,
    handler: handlerName === '' ? null : handlerName,
    isLive,
    ...filter,
    ...call,
  };
  try {
    await wait(
      new Promise((resolve) => {
        resolve(onReplayStart?.(start));
      }),
    );
  } catch (cause) {
    throw new PipelineError(
      'REPLAY_HOOK',
      `onReplayStart failed, so the replay ${name} did not start${keys === undefined ? '' : ' one of its keys'}.`,
      'Fix the error in the hook, and start the replay again.',
      { cause, ...(keys !== undefined && { key: call.key }) },
    );
  }
}
