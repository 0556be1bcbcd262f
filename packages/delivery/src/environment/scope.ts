import { createHash, randomBytes } from 'node:crypto';
import type { IdentifiedDatabase } from '@strandline/core';

/*
 * The text of a stored name. `orders/shop.3f9a1c0e.5d41402a9f3b` is the pipeline `orders` with a scope. The scope has a derived part,
 * `shop.3f9a1c0e`, for the database and server on which it began, and a random part. That has 8 digits or is missing if an
 * earlier release began the environment, and a plain name has no scope at all.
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

export function randomPart(hasPlainKeys = false): string {
  return `.${randomBytes(hasPlainKeys ? 4 : 6).toString('hex')}`;
}

/** It is read from the offset's name, so that it survives the loss of the SQL store. */
export function keyPartOf(scope: string): string | null {
  return /^[^.]*\.\w+\.(\w{12})$/.exec(scope)?.[1] ?? null;
}

export function derivedPartOf(scope: string): string {
  return scope.split('.', 2).join('.');
}
