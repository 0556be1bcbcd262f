import { fileURLToPath } from 'node:url';
import type { HandlerContext, HandlerParts } from '@strandline/core';
import { readTextFile } from '@strandline/core/files';
import { importUserModule, reportLoaded } from '../../support/modules/user-modules.js';

/** A handler as its module exports it, of single events or of batches. */
export type LoadedHandler = ((given: unknown, ctx: HandlerContext) => unknown) & HandlerParts;

/** Throws if the module throws, or if its default export is not a function. */
export async function loadHandler(url: string): Promise<LoadedHandler> {
  const loaded = await importHandler(url);
  const exported = typeof loaded === 'function' ? loaded : (loaded as { readonly default?: unknown }).default;
  // A module compiled to CommonJS has its `export default` one level deeper.
  const handler = hasDefault(exported) ? exported.default : exported;
  if (typeof handler === 'function') return handler as LoadedHandler;
  throw new TypeError(
    `its default export is ${handler === undefined ? 'missing' : `of type ${typeof handler}`}, but must be a function`,
  );
}

/** Node loads JavaScript itself, with the URL's query. */
function importHandler(url: string): Promise<unknown> {
  const file = fileURLToPath(url);
  if (!/\.[cm]?js$/.test(file)) return importUserModule(file);
  reportLoaded(file);
  readTextFile(file);
  return import(url);
}

function hasDefault(value: unknown): value is { readonly default: unknown } {
  return typeof value === 'object' && value !== null && 'default' in value;
}
