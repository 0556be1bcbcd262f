import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { installCondaPackages } from '../origins/conda-packages.js';
import type { Packages } from '../origins/packages.js';
import { freePort } from '../process/free-port.js';
import { locate, startBroker, type LocalBroker } from './local-broker.js';

export interface RabbitmqOptions {
  /** Further lines of `rabbitmq.conf`, by name. */
  readonly settings?: Readonly<Record<string, string | number>>;
}

export interface RabbitmqServer extends LocalBroker {
  /** The management API, which takes the login of `url`. */
  readonly managementUrl: string;
}

/** Erlang would start epmd as a daemon, which would outlive the run. As a child of this shell it is killed with the broker. */
const SCRIPT = 'epmd & "$0"; kill $!';

export function prepareRabbitmq(): Promise<Packages> {
  return locate('RabbitMQ', 'Install micromamba.', () => installCondaPackages(['rabbitmq-server=4.2']));
}

/** One RabbitMQ node with the management and consistent-hash plugins, whose durable queues survive a kill. */
export async function startRabbitmq({ settings = {} }: RabbitmqOptions = {}): Promise<RabbitmqServer> {
  const packages = await prepareRabbitmq();
  const password = randomBytes(12).toString('hex');
  let managementPort = 0;
  const broker = await startBroker(
    'RabbitMQ',
    { file: 'test', args: ['-x', packages.path('bin/erl')] },
    async (port, data) => {
      managementPort = await freePort();
      const config = {
        'listeners.tcp.1': `127.0.0.1:${String(port)}`,
        'management.tcp.ip': '127.0.0.1',
        'management.tcp.port': managementPort,
        'distribution.listener.interface': '127.0.0.1',
        default_user: 'test',
        default_pass: `'${password}'`,
        'log.console.level': 'warning',
        ...settings,
      };
      return {
        url: `amqp://test:${password}@127.0.0.1:${String(port)}`,
        program: { file: 'sh', args: ['-c', SCRIPT, packages.path('lib/rabbitmq/sbin/rabbitmq-server')] },
        files: {
          'rabbitmq.conf': Object.entries(config)
            .map(([name, value]) => `${name} = ${String(value)}\n`)
            .join(''),
          plugins: '[rabbitmq_management,rabbitmq_consistent_hash_exchange].\n',
        },
        env: {
          PATH: `${packages.path('bin')}:${process.env['PATH'] ?? ''}`,
          ERL_EPMD_ADDRESS: '127.0.0.1',
          ERL_EPMD_PORT: String(await freePort()),
          // This also reaches the short-lived node that RabbitMQ starts. Busy waiting would take the processor from the tests.
          ERL_AFLAGS:
            '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none',
          RABBITMQ_NODENAME: 'rabbit@localhost',
          RABBITMQ_DIST_PORT: String(await freePort()),
          RABBITMQ_CONFIG_FILE: path.join(data, 'rabbitmq.conf'),
          RABBITMQ_ENABLED_PLUGINS_FILE: path.join(data, 'plugins'),
          RABBITMQ_MNESIA_BASE: path.join(data, 'store'),
          RABBITMQ_LOG_BASE: data,
          RABBITMQ_LOGS: '-',
        },
      };
    },
  );
  return { ...broker, managementUrl: `http://127.0.0.1:${String(managementPort)}` };
}
