import type { Program } from '@strandline/core/remedy';

/** How the operator's shell finds the command. A package manager has put it on the PATH of this process alone. */
export function programOf(): Program {
  // Yarn's Plug'n'Play has no node_modules, so npx would look for the name in the registry, where we publish nothing.
  if (process.versions['pnp'] !== undefined) return 'yarn strandline';
  const isInstalled = /[/\\]node_modules[/\\](?:.*[/\\])?strandline(?:\.js)?$/.test(process.argv[1] ?? '');
  return isInstalled && process.env['npm_config_user_agent'] !== undefined ? 'npx strandline' : 'strandline';
}
