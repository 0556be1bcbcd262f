import { unescape } from 'node:querystring';
import type { Finding } from '@strandline/core';
import { reasonOf } from '../shared/errors.js';
import { unchecked } from '../shared/findings.js';
import { loginOf } from '../shared/options.js';
import { judgeBindings, type Binding } from './bindings.js';
import type { ValidOptions } from './options.js';
import { judgeQueues, type Queue } from './queues.js';

/** Reads `/api/<kind>/<virtual host>/<path>`, or without a path `/api/<kind>`. */
type Read = <T>(kind: 'exchanges' | 'queues' | 'overview', path?: string) => Promise<T>;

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
    const isBefore43 = await predates43(read);
    if (options.queue !== undefined) return await checkQueues([options.queue], read, isBefore43);
    const exchange = encodeURIComponent(options.exchange);
    const { type } = await read<{ type: string }>('exchanges', exchange);
    const bindings = await read<Binding[]>('exchanges', `${exchange}/bindings/source`);
    const queues = bindings.flatMap((binding) =>
      binding.destination_type === 'queue' ? binding.destination : [],
    );
    return [
      ...judgeBindings(options, type, bindings, isBefore43),
      ...(await checkQueues([...new Set(queues)], read, isBefore43)),
    ];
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
  return async <T>(kind: string, path?: string): Promise<T> => {
    const response = await fetch(
      `${base}/api/${kind}${path === undefined ? '' : `/${virtualHost}/${path}`}`,
      {
        headers,
        signal,
        redirect: 'error',
      },
    );
    const text = await response.text();
    if (!response.ok) throw Object.assign(new Error(), { code: `HTTP ${String(response.status)}` });
    return JSON.parse(text) as T;
  };
}

/** Whether the broker is older than 4.3, or does not tell. */
async function predates43(read: Read): Promise<boolean> {
  const overview = await read<{ rabbitmq_version?: string }>('overview').catch(() => null);
  return (overview?.rabbitmq_version ?? '').localeCompare('4.3', 'en', { numeric: true }) < 0;
}

async function checkQueues(names: readonly string[], read: Read, isBefore43: boolean): Promise<Finding[]> {
  if (names.length === 0) return [];
  return judgeQueues(
    await Promise.all(names.map((name) => read<Queue>('queues', encodeURIComponent(name)))),
    isBefore43,
  );
}
