import type * as Api from '@opentelemetry/api';

/** A span's context in the W3C Trace Context format. */
export interface TraceFields {
  readonly traceparent: string;
  readonly tracestate: string | null;
}

/** The global under which every 1.x copy of the OpenTelemetry API finds the application's SDK. */
const REGISTERED = Symbol.for('opentelemetry.js.api.1');

let api: typeof Api | null = null;
let loading: Promise<void> | null = null;

/** Loads the OpenTelemetry API, but only if the application has registered an SDK in this thread. */
export async function loadTraces(): Promise<void> {
  if (!(REGISTERED in globalThis)) return;
  loading ??= import('@opentelemetry/api').then(
    (loaded) => {
      api = loaded;
    },
    () => undefined,
  );
  await loading;
}

/** The context of the active span; null without one, and until the API is loaded. */
export function activeTrace(): TraceFields | null {
  if (api === null) {
    void loadTraces();
    return null;
  }
  const span = api.trace.getSpanContext(api.context.active());
  if (span === undefined) return null;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, '0');
  return {
    traceparent: `00-${span.traceId}-${span.spanId}-${flags}`,
    tracestate: span.traceState?.serialize() ?? null,
  };
}

/** Makes the span the parent of any spans that the call starts, if this thread has an SDK. */
export function withinTrace(fields: TraceFields | null, call: () => unknown): unknown {
  if (fields === null || api === null) return call();
  const [, traceId = '', spanId = '', flags = '0'] = fields.traceparent.split('-');
  const span = {
    traceId,
    spanId,
    traceFlags: Number.parseInt(flags, 16),
    isRemote: true,
    // oxlint-disable-next-line typescript/no-deprecated -- its successor is in the SDK, and only the API is a dependency
    ...(fields.tracestate === null ? {} : { traceState: api.createTraceState(fields.tracestate) }),
  };
  return api.context.with(api.trace.setSpanContext(api.ROOT_CONTEXT, span), call);
}
