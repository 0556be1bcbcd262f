import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { NpmPackages } from './npm-packages.js';
import { ROOT } from './programs.js';

const packagesIn = (folder: string): NpmPackages =>
  new NpmPackages({
    source: path.join(ROOT, 'test', 'integration', 'orms', 'outbox-libraries', folder),
    cache: path.join(ROOT, '.cache', 'outbox-libraries'),
    afterwards: generatePrismaClients,
  });

/** The ORMs and query builders that the tests and the benchmark run on. */
export const ormPackages = packagesIn('npm');

/** The releases at both ends of the ranges in docs/reference/limits.md. Only the long suite installs them. */
export const ormReleases = { oldest: packagesIn('oldest'), newest: packagesIn('newest') };

/**
 * Prisma's clients run without an engine, and are made without one. Its command would all the same download the one for
 * schemas, and in version 6 the one for queries, unless it is told of files that are there.
 */
async function generatePrismaClients(directory: string): Promise<void> {
  const env = {
    ...process.env,
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    PRISMA_QUERY_ENGINE_LIBRARY: process.execPath,
    CHECKPOINT_DISABLE: '1',
  };
  const command = path.join('node_modules', 'prisma', 'build', 'index.js');
  for (const schema of ['postgres.prisma', 'mysql.prisma'])
    await promisify(execFile)(process.execPath, [command, 'generate', '--schema', schema, '--no-hints'], {
      cwd: directory,
      env,
    });
}
