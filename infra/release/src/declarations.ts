import { readFileSync } from 'node:fs';
import path from 'node:path';
import { rolldown } from 'rolldown';
import { dts } from 'rolldown-plugin-dts';
import { IMPORT_LINE } from './link.js';
import { entryPoints, isOurs, type Workspace } from './workspaces.js';

/** A tagged alias in a list of exports: the comment, and the former name. */
const DEPRECATED_ALIAS = /(\/\*\* @deprecated [^*]*\*\/)\s*(?:type )?\w+ as (\w+)/g;

/** The declarations that a workspace's entry points reach, by file name. They share chunks, so that each class has one declaration. */
export async function bundleDeclarations(root: string, main: Workspace): Promise<Map<string, string>> {
  const { peerDependenciesMeta: peers = {} } = main.manifest;
  const build = await rolldown({
    cwd: root,
    input: Object.fromEntries(
      entryPoints(main).map(({ stem }) => [`${path.basename(stem)}.d`, path.join(root, `${stem}.d.ts`)]),
    ),
    tsconfig: false,
    external: (id) => !id.startsWith('.') && !isOurs(id) && !path.isAbsolute(id),
    treeshake: { moduleSideEffects: false },
    plugins: [dts({ cwd: root, dtsOnly: true, generator: 'oxc', tsconfig: false })],
  });
  const tolerant = (code: string): string =>
    code.replaceAll(IMPORT_LINE, (line, _clause, name: string) =>
      peers[name]?.optional ? `// @ts-ignore -- an optional peer dependency may be absent\n${line}` : line,
    );
  try {
    const { output } = await build.generate({ minifyInternalExports: false });
    return new Map(
      output.flatMap((file) =>
        file.type === 'chunk'
          ? [[file.fileName, tolerant(withDeprecations(file.code, file.facadeModuleId))]]
          : [],
      ),
    );
  } finally {
    await build.close();
  }
}

/**
 * The bundler drops the comments in a list of exports, so this puts back those of deprecated aliases. `export type Old = New` would keep
 * its comment, but a program could then no longer augment the interface under its former name.
 */
function withDeprecations(code: string, entryFile: string | null): string {
  if (entryFile === null) return code;
  return [...readFileSync(entryFile, 'utf8').matchAll(DEPRECATED_ALIAS)].reduce(
    (before, [, comment = '', name = '']) =>
      before.replace(new RegExp(`(?:type )?[\\w$]+ as ${name}(?=,| })`), `\n${comment}\n$&`),
    code,
  );
}
