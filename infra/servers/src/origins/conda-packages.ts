import { rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { exclusively } from '../process/exclusive.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { exists, makeCacheDirectory } from '../project-paths.js';
import type { Packages } from './packages.js';

const installers = ['micromamba', 'mamba', 'conda'];

/**
 * Installs conda-forge packages below the project's cache, or finds them there.
 *
 * @param specs as in `mysql-server=8.4`
 */
export async function installCondaPackages(specs: readonly string[]): Promise<Packages> {
  const home = await makeCacheDirectory('conda', `${process.platform}-${process.arch}`);
  const prefix = path.join(home, specs.join('+').replaceAll('=', '-'));
  // An environment contains its own path and cannot be renamed into place, so a marker says that it is complete.
  const marker = path.join(prefix, 'complete');
  if (!(await exists(marker))) {
    // One lock for all environments, which share the download cache.
    await exclusively(path.join(home, 'install.lock'), async () => {
      if (await exists(marker)) return;
      await createEnvironment(home, prefix, specs);
      await writeFile(marker, '');
    });
  }
  return {
    path: (file) => path.join(prefix, file),
    program: (file, args) => ({ file: path.join(prefix, file), args }),
  };
}

async function createEnvironment(home: string, prefix: string, specs: readonly string[]): Promise<void> {
  const file = await findInstaller();
  await rm(prefix, { recursive: true, force: true });
  const channel = ['--override-channels', '--channel', 'conda-forge'];
  const args = ['create', '--yes', '--quiet', '--prefix', prefix, ...channel, ...specs];
  await runProgram({ file, args }, home, undefined, {
    MAMBA_ROOT_PREFIX: path.join(home, 'root'),
    CONDA_PKGS_DIRS: path.join(home, 'downloads'),
    XDG_CACHE_HOME: path.join(home, 'cache'),
    CONDA_REGISTER_ENVS: 'false',
  });
}

async function findInstaller(): Promise<string> {
  for (const name of installers) {
    const file = await findOnPath(name);
    if (file !== undefined) return file;
  }
  throw new Error(`conda-forge packages need one of ${installers.join(', ')} on the PATH`);
}
