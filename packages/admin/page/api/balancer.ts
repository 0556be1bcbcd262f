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

/** The pipelines whose owner is out of reach, as on a standby's own address, with the time of the last search. */
const missedAt = new Map<string, number>();
const searches = new Map<string, Promise<boolean>>();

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
 * @param trustMissFor for so many milliseconds after a search has missed the owner, a few tries are enough
 */
export async function askOwner(
  request: ApiRequest,
  pipeline: string,
  trustMissFor: number,
): Promise<Response | null> {
  let response = await repeat(forOwner(request, pipeline), { tries: FEW_TRIES });
  if (response.status === DECLINED) {
    const isKnownMiss = Date.now() - (missedAt.get(pipeline) ?? -Infinity) < trustMissFor;
    if (isKnownMiss || !(await search(pipeline))) return null;
    response = await repeat(forOwner(request, pipeline));
  }
  if (response.status === DECLINED) return null;
  missedAt.delete(pipeline);
  return response;
}

/** Whether requests have missed a pipeline's owner, and a new search misses it too. Throws `Problem`. */
export async function isOutOfReach(pipeline: string): Promise<boolean> {
  return missedAt.has(pipeline) && !(await search(pipeline));
}

/** Whether a full series of tries reaches the owner. The requests of a view share one, because each try costs a connection. */
function search(pipeline: string): Promise<boolean> {
  const run = async (): Promise<boolean> => {
    const isFound = (await repeat(forOwner(PROBE, pipeline))).status !== DECLINED;
    if (isFound) missedAt.delete(pipeline);
    else missedAt.set(pipeline, Date.now());
    return isFound;
  };
  const running = searches.get(pipeline) ?? run().finally(() => searches.delete(pipeline));
  searches.set(pipeline, running);
  return running;
}

export function forOwner(request: ApiRequest, pipeline: string): ApiRequest {
  return { ...request, headers: { ...request.headers, 'strandline-if-owner': pipeline } };
}
