import { firstThatApplies } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import type { Tool } from './tool.js';

/**
 * Python with SQLAlchemy 2.0, Alembic, Django 5.2, psycopg, mysqlclient and PyMySQL.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export async function pythonOrmsTool(): Promise<Tool> {
  const launch = (): ReturnType<typeof installCondaPackages> =>
    installCondaPackages([
      'sqlalchemy=2.0',
      'alembic=1',
      'django=5.2',
      'psycopg=3',
      'mysqlclient',
      'pymysql',
      'python=3.12',
    ]);
  const packages = await firstThatApplies({
    server: 'SQLAlchemy and Django',
    ways: [{ origin: 'local', launch }],
    only: undefined,
    remedy: 'Install micromamba.',
  });
  return { env: {}, program: (args) => packages.program('bin/python', ['-I', '-B', ...args]) };
}
