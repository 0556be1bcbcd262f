import { existsSync } from 'node:fs';
import nodeModule from 'node:module';
import path from 'node:path';

/** A package's `exports` may hide its manifest, so this looks upwards from its entry point. */
export function installedVersion(name: string): string | null {
  for (let at = resolved(name); at !== null && at !== path.dirname(at); at = path.dirname(at)) {
    const file = path.join(path.dirname(at), 'package.json');
    if (!existsSync(file)) continue;
    const manifest = nodeModule.createRequire(file)(file) as { name?: string; version?: string };
    if (manifest.name === name) return manifest.version ?? null;
  }
  return null;
}

/** The entry point of a package beside Strandline or, for a global installation, in the working directory. */
export function resolved(name: string): string | null {
  for (const from of [import.meta.url, path.resolve('package.json')]) {
    try {
      return nodeModule.createRequire(from).resolve(name);
    } catch {
      // It is not installed there.
    }
  }
  return null;
}
