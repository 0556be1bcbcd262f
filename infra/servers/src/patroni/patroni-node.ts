import path from 'node:path';
import { LocalProcess } from '../origins/local-process.js';
import { ServerHandle, startServer } from '../origins/server-handle.js';
import { defaultSettings, localSettings, superuser } from '../postgres/postgres-options.js';
import { freePort } from '../process/free-port.js';
import { createRunDirectory, removeRunDirectory } from '../process/run-directory.js';
import {
  commandAs,
  makePrivateDirectory,
  unprivilegedIdentity,
  writePrivateFile,
} from '../process/unprivileged.js';
import type { Etcd } from './etcd.js';
import type { PatroniPrograms } from './patroni-programs.js';

/** The cluster's name. Its keys in etcd begin with `/service/test/`. */
export const scope = 'test';

/**
 * Patroni detaches the postmaster, which would then outlive a killed run. This parent adopts it instead of init
 * (36 is PR_SET_CHILD_SUBREAPER), so the whole node stays one tree of processes.
 */
const adoptingParent = `
import ctypes, os, subprocess, sys
if ctypes.CDLL(None).prctl(36, 1, 0, 0, 0) != 0: sys.exit('cannot adopt orphans')
subprocess.Popen([sys.executable, '-m', 'patroni', 'patroni.yml'])
while True: os.wait()
`;

/** One Patroni with its Postgres. */
export interface PatroniNode extends AsyncDisposable {
  readonly name: string;
  /** The superuser's connection string. */
  readonly url: string;
  /** The REST API's `/primary`, which answers 200 only on the leader. */
  readonly healthUrl: string;
  /** Calls Patroni's REST API, and throws with the answer unless it succeeds. */
  request(method: string, route: string, body?: object): Promise<string>;
  /** SIGKILL to Patroni and Postgres, as when the machine fails. */
  kill(): Promise<void>;
  /** Starts a killed node on the same ports and data. Resolves when its Postgres runs as the primary or as a standby. */
  start(): Promise<void>;
  /** The end of the log of Patroni and Postgres. */
  logTail(): Promise<string>;
}

export interface NodeOptions {
  readonly programs: PatroniPrograms;
  readonly etcd: Etcd;
  /** Of the superuser, the replication role and the REST API. */
  readonly password: string;
  /** Patroni's dynamic configuration, which the first node writes to etcd. */
  readonly config: object;
}

export function startPatroniNode(name: string, options: NodeOptions): Promise<PatroniNode> {
  const { programs, password } = options;
  return startServer(async () => {
    const directory = await createRunDirectory('patroni');
    try {
      const data = path.join(directory, 'data');
      const identity = await unprivilegedIdentity(data, { file: programs.python, args: ['--version'] });
      const home = await makePrivateDirectory(identity, path.join(directory, 'home'));
      const [port, apiPort] = [await freePort(), await freePort()];
      const [address, api] = [`127.0.0.1:${String(port)}`, `127.0.0.1:${String(apiPort)}`];
      const config = nodeConfig(options, { name, address, api, data, home });
      await writePrivateFile(identity, path.join(home, 'patroni.yml'), JSON.stringify(config));
      const spec = {
        directory,
        logFile: path.join(directory, 'server.log'),
        command: {
          ...commandAs(identity, { file: programs.python, args: ['-c', adoptingParent] }, home),
          env: { HOME: home, PYTHONPATH: programs.pythonPath },
        },
        // The data is discarded, so go straight to the deadline, at which child processes are killed too.
        stopSignal: 'SIGCONT',
        stopDeadlineMs: 0,
      } as const;
      const request: PatroniNode['request'] = async (method, route, body) => {
        const response = await fetch(`http://${api}${route}`, {
          method,
          headers: { authorization: `Basic ${btoa(`${superuser}:${password}`)}` },
          ...(body !== undefined && { body: JSON.stringify(body) }),
        });
        const text = await response.text();
        if (!response.ok)
          throw new Error(`${name} answered ${route} with ${String(response.status)}: ${text}`);
        return text;
      };
      const server = await LocalProcess.launch(spec, port, data);
      const handle = new ServerHandle('Patroni', server, async () => {
        await request('GET', '/read-only');
      });
      return {
        name,
        url: `postgres://${superuser}:${password}@${address}/postgres`,
        healthUrl: `http://${api}/primary`,
        handle,
        request,
        kill: () => handle.kill(),
        start: () => handle.start(),
        logTail: () => server.logTail(),
        [Symbol.asyncDispose]: () => handle.close(),
      };
    } catch (error) {
      await removeRunDirectory(directory);
      throw error;
    }
  }, false);
}

function nodeConfig(
  { programs, etcd, password, config }: NodeOptions,
  { name, address, api, data, home }: Record<'name' | 'address' | 'api' | 'data' | 'home', string>,
): object {
  const { wal_level, fsync, wal_writer_delay } = defaultSettings;
  return {
    scope,
    name,
    etcd3: etcd.client,
    restapi: { listen: api, connect_address: api, authentication: { username: superuser, password } },
    watchdog: { mode: 'off' },
    bootstrap: {
      initdb: [{ encoding: 'UTF8' }, { locale: 'C' }, 'data-checksums', 'no-sync'],
      dcs: {
        // React within a second, but do not take a busy machine for a failed one.
        loop_wait: 1,
        retry_timeout: 40,
        ttl: 90,
        postgresql: { use_pg_rewind: true, parameters: { wal_level } },
        ...config,
      },
    },
    postgresql: {
      listen: address,
      connect_address: address,
      bin_dir: programs.postgresBin,
      data_dir: data,
      pgpass: path.join(home, 'pgpass'),
      authentication: {
        superuser: { username: superuser, password },
        replication: { username: 'replicator', password },
      },
      pg_hba: ['all', 'replication'].map((database) => `host ${database} all 127.0.0.1/32 scram-sha-256`),
      basebackup: [{ checkpoint: 'fast' }, 'no-sync'],
      parameters: { ...localSettings, fsync, wal_writer_delay, wal_retrieve_retry_interval: '200ms' },
    },
  };
}
