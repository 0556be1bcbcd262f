import { reasonOf, ServerError } from '../errors.js';
import { installCondaPackages } from '../origins/conda-packages.js';

/**
 * The path of a Node of this major version: the running one, or conda-forge's in the project's cache. For the test that older ones are refused.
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
