import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { exclusively } from '../process/exclusive.js';
import { runProgram } from '../process/run-program.js';
import { makeCacheDirectory } from '../project-paths.js';
import { findGo, INSTALL_GO } from './go-modules.js';
import type { Tool } from './tool.js';

/**
 * Compiles a Go program of the standard library alone, and resolves with the file that came of it. No module is downloaded, and
 * nothing is written but below the project's cache. The first time the standard library is compiled too, which takes
 * half a minute of processor time; after that a second.
 *
 * @param directory of its `go.mod`
 * @throws ServerError `SERVER_UNAVAILABLE` where there is no Go.
 */
export async function buildGoProgram(directory: string): Promise<string> {
  const home = await makeCacheDirectory('go');
  const go = await goTool(home);
  const file = path.join(home, 'bin', path.basename(directory));
  await exclusively(path.join(home, 'build.lock'), async () => {
    // Not optimised, and without what a debugger needs: it is compiled more often than it runs.
    const how = ['-gcflags=all=-N -l', '-ldflags=-s -w', '-o', file];
    await runProgram(go.program(['build', ...how, '.']), directory, undefined, go.env);
  });
  return file;
}

async function goTool(home: string): Promise<Tool> {
  const env = {
    HOME: path.join(home, 'home'), // where it would keep settings and counters
    GOCACHE: path.join(home, 'build'),
    GOPATH: path.join(home, 'path'),
    GOENV: 'off',
    GOFLAGS: '-mod=mod',
    GOPROXY: 'off',
    GOTOOLCHAIN: 'local',
    CGO_ENABLED: '0',
  };
  const file = await localTool('Go', `${INSTALL_GO}.`, () => findGo(env));
  return { env, program: (args) => ({ file, args }) };
}
