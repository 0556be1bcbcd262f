import { advise, strandline, warning, type Remedy } from '@strandline/core';
import { PipelineError, type PipelineConfig, type ReplayStart } from '@strandline/delivery';
import { clearsKeys } from '../request/mode.js';
import type { ReplayRequest } from '../request/options.js';
import type { ReplayWarning } from '../report/replay-warning.js';

type Call = Pick<ReplayStart, 'from' | 'to' | 'complete' | 'key' | 'signal' | 'log'>;

const PARTIAL = 'The range or the type leaves out events of the replayed keys';
const NOT_CHECKED =
  "This dry run has not called load, so it has not checked the events against the handler's route. A rebuild does that before it clears.";

const NOT_CLEARED =
  'The destination clears a key when it gets one of its events again. Keys without events are not cleared, nor are those whose events are all filtered out.';

function useRebuild({ handlerName, filter: { key } }: ReplayRequest): Remedy {
  const handler = handlerName === '' ? [] : ['--handler', handlerName];
  return key === undefined
    ? advise`To restore a projection, run ${strandline('rebuild', ...handler)}. For some keys only, add --key, --keys-file or --keys-changed-since.`
    : advise`To restore the key, run ${strandline('rebuild', '--key', key, ...handler)}.`;
}

/** Throws `REPLAY_INCOMPLETE` if a strict replay would repeat some of the effects that its hook is there to clear. */
export function refusePartial(request: ReplayRequest): void {
  if (request.mode === 'strict resend' && !request.allowIncomplete)
    throw new PipelineError(
      'REPLAY_INCOMPLETE',
      `${PARTIAL}, so the replay could not restore what onReplayStart clears. Nothing was changed.`,
      useRebuild(request),
      { key: request.filter.key },
    );
}

/** Sentences about a request that is allowed, but may not do what the operator expects. */
export function warningsOf(request: ReplayRequest, { code }: PipelineConfig): ReplayWarning[] {
  const {
    mode,
    keys,
    from,
    filter: { key },
  } = request;
  return [
    ...(mode === 'partial clear'
      ? [
          {
            problem: `${PARTIAL}, and onReplayStart runs all the same. What it clears is not restored.`,
            ...(key !== undefined && { key }),
            ...warning('REPLAY_INCOMPLETE', useRebuild(request)),
          },
        ]
      : []),
    ...(Array.isArray(keys) && keys.length === 0 ? [{ problem: 'The list of keys is empty.' }] : []),
    ...(code.current === null && from === 'earliest' ? [{ problem: NOT_CHECKED }] : []),
  ];
}

/**
 * Notes that the plan and the summary show beside `warningsOf`. They apply to every rebuild whose destination clears
 * the keys, so they are not logged.
 */
export function notesOf(
  { isClearedRemotely, keys }: ReplayRequest,
  { filter }: PipelineConfig,
): ReplayWarning[] {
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
  { code, origin }: PipelineConfig,
  { name, filter, handlerName, isLive, keys, mode }: ReplayRequest,
  call: Call,
  wait: (hook: Promise<unknown>) => Promise<unknown> = (hook) => hook,
): Promise<void> {
  if (!clearsKeys(mode)) return;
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
    throw new PipelineError(
      'REPLAY_HOOK',
      `onReplayStart failed, so the replay ${name} did not start${keys === undefined ? '' : ' one of its keys'}.`,
      'Fix the error in the hook, which --verbose prints, and start the replay again. Until then, anything that the hook has already deleted is missing, and live events may be applied without it.',
      { cause, ...(keys !== undefined && { key: call.key }) },
    );
  }
}
