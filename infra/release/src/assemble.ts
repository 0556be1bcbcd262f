import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { buildCommonJs, COMMONJS } from './commonjs.js';
import { embed, EMBEDDED, embeddedFile } from './embed.js';
import { importedNames, link } from './link.js';
import { entryPoints, type Distribution } from './workspaces.js';

const COMPILED = /\.(?:js|d\.ts)$/;

/** Writes a distribution's code under `target`. That may be `root` itself: only build output changes, and it still works there. */
export async function assemble(root: string, distribution: Distribution, target: string): Promise<void> {
  const write = (file: string, content: string | Buffer): void => {
    mkdirSync(path.dirname(path.join(target, file)), { recursive: true });
    writeFileSync(path.join(target, file), content);
  };
  const { main, workspaces } = distribution;
  const modules: string[] = [];
  for (const { folder } of workspaces) {
    for (const file of builtFiles(root, folder)) {
      // The build of the main workspace contains the code of the others.
      if (folder !== main.folder && !file.endsWith('.d.ts')) continue;
      const content = readFileSync(path.join(root, file));
      const linked = COMPILED.test(file) ? link(distribution, file, content.toString()) : content;
      if (file.endsWith('.js')) modules.push(linked.toString());
      write(file, linked);
    }
  }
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
  const dist = path.join(root, folder, 'dist');
  // tsc leaves the output of a deleted source behind. Its output differs from other assets by having a map.
  const isStale = (file: string): boolean =>
    existsSync(path.join(dist, `${file}.map`)) &&
    !existsSync(path.join(root, folder, 'src', file.replace(COMPILED, '.ts')));
  return readdirSync(dist, { recursive: true, encoding: 'utf8' })
    .filter(
      (file) =>
        !/\.(?:map|tsbuildinfo)$/.test(file) && statSync(path.join(dist, file)).isFile() && !isStale(file),
    )
    .map((file) => `${folder}/dist/${file.replaceAll(path.sep, '/')}`);
}
