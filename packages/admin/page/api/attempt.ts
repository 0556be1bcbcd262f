import { isSendable, token } from '../browser/settings.ts';
import { problemFrom, problemOf } from './problem.ts';

/** Relative to the page's URL, because a proxy may serve the console under a prefix. */
const API = 'api/v1';

export interface ApiRequest {
  /** Below `api/v1`, with the query. */
  readonly path: string;
  /** Milliseconds without an answer after which the backend counts as dead. For a read, only the headers must arrive by then. */
  readonly timeout: number;
  /** JSON, which makes the request a POST. */
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

/** Sends a request once. Throws `Problem` if no process has answered, although one may have received it. */
export async function attempt({ path, timeout, body, headers, signal }: ApiRequest): Promise<Response> {
  signal?.throwIfAborted();
  const unanswered = new AbortController();
  const giveUp = (): void => {
    unanswered.abort();
  };
  const timer = setTimeout(giveUp, timeout);
  signal?.addEventListener('abort', giveUp);
  try {
    // The page's own URL may have a user and password in it, which `fetch` refuses.
    const response = await fetch(new URL(`${API}/${path}`, location.origin + location.pathname), {
      ...(body !== undefined && { method: 'POST', body }),
      headers: {
        ...headers,
        ...(body !== undefined && {
          'content-type': 'application/json',
          'strandline-origin': location.origin,
        }),
        // Without it, the API asks for another token, whereas `fetch` would fail as if the process were down.
        ...(isSendable(token.value) && { 'strandline-token': token.value }),
      },
      signal: unanswered.signal,
      // The host's login needs its Authorization header or its cookie. Neither counts with our API.
      credentials: 'same-origin',
      cache: 'no-store',
      redirect: 'error',
    });
    if (response.status >= 500) await refuseIfFromProxy(response);
    // The outcome of a change is known only once all of it has arrived.
    if (body !== undefined) await response.clone().arrayBuffer();
    return response;
  } catch (error) {
    signal?.throwIfAborted();
    throw problemFrom(error);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', giveUp);
  }
}

/** A proxy answers for a dead backend with an error page of its own. */
async function refuseIfFromProxy(response: Response): Promise<void> {
  const body: unknown = await response
    .clone()
    .json()
    .catch(() => null);
  const problem = problemOf(response.status, body);
  if (problem.code === 'CONSOLE_ANSWER') throw problem;
}
