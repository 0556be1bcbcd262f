import { DockerContainer, dockerHost } from '../origins/docker-container.js';
import { freePort } from '../process/free-port.js';
import type { KafkaOptions } from './kafka-options.js';
import { kafkaVersion } from './kafka-pom.js';
import { commonSettings, nodeSettings, replicationSettings, type KafkaSettings } from './kafka-settings.js';

export const kafkaImage = `apache/kafka:${kafkaVersion}`;

const controllerPort = 9093;
/** The image's own, which its user may write to. */
const data = '/var/lib/kafka/data';

/** One broker in a container, which formats its storage itself. */
export async function launchDockerKafka(options: KafkaOptions): Promise<DockerContainer> {
  const port = await freePort();
  return DockerContainer.launch({
    image: kafkaImage,
    containerPort: port,
    port,
    environment: environmentOf(
      commonSettings,
      replicationSettings(1),
      options.settings ?? {},
      settingsAt(await dockerHost(), port),
    ),
    command: ['/etc/kafka/docker/run'], // the image's own
  });
}

/**
 * The port is the same inside the container and outside: the broker connects to its own advertised address, for example
 * to write the markers that end a transaction.
 */
function settingsAt(host: string, port: number): KafkaSettings {
  const node = { id: 1, port, controllerPort };
  return {
    ...nodeSettings(node, [node], data),
    listeners: `PLAINTEXT://:${String(node.port)},CONTROLLER://:${String(node.controllerPort)}`,
    'advertised.listeners': `PLAINTEXT://${host}:${String(port)}`,
  };
}

/** The variables by which the image takes settings, the later ones over the earlier ones. */
export function environmentOf(...layers: readonly KafkaSettings[]): Record<string, string> {
  const settings = Object.entries(Object.assign({}, ...layers) as KafkaSettings);
  const variable = (name: string): string =>
    `KAFKA_${name.replaceAll('_', '__').replaceAll('-', '___').replaceAll('.', '_').toUpperCase()}`;
  return Object.fromEntries(settings.map(([name, value]) => [variable(name), value]));
}
