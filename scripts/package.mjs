/** `npm run package`: builds the tarballs into release/ and prints their paths. See infra/release/README.md. */
import path from 'node:path';
import { build, install, requireNode, root, say } from './prepare.mjs';

requireNode();
await install();
await build(['strandline', '@strandline/outbox', '@strandline/release']);
const { packTarballs, updateRootManifest } = await import('../infra/release/dist/index.js');
if (updateRootManifest(root))
  say('Updated package.json and package-lock.json from the workspaces. Commit them.');
for (const file of await packTarballs(root, path.join(root, 'release'))) process.stdout.write(`${file}\n`);
