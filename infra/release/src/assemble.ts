import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { link } from './link.js';
import { entryPoints, type Distribution } from './workspaces.js';

const COMPILED = /\.(?:js|d\.ts)$/;

/** Writes a distribution's code under `target`. That may be `root` itself: only build output changes, and it still works there. */
export function assemble(root: string, distribution: Distribution, target: string): void {
  const write = (file: string, content: string | Buffer): void => {
    mkdirSync(path.dirname(path.join(target, file)), { recursive: true });
    writeFileSync(path.join(target, file), content);
  };
  for (const file of distribution.workspaces.flatMap(({ folder }) => builtFiles(root, folder))) {
    const content = readFileSync(path.join(root, file));
    write(file, COMPILED.test(file) ? link(distribution, file, content.toString()) : content);
  }
  const { main } = distribution;
  // CommonJS gets the ES module itself. A second build would have its own error classes and break instanceof.
  for (const { stem } of entryPoints(main)) {
    const module = `./${path.basename(stem)}.js`;
    write(`${stem}.cjs`, `module.exports = require('${module}');\n`);
    write(
      `${stem}.d.cts`,
      `// @ts-ignore -- Node 20.19 can require an ES module\nexport * from '${module}';\n`,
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
