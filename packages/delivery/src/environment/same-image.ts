import type { Evidence } from './evidence.js';

/*
 * Servers from one machine image have one system identifier or UUID. If their databases have one name too, an offset's identity fits
 * both. While the SQL store names the offset, that does not matter. These rules judge an offset that it does not name.
 *
 * For example, `orders/shop.3f9a1c0e.5d41402a` is in Redis, and the SQL store is empty. In production, whose store was dropped, the
 * start must find that offset and refuse. In staging it must leave it alone. No single sign decides: both may be `db:5432` in networks
 * of their own, and staging's administrator may have created a slot of the same name.
 */

/** The one offset that the evidence ties most closely to this server. Null if there is none, or if two are tied equally. */
export function recognized<One extends { readonly evidence: Evidence }>(found: readonly One[]): One | null {
  const best = Math.max(1, ...found.map(({ evidence }) => weightOf(evidence)));
  const [first = null, second] = found.filter(({ evidence }) => weightOf(evidence) === best);
  return second === undefined ? first : null;
}

function weightOf({ server, log, address }: Evidence): number {
  if (server === 'this') return 4;
  if (server === 'other' || log === 'none') return 0;
  if (log === 'slot at position') return 3;
  return { same: 2, unknown: 1, other: 0 }[address];
}

/** Whether another server seems to have saved it. That may be the original of a physical copy, or a former primary. */
export function isFromElsewhere({ server, address }: Evidence): boolean {
  return server === 'other' || (server === 'unknown' && address === 'other');
}

/**
 * Whether another pipeline's offset is surely another environment's, so that pruning need not wait for it. Another address is not enough,
 * because a reader of this outbox may have its own, or may have been stopped since before a failover.
 *
 * @param namesakes this pipeline's offsets in other environments
 */
export function isOtherEnvironment(evidence: Evidence, namesakes: readonly Evidence[]): boolean {
  const { server, log, address, origins } = evidence;
  if (server === 'this' || log === 'slot' || log === 'slot at position') return false;
  if (server === 'other') return true;
  return (
    address !== 'same' && namesakes.some((one) => one.origins.some((origin) => origins.includes(origin)))
  );
}
