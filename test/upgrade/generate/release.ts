import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** Imports a built module of a release's checkout. */
export function released<Module>(checkout: string, name: string, file = 'index.js'): Promise<Module> {
  return import(
    pathToFileURL(path.resolve(checkout, 'packages', name, 'dist', file)).href
  ) as Promise<Module>;
}
