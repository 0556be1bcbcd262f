import path from 'node:path';
import { reasonOf } from '../errors.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { LocalProcess } from '../origins/local-process.js';
import { freePort } from '../process/free-port.js';
import { createRunDirectory, removeRunDirectory } from '../process/run-directory.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { commandAs, unprivilegedIdentity, writePrivateFile, type Program } from '../process/unprivileged.js';
import { defaultArguments, type RedisOptions } from './redis-options.js';

/** Debian 12 has 7.0, and older ones lack the multi-part append-only file that the tests look at. */
const oldestMajor = 7;

/** Redis from the PATH, the distribution's packages or conda-forge. */
export async function launchLocalRedis(options: RedisOptions, password: string): Promise<LocalProcess> {
  const redis = await (options.version === undefined ? locateRedis() : prepareRedis(options.version));
  const directory = await createRunDirectory('redis');
  try {
    const data = path.join(directory, 'data');
    const identity = await unprivilegedIdentity(data, redis(['--version']));
    const config = path.join(directory, 'redis.conf');
    await writePrivateFile(identity, config, `requirepass ${password}\n`);
    const port = options.port ?? (await freePort());
    const address = ['--bind', '127.0.0.1', '--port', String(port), '--dir', data];
    const server = redis([config, ...address, ...defaultArguments, ...(options.args ?? [])]);
    return await LocalProcess.launch(
      {
        directory,
        logFile: path.join(directory, 'server.log'),
        command: commandAs(identity, server, data),
        stopSignal: 'SIGKILL', // its data goes with it
        stopDeadlineMs: 5_000,
      },
      port,
      data,
    );
  } catch (error) {
    await removeRunDirectory(directory);
    throw error;
  }
}

type Redis = (args: readonly string[]) => Program;

const sources: Readonly<Record<string, () => Promise<Redis>>> = {
  async PATH() {
    const file = await findOnPath('redis-server');
    if (file === undefined) throw new Error('no redis-server');
    return (args) => ({ file, args });
  },
  async apt() {
    const packages = await unpackDebianPackages(['redis-server']);
    return (args) => packages.program('usr/bin/redis-server', args);
  },
  'conda-forge': () => prepareRedis(`redis:${String(oldestMajor)}`),
};

/** Downloads conda-forge's build of a `RedisOptions.version`. */
export async function prepareRedis(version: string): Promise<Redis> {
  const packages = await installCondaPackages([version.replace(':', '-server=')]);
  return (args) => packages.program(`bin/${version.replace(/:.*/, '-server')}`, args);
}

async function locateRedis(): Promise<Redis> {
  const reasons: string[] = [];
  for (const [name, locate] of Object.entries(sources)) {
    try {
      const redis = await locate();
      if ((await majorVersion(redis)) >= oldestMajor) return redis;
      reasons.push(`${name}: older than ${String(oldestMajor)}`);
    } catch (error) {
      reasons.push(`${name}: ${reasonOf(error)}`);
    }
  }
  throw new Error(reasons.join('; '));
}

async function majorVersion(redis: Redis): Promise<number> {
  const version = await runProgram(redis(['--version']), '/').catch(() => '');
  return Number(/v=(\d+)/.exec(version)?.[1] ?? 0);
}
