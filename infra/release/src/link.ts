import path from 'node:path';
import { embeddedFile, embeddedLibraryOf } from './embed.js';
import { isOurs } from './workspaces.js';

/** tsc and Rolldown print each import on one line. A chunk also imports, without a clause, the libraries of the chunks that it imports. */
export const IMPORT_LINE = /^import\b(?:(.*) from)? ['"]([^'"]+)['"];/gm;

/** Points a built module, given by its path from the root, at the embedded libraries. Its lines stay where its source map expects them. */
export function link(file: string, text: string): string {
  return text.replaceAll(IMPORT_LINE, (line, _clause: unknown, name: string) => {
    if (isOurs(name))
      throw new Error(`${file} imports the workspace ${name}, which no package has. Bundle it.`);
    const library = embeddedLibraryOf(name);
    if (library === undefined) return line;
    const folder = file.slice(0, file.indexOf('/dist/'));
    return line.replace(/['"][^'"]+['"];$/, `'${relativeTo(file, embeddedFile(folder, library))}';`);
  });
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
