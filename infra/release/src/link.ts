import path from 'node:path';
import { EMBEDDED, embeddedFile } from './embed.js';
import { entryPoints, type Distribution } from './workspaces.js';

/** tsc prints each import and export on one line. */
const WORKSPACE_SPECIFIER =
  /(^(?:import|export)\b[^'"\n]*\bfrom |^import |\bimport\()['"](@strandline\/[^'"]+)['"]/gm;
const IMPORT_LINE = /^import\b(.*) from ['"]([^'"]+)['"];/gm;

/** Rewrites a built module or declaration file, given by its path from the root, to work without workspaces. */
export function link(distribution: Distribution, file: string, text: string): string {
  const linked = text
    .replaceAll(
      WORKSPACE_SPECIFIER,
      (_, before: string, specifier: string) => `${before}'${relativePath(distribution, file, specifier)}'`,
    )
    .replace(/^\/\/# sourceMappingURL=.*/m, '');
  if (!file.endsWith('.d.ts'))
    return linked.replaceAll(IMPORT_LINE, (line, clause: string, name: string) => {
      if (!(name in EMBEDDED)) return line;
      const folder = file.slice(0, file.indexOf('/dist/'));
      return `import${clause} from '${relativeTo(file, embeddedFile(folder, name))}';`;
    });
  const { peerDependenciesMeta = {} } = distribution.main.manifest;
  return linked.replaceAll(IMPORT_LINE, (line, _clause, name: string) =>
    peerDependenciesMeta[name]?.optional
      ? `// @ts-ignore -- an optional peer dependency may be absent\n${line}`
      : line,
  );
}

/** The exports of an embedded library's `file` that linked modules import. */
export function importedNames(modules: readonly string[], file: string): string[] {
  const names = modules
    .flatMap((text) => [...text.matchAll(IMPORT_LINE)])
    .filter(([, , name = '']) => name.endsWith(`/embedded/${path.posix.basename(file)}`))
    .flatMap(([, clause = '']) => {
      const [before = '', named = ''] = clause.split(/[{}]/);
      return [...(/\w/.test(before) ? ['default'] : []), ...(named.match(/(?<=(?:^|,)\s*)[\w$]+/g) ?? [])];
    });
  return [...new Set(names)].sort();
}

function relativeTo(file: string, imported: string): string {
  const relative = path.posix.relative(path.posix.dirname(file), imported);
  return relative.startsWith('../') ? relative : `./${relative}`;
}

function relativePath({ workspaces }: Distribution, file: string, specifier: string): string {
  for (const workspace of workspaces) {
    for (const { subpath, stem } of entryPoints(workspace)) {
      if (path.posix.join(workspace.manifest.name, subpath) === specifier)
        return relativeTo(file, `${stem}.js`);
    }
  }
  throw new Error(`${file} imports ${specifier}, which no packaged workspace exports. Add the dependency.`);
}
