import { PipelineError, type PipelineConfig, type ReplayStart } from '@strandline/delivery';
import { markHalfRebuilt } from '../holds/half-rebuilt.js';
import type { ReplayRequest } from '../request/options.js';
import { clearsKeys } from '../request/plan-terms.js';
import type { ReplayWarning } from '../report/replay-warning.js';

type Call = Pick<ReplayStart, 'from' | 'to' | 'complete' | 'key' | 'signal' | 'log'>;

const OWN_RECORDS =
  'An earlier release began this replay, so an inbox without a name applies its remaining events a second time. To have an inbox apply only what it lacks, add --restart.';
const NOT_CLEARED =
  'The destination clears a key when it gets one of its events again. Keys without events are not cleared, nor are those whose events are all filtered out.';

/** Notes that the plan and the summary show. They follow from the request alone, so they are not logged. */
export function notesOf(
  { isClearedRemotely, keys, former }: ReplayRequest,
  { filter }: PipelineConfig,
): ReplayWarning[] {
  if (former === 'plain') return [{ problem: OWN_RECORDS }];
  // A named key without events is listed as incomplete.
  const mayLeaveKeys = !Array.isArray(keys) || filter !== undefined;
  return isClearedRemotely === true && mayLeaveKeys ? [{ problem: NOT_CLEARED }] : [];
}

/**
 * Calls `onReplayStart`, which may empty a projection. Throws `REPLAY_HOOK`.
 *
 * @param wait decides how long the hook is awaited
 */
export async function callStartHook(
  config: PipelineConfig,
  request: ReplayRequest,
  call: Call,
  wait: (hook: Promise<unknown>) => Promise<unknown> = (hook) => hook,
): Promise<void> {
  const { name, filter, handlerName, isLive, keys } = request;
  const { code, origin } = config;
  if (!clearsKeys(request)) return;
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
        origin.orCurrent().run(() => {
          resolve(code.current?.onReplayStart?.(start));
        });
      }),
    );
  } catch (cause) {
    // The hook may have deleted a part of the rows. A single unit that was stopped keeps its hold instead.
    if (!call.signal.aborted || keys !== undefined) await markHalfRebuilt(config, request, start.key);
    throw new PipelineError(
      'REPLAY_HOOK',
      `onReplayStart failed, so the rebuild ${name} did not start${keys === undefined ? '' : ' one of its keys'}.`,
      'Fix the error in the hook, which --verbose prints, and start the rebuild again. Until then, anything that the hook has already deleted is missing, and live events may be applied without it.',
      { cause, ...(keys !== undefined && { key: call.key }) },
    );
  }
}
