import path from 'node:path';
import { firstThatApplies } from '../origins/choose.js';
import { installPypiPackages } from '../origins/pypi-packages.js';
import { condaPython } from './python.js';

/**
 * The variables with which a shell finds `python` 3.15, these PyPI packages and their programs, as in an activated virtual environment.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export function pythonEnvironment(requirements: readonly string[]): Promise<Record<string, string>> {
  const launch = async (): Promise<Record<string, string>> => {
    const python = await condaPython();
    const packages = await installPypiPackages(python, requirements);
    const folders = [path.join(packages, 'bin'), path.dirname(python), process.env['PATH'] ?? ''];
    return { PATH: folders.join(path.delimiter), PYTHONPATH: packages, PYTHONDONTWRITEBYTECODE: '1' };
  };
  return firstThatApplies({
    server: 'Python with packages from PyPI',
    ways: [{ origin: 'local', launch }],
    only: undefined,
    remedy: 'Install micromamba.',
  });
}
