/** Imported by bin/strandline.js, which cannot name a workspace: a package has only the bundle. */
export { main } from '@strandline/cli/main';
