import { Renewal, withDeadline } from '@strandline/core/timing';
import { OffsetsError } from '../offsets-error.js';
import type { RedisClient } from './client.js';
import { Connection } from './connection.js';
import type { Endpoint } from './endpoint.js';
import { closedError } from './errors.js';
import { RETRY_NOTE } from './failures.js';
import { keyOf, patternOf, pipelineOfKey, type KeyKind } from './key.js';
import { replyTimeout, type ValidOptions } from './options.js';
import { unknownFormat, unreadableField, wrongType } from './record.js';
import { runScript } from './run-script.js';
import { scanAll } from './scan-all.js';
import type { Script } from './scripts.js';

interface Call {
  readonly script: Script;
  readonly key: string;
  readonly args: readonly string[];
  /** How long to wait for a connection, in milliseconds. Default: `connectTimeout`. */
  readonly connectTimeout?: number;
  /** Whether to wait for replicas if the `replicas` option is set. Default true. */
  readonly replicated?: boolean;
}

/** Script outcomes that changed nothing, and so need no acknowledgement from replicas. */
const WROTE_NOTHING: ReadonlySet<unknown> = new Set(['fenced', 'stale', 'changed', 'exists', 'missing']);

/** Keys that one SCAN examines. The server needs less than a millisecond for them. */
const KEYS_PER_SCAN = 1_000;
/** The most SCAN calls on one server. They take a few seconds. */
const MAX_SCANS = 10_000;

/** Sends commands to Redis with a deadline, and converts failures to `OffsetsError`. */
export class Calls {
  readonly name: string;
  readonly #options: ValidOptions;
  readonly #connection: Connection;
  readonly #renewal = new Renewal();
  #running = 0;

  constructor(endpoint: Endpoint, options: ValidOptions) {
    this.name = endpoint.name;
    this.#options = options;
    this.#connection = new Connection(endpoint, options);
  }

  keyOf(pipeline: string, kind: KeyKind): string {
    return keyOf(this.#options.keyPrefix, pipeline, kind);
  }

  /** Returns the fields of a hash; none if the key does not exist. */
  async hash(key: string): Promise<Readonly<Record<string, string>>> {
    const client = await this.#connection.ready(this.#options.connectTimeout);
    return this.#withDeadline(client, () => client.hgetall(key));
  }

  /** Runs a script and returns its values, of which the first is the outcome. Throws if the key is corrupt. */
  async run({
    script,
    key,
    args,
    connectTimeout = this.#options.connectTimeout,
    replicated = true,
  }: Call): Promise<readonly (string | null)[]> {
    const client = await this.#connection.ready(connectTimeout);
    const replicas = replicated ? this.#options.replicas : undefined;
    const reply = await this.#withDeadline(client, (signal) =>
      runScript(client, { script, key, values: args, replicas }, signal),
    );
    const [outcome, first, second] = reply.values;
    if (outcome === 'wrong-type') throw wrongType(first ?? '', key, this.name);
    if (outcome === 'wrong-format') throw unknownFormat(first ?? '', key, this.name);
    if (outcome === 'wrong-field')
      throw unreadableField(`${first ?? ''} (${JSON.stringify(second?.slice(0, 40))})`, key, this.name);
    if (replicas !== undefined && !WROTE_NOTHING.has(outcome) && reply.replicas < replicas.count)
      throw this.#tooFewReplicas(reply.replicas);
    return reply.values;
  }

  /** Runs commands that have no key, and returns the reply or the error of each. */
  async send(commands: readonly (readonly string[])[]): Promise<readonly unknown[]> {
    const client = await this.#connection.ready(this.#options.connectTimeout);
    const answers = await this.#withDeadline(client, () =>
      client.pipeline(commands.map((one) => [...one])).exec(),
    );
    return (answers ?? []).map(([error, answer]) => error ?? answer);
  }

  /**
   * Lists the pipelines that have a key of this kind, on any node. SCAN works in small steps, so it does not block
   * other clients.
   */
  async pipelines(kind: KeyKind): Promise<readonly string[]> {
    const client = await this.#connection.ready(this.#options.connectTimeout);
    const { keyPrefix } = this.#options;
    const found = new Set<string>();
    await scanAll({
      name: this.name,
      keyspace: () => this.#withDeadline(client, () => this.#connection.keyspace(client)),
      scan: async (node) => {
        let cursor = '0';
        let calls = 0;
        do {
          if (calls++ === MAX_SCANS) throw this.#tooManyKeys();
          const [next, keys] = await this.#withDeadline(client, () =>
            node.scan(cursor, 'MATCH', patternOf(keyPrefix, kind), 'COUNT', KEYS_PER_SCAN),
          );
          for (const key of keys) {
            const pipeline = pipelineOfKey(keyPrefix, key, kind);
            if (pipeline !== null) found.add(pipeline);
          }
          cursor = next;
        } while (cursor !== '0');
      },
    });
    return [...found];
  }

  close(): Promise<void> {
    return this.#connection.close();
  }

  async #withDeadline<T>(client: RedisClient, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    this.#running += 1;
    try {
      return await withDeadline(replyTimeout(this.#options), work, () => {
        this.#connection.abandon(client);
        return this.#timedOut();
      });
    } catch (error) {
      if (this.#connection.isClosed) throw closedError(this.name);
      const explained = this.#connection.explain(error);
      // A demoted node keeps its connections open. Only a new connection finds the new primary.
      if (explained.code === 'OFFSETS_READONLY' || this.#renewsAfter(error)) this.#connection.abandon(client);
      throw explained;
    } finally {
      this.#running -= 1;
    }
  }

  /** A server that refuses commands may have lost its DNS name to another. Closing would also fail any other running command. */
  #renewsAfter(error: unknown): boolean {
    if (!(error instanceof Error) || error.name !== 'ReplyError' || this.#running > 1) return false;
    this.#renewal.failed();
    return this.#renewal.take();
  }

  #timedOut(): OffsetsError {
    return new OffsetsError(
      'OFFSETS_UNAVAILABLE',
      `${this.name} did not respond within ${String(replyTimeout(this.#options))} ms.`,
      `Check the load on Redis and the network. ${RETRY_NOTE}`,
    );
  }

  #tooManyKeys(): OffsetsError {
    return new OffsetsError(
      'OFFSETS_CONFIG',
      `${this.name} has more than ${String(KEYS_PER_SCAN * MAX_SCANS)} keys, too many to scan for pipelines.`,
      'Store offsets in a separate Redis server or database (redis://host/1).',
    );
  }

  #tooFewReplicas(found: number): OffsetsError {
    const { count, timeout } = this.#options.replicas ?? { count: 0, timeout: 0 };
    return new OffsetsError(
      'OFFSETS_UNAVAILABLE',
      `${this.name} saved the change, but only ${String(found)} of ${String(count)} replicas acknowledged it within ` +
        `${String(timeout)} ms.`,
      `Check replication, or lower replicas.count. ${RETRY_NOTE}`,
    );
  }
}
