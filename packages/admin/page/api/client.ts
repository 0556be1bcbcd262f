import { EventSourceParserStream } from 'eventsource-parser/stream';
import type { ApiRequest } from './attempt.ts';
import { askOwner, repeat } from './balancer.ts';
import { change } from './change.ts';
import { problemOf } from './problem.ts';

/**
 * Milliseconds for which an answer is awaited. Each exceeds the process's own limit: 2 s for the list of pipelines and the stream, 15 s
 * for another read, and up to 60 s for a change, the doctor or an export.
 */
const TIMEOUT = { list: 5_000, read: 20_000, long: 65_000 };
/** Milliseconds. While the owner is out of reach, reads leave most searches to the live stream, which no view waits for. */
const TRUST_MISS_FOR = 10_000;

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
  const timeout =
    path === 'pipelines' ? TIMEOUT.list : path.endsWith('/doctor') ? TIMEOUT.long : TIMEOUT.read;
  return parseResponse<T>(await read({ path: pathWith(path, query), timeout, signal }, pipeline));
}

/** Makes a change, at most once, to the pipeline that the path names. Throws `Problem`. */
export async function post<T>(path: string, body: object): Promise<T> {
  const request = { path, body: JSON.stringify(body), timeout: TIMEOUT.long };
  return parseResponse<T>(await change(request, pipelineIn(path) ?? ''));
}

export type EventStream = ReadableStream<Uint8Array<ArrayBuffer>>;

/**
 * Opens the live stream, and resolves when its headers arrive. Throws `Problem`.
 *
 * @param pipeline the one whose owner must answer. The result is null if that process is out of reach.
 */
export async function openLive(pipeline?: string): Promise<EventStream | null> {
  const request = { path: 'live', timeout: TIMEOUT.list, headers: { accept: 'text/event-stream' } };
  const response = await (pipeline === undefined ? repeat(request) : askOwner(request, pipeline, 0));
  if (response?.ok === false) await parseResponse(response);
  return response?.body ?? null;
}

/** Saves a response as a file, once all of it has arrived. Throws `Problem`. */
export async function download(path: string, query: Query, name: string): Promise<void> {
  const response = await read({ path: pathWith(path, query), timeout: TIMEOUT.long });
  if (!response.ok) await parseResponse(response);
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

export function pipelinePath(pipeline: string, rest = ''): string {
  return `pipelines/${encodeURIComponent(pipeline)}${rest}`;
}

/** A read about a pipeline goes to its owner. If the owner is out of reach, any process answers with what it knows. */
async function read(request: ApiRequest, pipeline = pipelineIn(request.path)): Promise<Response> {
  const response = pipeline === undefined ? null : await askOwner(request, pipeline, TRUST_MISS_FOR);
  return response ?? repeat(request);
}

function pipelineIn(path: string): string | undefined {
  return /^pipelines\/([^/?]+)/.exec(path)?.[1];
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
  body: EventStream,
  signal: AbortSignal,
  onData: (data: string) => void,
): Promise<void> {
  const events = body
    .pipeThrough(new TextDecoderStream(), { signal })
    .pipeThrough(new EventSourceParserStream())
    .getReader();
  for (;;) {
    const { done, value } = await events.read();
    if (done) return;
    onData(value.data);
  }
}
