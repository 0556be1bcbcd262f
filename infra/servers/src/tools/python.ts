import { readFile } from 'node:fs/promises';
import { localTool } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { pythonVersionFile } from '../project-paths.js';
import type { Tool } from './tool.js';

/** Below it nothing is tried. */
const OLDEST = [3, 15] as const;

/**
 * Python 3.15 or newer with its standard library, from the PATH or from conda-forge. It writes no compiled files
 * beside what it runs.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export async function pythonTool(): Promise<Tool> {
  const env = { PYTHONDONTWRITEBYTECODE: '1' };
  const installed = await findOnPath('python3');
  const version = installed === undefined ? null : await versionOf(installed);
  if (installed !== undefined && version !== null && isNewEnough(version)) {
    return { env, program: (args) => ({ file: installed, args }) };
  }
  const remedy = `Install Python ${OLDEST.join('.')} or newer, or micromamba.`;
  const file = await localTool(`Python ${OLDEST.join('.')} or newer`, remedy, condaPython);
  return { env, program: (args) => ({ file, args }) };
}

/** The program `python` of conda-forge, with pip. */
export async function condaPython(): Promise<string> {
  return (await installCondaPackages([`python=${OLDEST.join('.')}`, 'pip'])).path('bin/python');
}

/** The conda spec of the Python in `.python-version`. */
export async function pinnedPython(): Promise<string> {
  return `python=${(await readFile(pythonVersionFile, 'utf8')).trim()}`;
}

async function versionOf(file: string): Promise<number[] | null> {
  const said = await runProgram({ file, args: ['--version'] }, '/').catch(() => '');
  const [, major, minor] = /^Python (\d+)\.(\d+)/.exec(said) ?? [];
  return major === undefined || minor === undefined ? null : [Number(major), Number(minor)];
}

function isNewEnough([major = 0, minor = 0]: readonly number[]): boolean {
  return major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1]);
}
