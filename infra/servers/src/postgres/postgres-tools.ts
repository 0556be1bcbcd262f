import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { runProgram } from '../process/run-program.js';
import { unprivilegedIdentity, writePrivateFile } from '../process/unprivileged.js';
import { locatePostgres } from './postgres-binaries.js';
import { completeFile, passwordFile } from './postgres-local.js';
import { defaultSettings, settingArguments, superuser } from './postgres-options.js';

/** The options with which `startPostgres` runs a cluster. */
interface PersistedCluster {
  readonly version: string;
  readonly persistTo: string;
}

/** Runs `initdb` and `pg_upgrade` for a cluster that is stopped. An error has the output of `pg_upgrade` in `stdout`. */
export async function upgradePostgres(from: PersistedCluster, to: PersistedCluster): Promise<void> {
  const [oldBin, newBin] = [await binOf(from.version), await binOf(to.version)];
  const [oldData, newData] = [path.join(from.persistTo, 'data'), path.join(to.persistTo, 'data')];
  const initdb = path.join(newBin, 'initdb');
  const identity = await unprivilegedIdentity(to.persistTo, { file: initdb, args: ['--version'] });
  const password = (await readFile(path.join(from.persistTo, passwordFile), 'utf8')).trim();
  await writePrivateFile(identity, path.join(to.persistTo, passwordFile), password);
  const run = (file: string, ...args: string[]): Promise<string> =>
    runProgram({ file, args: ['-U', superuser, '--no-sync', ...args] }, to.persistTo, identity, {
      PGPASSWORD: password,
    });
  // The checksum settings must match, and the default changed with version 18.
  const checksums = Number(from.version) < 18 && Number(to.version) >= 18 ? ['--no-data-checksums'] : [];
  const access = [`--pwfile=${passwordFile}`, '--auth=scram-sha-256'];
  await run(initdb, '-D', newData, ...access, '--encoding=UTF8', '--locale=C', ...checksums);
  const settings = settingArguments(defaultSettings).join(' ');
  await run(
    path.join(newBin, 'pg_upgrade'),
    ...['-b', oldBin, '-B', newBin, '-d', oldData, '-D', newData, '-o', settings, '-O', settings],
  );
  await writeFile(path.join(to.persistTo, completeFile), '');
}

/** Runs `pg_resetwal` on a cluster that is stopped. All of its rows must be frozen, and it must have no replication slot. */
export async function setNextTransactionId(
  { version, persistTo }: PersistedCluster,
  id: number,
): Promise<void> {
  const [file, data] = [path.join(await binOf(version), 'pg_resetwal'), path.join(persistTo, 'data')];
  const identity = await unprivilegedIdentity(persistTo, { file, args: ['--version'] });
  await runProgram({ file, args: ['-x', String(id), '-u', String(id), data] }, persistTo, identity);
  // The server reads the status of that transaction, from a file that has four of them in each byte.
  const segment = Math.floor(id / 2 ** 20)
    .toString(16)
    .toUpperCase()
    .padStart(4, '0');
  await writePrivateFile(identity, path.join(data, 'pg_xact', segment), '\0'.repeat(2 ** 18));
}

/** Copies the roles and one database to another server, with `pg_dumpall`, `pg_dump` and `pg_restore` of this version. */
export async function dumpPostgres(
  version: string,
  database: string,
  from: string,
  to: string,
): Promise<void> {
  const bin = await binOf(version);
  const folder = await mkdtemp(path.join(tmpdir(), 'strandline-dump-'));
  const run = (program: string, url: string, ...args: string[]): Promise<string> => {
    const { hostname: PGHOST, port: PGPORT, username: PGUSER, password: PGPASSWORD } = new URL(url);
    const env = { PGHOST, PGPORT, PGUSER, PGPASSWORD };
    return runProgram({ file: path.join(bin, program), args }, folder, undefined, env);
  };
  try {
    await run('pg_dumpall', from, '--roles-only', '--file=roles.sql');
    await run('pg_dump', from, '--format=custom', '--file=database.dump', database);
    // Creating the superuser fails, and altering it must not change its password.
    const roles = (await readFile(path.join(folder, 'roles.sql'), 'utf8'))
      .split('\n')
      .filter((line) => /^(CREATE|ALTER|GRANT) /.test(line) && !line.includes(` ROLE ${superuser}`));
    await run('psql', to, '--no-psqlrc', '--command', roles.join('\n'));
    await run('pg_restore', to, '--create', '--exit-on-error', '--dbname=postgres', 'database.dump');
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Runs a client program of this version, such as `pg_dump`, and returns what it prints. */
export async function runPostgresTool(
  version: string,
  program: string,
  args: readonly string[],
): Promise<string> {
  return runProgram({ file: path.join(await binOf(version), program), args }, tmpdir());
}

async function binOf(version: string): Promise<string> {
  const { postgres } = await localTool(`tools of Postgres ${version}`, 'Install micromamba.', () =>
    locatePostgres(version),
  );
  return path.dirname(postgres);
}
