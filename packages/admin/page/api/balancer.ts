import { attempt, type ApiRequest } from './attempt.ts';
import { Problem } from './problem.ts';

/** A balancer that picks among ten processes at random misses the owner in 1.5% of such series. */
const TRIES = 40;
const FEW_TRIES = 3;
/** If half of the backends are dead, a random choice fails that often in a row in 0.4% of the series. */
const MAX_FAILURES = 8;
export const DECLINED = 204;
/** A read that costs nothing. Its response names the process. */
export const PROBE: ApiRequest = { path: 'audit?limit=1', timeout: 5_000 };

/** The pipelines whose owner is out of reach, as on a standby's own address, with the time of the last full series of tries. */
const missedAt = new Map<string, number>();

/**
 * Repeats a request that is declined or meets a dead backend, so that a balancer takes it elsewhere. If it runs out of tries, it
 * resolves with the last response that declined it. Throws `Problem` if no process has answered, and at the first failure of a
 * request that is not safe to repeat.
 */
export async function repeat(
  request: ApiRequest,
  { tries = TRIES, isRepeatable = true } = {},
): Promise<Response> {
  let declined: Response | null = null;
  for (let declines = 0, failures = 0; ;) {
    try {
      const response = await attempt(request);
      if (response.status !== DECLINED || (declines += 1) === tries) return response;
      declined = response;
    } catch (error) {
      if (!(error instanceof Problem) || !isRepeatable) throw error;
      if ((failures += 1) < MAX_FAILURES) continue;
      if (declined === null) throw error;
      return declined;
    }
  }
}

/**
 * Takes a read to a pipeline's owner if the address leads there, as that of a load balancer does in turn. Other processes decline it
 * without doing anything. Null if the owner is out of reach. Throws `Problem`.
 *
 * @param trustMissFor for so many milliseconds after a full series has missed the owner, a few tries are enough
 */
export async function askOwner(
  request: ApiRequest,
  pipeline: string,
  trustMissFor: number,
): Promise<Response | null> {
  const isFull = Date.now() - (missedAt.get(pipeline) ?? -Infinity) >= trustMissFor;
  const response = await repeat(forOwner(request, pipeline), { tries: isFull ? TRIES : FEW_TRIES });
  if (response.status !== DECLINED) {
    missedAt.delete(pipeline);
    return response;
  }
  if (isFull) missedAt.set(pipeline, Date.now());
  return null;
}

/** Whether requests have missed a pipeline's owner, and a new full series misses it too. Throws `Problem`. */
export async function isOutOfReach(pipeline: string): Promise<boolean> {
  return missedAt.has(pipeline) && (await askOwner(PROBE, pipeline, 0)) === null;
}

export function forOwner(request: ApiRequest, pipeline: string): ApiRequest {
  return { ...request, headers: { ...request.headers, 'strandline-if-owner': pipeline } };
}
