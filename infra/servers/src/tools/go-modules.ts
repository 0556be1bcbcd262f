import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { makeCacheDirectory } from '../project-paths.js';
import type { Tool } from './tool.js';

/** The minor version of the oldest Go that is taken from the PATH. */
const OLDEST = 21;

/**
 * Downloads the modules that a Go program's `go.mod` and `go.sum` name into the project's cache, and compiles the program
 * into its own folder. Unlike `buildGoProgram`, it follows the machine's Go settings, which may name a module proxy.
 *
 * @param directory of its `go.mod`
 * @throws ServerError `SERVER_UNAVAILABLE` without Go or the modules, and the compiler's error for a faulty program.
 */
export async function buildGoModule(directory: string): Promise<Tool> {
  const remedy = `Install Go 1.${String(OLDEST)} or newer, or micromamba, and check that Go can download modules.`;
  const go = await localTool('Go with the modules of the program', remedy, async () => {
    const file = await findGo();
    const env = await environmentOf(file);
    const run = (...args: string[]): Promise<string> => runProgram({ file, args }, directory, undefined, env);
    await run('mod', 'download');
    return run;
  });
  const file = path.join(directory, 'program');
  // Not optimised, and without what a debugger needs: it is compiled more often than it runs.
  await go('build', '-gcflags=all=-N -l', '-ldflags=-s -w', '-o', file, '.');
  return { env: {}, program: (args) => ({ file, args }) };
}

async function findGo(): Promise<string> {
  const file = await findOnPath('go');
  if (file !== undefined) {
    const said = await runProgram({ file, args: ['version'] }, '/');
    if (Number(/ go1\.(\d+)/.exec(said)?.[1]) >= OLDEST) return file;
  }
  return (await installCondaPackages(['go-nocgo'])).path('bin/go');
}

async function environmentOf(file: string): Promise<Record<string, string>> {
  const home = await makeCacheDirectory('go');
  return {
    HOME: path.join(home, 'home'), // where it would keep counters
    GOENV: (await runProgram({ file, args: ['env', 'GOENV'] }, '/')).trim(),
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
