import { ResponseError, type Connection } from '@platformatic/kafka';
import {
  apiVersionsV3,
  findCoordinatorV4,
  findCoordinatorV5,
  findCoordinatorV6,
} from '@platformatic/kafka/apis';
import { type Api, newestSupported, type SupportedVersions } from './api.js';
import type { BrokerAddress, ClusterConfig } from './cluster-options.js';
import { brokerError } from './broker-error.js';
import { Connections, destroy } from './connections.js';
import { KafkaError } from './errors.js';
import { METADATA, viewOf, type ClusterView } from './metadata.js';
import { canRotate, loginFailure } from './sasl.js';

/** A broker id, a broker address, or any reachable broker. */
export type BrokerTarget = number | BrokerAddress | 'any';

interface RequestOptions {
  /** Requests with the same purpose share one connection per broker, which answers them in order. Default `control`. */
  readonly purpose?: string;
  /** In milliseconds. It must be the same for all requests with one purpose. Default `requestTimeout`. */
  readonly timeout?: number;
}

const FIND_COORDINATOR = [findCoordinatorV4.api, findCoordinatorV5.api, findCoordinatorV6.api] as const;
/** The coordinator key types of FindCoordinator. */
const KINDS = { group: 0, transaction: 1 } as const;

/**
 * Sends requests to the brokers of a cluster, with the library's wire format and connections. The library's producer
 * and consumer are not used, because their retries can reorder records (`packages/kafka/README.md`).
 *
 * Responses are returned with their error codes, because a code's meaning depends on the request. Failures throw a
 * `KafkaError`. The transient `KAFKA_UNREACHABLE` means that no response arrived: the request may still have taken
 * effect.
 */
export class Cluster {
  readonly config: ClusterConfig;
  readonly #connections: Connections;
  readonly #versions = new WeakMap<Connection, Promise<SupportedVersions>>();
  readonly #coordinators = new Map<string, number>();
  /** Brokers that accepted a connection but did not respond, most recent last. Other brokers are tried first. */
  readonly #unresponsive = new Set<string>();
  /** From the latest metadata. */
  #brokers: ReadonlyMap<number, BrokerAddress> = new Map();
  #hasConnected = false;

  constructor(config: ClusterConfig) {
    this.config = config;
    this.#connections = new Connections(config);
  }

  /** Fetches the metadata of the brokers and the given topics. Only the broker addresses are cached. */
  async metadata(topics: readonly string[]): Promise<ClusterView> {
    const view = viewOf(await this.send('any', METADATA, [[...topics], false, false]));
    // A broker that has just started may report no brokers at all.
    if (view.brokers.size > 0) this.#brokers = view.brokers;
    return view;
  }

