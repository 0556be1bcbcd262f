import { locate, startBroker, type LocalBroker } from '../brokers/local-broker.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { findOnPath } from '../process/run-program.js';
import type { Program } from '../process/unprivileged.js';

export interface HaproxyBackend {
  /** A connection string of a server on 127.0.0.1. */
  readonly url: string;
  /** An HTTP address that answers 200 while the server is healthy. Without it, accepting a connection is enough. */
  readonly healthUrl?: string;
}

export interface HaproxyOptions {
  readonly backends: readonly [HaproxyBackend, ...HaproxyBackend[]];
  /** Whether a new connection goes to the first healthy backend, or to each healthy one in turn. */
  readonly balance: 'first' | 'roundrobin';
}

/** haproxy from the PATH or from the distribution's packages. */
export function prepareHaproxy(): Promise<(args: readonly string[]) => Program> {
  return locate('HAProxy', 'Install haproxy, or run on Debian or Ubuntu.', async () => {
    const file = await findOnPath('haproxy');
    if (file !== undefined) return (args: readonly string[]): Program => ({ file, args });
    const packages = await unpackDebianPackages(['haproxy']);
    return (args) => packages.program('usr/sbin/haproxy', args);
  });
}

/**
 * One HAProxy in TCP mode. Its `url` is the first backend's, with the proxy's port. Every backend counts as healthy until its
 * first check, which is within three seconds of the start.
 */
export async function startHaproxy(options: HaproxyOptions): Promise<LocalBroker> {
  const haproxy = await prepareHaproxy();
  return startBroker('HAProxy', haproxy(['-v']), (port) => ({
    url: Object.assign(new URL(options.backends[0].url), { port: String(port) }).href,
    program: haproxy(['-db', '-f', 'haproxy.cfg']),
    files: { 'haproxy.cfg': configuration(options, port) },
  }));
}

/**
 * The timeouts and checks are those of Patroni's sample haproxy.cfg. A backend stays in use for up to nine seconds after it has
 * become unhealthy, and then loses its connections.
 */
function configuration({ backends, balance }: HaproxyOptions, port: number): string {
  const servers = backends.map(({ url, healthUrl = url }, n) => {
    return `  server node${String(n)} ${new URL(url).host} check port ${new URL(healthUrl).port}`;
  });
  const [{ healthUrl }] = backends;
  return `global
  maxconn 200
  nbthread 1
defaults
  mode tcp
  retries 2
  timeout connect 4s
  timeout check 5s
  timeout client 30m
  timeout server 30m
listen database
  bind 127.0.0.1:${String(port)}
  balance ${balance}
  ${healthUrl === undefined ? '' : `option httpchk GET ${new URL(healthUrl).pathname}`}
  default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
${servers.join('\n')}
`;
}
