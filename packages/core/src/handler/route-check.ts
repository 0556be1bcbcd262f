import type { OutboxEvent } from '../events/event.js';
import { getOwnMark, setOwnMark } from './own-mark.js';

/**
 * Says why a route would refuse the event, such as `payload.currency is missing`, or null if it would not. It calls the schemas and no
 * handler, and rejects if a schema throws.
 */
export type RouteCheck = (event: OutboxEvent) => Promise<string | null>;

/** The same in any copy of Strandline. */
const ROUTE_CHECK = Symbol.for('strandline.routeCheck');

export function setRouteCheck(handler: object, check: RouteCheck | null): void {
  setOwnMark(handler, ROUTE_CHECK, check);
}

/** Null unless the handler is a route, or an inbox with one. A user's wrapper or proxy may convert or drop events, and so has none. */
export function routeCheckOf(handler: object | undefined): RouteCheck | null {
  return (getOwnMark(handler, ROUTE_CHECK) ?? null) as RouteCheck | null;
}

type IgnoreCheck = (event: OutboxEvent) => boolean;

const IGNORE_CHECK = Symbol.for('strandline.ignoreCheck');

export function setIgnoreCheck(handler: object, check: IgnoreCheck | null): void {
  setOwnMark(handler, IGNORE_CHECK, check);
}

/** Says whether a route would ignore an event, and calls no code of the user's. Null as for `routeCheckOf`. */
export function ignoreCheckOf(handler: object | undefined): IgnoreCheck | null {
  return (getOwnMark(handler, IGNORE_CHECK) ?? null) as IgnoreCheck | null;
}

/** Whether a stored error is that of a route which did not accept its event's type or payload. */
export function isRouteRefusal({ code }: { readonly code: string | null }): boolean {
  return code === 'EVENT_TYPE' || code === 'EVENT_TYPE_UNMATCHED' || code === 'EVENT_PAYLOAD';
}
