/**
 * What `npm start` runs: the demo, with the arguments that it was given. The demo runs in this very process, so
 * signals and the exit code need no passing on.
 */
import { build, install, requireNode } from './prepare.mjs';

requireNode();
await install();
await build(['@strandline/demo']);
await import(new URL('../examples/demo/dist/main.js', import.meta.url).href);
