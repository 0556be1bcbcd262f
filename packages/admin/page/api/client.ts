import { EventSourceParserStream } from 'eventsource-parser/stream';
import { token } from '../browser/settings.ts';
import { problemFrom, problemOf } from './problem.ts';

/** Relative to the page's URL, because a proxy may serve the console under a prefix. */
const API = 'api/v1';

/** A balancer that picks among ten processes at random misses the owner in 1.5% of such series. */
const TRIES = 40;
const FEW_TRIES = 3;
const DECLINED = 204;
/** The pipelines whose owner the last request has not reached, as on a standby's own address. */
const outOfReach = new Set<string>();

type Request = Omit<RequestInit, 'headers'> & { readonly headers?: Readonly<Record<string, string>> };

export type Query = Readonly<Record<string, string | number | undefined>>;

/**
 * Throws `Problem`.
 *
 * @param pipeline the one whose owner should answer, if the path names none
 */
export async function get<T>(
  path: string,
  query: Query = {},
  signal?: AbortSignal,
  pipeline?: string,
): Promise<T> {
  return parseResponse<T>(await send(pathWith(path, query), { ...(signal && { signal }) }, pipeline));
}

/** Throws `Problem`. */
export async function post<T>(path: string, body: object): Promise<T> {
  const headers = { 'content-type': 'application/json' };
  return parseResponse<T>(await send(path, { method: 'POST', headers, body: JSON.stringify(body) }));
}

/** Opens an event stream, and resolves when its headers arrive. Throws `Problem`. */
export async function open(path: string, signal: AbortSignal): Promise<Response> {
  const response = await send(path, { signal, headers: { accept: 'text/event-stream' } });
  if (!response.ok) await parseResponse(response);
  return response;
}

/** Saves a response as a file, once all of it has arrived. Throws `Problem`. */
export async function download(path: string, query: Query, name: string): Promise<void> {
  const response = await send(pathWith(path, query), {});
  if (!response.ok) await parseResponse(response);
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

export function pipelinePath(pipeline: string, rest = ''): string {
  return `pipelines/${encodeURIComponent(pipeline)}${rest}`;
}

/**
 * A request about a pipeline goes to its owner if the address leads there, as that of a load balancer does in turn. Other processes
 * decline it without doing anything. If the owner is out of reach, any process answers with what it knows.
 */
async function send(path: string, request: Request, pipeline = pipelineIn(path)): Promise<Response> {
  if (pipeline !== undefined) {
    const tries = outOfReach.has(pipeline) ? FEW_TRIES : TRIES;
    for (let tried = 0; tried < tries; tried += 1) {
      const response = await sendOnce(path, {
        ...request,
        headers: { ...request.headers, 'strandline-if-owner': pipeline },
      });
      if (response.status === DECLINED) continue;
      outOfReach.delete(pipeline);
      return response;
    }
    outOfReach.add(pipeline);
  }
  return sendOnce(path, request);
}

function pipelineIn(path: string): string | undefined {
  return /^pipelines\/([^/?]+)/.exec(path)?.[1];
}

async function sendOnce(path: string, { headers, ...request }: Request): Promise<Response> {
  try {
    // The page's own URL may have a user and password in it, which `fetch` refuses.
    return await fetch(new URL(`${API}/${path}`, location.origin + location.pathname), {
      ...request,
      headers: { ...headers, ...(token.value !== '' && { 'strandline-token': token.value }) },
      // The host's login needs its Authorization header or its cookie. Neither counts with our API.
      credentials: 'same-origin',
      cache: 'no-store',
      redirect: 'error',
    });
  } catch (error) {
    if (error instanceof DOMException && error.name === 'AbortError') throw error;
    throw problemFrom(error);
  }
}

async function parseResponse<T>(response: Response): Promise<T> {
  const body: unknown = await response.json().catch(() => null);
  if (response.ok && body !== null) return body as T;
  throw problemOf(response.status, body);
}

function pathWith(path: string, query: Query): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(query))
    if (value !== undefined && value !== '') params.set(name, String(value));
  const text = params.toString();
  return text === '' ? path : `${path}?${text}`;
}

/**
 * Calls `onData` with the data of each server-sent event. The stream is read with `fetch`, because `EventSource` cannot
 * send the token's header.
 */
export async function readEvents(
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
  onData: (data: string) => void,
): Promise<void> {
  const events = body
    .pipeThrough(new TextDecoderStream())
    .pipeThrough(new EventSourceParserStream())
    .getReader();
  for (;;) {
    const { done, value } = await events.read();
    if (done) return;
    onData(value.data);
  }
}
