import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';

/** Version 0.4.0. */
export const RELEASE = 'eaeb910f';
/** Up from `src/peers` and from `dist/peers` alike. */
const ROOT = path.resolve(import.meta.dirname, '..', '..', '..', '..');

/** Builds that release from the repository's history, unless that was done. Returns the entry of its measuring processes. */
export async function releasedJobs(progress: (text: string) => void): Promise<string> {
  const folder = path.join(ROOT, '.cache', 'bench-peers', RELEASE);
  if (!existsSync(folder)) {
    progress(`building ${RELEASE}`);
    const [run, cwd] = [promisify(execFile), `${folder}.${String(process.pid)}`];
    await run('git', ['clone', '--quiet', '--no-checkout', ROOT, cwd]);
    await run('git', ['checkout', '--quiet', RELEASE], { cwd });
    await run('npm', ['ci'], { cwd });
    await run('npm', ['run', 'build'], { cwd });
    await rename(cwd, folder);
  }
  return path.join(folder, 'test', 'bench', 'dist', 'processes', 'job-process.js');
}
