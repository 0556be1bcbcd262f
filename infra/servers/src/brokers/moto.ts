import { installCondaPackages } from '../origins/conda-packages.js';
import type { Packages } from '../origins/packages.js';
import { pinnedPython } from '../tools/python.js';
import { locate, startBroker, type LocalBroker } from './local-broker.js';

export function prepareMoto(): Promise<Packages> {
  return locate('moto', 'Install micromamba.', async () =>
    installCondaPackages(['moto=5.1', await pinnedPython()]),
  );
}

/** moto, as an emulator of SNS and of the queues that subscribe to it. It keeps nothing across a kill. */
export async function startMoto(): Promise<LocalBroker> {
  const packages = await prepareMoto();
  const python = (...args: string[]): ReturnType<Packages['program']> =>
    packages.program('bin/python', ['-I', ...args]);
  return startBroker('moto', python('--version'), (port) => ({
    url: `http://127.0.0.1:${String(port)}`,
    program: python('-m', 'moto.server', '-H', '127.0.0.1', '-p', String(port)),
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
  }));
}
