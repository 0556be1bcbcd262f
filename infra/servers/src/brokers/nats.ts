import { randomBytes } from 'node:crypto';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { findOnPath } from '../process/run-program.js';
import type { Program } from '../process/unprivileged.js';
import { locate, startBroker, type LocalBroker } from './local-broker.js';

/** nats-server from the PATH or from the distribution's packages. */
export function prepareNats(): Promise<(args: readonly string[]) => Program> {
  return locate('NATS', 'Install nats-server, or run on Debian or Ubuntu.', async () => {
    const file = await findOnPath('nats-server');
    if (file !== undefined) return (args: readonly string[]): Program => ({ file, args });
    const packages = await unpackDebianPackages(['nats-server']);
    return (args) => packages.program('usr/sbin/nats-server', args);
  });
}

/**
 * One NATS server with JetStream, whose streams survive a kill.
 *
 * @param settings further lines of its configuration, in which `$PASSWORD` is that of the user `test`
 */
export async function startNats(settings = ''): Promise<LocalBroker> {
  const nats = await prepareNats();
  const password = randomBytes(12).toString('hex');
  return startBroker('NATS', nats(['--version']), (port, data) => ({
    url: `nats://test:${password}@127.0.0.1:${String(port)}`,
    program: nats(['-c', 'nats.conf', '-js', '-sd', data, '-a', '127.0.0.1', '-p', String(port)]),
    files: {
      'nats.conf': `PASSWORD: "${password}"\nauthorization { user: test, password: $PASSWORD }\n${settings}\n`,
    },
  }));
}
