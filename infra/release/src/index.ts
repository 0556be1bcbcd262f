export { prepareRoot, updateRootManifest } from './root-package.js';
export { packTarballs } from './tarballs.js';
