import { startBroker } from '../brokers/local-broker.js';
import { freePort } from '../process/free-port.js';

export interface Etcd extends AsyncDisposable {
  /** Patroni's section `etcd3`. */
  readonly client: { readonly host: string; readonly username: string; readonly password: string };
  delete(key: string): Promise<void>;
}

/** One etcd on 127.0.0.1. It needs the password, because whoever can write to it can make Patroni run commands. */
export async function startEtcd(file: string, password: string): Promise<Etcd> {
  const server = await startBroker('etcd', { file, args: ['--version'] }, async (port) => {
    const [url, peerUrl] = [port, await freePort()].map((each) => `http://127.0.0.1:${String(each)}`) as [
      string,
      string,
    ];
    const args = [
      ...['--name', 'only', '--initial-cluster', `only=${peerUrl}`, '--bcrypt-cost', '4'],
      ...['--listen-client-urls', url, '--advertise-client-urls', url],
      ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ];
    return { url, program: { file, args } };
  });
  const call = async (method: string, request: object, token?: string): Promise<{ token?: string }> => {
    const response = await fetch(`${server.url}/v3/${method}`, {
      method: 'POST',
      body: JSON.stringify(request),
      headers: token === undefined ? {} : { authorization: token },
    });
    if (!response.ok) throw new Error(`etcd refused ${method}: ${await response.text()}`);
    return (await response.json()) as { token?: string };
  };
  const root = { name: 'root', password };
  try {
    await call('auth/user/add', root);
    await call('auth/user/grant', { user: 'root', role: 'root' });
    await call('auth/enable', {});
  } catch (error) {
    await server[Symbol.asyncDispose]();
    throw error;
  }
  return {
    client: { host: new URL(server.url).host, username: root.name, password },
    async delete(key) {
      const { token } = await call('auth/authenticate', root);
      await call('kv/deleterange', { key: btoa(key) }, token);
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
