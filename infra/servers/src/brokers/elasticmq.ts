import { mavenJars } from '../origins/maven-jars.js';
import type { Program } from '../process/unprivileged.js';
import { findJava } from '../tools/java.js';
import { locate, startBroker, type LocalBroker } from './local-broker.js';

const version = '1.7.1';
const MAIN_CLASS = 'org.elasticmq.server.Main';

export function prepareElasticmq(): Promise<(...args: string[]) => Program> {
  return locate('ElasticMQ', 'Install Java 17 or newer and Maven.', async () => {
    const { file } = await findJava(17);
    const dependencies = [['org.elasticmq', 'elasticmq-server_2.13', version]] as const;
    const jars = await mavenJars({ name: 'elasticmq', title: 'ElasticMQ', version, dependencies });
    // A better compiler or collector would not pay off within a test.
    const options = ['-Xmx1g', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData'];
    return (...args) => ({ file, args: [...options, '-cp', jars.join(':'), ...args, MAIN_CLASS] });
  });
}

/** ElasticMQ, as an emulator of SQS. Unless it is `persistent`, it keeps nothing across a kill. */
export async function startElasticmq({
  persistent = false,
}: { readonly persistent?: boolean } = {}): Promise<LocalBroker> {
  const java = await prepareElasticmq();
  return startBroker('ElasticMQ', java('--dry-run'), (port, data) => ({
    url: `http://127.0.0.1:${String(port)}`,
    program: java('-Dconfig.file=elasticmq.conf'),
    files: {
      'elasticmq.conf': `include classpath("application.conf")
node-address { host = "127.0.0.1", port = ${String(port)} }
rest-sqs { bind-hostname = "127.0.0.1", bind-port = ${String(port)}, sqs-limits = strict }
rest-stats.enabled = false
messages-storage { enabled = ${String(persistent)}, uri = "jdbc:h2:${data}/messages;WRITE_DELAY=0" }
`,
    },
  }));
}
