import { fileURLToPath } from 'node:url';
import type { HandlerContext, HandlerParts } from '@strandline/core';
import {
  checkText,
  importUserModule,
  isMisreadByNode,
  reportLoaded,
} from '../../support/modules/user-modules.js';

/** A handler as its module exports it, of single events or of batches. */
export type LoadedHandler = ((given: unknown, ctx: HandlerContext) => unknown) & HandlerParts;

const LOADER_CODES = new Set([
  'ERR_MODULE_NOT_FOUND',
  'MODULE_NOT_FOUND',
  'ERR_UNKNOWN_FILE_EXTENSION',
  'ERR_UNSUPPORTED_DIR_IMPORT',
  'ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING',
  'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX',
]);

/** Throws if the module throws, or if its default export is not a function. */
export async function loadHandler(url: string): Promise<LoadedHandler> {
  const { default: exported } = (await importHandler(url)) as { readonly default?: unknown };
  // A module compiled to CommonJS has its `export default` one level deeper.
  const handler = hasDefault(exported) ? exported.default : exported;
  if (typeof handler === 'function') return handler as LoadedHandler;
  throw new TypeError(
    `its default export is ${handler === undefined ? 'missing' : `of type ${typeof handler}`}, but must be a function`,
  );
}

/** Node goes first, which is faster and honors the process's own loaders. What it cannot load is loaded like a config. */
async function importHandler(url: string): Promise<unknown> {
  const file = fileURLToPath(url);
  reportLoaded(file);
  try {
    checkText(file);
    if (!isMisreadByNode(file)) return await import(url);
  } catch (error) {
    if (!isBeyondNode(url, error)) throw error;
  }
  const loaded = await importUserModule(file);
  return typeof loaded === 'function' ? { default: loaded } : loaded;
}

/** Whether Node failed to resolve or parse a module. A module that has thrown must not run a second time. */
function isBeyondNode(url: string, error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (LOADER_CODES.has(String((error as NodeJS.ErrnoException).code))) return true;
  if (/node_modules[\\/]server-only[\\/]/.test(error.stack ?? '')) return true;
  // Type stripping rejects decorators, an import of a type without `type`, and `import` in a CommonJS project.
  return error instanceof SyntaxError && /\.[cm]?ts$/.test(new URL(url).pathname);
}

function hasDefault(value: unknown): value is { readonly default: unknown } {
  return typeof value === 'object' && value !== null && 'default' in value;
}