  /** Finds the coordinator of a consumer group or transactional id. The result is cached until `forgetCoordinator`. */
  async coordinator(name: string, kind: keyof typeof KINDS = 'group'): Promise<number> {
    const known = this.#coordinators.get(`${kind} ${name}`);
    if (known !== undefined) return known;
    const { coordinators } = await this.send('any', FIND_COORDINATOR, [KINDS[kind], [name]]);
    const [found] = coordinators;
    const error = brokerError(found?.errorCode ?? 0);
    if (found === undefined || error !== null) {
      if (error?.name === 'GROUP_AUTHORIZATION_FAILED') throw notAllowed(`use the consumer group ${name}`);
      if (error?.name === 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
        throw notAllowed(`use the transactional id ${name}`);
      throw unreachable(
        `The coordinator of the ${kind} ${name}`,
        error?.text ?? 'the cluster did not name one',
      );
    }
    this.#brokers = new Map(this.#brokers).set(found.nodeId, { host: found.host, port: found.port });
    this.#coordinators.set(`${kind} ${name}`, found.nodeId);
    return found.nodeId;
  }

  /** Call this when the cached coordinator does not respond, or reports that it is no longer the coordinator. */
  forgetCoordinator(name: string, kind: keyof typeof KINDS = 'group'): void {
    this.#coordinators.delete(`${kind} ${name}`);
  }

  /** Sends a request in the newest version that the broker supports, and returns the response. */
  async send<Args extends unknown[], Response>(
    to: BrokerTarget,
    apis: readonly Api<Args, Response>[],
    args: Args,
    { purpose = 'control', timeout = this.config.requestTimeout }: RequestOptions = {},
  ): Promise<Response> {
    const connection = await this.#connection(to, purpose, timeout);
    const where = `${connection.host ?? ''}:${String(connection.port ?? '')}`;
    try {
      const api = newestSupported(apis, await this.#versionsOf(connection));
      if (api === null) {
        const [first] = apis;
        throw new KafkaError(
          'KAFKA_VERSION',
          `The broker ${where} supports no version of the request with ` +
            `API key ${String(first?.key)} that Strandline supports.`,
          'Upgrade the brokers to Kafka 3.1 or newer.',
        );
      }
      const response = await api.async(connection, ...args);
      this.#unresponsive.delete(where);
      return response;
    } catch (error) {
      if (error instanceof KafkaError) throw error;
      // The library throws if a response contains error codes. The caller needs that response.
      if (error instanceof ResponseError) {
        const { response } = error as unknown as { readonly response?: Response };
        if (response !== undefined) return response;
      }
      // A response that arrives after its timeout would desynchronize the connection.
      destroy(connection);
      this.#unresponsive.delete(where);
      this.#unresponsive.add(where);
      throw unreachable(`The broker ${where}`, reasonOf(error), error);
    }
  }

  async supports(to: BrokerTarget, apis: readonly Api<never[], unknown>[]): Promise<boolean> {
    const connection = await this.#connection(to, 'control', this.config.requestTimeout);
    return newestSupported(apis, await this.#versionsOf(connection)) !== null;
  }

  /** Closes all connections. A later request reconnects. */
  close(): void {
    this.#connections.close();
  }

  /** Closes the connections of one purpose. Their pending requests fail with `KAFKA_UNREACHABLE`. */
  disconnect(purpose: string): void {
    this.#connections.close(purpose);
  }

  async #connection(to: BrokerTarget, purpose: string, timeout: number): Promise<Connection> {
    if (to === 'any') return this.#anyConnection(purpose, timeout);
    if (typeof to !== 'number') return this.#open(purpose, to, timeout);
    const broker = this.#brokers.get(to);
    if (broker === undefined)
      throw unreachable(`The broker ${String(to)}`, 'it is not in the cluster metadata');
    return this.#open(purpose, broker, timeout);
  }

  async #anyConnection(purpose: string, timeout: number): Promise<Connection> {
    // Bootstrap brokers come after those from the metadata, because they may have been removed long ago.
    const unresponsive = [...this.#unresponsive];
    const since = ({ host, port }: BrokerAddress): number => unresponsive.indexOf(`${host}:${String(port)}`);
    const brokers = [...this.#brokers.values(), ...this.config.brokers].sort((a, b) => since(a) - since(b));
    let failure: unknown;
    for (const broker of brokers) {
      try {
        return await this.#open(purpose, broker, timeout);
      } catch (error) {
        if (error instanceof KafkaError && error.code === 'KAFKA_AUTHENTICATION') throw error;
        failure = error;
      }
    }
    throw failure;
  }

  async #open(purpose: string, broker: BrokerAddress, timeout: number): Promise<Connection> {
    try {
      const connection = await this.#connections.get(purpose, broker, timeout);
      this.#hasConnected = true;
      return connection;
    } catch (error) {
      const where = `${broker.host}:${String(broker.port)}`;
      // The broker and the client never switch to a new secret at the same instant.
      const isRotating = this.#hasConnected && canRotate(this.config.sasl);
      throw (
        loginFailure(error, where, isRotating) ?? unreachable(`The broker ${where}`, reasonOf(error), error)
      );
    }
  }

  #versionsOf(connection: Connection): Promise<SupportedVersions> {
    let versions = this.#versions.get(connection);
    if (versions === undefined) {
      versions = apiVersionsV3.api
        .async(connection, 'strandline', '1')
        .then(
          ({ apiKeys }) =>
            new Map(apiKeys.map(({ apiKey, minVersion: min, maxVersion: max }) => [apiKey, { min, max }])),
        );
      versions.catch(() => undefined);
      this.#versions.set(connection, versions);
    }
    return versions;
  }
}

/** The error for an operation that the Kafka user's ACLs do not allow. */
export function notAllowed(what: string): KafkaError {
  return new KafkaError(
    'KAFKA_PRIVILEGE',
    `The Kafka user is not authorized to ${what}.`,
    'Grant the permission with an ACL (kafka-acls --add), or connect as another user.',
  );
}

function unreachable(subject: string, why: string, cause?: unknown): KafkaError {
  return new KafkaError(
    'KAFKA_UNREACHABLE',
    `${subject} is unreachable: ${why}.`,
    'Check the broker addresses, the network and the TLS settings, and that the cluster is up. A running pipeline retries.',
    { transient: true, cause },
  );
}

/** The message of the innermost cause, which is usually the socket's error. */
function reasonOf(error: unknown): string {
  let text = 'no response';
  for (let one = error; one instanceof Error; one = one.cause) text = one.message;
  return text.replace(/\.$/, '');
}
