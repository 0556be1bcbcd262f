import { callRecordOf, type OutboxEvent } from '@strandline/core';
import { succeeded as judged } from '@strandline/core/mistakes';
import { inOwnContext } from '../support/call-origin.js';
import { BatchCallContext, succeededIn } from './batch-context.js';
import { handleOnly, NOT_CALLED, type AnyHandler } from './handlers.js';

interface Parts<Kind> {
  /** The events of the call that the handler is to get. */
  readonly events: readonly OutboxEvent[];
  readonly kindOf: (event: OutboxEvent) => Kind;
  /** Called before each part, to change the context. */
  readonly begin: (kind: Kind) => void;
  readonly succeeded?: (event: OutboxEvent, kind: Kind) => void;
}

/** Makes one call of the handler for each part of a batch whose events need different contexts. */
export async function callInParts<Kind>(
  handle: AnyHandler,
  [input, ctx]: Parameters<AnyHandler>,
  { events, kindOf, begin, succeeded }: Parts<Kind>,
): Promise<unknown> {
  const kinds = new Map(events.map((event) => [event, kindOf(event)]));
  let parts = partsOf(kinds);
  // A call that shares a transaction must commit at most once: if it were abandoned later, its applied events would be put back too.
  callRecordOf(ctx)?.shared?.putBack(parts.splice(1).flatMap(({ part }) => part));
  for (let next = parts.shift(), isFirst = true; next !== undefined; next = parts.shift(), isFirst = false) {
    const { kind, part } = next;
    begin(kind);
    let cause: unknown = null;
    try {
      const result = inOwnContext(() =>
        judged(() => handleOnly(handle, [...part], [input, ctx]), ctx, { input: part, endsCall: true }),
      );
      if ((await result) === NOT_CALLED) cause = NOT_CALLED;
    } catch (error) {
      if (isFirst) throw error;
      cause = error;
    }
    if (cause === NOT_CALLED && isFirst) return NOT_CALLED;
    // The earlier part has had its effect, so the call must not throw. The rest is split here instead of by the engine.
    const isInterrupted = cause === NOT_CALLED || ctx.signal.aborted;
    const isSplit = cause !== null && !isInterrupted && part.length > 1;
    const half = part.length >> 1;
    if (isSplit) parts.unshift({ kind, part: part.slice(0, half) }, { kind, part: part.slice(half) });
    else if (cause !== null && ctx instanceof BatchCallContext)
      for (const event of isInterrupted ? [next, ...parts].flatMap((one) => one.part) : part)
        ctx.fail(event, isInterrupted ? new Error('The call was interrupted') : cause);
    const unfailed = new Set(succeededIn(input, ctx));
    for (const event of isSplit ? [] : part) if (unfailed.has(event)) succeeded?.(event, kind);
    parts = parts
      .map((later) => ({ ...later, part: later.part.filter((event) => unfailed.has(event)) }))
      .filter((later) => later.part.length > 0);
  }
  return undefined;
}

/** Each part has one kind of events, and each key keeps its order. */
function partsOf<Kind>(kinds: ReadonlyMap<OutboxEvent, Kind>): { kind: Kind; part: OutboxEvent[] }[] {
  const parts: { kind: Kind; part: OutboxEvent[] }[] = [];
  const reached = new Map<string, number>();
  for (const [event, kind] of kinds) {
    const from = reached.get(event.key) ?? 0;
    let index = parts.findIndex((one, at) => at >= from && one.kind === kind);
    if (index < 0) index = parts.push({ kind, part: [] }) - 1;
    parts[index]?.part.push(event);
    reached.set(event.key, index);
  }
  return parts;
}
