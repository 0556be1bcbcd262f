import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { buildCommonJs, COMMONJS } from './commonjs.js';
import { bundleDeclarations } from './declarations.js';
import { embed, EMBEDDED, embeddedFile } from './embed.js';
import { importedNames, link } from './link.js';
import { linesOnly } from './source-maps.js';
import { entryPoints, type Distribution } from './workspaces.js';

const COMPILED = /\.js(?:\.map)?$/;

/** Writes a distribution's code under `target`. That may be `root` itself: only build output changes, and it still works there. */
export async function assemble(root: string, distribution: Distribution, target: string): Promise<void> {
  const write = (file: string, content: string | Buffer): void => {
    mkdirSync(path.dirname(path.join(target, file)), { recursive: true });
    writeFileSync(path.join(target, file), content);
  };
  const { main, workspaces } = distribution;
  const modules: string[] = [];
  // The build of the main workspace contains the code of the others.
  for (const file of builtFiles(root, main.folder)) {
    const content = readFileSync(path.join(root, file));
    const linked = file.endsWith('.js') ? link(file, content.toString()) : content;
    if (file.endsWith('.js')) modules.push(linked.toString());
    write(file, file.endsWith('.map') ? linesOnly(content.toString()) : linked);
  }
  const declarations = await bundleDeclarations(root, main);
  // Those of modules that are no entry point would name workspaces.
  if (target === root)
    for (const file of filesIn(root, main.folder)) if (file.endsWith('.d.ts')) rmSync(path.join(root, file));
  for (const [file, text] of declarations) write(`${main.folder}/dist/${file}`, text);
  for (const { folder, manifest } of workspaces) {
    for (const library of Object.keys(manifest.dependencies ?? {}).filter((name) => name in EMBEDDED)) {
      const file = embeddedFile(main.folder, library);
      write(file, await embed(path.join(root, folder), library, importedNames(modules, file)));
    }
  }
  await buildCommonJs(main, target);
  for (const { stem } of entryPoints(main)) {
    const module = `./${path.basename(stem)}.js`;
    write(`${stem}.cjs`, `module.exports = require('./${COMMONJS}/${path.basename(stem)}.cjs');\n`);
    write(
      `${stem}.d.cts`,
      `// @ts-ignore -- both builds have the types of the ES module\nexport * from '${module}';\n`,
    );
  }
  if (target === root) return;
  for (const file of Object.values(main.manifest.bin ?? {}))
    cpSync(path.join(root, main.folder, file), path.join(target, main.folder, file));
}

function builtFiles(root: string, folder: string): string[] {
  // tsc leaves the output of a deleted source behind. Unlike a chunk of a bundle, that has a map of its declarations.
  const isStale = (file: string): boolean =>
    existsSync(path.join(root, file.replace(COMPILED, '.d.ts.map'))) &&
    !existsSync(path.join(root, file.replace('/dist/', '/src/').replace(COMPILED, '.ts')));
  return filesIn(root, folder).filter((file) =>
    COMPILED.test(file) ? !isStale(file) : !/\.(?:d\.ts|map|tsbuildinfo)$/.test(file),
  );
}

/** The files of a workspace's `dist`, by their paths from the root. */
function filesIn(root: string, folder: string): string[] {
  return readdirSync(path.join(root, folder, 'dist'), { recursive: true, encoding: 'utf8' })
    .map((file) => `${folder}/dist/${file.replaceAll(path.sep, '/')}`)
    .filter((file) => statSync(path.join(root, file)).isFile());
}
