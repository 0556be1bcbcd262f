/* Under `run --watch`, the process that runs the pipelines writes the name of each file that it loads to a pipe. */
import { writeSync } from 'node:fs';
import nodeModule from 'node:module';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Unlike a global, environment data reaches the threads in which handler modules are loaded. */
const PIPE = 'strandline.loadedFiles';
/** Milliseconds between looks at the modules that were required. */
const INTERVAL = 250;

/** A hook of Node's loader. It sees a module before that is parsed, and so also one with a syntax error. */
const HOOK = `import { writeSync } from 'node:fs';
  let pipe;
  export function initialize(data) { pipe = data; }
  export function load(url, context, next) {
    if (url.startsWith('file:') && !url.includes('/node_modules/')) try { writeSync(pipe, url + '\\n'); } catch {}
    return next(url, context);
  }`;

const reported = new Set<string>();

/** @param pipe a file descriptor */
export function reportLoadedFilesTo(pipe: number): void {
  setEnvironmentData(PIPE, pipe);
}

/** Reports a file that Strandline loads or compiles itself, and from then on all that Node loads in this thread. */
export function reportLoaded(file: string): void {
  const pipe = getEnvironmentData(PIPE);
  if (typeof pipe !== 'number' || reported.has(file)) return;
  if (reported.size === 0) followNode(pipe);
  reported.add(file);
  try {
    if (!/[\\/]node_modules[\\/]/.test(file)) writeSync(pipe, `${file}\n`);
  } catch {
    // The watcher has ended, and this process is draining.
  }
}

function followNode(pipe: number): void {
  nodeModule.register(`data:text/javascript,${encodeURIComponent(HOOK)}`, { data: pipe });
  const { cache } = nodeModule.createRequire(import.meta.url);
  const reportRequired = (): void => {
    for (const file of Object.keys(cache)) reportLoaded(file);
  };
  setInterval(reportRequired, INTERVAL).unref();
  process.once('exit', reportRequired);
}
