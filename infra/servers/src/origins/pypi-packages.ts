import { createHash } from 'node:crypto';
import { rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { exclusively } from '../process/exclusive.js';
import { runProgram } from '../process/run-program.js';
import { exists, makeCacheDirectory } from '../project-paths.js';

/**
 * Installs PyPI packages below the project's cache, or finds them there. Returns the folder for `PYTHONPATH`, whose `bin` has their
 * programs.
 *
 * @param requirements arguments of `pip install`
 */
export async function installPypiPackages(python: string, requirements: readonly string[]): Promise<string> {
  const home = await makeCacheDirectory('pypi', `${process.platform}-${process.arch}`);
  const pins = createHash('sha256')
    .update([python, ...requirements].join())
    .digest('hex');
  const folder = path.join(home, pins.slice(0, 8));
  await exclusively(`${folder}.lock`, async () => {
    if (await exists(folder)) return;
    const draft = `${folder}.draft`;
    await rm(draft, { recursive: true, force: true }); // of a run that was killed
    const options = ['--quiet', '--no-cache-dir', '--target', draft];
    await runProgram({ file: python, args: ['-m', 'pip', 'install', ...options, ...requirements] }, home);
    await rename(draft, folder);
  });
  return folder;
}
