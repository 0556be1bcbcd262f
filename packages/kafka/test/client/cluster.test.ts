import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { apiVersionsV3 } from '@platformatic/kafka/apis';
import { afterEach, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { clusterFields } from '../../src/client/cluster-options.js';
import { Cluster } from '../../src/client/cluster.js';

const VERSIONS = [apiVersionsV3.api] as const;
const API_VERSIONS = 18;

/** A broker that answers only ApiVersions. */
class Broker {
  readonly sockets: Socket[] = [];
  /** Milliseconds until the n-th request, counted from 1, is answered. Null for never. */
  delay: (n: number) => number | null = () => 0;
  supports = { min: 0, max: 3 };
  #requests = 0;
  readonly #server: Server = createServer((socket) => {
    this.sockets.push(socket);
    socket.on('error', () => undefined);
    socket.on('data', (chunk: Buffer) => {
      for (let at = 0; at < chunk.length; at += 4 + chunk.readInt32BE(at)) {
        this.#requests += 1;
        const delay = this.delay(this.#requests);
        const response = this.#respond(chunk.readInt32BE(at + 8));
        if (delay !== null) setTimeout(() => socket.write(response), delay).unref();
      }
    });
  });

  async listen(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `127.0.0.1:${String((this.#server.address() as AddressInfo).port)}`;
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
    this.#server.close();
  }

  /** Correlation id, no error, one key with its versions, no throttling. */
  #respond(correlation: number): Buffer {
    const body = Buffer.alloc(4 + 2 + 1 + 7 + 4 + 1);
    body.writeInt32BE(correlation, 0);
    body[6] = 2;
    body.writeInt16BE(API_VERSIONS, 7);
    body.writeInt16BE(this.supports.min, 9);
    body.writeInt16BE(this.supports.max, 11);
    const frame = Buffer.alloc(4 + body.length);
    frame.writeInt32BE(body.length, 0);
    body.copy(frame, 4);
    return frame;
  }
}

describe('a cluster', () => {
  const brokers: Broker[] = [];
  const clusters: Cluster[] = [];

  async function brokerOf(): Promise<{ broker: Broker; address: string }> {
    const broker = new Broker();
    brokers.push(broker);
    return { broker, address: await broker.listen() };
  }

  function clusterOf(...addresses: readonly string[]): Cluster {
    const options = { brokers: addresses, requestTimeout: 300, connectTimeout: 500 };
    const cluster = new Cluster(z.strictObject(clusterFields).parse(options));
    clusters.push(cluster);
    return cluster;
  }

  afterEach(() => {
    for (const cluster of clusters.splice(0)) cluster.close();
    for (const broker of brokers.splice(0)) broker.close();
  });

  const send = (cluster: Cluster, purpose?: string): Promise<unknown> =>
    cluster.send('any', VERSIONS, ['test', '1'], purpose === undefined ? {} : { purpose });

  it('uses one connection for each purpose', async () => {
    const { broker, address } = await brokerOf();
    const cluster = clusterOf(address);
    await Promise.all([send(cluster), send(cluster), send(cluster, 'group')]);
    await send(cluster, 'group');
    expect(broker.sockets).toHaveLength(2);
  });

  it('closes a connection whose response is late, so that the response is not misread', async () => {
    const { broker, address } = await brokerOf();
    const cluster = clusterOf(address);
    // The first request on a connection negotiates the versions.
    broker.delay = (n) => (n === 2 ? 450 : 0);
    await expect(send(cluster)).rejects.toMatchObject({ code: 'KAFKA_UNREACHABLE', transient: true });
    await send(cluster);
    await new Promise((resolve) => setTimeout(resolve, 250));
    await send(cluster);
    expect(broker.sockets).toHaveLength(2);
  });

  it('fails a request whose connection is reset, and reconnects', async () => {
    const { broker, address } = await brokerOf();
    const cluster = clusterOf(address);
    await send(cluster);
    broker.delay = () => null;
    const pending = send(cluster);
    broker.sockets[0]?.resetAndDestroy();
    await expect(pending).rejects.toMatchObject({ code: 'KAFKA_UNREACHABLE' });
    broker.delay = () => 0;
    await send(cluster);
    expect(broker.sockets).toHaveLength(2);
  });

  it('tries the next broker if one is unreachable, and names the broker if all are', async () => {
    const [{ broker, address: gone }, { address }] = [await brokerOf(), await brokerOf()];
    broker.close();
    await send(clusterOf(gone, address));
    await expect(send(clusterOf(gone))).rejects.toMatchObject({
      code: 'KAFKA_UNREACHABLE',
      transient: true,
      message: expect.stringContaining(gone) as string,
    });
  });

  it('prefers other brokers to one that accepts connections but does not respond', async () => {
    const [hanging, healthy] = [await brokerOf(), await brokerOf()];
    hanging.broker.delay = () => null;
    const cluster = clusterOf(hanging.address, healthy.address);
    await expect(send(cluster)).rejects.toMatchObject({ code: 'KAFKA_UNREACHABLE' });
    await send(cluster);
    expect(healthy.broker.sockets).toHaveLength(1);
    // If no broker responds, they are tried in rotation.
    healthy.broker.delay = () => null;
    await expect(send(cluster)).rejects.toMatchObject({
      message: expect.stringContaining(healthy.address) as string,
    });
    hanging.broker.delay = () => 0;
    await send(cluster);
  });

  it('fails with KAFKA_VERSION if the broker supports no common version', async () => {
    const { broker, address } = await brokerOf();
    broker.supports = { min: 5, max: 9 };
    const cluster = clusterOf(address);
    await expect(send(cluster)).rejects.toMatchObject({ code: 'KAFKA_VERSION' });
    expect(await cluster.supports('any', VERSIONS)).toBe(false);
  });
});
