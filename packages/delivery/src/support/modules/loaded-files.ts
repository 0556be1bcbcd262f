/* Under `run --watch`, the process that runs the pipelines writes the name of each file that it loads to a pipe. */
import { writeSync } from 'node:fs';
import nodeModule from 'node:module';
import { fileURLToPath } from 'node:url';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Unlike a global, environment data reaches the threads in which handler modules are loaded. */
const PIPE = 'strandline.loadedFiles';

const reported = new Set<string>();

/** @param pipe a file descriptor */
export function reportLoadedFilesTo(pipe: number): void {
  setEnvironmentData(PIPE, pipe);
}

/** Reports a file that Strandline loads or compiles itself, and from then on all that Node loads in this thread. */
export function reportLoaded(file: string): void {
  const pipe = getEnvironmentData(PIPE);
  if (typeof pipe !== 'number' || reported.has(file)) return;
  if (reported.size === 0) followNode();
  reported.add(file);
  try {
    if (!/[\\/]node_modules[\\/]/.test(file)) writeSync(pipe, `${file}\n`);
  } catch {
    // The watcher has ended, and this process is draining.
  }
}

/** The hook sees an imported or required module before that is parsed, and so also one with a syntax error. */
function followNode(): void {
  nodeModule.registerHooks({
    load(url, context, next) {
      if (url.startsWith('file:')) reportLoaded(fileURLToPath(url));
      return next(url, context);
    },
  });
}
