import path from 'node:path';
import { firstThatApplies } from '../origins/choose.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { installPypiPackages } from '../origins/pypi-packages.js';
import { locatePostgres } from '../postgres/postgres-binaries.js';

const condaPackages = ['etcd=3.4.16', 'python=3.15', 'pip'];

/** Patroni with everything that it imports for etcd. */
const pypiPackages = [
  'patroni==4.1.6',
  'dnspython==2.9.2',
  'psutil==7.2.2',
  'psycopg2-binary==2.9.13',
  'python-dateutil==4.0.0',
  'python-etcd==0.4.5',
  'PyYAML==6.0.5',
  'tzdata==2026.6',
  'urllib3==2.8.1',
];

export interface PatroniPrograms {
  readonly etcd: string;
  readonly python: string;
  /** The folder of Patroni's Python packages. */
  readonly pythonPath: string;
  /** The folder of Postgres's programs. */
  readonly postgresBin: string;
}

/**
 * Downloads Patroni, etcd and this major version of Postgres, or finds them in the cache.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export function preparePatroni(version: string): Promise<PatroniPrograms> {
  return firstThatApplies({
    server: 'Patroni',
    ways: [{ origin: 'local', launch: () => install(version) }],
    only: undefined,
    remedy: 'Run on Linux, and install micromamba.',
  });
}

async function install(version: string): Promise<PatroniPrograms> {
  if (process.platform !== 'linux')
    throw new Error('only Linux can keep hold of the Postgres that it starts');
  const packages = await installCondaPackages(condaPackages);
  const python = packages.path('bin/python');
  const pythonPath = await installPypiPackages(python, ['--no-deps', ...pypiPackages]);
  const { postgres } = await locatePostgres(version);
  return { etcd: packages.path('bin/etcd'), python, pythonPath, postgresBin: path.dirname(postgres) };
}
