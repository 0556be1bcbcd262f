import { createHash, randomBytes } from 'node:crypto';
import type { IdentifiedDatabase } from '@strandline/core';

/*
 * The text of a stored name. `orders/shop.3f9a1c0e.5d41402a` is the pipeline `orders` with a scope. The scope has a derived part,
 * `shop.3f9a1c0e`, for the database and its server, and may have a random part. A plain name has no scope.
 */

/** No pipeline or replay has it in its name. */
export const SEPARATOR = '/';
export const PLAIN = '';

export function splitName(stored: string): { readonly bare: string; readonly scope: string } {
  const [bare = stored, scope = PLAIN] = stored.split(SEPARATOR);
  return { bare, scope };
}

export function joinName(bare: string, scope: string): string {
  return scope === PLAIN ? bare : bare + SEPARATOR + scope;
}

export function derivedScope({ server, name }: Pick<IdentifiedDatabase, 'server' | 'name'>): string {
  const hash = createHash('sha256').update(`${server} ${name}`).digest('hex');
  return `${name.replaceAll(/[^\w-]/g, '_')}.${hash.slice(0, 8)}`;
}

export function randomPart(): string {
  return `.${randomBytes(4).toString('hex')}`;
}

export function derivedPartOf(scope: string): string {
  return scope.split('.', 2).join('.');
}

export function hasRandomPart(scope: string): boolean {
  return derivedPartOf(scope) !== scope;
}
