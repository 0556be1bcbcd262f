/**
 * Records what a child process or thread of a test runs of the build. `NODE_V8_COVERAGE` would add megabytes of libraries
 * and source maps for each process, and record nothing of one that a signal ends.
 */
import { randomUUID } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { coverageVariable, ROOT } from '../programs.js';

/** A killed process loses at most this much, unless it was too busy for timers. */
const INTERVAL_MS = 1_000;
/** Old releases, installed tarballs and mutants are elsewhere. */
const PACKAGES = `${pathToFileURL(path.join(ROOT, 'packages')).href}/`;

function record(folder: string): void {
  const session = new Session();
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  // The callback is synchronous, and each call has the counts since the previous one.
  const save = (): void => {
    session.post('Profiler.takePreciseCoverage', (error, taken) => {
      if (error !== null) throw error;
      const result = taken.result.filter(
        ({ url }) => url.startsWith(PACKAGES) && /^[^/]+\/dist\/.*\.js$/.test(url.slice(PACKAGES.length)),
      );
      if (result.length === 0) return;
      // A kill must not leave half a file under the final name.
      const file = path.join(folder, randomUUID());
      writeFileSync(file, JSON.stringify({ result }));
      renameSync(file, `${file}.json`);
    });
  };
  setInterval(save, INTERVAL_MS).unref();
  process.on('exit', save);
}

// vitest measures its own workers, and a second reader would reset its counts. Other tools run nothing of the build.
const isTool = isMainThread && /node_modules[/\\](?!\.bin)/.test(process.argv[1] ?? '');
const folder = process.env[coverageVariable];
if (folder !== undefined && !isTool) record(folder);
