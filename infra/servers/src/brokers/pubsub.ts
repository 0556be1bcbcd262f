import { readdir, realpath } from 'node:fs/promises';
import path from 'node:path';
import { firstThatApplies } from '../origins/choose.js';
import { DockerContainer } from '../origins/docker-container.js';
import { ServerHandle } from '../origins/server-handle.js';
import { findOnPath } from '../process/run-program.js';
import type { Program } from '../process/unprivileged.js';
import { findJava } from '../tools/java.js';
import { startBroker, type LocalBroker } from './local-broker.js';

/** Google's emulator of Pub/Sub, which no package registry has. It keeps nothing across a kill. */
export function startPubsub(): Promise<LocalBroker> {
  return firstThatApplies({
    server: 'Pub/Sub emulator',
    ways: [
      { origin: 'local', launch: fromCloudSdk },
      { origin: 'docker', launch: inContainer },
    ],
    only: undefined,
    remedy: 'Install Java 17 or newer and the component pubsub-emulator of gcloud, or start Docker.',
  });
}

async function fromCloudSdk(): Promise<LocalBroker> {
  const gcloud = await findOnPath('gcloud');
  if (gcloud === undefined) throw new Error('no gcloud on the PATH');
  const folder = path.join(await realpath(gcloud), '../../platform/pubsub-emulator/lib');
  const jar = (await readdir(folder)).find((name) => /^cloud-pubsub-emulator.*\.jar$/.test(name));
  if (jar === undefined) throw new Error(`no emulator in ${folder}`);
  const { file } = await findJava(17);
  const java = (...args: string[]): Program => ({
    file,
    args: ['-Xmx1g', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', ...args],
  });
  return startBroker('PubSub', java('--dry-run', '-jar', path.join(folder, jar)), (port) => ({
    url: `http://127.0.0.1:${String(port)}`,
    program: java('-jar', path.join(folder, jar), '--host=127.0.0.1', `--port=${String(port)}`),
  }));
}

async function inContainer(): Promise<LocalBroker> {
  const container = await DockerContainer.launch({
    image: 'gcr.io/google.com/cloudsdktool/google-cloud-cli:emulators',
    containerPort: 8085,
    command: ['gcloud', 'beta', 'emulators', 'pubsub', 'start', '--host-port=0.0.0.0:8085'],
    upMessage: /Server started/,
  });
  const url = `http://${container.host}:${String(container.port)}`;
  const handle = new ServerHandle('PubSub', container, async () => void (await (await fetch(url)).text()));
  return {
    url,
    kill: () => handle.kill(),
    start: () => handle.start(),
    [Symbol.asyncDispose]: () => handle.close(),
  };
}
