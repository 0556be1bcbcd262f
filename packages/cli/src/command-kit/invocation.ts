import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Program } from '@strandline/core/remedy';

/** How the operator's shell finds the command. */
export function programOf({
  argv,
  env,
  versions,
}: Pick<typeof process, 'argv' | 'env' | 'versions'> = process): Program {
  // Yarn's Plug'n'Play has no node_modules, so npx would look for the name in the registry, where we publish nothing.
  if (versions['pnp'] !== undefined) return 'yarn strandline';
  if (!/[/\\]node_modules[/\\](?:.*[/\\])?strandline(?:\.js)?$/.test(argv[1] ?? '')) return 'strandline';
  // A package manager adds its folders to the PATH of this process alone.
  const isAdded = (folder: string): boolean =>
    env['npm_config_user_agent'] !== undefined && /node_modules[/\\]\.bin[/\\]?$/.test(folder);
  const folders = (env['PATH'] ?? '').split(path.delimiter).filter((folder) => !isAdded(folder));
  return folders.some((folder) => existsSync(path.join(folder, 'strandline')))
    ? 'strandline'
    : 'npx strandline';
}
