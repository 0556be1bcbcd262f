import { homedir } from 'node:os';
import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { makeCacheDirectory } from '../project-paths.js';
import type { Tool } from './tool.js';

/** The minor version of the oldest Go that is taken from the PATH. */
const OLDEST = 27;

export const INSTALL_GO = `Install Go 1.${String(OLDEST)} or newer, or micromamba`;

/**
 * Downloads the modules that a Go program's `go.mod` and `go.sum` name into the project's cache, and compiles the program
 * into its own folder. Unlike `buildGoProgram`, it follows the machine's Go settings, which may name a module proxy.
 *
 * @param directory of its `go.mod`
 * @throws ServerError `SERVER_UNAVAILABLE` without Go or the modules, and the compiler's error for a faulty program.
 */
export async function buildGoModule(directory: string): Promise<Tool> {
  const remedy = `${INSTALL_GO}, and check that Go can download modules.`;
  const go = await localTool('Go with the modules of the program', remedy, async () => {
    const env = await goEnvironment();
    const file = await findGo(env);
    const run = (...args: string[]): Promise<string> => runProgram({ file, args }, directory, undefined, env);
    await run('mod', 'download');
    return run;
  });
  const file = path.join(directory, 'program');
  // Not optimised, and without what a debugger needs: it is compiled more often than it runs.
  await go('build', '-gcflags=all=-N -l', '-ldflags=-s -w', '-o', file, '.');
  return { env: {}, program: (args) => ({ file, args }) };
}

/** `go` from the PATH, or from conda-forge. */
export async function findGo(env: Readonly<Record<string, string>>): Promise<string> {
  const file = await findOnPath('go');
  if (file !== undefined) {
    const said = await runProgram({ file, args: ['version'] }, '/', undefined, env);
    if (Number(/ go1\.(\d+)/.exec(said)?.[1]) >= OLDEST) return file;
  }
  return (await installCondaPackages([`go-nocgo=1.${String(OLDEST)}`])).path('bin/go');
}

/** The file that `go env -w` writes. Asking Go for it would leave counters in the user's home. */
function settingsFile(): string {
  const folder =
    process.platform === 'darwin'
      ? path.join(homedir(), 'Library', 'Application Support')
      : (process.env['XDG_CONFIG_HOME'] ?? path.join(homedir(), '.config'));
  return process.env['GOENV'] ?? path.join(folder, 'go', 'env');
}

async function goEnvironment(): Promise<Record<string, string>> {
  const home = await makeCacheDirectory('go');
  return {
    HOME: path.join(home, 'home'), // where it would keep counters
    GOENV: settingsFile(),
    GOCACHE: path.join(home, 'build'),
    GOPATH: path.join(home, 'path'),
    GOMODCACHE: path.join(home, 'modules'),
    // Go makes its modules read-only, and then only root could delete the cache.
    GOFLAGS: '-modcacherw -buildvcs=false',
    GOTOOLCHAIN: 'local',
    GOWORK: 'off',
    CGO_ENABLED: '0',
  };
}
