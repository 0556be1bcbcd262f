import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';

/** The commit of each version. */
const RELEASES = { '0.4.0': 'eaeb910f', '0.5.0': '2775013d', '0.6.0': '9cf288a1' } as const;
/** Up from `src/peers` and from `dist/peers` alike. */
const ROOT = path.resolve(import.meta.dirname, '..', '..', '..', '..');

/** The entry of a release's measuring processes. */
export async function releasedJobs(
  version: keyof typeof RELEASES,
  progress: (text: string) => void,
): Promise<string> {
  return path.join(
    await builtRelease(version, progress),
    'test',
    'bench',
    'dist',
    'processes',
    'job-process.js',
  );
}

/** Builds a release from the repository's history, unless that was done. Returns its folder. */
export async function builtRelease(
  version: keyof typeof RELEASES,
  progress: (text: string) => void,
): Promise<string> {
  const folder = path.join(ROOT, '.cache', 'bench-peers', RELEASES[version]);
  if (!existsSync(folder)) {
    progress(`building ${version}`);
    const [run, cwd] = [promisify(execFile), `${folder}.${String(process.pid)}`];
    await run('git', ['clone', '--quiet', '--no-checkout', ROOT, cwd]);
    await run('git', ['checkout', '--quiet', RELEASES[version]], { cwd });
    await run('npm', ['ci'], { cwd });
    await run('npm', ['run', 'build'], { cwd });
    await rename(cwd, folder);
  }
  return folder;
}
