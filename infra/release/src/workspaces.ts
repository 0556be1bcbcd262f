import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

export type Ranges = Readonly<Record<string, string>>;

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description?: string;
  readonly keywords?: readonly string[];
  readonly license?: string;
  readonly sideEffects?: false | readonly string[];
  readonly engines?: Ranges;
  readonly bin?: Readonly<Record<string, string>>;
  readonly exports?: Readonly<Record<string, { readonly default: string }>>;
  readonly dependencies?: Ranges;
  readonly optionalDependencies?: Ranges;
  readonly peerDependencies?: Ranges;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
}

export interface Workspace {
  /** Relative to the root, with forward slashes. It is the same in the checkout and in a package. */
  readonly folder: string;
  readonly manifest: Manifest;
}

/** A package for users: one workspace with every workspace that it depends on. */
export interface Distribution {
  readonly main: Workspace;
  /** Includes `main`. */
  readonly workspaces: readonly Workspace[];
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8')) as Manifest;
}

export function distributionOf(root: string, name: string): Distribution {
  const all = readdirSync(path.join(root, 'packages'))
    .map((folder) => `packages/${folder}`)
    .filter((folder) => existsSync(path.join(root, folder, 'package.json')))
    .map((folder) => ({ folder, manifest: readManifest(path.join(root, folder)) }));
  const named = (wanted: string): Workspace => {
    const found = all.find(({ manifest }) => manifest.name === wanted);
    if (!found) throw new Error(`Cannot package ${wanted}: it is not in packages/.`);
    return found;
  };
  const workspaces = new Set([named(name)]);
  for (const { manifest } of workspaces)
    for (const dependency of Object.keys(manifest.dependencies ?? {}).filter(isOurs))
      workspaces.add(named(dependency));
  return { main: named(name), workspaces: [...workspaces] };
}

export function isOurs(name: string): boolean {
  return name === 'strandline' || name.startsWith('@strandline/');
}

/** A workspace's exports: each subpath with its module, relative to the root and without an extension. `./internal/` is only for other workspaces. */
export function entryPoints({ folder, manifest }: Workspace): { subpath: string; stem: string }[] {
  return Object.entries(manifest.exports ?? {})
    .filter(([subpath]) => !subpath.startsWith('./internal/'))
    .map(([subpath, target]) => ({
      subpath,
      stem: `./${path.posix.join(folder, target.default.replace(/\.js$/, ''))}`,
    }));
}
