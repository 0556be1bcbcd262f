import { reasonOf, ServerError } from '../errors.js';
import { connectionStringIn, firstThatApplies } from '../origins/choose.js';
import { pullImage } from '../origins/docker-container.js';
import { startServer } from '../origins/server-handle.js';
import type { ServerProcess } from '../origins/server-process.js';
import { freePort } from '../process/free-port.js';
import { KafkaBroker, type KafkaServer } from './kafka-broker.js';
import { kafkaImage, launchDockerKafka } from './kafka-docker.js';
import { whatKafkaNeeds } from './kafka-java.js';
import { launchLocalBroker, prepareLocalKafka } from './kafka-local.js';
import { askForBrokers } from './kafka-metadata.js';
import type { KafkaOptions } from './kafka-options.js';
import type { KafkaNode } from './kafka-settings.js';
import { kafkaId } from './kafka-storage.js';

/** Brokers to begin with, as in `127.0.0.1:9092,127.0.0.1:9094`. */
export const kafkaBrokersVariable = 'STRANDLINE_TEST_KAFKA_BROKERS';

const server = 'Kafka';
const remedy = `Set ${kafkaBrokersVariable} to the addresses of brokers, or start Docker, or install ${whatKafkaNeeds}.`;

/**
 * A Kafka of one broker for tests: the one that `STRANDLINE_TEST_KAFKA_BROKERS` names, unless the options ask for a broker
 * of their own; else Apache Kafka's jars, which Maven downloads into the project's cache, on the machine's Java; else a
 * container.
 *
 * @throws ServerError `SERVER_UNAVAILABLE` with the reason of each way, `SERVER_START_FAILED` with the log.
 */
export async function startKafka(options: KafkaOptions = {}): Promise<KafkaServer> {
  const given = connectionStringIn(kafkaBrokersVariable, options);
  return given === undefined ? startServer(() => launchKafka(options), false) : tryGivenBrokers(given);
}

/** Gets onto this machine what `startKafka` needs, so that it takes seconds. */
export async function prepareKafka(): Promise<void> {
  if (connectionStringIn(kafkaBrokersVariable, {}) !== undefined) return;
  await firstThatApplies({
    server,
    ways: [
      { origin: 'local', launch: prepareLocalKafka },
      { origin: 'docker', launch: () => pullImage(kafkaImage) },
    ],
    only: undefined,
    remedy,
  });
}

async function launchKafka(options: KafkaOptions): Promise<KafkaBroker> {
  const launched = await firstThatApplies<ServerProcess>({
    server,
    ways: [
      { origin: 'local', launch: () => launchLocalKafka(options) },
      { origin: 'docker', launch: () => launchDockerKafka(options) },
    ],
    only: options.origin,
    remedy,
  });
  return new KafkaBroker([`${launched.host}:${String(launched.port)}`], launched);
}

async function launchLocalKafka(options: KafkaOptions): Promise<ServerProcess> {
  const node: KafkaNode = { id: 1, port: await freePort(), controllerPort: await freePort() };
  const settings = options.settings ?? {};
  return launchLocalBroker({ node, cluster: [node], clusterId: kafkaId(), settings });
}

/** Brokers were named, so none takes their place when they fail. */
async function tryGivenBrokers(given: string): Promise<KafkaServer> {
  const brokers = given.split(',').map((address) => address.trim());
  try {
    for (const address of brokers) await askForBrokers(address);
  } catch (error) {
    throw new ServerError(
      'SERVER_UNAVAILABLE',
      `The brokers that ${kafkaBrokersVariable} names can't be used: ${reasonOf(error)}.`,
      `Correct ${kafkaBrokersVariable}, or unset it to have a broker started.`,
      error,
    );
  }
  return new KafkaBroker(brokers, undefined);
}
