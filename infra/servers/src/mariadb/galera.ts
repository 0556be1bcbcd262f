import { createHash, randomBytes } from 'node:crypto';
import { chmod, copyFile, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { MysqlOptions } from '../mysql/mysql-options.js';
import { startServerOfKind, type MysqlServer } from '../mysql/mysql-server.js';
import { localTool } from '../origins/choose.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { exclusively } from '../process/exclusive.js';
import { freePort } from '../process/free-port.js';
import { exists } from '../project-paths.js';
import { mariadbKind } from './mariadb.js';

/** The Debian release of the default MariaDB. */
const SUITE = 'trixie';

export interface GaleraCluster extends AsyncDisposable {
  /** The first node founds the cluster at each of its starts, so only the others can be restarted. */
  readonly nodes: readonly MysqlServer[];
}

/**
 * A Galera cluster of local MariaDB servers on loopback, with one node for each entry of `settings`. The later nodes join
 * by a state transfer with rsync, and so does one that is restarted without its `grastate.dat`.
 *
 * @throws ServerError as the start of any server.
 */
export async function startGalera(settings: readonly MysqlOptions['settings'][]): Promise<GaleraCluster> {
  const { provider, tools } = await prepareGalera();
  const env = { PATH: [tools, process.env['PATH']].join(path.delimiter) };
  const kind = { ...mariadbKind, local: { ...mariadbKind.local, env } };
  const password = randomBytes(12).toString('hex');
  const nodes: MysqlServer[] = [];
  const dispose = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]()));
  };
  let founder = '';
  try {
    for (const own of settings) {
      const [group, incremental, full] = [await address(), await address(), await address()];
      const cluster = {
        'gtid-strict-mode': 'OFF',
        'innodb-autoinc-lock-mode': '2',
        'wsrep-on': 'ON',
        'wsrep-provider': provider,
        'wsrep-provider-options': `gmcast.listen_addr=tcp://${group};ist.recv_addr=${incremental};gcache.size=8M`,
        'wsrep-cluster-address': `gcomm://${founder}`,
        'wsrep-node-address': group,
        'wsrep-sst-receive-address': full,
      };
      nodes.push(
        await startServerOfKind(kind, { origin: 'local', settings: { ...cluster, ...own }, password }),
      );
      founder ||= group;
    }
    return { nodes, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}

/** Downloads Galera's library and the tools of its state transfer, or finds them in the cache. */
export function prepareGalera(): Promise<{ provider: string; tools: string }> {
  return localTool('Galera', 'Run on Debian.', async () => ({
    provider: (await unpackDebianPackages(['galera-4'], SUITE)).path('usr/lib/galera/libgalera_smm.so'),
    tools: await transferTools(),
  }));
}

async function address(): Promise<string> {
  return `127.0.0.1:${String(await freePort())}`;
}

/** A folder with the scripts of the state transfer, and launchers for the unpacked programs that they call by name. */
async function transferTools(): Promise<string> {
  const packages = await unpackDebianPackages(['mariadb-server', 'rsync'], SUITE);
  // The launchers contain absolute paths, so a checkout that was moved, or shares the cache, needs its own.
  const location = createHash('sha256').update(packages.path('.')).digest('hex').slice(0, 8);
  const folder = packages.path(`transfer-tools-${location}`);
  await exclusively(`${folder}.lock`, async () => {
    if (await exists(folder)) return;
    const draft = `${folder}.draft`;
    await rm(draft, { recursive: true, force: true });
    await mkdir(path.join(draft, 'loaders'), { recursive: true });
    for (const script of ['wsrep_sst_rsync', 'wsrep_sst_common'])
      await copyFile(packages.path(`usr/bin/${script}`), path.join(draft, script));
    for (const name of ['rsync', 'my_print_defaults']) {
      const { file, args } = packages.program(`usr/bin/${name}`, []);
      // The script recognizes its daemon by the name of the process, which is that of the loader.
      await symlink(file, path.join(draft, 'loaders', name));
      const words = [path.join(folder, 'loaders', name), ...args].map((word) => `'${word}'`);
      await writeFile(path.join(draft, name), `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`);
      await chmod(path.join(draft, name), 0o755);
    }
    await rename(draft, folder);
  });
  return folder;
}
