import { firstThatApplies } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { installPypiPackages } from '../origins/pypi-packages.js';
import { pinnedPython } from './python.js';
import type { Tool } from './tool.js';

const LIBRARIES = [
  'SQLAlchemy~=2.1.11',
  'alembic~=1.21',
  'Django~=6.1.4',
  'psycopg[binary]~=3.3.11',
  'PyMySQL~=1.2',
];

/**
 * Python with SQLAlchemy 2.1, Alembic, Django 6.1, psycopg, mysqlclient and PyMySQL.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export function pythonOrmsTool(): Promise<Tool> {
  const launch = async (): Promise<Tool> => {
    // PyPI's mysqlclient would need a C compiler and MySQL's headers.
    const file = (await installCondaPackages(['mysqlclient', await pinnedPython(), 'pip'])).path(
      'bin/python',
    );
    const env = { PYTHONPATH: await installPypiPackages(file, LIBRARIES) };
    return { env, program: (args) => ({ file, args: ['-P', '-s', '-B', ...args] }) };
  };
  return firstThatApplies({
    server: 'SQLAlchemy and Django',
    ways: [{ origin: 'local', launch }],
    only: undefined,
    remedy: 'Install micromamba.',
  });
}
