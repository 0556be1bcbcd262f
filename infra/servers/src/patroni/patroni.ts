import { randomBytes } from 'node:crypto';
import { startEtcd } from './etcd.js';
import { scope, startPatroniNode, type PatroniNode } from './patroni-node.js';
import { preparePatroni } from './patroni-programs.js';

export interface PatroniOptions {
  /** A major version of Postgres, as in `16`. */
  readonly version: string;
  /** Entries of Patroni's dynamic configuration, as in `{ synchronous_mode: true }`. */
  readonly config?: object;
}

export interface PatroniCluster extends AsyncDisposable {
  /** The first one starts as the leader. */
  readonly nodes: readonly [PatroniNode, PatroniNode];
  /** Removes the leader's key, as its expiry would. Patroni allows no `ttl` below 20 s. */
  expireLeader(): Promise<void>;
}

/** Two Patroni nodes and an etcd, all on 127.0.0.1. Resolves when the second node runs as a standby. */
export async function startPatroni({ version, config = {} }: PatroniOptions): Promise<PatroniCluster> {
  const programs = await preparePatroni(version);
  const password = randomBytes(12).toString('hex');
  const etcd = await startEtcd(programs.etcd, password);
  const started: AsyncDisposable[] = [etcd];
  const close = async (): Promise<void> => {
    await Promise.all(started.map((server) => server[Symbol.asyncDispose]()));
  };
  const start = async (name: string): Promise<PatroniNode> => {
    const node = await startPatroniNode(name, { programs, etcd, password, config });
    started.push(node);
    return node;
  };
  try {
    return {
      nodes: [await start('first'), await start('second')],
      expireLeader: () => etcd.delete(`/service/${scope}/leader`),
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
