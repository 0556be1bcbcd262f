import path from 'node:path';
import { entryPoints, type Distribution } from './workspaces.js';

/** tsc prints each import and export on one line. `resolve` is how a worker thread's module is located. */
const WORKSPACE_SPECIFIER =
  /(^(?:import|export)\b[^'"\n]*\bfrom |^import |\bimport\(|\.resolve\()['"](@strandline\/[^'"]+)['"]/gm;
const IMPORT_LINE = /^import\b.* from ['"]([^'"]+)['"];/gm;

/** Rewrites a built module or declaration file, given by its path from the root, to work without workspaces. */
export function link(distribution: Distribution, file: string, text: string): string {
  const linked = text
    .replaceAll(
      WORKSPACE_SPECIFIER,
      (_, before: string, specifier: string) => `${before}'${relativePath(distribution, file, specifier)}'`,
    )
    .replace(/^\/\/# sourceMappingURL=.*/m, '');
  if (!file.endsWith('.d.ts')) return linked;
  const { peerDependenciesMeta = {} } = distribution.main.manifest;
  return linked.replaceAll(IMPORT_LINE, (line, name: string) =>
    peerDependenciesMeta[name]?.optional
      ? `// @ts-ignore -- an optional peer dependency may be absent\n${line}`
      : line,
  );
}

function relativePath({ workspaces }: Distribution, file: string, specifier: string): string {
  for (const workspace of workspaces) {
    for (const { subpath, stem } of entryPoints(workspace)) {
      if (path.posix.join(workspace.manifest.name, subpath) !== specifier) continue;
      const relative = path.posix.relative(path.posix.dirname(file), `${stem}.js`);
      return relative.startsWith('../') ? relative : `./${relative}`;
    }
  }
  throw new Error(`${file} imports ${specifier}, which no packaged workspace exports. Add the dependency.`);
}
