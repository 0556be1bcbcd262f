import { unescape } from 'node:querystring';
import type { Finding } from '@strandline/core';
import { reasonOf } from '../shared/errors.js';
import { fail, pass, unchecked, warn } from '../shared/findings.js';
import { loginOf } from '../shared/options.js';
import type { ValidOptions } from './options.js';

interface Binding {
  readonly destination: string;
  readonly destination_type: string;
  readonly routing_key: string;
}

interface Queue {
  readonly name: string;
  readonly durable: boolean;
  readonly auto_delete: boolean;
  readonly arguments: Readonly<Record<string, unknown>>;
}

/** Reads `/api/<kind>/<virtual host>/<path>`. */
type Read = <T>(kind: 'exchanges' | 'queues', path: string) => Promise<T>;

const REMEDY =
  'Enable the plugin rabbitmq_management, give the user the tag management, and set managementUrl, such as http://host:15672.';

/** Checks bindings and queues. AMQP cannot list them, and a test message would reach consumers, so this asks the management API. */
export async function checkTopology(options: ValidOptions, signal: AbortSignal): Promise<Finding[]> {
  const api = managementUrlOf(options);
  const subject = options.queue === undefined ? 'routing' : 'durable';
  if (api === null) return [unchecked(subject, 'only the management API shows bindings and queues', REMEDY)];
  const read = reader(
    api,
    new URL(options.url),
    AbortSignal.any([signal, AbortSignal.timeout(options.timeout)]),
  );
  try {
    if (options.queue !== undefined) return await checkQueues([options.queue], read);
    const exchange = encodeURIComponent(options.exchange);
    const { type } = await read<{ type: string }>('exchanges', exchange);
    const bindings = await read<Binding[]>('exchanges', `${exchange}/bindings/source`);
    const queues = bindings.flatMap((binding) =>
      binding.destination_type === 'queue' ? binding.destination : [],
    );
    return [judgeBindings(options, type, bindings), ...(await checkQueues([...new Set(queues)], read))];
  } catch (error) {
    return [unchecked(subject, `the management API at ${api.origin} failed (${reasonOf(error)})`, REMEDY)];
  }
}

function managementUrlOf({ managementUrl, url }: ValidOptions): URL | null {
  if (managementUrl !== undefined) return new URL(managementUrl);
  const { protocol, hostname, port } = new URL(url);
  const [scheme, standardPort] = protocol === 'amqps:' ? ['https', '5671'] : ['http', '5672'];
  return port === '' || port === standardPort ? new URL(`${scheme}://${hostname}:1${standardPort}`) : null;
}

function reader(api: URL, amqp: URL, signal: AbortSignal): Read {
  const { user, pass: password } = loginOf(api.username === '' ? amqp : api);
  // The default login is that of amqplib.
  const login = user === '' ? 'guest:guest' : `${user}:${password}`;
  const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
  const virtualHost = encodeURIComponent(unescape(amqp.pathname.slice(1)) || '/');
  const base = api.origin + api.pathname.replace(/(\/api)?\/?$/, '');
  return async <T>(kind: string, path: string): Promise<T> => {
    const response = await fetch(`${base}/api/${kind}/${virtualHost}/${path}`, {
      headers,
      signal,
      redirect: 'error',
    });
    const text = await response.text();
    if (!response.ok) throw Object.assign(new Error(), { code: `HTTP ${String(response.status)}` });
    return JSON.parse(text) as T;
  };
}

function judgeBindings(
  { exchange, routingKey }: ValidOptions,
  type: string,
  bindings: readonly Binding[],
): Finding {
  const remedy = `Bind a durable queue to ${exchange}.`;
  if (bindings.length === 0) return fail('routing', `the exchange ${exchange} has no binding`, remedy);
  const found = `bindings of the ${type} exchange ${exchange}: ${String(bindings.length)}`;
  if (type === 'direct' && typeof routingKey === 'string') {
    const other = "Set routingKey to the key of a binding, or to '${type}' with a binding for each type.";
    if (routingKey.includes('${key}'))
      return warn('routing', `${found}; each event key would need its own`, other);
    if (!routingKey.includes('${') && !bindings.some((binding) => binding.routing_key === routingKey))
      return fail('routing', `${found}; none has the routing key ${routingKey}`, other);
  }
  return pass('routing', found);
}

async function checkQueues(names: readonly string[], read: Read): Promise<Finding[]> {
  if (names.length === 0) return [];
  const queues = await Promise.all(names.map((name) => read<Queue>('queues', encodeURIComponent(name))));
  const those = (test: (queue: Queue) => boolean): string =>
    queues.flatMap((queue) => (test(queue) ? queue.name : [])).join(', ');
  const transient = those((queue) => !queue.durable || queue.auto_delete);
  const shared = those(
    ({ arguments: given }) =>
      given['x-single-active-consumer'] !== true && given['x-queue-type'] !== 'stream',
  );
  return [
    transient === ''
      ? pass('durable', 'every queue is durable')
      : warn(
          'durable',
          `not durable, or deleted automatically: ${transient}`,
          'Declare durable queues, such as quorum queues.',
        ),
    shared === ''
      ? pass('order', 'every queue has a single active consumer')
      : warn(
          'order',
          `several consumers would share the events of a key in: ${shared}`,
          'Declare the queues with x-single-active-consumer: true, or run one consumer for each.',
        ),
  ];
}
