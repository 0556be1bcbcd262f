import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

export interface LoginGateway extends AsyncDisposable {
  readonly port: string;
  /** Everything that clients have sent. */
  readonly sent: () => string;
}

const POSTGRES_TLS_REQUEST = Buffer.from('0000000804d2162f', 'hex');

/** The capabilities follow the server's version, the connection's id, and nine bytes of the challenge. */
function withoutTlsOffer(greeting: Buffer): void {
  const at = greeting.indexOf(0, 5) + 1 + 4 + 9;
  greeting.writeUInt16LE(greeting.readUInt16LE(at) & ~0x800, at);
}

/** Imitates the gateway of a managed service, without TLS: it takes the suffix off each login, and admits no login that lacks it. */
export async function loginGateway(serverUrl: string, suffix: string): Promise<LoginGateway> {
  const { port, hostname, protocol } = new URL(serverUrl);
  const sockets = new Set<Socket>();
  let sent = '';
  const listener = createServer((client) => {
    const server = connect(Number(port), hostname);
    for (const socket of [client, server]) {
      sockets.add(socket.setNoDelay());
      socket.on('error', () => undefined).on('close', () => [client.end(), server.end()]);
    }
    if (protocol === 'mysql:') server.once('data', withoutTlsOffer);
    server.pipe(client);
    client.once('data', function logIn(login: Buffer) {
      if (login.equals(POSTGRES_TLS_REQUEST)) return void client.once('data', logIn).write('N');
      const at = login.indexOf(`${suffix}\0`);
      if (at < 0) return void client.destroy();
      const routed = Buffer.concat([login.subarray(0, at), login.subarray(at + suffix.length)]);
      if (protocol === 'mysql:') routed.writeUIntLE(routed.length - 4, 0, 3);
      else routed.writeInt32BE(routed.length);
      server.write(routed);
      client.on('data', (chunk: Buffer) => {
        sent += chunk.toString('latin1');
        server.write(chunk);
      });
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  return {
    port: String((listener.address() as AddressInfo).port),
    sent: () => sent,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(listener.close(), 'close');
    },
  };
}
