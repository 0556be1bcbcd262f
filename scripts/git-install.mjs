/** The `prepare` and `prepack` scripts: they build the clone that a package manager makes for a git URL. */
import { realpathSync } from 'node:fs';
import { build, requireNode, root } from './prepare.mjs';

// npm also runs `prepare` after every install in the checkout itself, which needs no build.
const isOwnInstall =
  process.env.npm_lifecycle_event === 'prepare' &&
  realpathSync(process.env.npm_config_local_prefix ?? root) === realpathSync(root);

if (!isOwnInstall) {
  requireNode();
  await build(['strandline', '@strandline/release']);
  const { prepareRoot } = await import('../infra/release/dist/index.js');
  await prepareRoot(root);
}
