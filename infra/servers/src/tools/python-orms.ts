import { firstThatApplies } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import type { Tool } from './tool.js';

/**
 * Python with SQLAlchemy 2.0 and psycopg.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export async function sqlalchemyTool(): Promise<Tool> {
  const launch = (): ReturnType<typeof installCondaPackages> =>
    installCondaPackages(['sqlalchemy=2.0', 'psycopg=3', 'python=3.12']);
  const packages = await firstThatApplies({
    server: 'SQLAlchemy',
    ways: [{ origin: 'local', launch }],
    only: undefined,
    remedy: 'Install micromamba.',
  });
  return { env: {}, program: (args) => packages.program('bin/python', ['-I', '-B', ...args]) };
}
