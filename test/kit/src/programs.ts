import { mkdirSync, mkdtempSync } from 'node:fs';
import path from 'node:path';

export const ROOT = path.resolve(import.meta.dirname, '..', '..', '..');

/** The global setup sets this to the folder of the run's bundle (see `bundle.ts`). */
export const bundleVariable = 'STRANDLINE_TEST_BUNDLE';

/** `npm run coverage` sets this to the folder in which child processes record what they run. */
export const coverageVariable = 'STRANDLINE_TEST_COVERAGE';

/** The programs that tests start with plain Node. They are compiled files, even when the tests import the sources. */
export const BUILT_PROGRAMS = {
  command: path.join(ROOT, 'packages', 'strandline', 'bin', 'strandline.js'),
  'pipeline-process': path.join(ROOT, 'test', 'kit', 'dist', 'pipeline-process-main.js'),
} as const;

/** The file that starts a program: in the run's bundle if there is one, and otherwise in the build. */
export function programFile(name: keyof typeof BUILT_PROGRAMS): string {
  const bundle = bundleFolder();
  return bundle === undefined ? BUILT_PROGRAMS[name] : path.join(bundle, `${name}.js`);
}

/** Creates a folder in which a config imports the same copy of `strandline` as `programFile('command')`. */
export function createProjectFolder(prefix: string): string {
  const parent = bundleFolder() ?? path.join(ROOT, '.cache');
  mkdirSync(parent, { recursive: true });
  return mkdtempSync(path.join(parent, prefix));
}

/** Coverage needs the build's source maps, which the run's bundle lacks. */
function bundleFolder(): string | undefined {
  return coverageVariable in process.env ? undefined : process.env[bundleVariable];
}
