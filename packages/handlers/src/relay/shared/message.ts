import { hash } from 'node:crypto';
import { eventFingerprint, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { refuseChangedPayload } from '@strandline/core/mistakes';
import { headerText, producerTrace } from '../../event-headers.js';
import { rebuildRunOf } from '../../rebuild.js';
import { BrokerRefusedError } from './errors.js';
import { HEADER_NAME, HEADER_NAME_RULE, type CommonOptions } from './options.js';

/** The environment in `shop/5d41402a9f3b/public.outbox/42`. A key without one has one part less. */
const ENVIRONMENT = /^[^/]+(\/[\da-f]{12})\/(?:sha256:|[^/]+\/)/;

/** An event in the form that all brokers share. */
export interface Message {
  readonly event: OutboxEvent;
  /** The deduplication id: 64 hexadecimal digits. */
  readonly id: string;
  readonly headers: Record<string, string>;
  /** Null for a NULL payload. */
  readonly body: string | Buffer | null;
}

/** Characters that a broker rejects or changes in a header value, and the escape character. */
export const UNSAFE_TEXT = /[%\p{Cc}\p{Cs}\ufffe\uffff]+|^ | $/gu;
/** The same for a broker whose headers are ASCII. */
export const UNSAFE_ASCII = /[^\x20-\x24\x26-\x7e]+|^ | $/gu;

/** `UNSAFE_TEXT`, and the two characters that JSON would escape. With this, no header at all has one of those. */
export const UNSAFE_QUOTED = /[%"\\\p{Cc}\p{Cs}\ufffe\uffff]+|^ | $/gu;

/**
 * @param unsafe the characters to percent-encode in header values
 * @throws BrokerRefusedError `BROKER_MESSAGE`, or `EVENT_PAYLOAD_CHANGED`. An error of the `headers` function is passed on.
 */
export function messageOf(
  event: OutboxEvent,
  ctx: HandlerContext,
  options: CommonOptions,
  unsafe: RegExp,
): Message {
  const text = (value: string): string => value.replace(unsafe, percentEncoded);
  // A replay that an older release began has no run id.
  const run = ctx.replay ? (ctx.replayRun?.id ?? ctx.sessionId ?? ctx.pipeline) : null;
  const headers: Record<string, string> = {
    id: text(event.id),
    key: text(event.key),
    idempotencyKey: ctx.idempotencyKeyOf(event),
    table: text(event.table),
    position: text(event.position),
  };
  if (event.type !== null) headers['eventType'] = text(event.type);
  if (run !== null) headers['replay'] = text(run);
  const rebuild = rebuildRunOf(ctx);
  if (rebuild !== undefined) headers['replay'] = headers['rebuild'] = text(rebuild);
  if (event.payloadText === null) headers['payloadEncoding'] = 'null';
  if (event.headersText !== null && event.headersText !== '{}')
    headers['headers'] = asciiJson(event.headersText);
  Object.assign(headers, producerTrace(event));
  if (unsafe === UNSAFE_QUOTED) removeQuotes(headers);
  for (const name of options.copyHeaders) {
    const value = headerText(event, name);
    if (value !== null) headers[name] = text(value);
  }
  if (options.headers !== undefined)
    for (const [name, value] of checkedHeaders(options.headers(event), event)) {
      if (value === null) Reflect.deleteProperty(headers, name);
      else headers[name] = text(value);
    }
  // `rebuild` qualifies `replay`, so a `headers` function that removes or replaces that one removes this one too.
  if (rebuild !== undefined && headers['rebuild'] === text(rebuild) && headers['replay'] !== text(rebuild))
    delete headers['rebuild'];
  // An overtaken event is no replay. The prefix then tells this header from an application's own of that name.
  if (rebuild !== undefined && !ctx.replay && headers['replay'] === text(rebuild)) {
    delete headers['replay'];
    if (headers['rebuild'] === text(rebuild)) headers['rebuild'] = `parked:${text(rebuild)}`;
  }
  refuseChangedPayload(event);
  const body = event.payloadFormat === 'bytes' ? (event.payload as Buffer | null) : event.payloadText;
  // A rebuild that starts over clears the key again, so the broker must also pass a pending event that it has had before.
  const id = deduplicationId(event, ctx, ctx.replayRun?.id ?? run);
  return { event, id, headers, body };
}

/**
 * The broker drops a message whose id it knows, and reports success. The id is therefore the same only for another attempt
 * at the same delivery: it differs between pipelines, tables and replay runs, and when a row's id is reused. A row that was
 * read from the table has no transaction, so its key and payload are included too. Two databases can have equal rows of that kind,
 * so the environment is included if the idempotency key has it. Otherwise the id is that of earlier releases.
 */
function deduplicationId(event: OutboxEvent, ctx: HandlerContext, run: string | null): string {
  const pipeline = ctx.pipeline + (ENVIRONMENT.exec(ctx.idempotencyKeyOf(event))?.[1] ?? '');
  return hash(
    'sha256',
    JSON.stringify([pipeline, run, event.key, eventFingerprint(event)]) + (event.payloadText ?? ''),
  );
}

/** For the headers that are otherwise sent as they are. An idempotency key never has a quote or a backslash. */
function removeQuotes(headers: Record<string, string>): void {
  const { headers: json, traceparent = '', tracestate = '' } = headers;
  // No JSON begins with %, so the first character tells a consumer whether to decode.
  if (json !== undefined) headers['headers'] = json.replace(/^.|[%"\\]/g, percentEncoded);
  // Tracing libraries do not decode, and any hop may drop a trace context.
  if (/["\\]/.test(traceparent + tracestate)) delete headers['tracestate'];
  if (/["\\]/.test(traceparent)) delete headers['traceparent'];
}

function percentEncoded(text: string): string {
  return Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&');
}

/** The same JSON on one line of ASCII. It is not parsed, so large numbers keep their digits. */
function asciiJson(json: string): string {
  return json
    .trim()
    .replace(/[^\x20-\x7e]/g, (unit) =>
      '\t\n\r'.includes(unit) ? ' ' : `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
}

function checkedHeaders(given: unknown, { id }: OutboxEvent): [string, string | null][] {
  const refuse = (problem: string): never => {
    throw new BrokerRefusedError(
      'BROKER_MESSAGE',
      `The headers function failed for event ${JSON.stringify(id)}: ${problem}.`,
      'Correct the function and retry the event.',
    );
  };
  if (typeof given !== 'object' || given === null || given instanceof Promise)
    return refuse('it must return a plain object');
  return Object.entries(given).map(([name, value]: [string, unknown]) => {
    if (!HEADER_NAME.test(name)) refuse(`a name ${HEADER_NAME_RULE}`);
    return value === null || typeof value === 'string'
      ? [name, value]
      : refuse(`${name} must be a string or null`);
  });
}
