import { checkpointsOf, type PipelineConfig } from '@strandline/delivery';
import type { HoldNote } from './request/hold-note.js';
import { isPartial, type ReplayRequest } from './request/options.js';
import type { ReplayRange } from './request/range.js';

/**
 * Makes a replay into the run that a release up to 0.7.0 has left unfinished, so that the run finishes as what it was.
 *
 * There, `replay` called `onReplayStart` if the config had one, and nothing in a saved run says so. The hook, the range and the
 * note of the hold decide it again:
 *
 * | hook | note       | whole range | a part of it |
 * | ---- | ---------- | ----------- | ------------ |
 * | no   | any        | `plain`     | `plain`      |
 * | yes  | `strict`   | `strict`    | `plain`      |
 * | yes  | not strict | `lenient`   | `lenient`    |
 *
 * @param note null if the run holds no keys. With `allowIncomplete` it then counts as strict, which clears less.
 */
export function asFormerRun(
  request: ReplayRequest,
  { code }: PipelineConfig,
  note: HoldNote | null,
): ReplayRequest {
  const hasHook = code.current?.onReplayStart !== undefined;
  const isStrict = note === null ? request.allowIncomplete : note.strict === true;
  if (!hasHook || (isStrict && isPartial(request))) return { ...request, former: 'plain' };
  if (isPartial(request)) return { ...request, former: 'lenient' };
  return { ...request, mode: 'rebuild', former: isStrict ? 'strict' : 'lenient' };
}

/**
 * A run starts over after the SQL store has failed over or restarted. A plain one is then a new replay, because by its former
 * rules an inbox would apply every event yet again.
 */
export async function unlessVoid(
  request: ReplayRequest,
  config: PipelineConfig,
  unfinished: ReplayRange | null,
): Promise<ReplayRequest> {
  const { former, ...rest } = request;
  if (former !== 'plain' || unfinished?.server === undefined) return request;
  return (await checkpointsOf(config)?.server?.()) === unfinished.server
    ? request
    : { ...rest, restart: true };
}
