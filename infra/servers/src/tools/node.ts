import { reasonOf, ServerError } from '../errors.js';
import { installCondaPackages } from '../origins/conda-packages.js';

/** The major versions of Node on which the installed package is tested. */
export const nodeVersions = ['20', '22', '24', '26'] as const;

/**
 * The path of a Node of this major version: the running one, or conda-forge's in the project's cache.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export async function nodeProgram(major: string): Promise<string> {
  if (process.versions.node.startsWith(`${major}.`)) return process.execPath;
  try {
    return (await installCondaPackages([`nodejs=${major}`])).path('bin/node');
  } catch (error) {
    throw new ServerError(
      'SERVER_UNAVAILABLE',
      `No Node ${major}:\n- conda-forge: ${reasonOf(error)}`,
      'Install micromamba, or run the tests on that version of Node.',
      error,
    );
  }
}
