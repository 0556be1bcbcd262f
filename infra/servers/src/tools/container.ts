import { appendFile, cp, mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { reasonOf, ServerError } from '../errors.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { runProgram } from '../process/run-program.js';

/** Strandline needs no more of a slim image than a shell, the basic commands and Node's libraries. `util-linux` has `setpriv`. */
const BASE_PACKAGES = ['dash', 'coreutils', 'util-linux', 'libstdc++6'];

/** Compiler headers and manuals, which are most of the files of Node's package. */
const UNUSED = /^(include|share\/(doc|man)|conda-meta)$/;

/**
 * The path of bubblewrap, which runs a program in namespaces of its own without a daemon.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`, also where this process may not create namespaces.
 */
export function bubblewrap(): Promise<string> {
  return available('bubblewrap', async () => {
    const file = (await installCondaPackages(['bubblewrap'])).path('bin/bwrap');
    await runProgram(
      { file, args: ['--unshare-pid', '--ro-bind', '/', '/', '--proc', '/proc', 'true'] },
      '/',
    );
    return file;
  });
}

/**
 * Writes a root file system that stands in for the image `node:MAJOR-SUITE-slim`. Like that, it has Debian's libraries, Node and npm
 * in /usr/local, and the user `node` with the id 1000.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export async function writeNodeImage(major: string, suite: string, root: string): Promise<void> {
  const [debian, node] = await available(`stand-in for node:${major}-${suite}-slim`, () =>
    Promise.all([unpackDebianPackages(BASE_PACKAGES, suite), installCondaPackages([`nodejs=${major}`])]),
  );
  const how = { recursive: true, verbatimSymlinks: true };
  await cp(debian.path(''), root, how);
  const filter = (file: string): boolean => !UNUSED.test(path.relative(node.path(''), file));
  await cp(node.path(''), path.join(root, 'usr/local'), { ...how, filter });
  for (const folder of ['dev', 'etc', 'home/node', 'proc', 'root', 'tmp', 'var/lib'])
    await mkdir(path.join(root, folder), { recursive: true });
  const users = 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n';
  await writeFile(path.join(root, 'etc/passwd'), users);
  await writeFile(path.join(root, 'etc/group'), 'root:x:0:\nnode:x:1000:\n');
  // An engine mounts these.
  for (const file of ['hosts', 'resolv.conf']) await appendFile(path.join(root, 'etc', file), '');
}

async function available<T>(what: string, get: () => Promise<T>): Promise<T> {
  try {
    return await get();
  } catch (error) {
    throw new ServerError(
      'SERVER_UNAVAILABLE',
      `No ${what}: ${reasonOf(error)}`,
      'Run on Debian with micromamba, as a user who may create namespaces. In Docker, that takes --privileged.',
      error,
    );
  }
}
