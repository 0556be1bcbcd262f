import type * as Api from '@opentelemetry/api';

/** The two W3C trace context headers, as received: https://www.w3.org/TR/trace-context/ */
export interface GivenTrace {
  readonly traceparent?: string | undefined;
  readonly tracestate?: string | undefined;
}

/** The same, valid. */
export interface TraceContext {
  readonly traceparent: string;
  readonly tracestate?: string | undefined;
}

/** `version-trace-parent-flags`. Only a version that is not known yet may have more fields. */
const TRACEPARENT =
  /^(?!ff)(?!00.{54})[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-[\x21-\x7e]+)?$/;
/** A list of `key=value` in printable ASCII. Any hop may truncate one of over 512 characters, so that is not passed on. */
const TRACESTATE = /^[\x20-\x7e]{1,512}$/;

/** Under this name every copy of the API of version 1 finds what the application has registered. */
const REGISTERED = Symbol.for('opentelemetry.js.api.1');

let api: typeof Api | null = null;
let loading: Promise<unknown> | null | undefined;

/**
 * What of a trace context may be passed on: by the W3C's rule one whose `traceparent` is invalid is left out, and a
 * `tracestate` that is invalid is left out of it. They come with requests from anywhere, so no transaction of the
 * application fails for them.
 */
export function validTrace({
  traceparent,
  tracestate,
}: Partial<Record<keyof GivenTrace, unknown>>): TraceContext | null {
  if (typeof traceparent !== 'string' || !TRACEPARENT.test(traceparent)) return null;
  return typeof tracestate === 'string' && TRACESTATE.test(tracestate)
    ? { traceparent, tracestate }
    : { traceparent };
}

/**
 * Loads `@opentelemetry/api` once the application has registered an SDK in this thread. Without one, the package need not be there.
 * Returns null if there is nothing to wait for.
 */
export function loadTracing(): Promise<unknown> | null {
  if (loading === undefined && REGISTERED in globalThis)
    loading = import('@opentelemetry/api')
      .then(
        (loaded) => (api = loaded),
        () => null,
      )
      .finally(() => (loading = null));
  return loading ?? null;
}

/** The context of the active span; null without one, and until the API is loaded. */
export function activeTrace(): TraceContext | null {
  const span = api?.trace.getSpanContext(api.context.active());
  if (span === undefined) return null;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, '0');
  return validTrace({
    traceparent: `00-${span.traceId}-${span.spanId}-${flags}`,
    tracestate: span.traceState?.serialize(),
  });
}

export function spanContextOf(
  { traceparent, tracestate }: TraceContext,
  createTraceState: (text: string) => Api.TraceState,
): Api.SpanContext {
  const [, traceId = '', spanId = '', flags = ''] = traceparent.split('-');
  const state = tracestate === undefined ? {} : { traceState: createTraceState(tracestate) };
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & 1, isRemote: true, ...state };
}

/** Makes the span the parent of any spans that the call starts, if this thread has an SDK. */
export function withinTrace(trace: TraceContext | null, call: () => unknown): unknown {
  if (trace === null || api === null) return call();
  // oxlint-disable-next-line typescript/no-deprecated -- its successor is in the SDK, and only the API is a dependency
  const span = spanContextOf(trace, api.createTraceState);
  return api.context.with(api.trace.setSpanContext(api.ROOT_CONTEXT, span), call);
}
