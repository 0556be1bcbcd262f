import { readdir, realpath } from 'node:fs/promises';
import path from 'node:path';
import { firstThatApplies } from '../origins/choose.js';
import { DockerContainer, pullImage } from '../origins/docker-container.js';
import { ServerHandle, startServer } from '../origins/server-handle.js';
import { findOnPath } from '../process/run-program.js';
import type { Program } from '../process/unprivileged.js';
import { findJava } from '../tools/java.js';
import { startBroker, type LocalBroker } from './local-broker.js';

const image = 'gcr.io/google.com/cloudsdktool/google-cloud-cli:emulators';

/** A way only finds the emulator, so that one which does not start fails its tests instead of skipping them. */
type Start = () => Promise<LocalBroker>;

/** Google's emulator of Pub/Sub, which no package registry has. It keeps nothing across a kill. */
export async function startPubsub(): Promise<LocalBroker> {
  const start = await firstThatApplies<Start>({
    server: 'Pub/Sub emulator',
    ways: [
      { origin: 'local', launch: fromCloudSdk },
      { origin: 'docker', launch: fromImage },
    ],
    only: undefined,
    remedy: 'Install Java 17 or newer and the component pubsub-emulator of gcloud, or start Docker.',
  });
  return start();
}

async function fromCloudSdk(): Promise<Start> {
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
  return () =>
    startBroker('PubSub', java('--dry-run', '-jar', path.join(folder, jar)), (port) => ({
      url: `http://127.0.0.1:${String(port)}`,
      program: java('-jar', path.join(folder, jar), '--host=127.0.0.1', `--port=${String(port)}`),
    }));
}

async function fromImage(): Promise<Start> {
  await pullImage(image);
  return () => startServer(inContainer, false);
}

async function inContainer(): Promise<LocalBroker & { readonly handle: ServerHandle }> {
  const container = await DockerContainer.launch({
    image,
    containerPort: 8085,
    command: ['gcloud', 'beta', 'emulators', 'pubsub', 'start', '--host-port=0.0.0.0:8085'],
  });
  const url = `http://${container.host}:${String(container.port)}`;
  const handle = new ServerHandle('PubSub', container, async () => {
    await (await fetch(url)).text();
  });
  return {
    url,
    handle,
    kill: () => handle.kill(),
    start: () => handle.start(),
    [Symbol.asyncDispose]: () => handle.close(),
  };
}
