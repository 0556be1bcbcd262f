import path from 'node:path';
import semver from 'semver';
import { EMBEDDED } from './embed.js';
import { entryPoints, isOurs, type Distribution, type Ranges, type Workspace } from './workspaces.js';

/** The package.json of a distribution. It names none of our workspaces, so no registry is asked for one. */
export function manifestOf({ main, workspaces }: Distribution): Record<string, unknown> {
  const { name, version, description, keywords, license, engines, sideEffects, bin, peerDependenciesMeta } =
    main.manifest;
  return {
    name,
    version,
    description,
    keywords,
    license,
    type: 'module',
    sideEffects: sideEffects && sideEffects.map((files) => `./${path.posix.join(main.folder, files)}`),
    engines,
    bin:
      bin &&
      Object.fromEntries(
        Object.entries(bin).map(([command, file]) => [command, path.posix.join(main.folder, file)]),
      ),
    ...entryFields(main),
    files: [
      ...(bin ? [`${main.folder}/bin`] : []),
      `${main.folder}/dist/**`,
      '!**/*.d.ts.map',
      '!**/.tsbuildinfo',
    ],
    dependencies: merge(workspaces, 'dependencies'),
    optionalDependencies: merge(workspaces, 'optionalDependencies'),
    peerDependencies: merge(workspaces, 'peerDependencies'),
    peerDependenciesMeta,
  };
}

function entryFields(main: Workspace): Record<string, unknown> {
  const entries = entryPoints(main);
  const index = entries.find(({ subpath }) => subpath === '.');
  const subpaths = entries.filter((entry) => entry !== index);
  const exports = entries.map(({ subpath, stem }): [string, object] => [
    subpath,
    // Node takes `module-sync` and bundlers take `module`, for both import and require. The declarations lie beside each module.
    { 'module-sync': `${stem}.js`, module: `${stem}.js`, require: `${stem}.cjs`, default: `${stem}.js` },
  ]);
  return {
    exports: { ...Object.fromEntries(exports), './package.json': './package.json' },
    // TypeScript 5 ignores `exports` under "module": "commonjs".
    main: index && `${index.stem}.cjs`,
    types: index && `${index.stem}.d.cts`,
    typesVersions:
      subpaths.length === 0
        ? undefined
        : {
            '*': Object.fromEntries(
              subpaths.map(({ subpath, stem }) => [subpath.slice(2), [`${stem}.d.cts`]]),
            ),
          },
  };
}

/** For each third-party package, the declared range that satisfies every workspace. */
function merge(
  workspaces: readonly Workspace[],
  field: 'dependencies' | 'optionalDependencies' | 'peerDependencies',
): Ranges | undefined {
  const declared = workspaces.flatMap(({ manifest }) => Object.entries(manifest[field] ?? {}));
  if (field === 'optionalDependencies')
    for (const library of workspaces.flatMap(({ manifest }) => Object.keys(manifest.dependencies ?? {})))
      declared.push(...Object.entries(EMBEDDED[library]?.optional ?? {}));
  const names = [...new Set(declared.map(([name]) => name))].filter(
    (name) => !isOurs(name) && EMBEDDED[name]?.isUndeclared !== true,
  );
  if (names.length === 0) return undefined;
  return Object.fromEntries(
    names.sort().map((name) => {
      const ranges = [...new Set(declared.filter(([other]) => other === name).map(([, range]) => range))];
      const narrowest = ranges.find((range) => ranges.every((other) => semver.subset(range, other)));
      if (narrowest === undefined)
        throw new Error(
          `The workspaces need different versions of ${name}: ${ranges.join(', ')}. Use one range.`,
        );
      return [name, narrowest];
    }),
  );
}
