import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Logger } from '@strandline/core';
import { urlOf, type Address } from './address.js';
import { AdminApp, type AppOptions } from './admin-app.js';
import { AdminError } from './errors.js';

export interface AdminOptions extends AppOptions {
  readonly address: Address;
}

/** Keys and positions also appear in URLs, where one character takes up to nine bytes. */
const MAX_HEADER_BYTES = 1_024 * 1_024;

/** Serves the admin routes on an address of their own. */
export class AdminServer implements AsyncDisposable {
  /** False without a token. Only health and metrics are served then. */
  readonly hasApi: boolean;
  readonly #address: Address;
  readonly #log: Logger;
  readonly #app: AdminApp;
  readonly #server: Server;

  constructor(options: AdminOptions) {
    this.#address = options.address;
    this.#log = options.log;
    this.#app = new AdminApp(options);
    this.hasApi = this.#app.hasApi;
    this.#server = createServer({ maxHeaderSize: MAX_HEADER_BYTES }, (request, response) => {
      void this.#app.listener(request, response);
    });
  }

  /** Resolves with the URL once the server is listening. Throws `ADMIN_LISTEN`. */
  async start(): Promise<string> {
    const { host, port } = this.#address;
    this.#server.listen(port, host);
    try {
      await once(this.#server, 'listening');
    } catch (cause) {
      throw cannotListen(this.#address, cause);
    }
    // An unhandled error, such as EMFILE on accepting a connection, would end the process and its pipelines.
    this.#server.on('error', (error) => {
      this.#log.error({ err: error }, 'admin server error; still listening');
    });
    this.#app.start();
    // The server must not keep the process alive after its pipelines have stopped.
    this.#server.unref();
    return urlOf({ host, port: (this.#server.address() as AddressInfo).port });
  }

  /** Closes all connections, including those with a response in progress. Idempotent. */
  async stop(): Promise<void> {
    this.#app.stop();
    if (!this.#server.listening) return;
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

const REMEDIES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'Choose another port, or stop the process that is using this one.',
  EADDRNOTAVAIL: 'Use an address of this machine, or 0.0.0.0 for all interfaces.',
  EACCES: 'Use port 1024 or higher.',
  ENOTFOUND: 'Use an IP address, such as 127.0.0.1.',
};

function cannotListen(address: Address, cause: unknown): AdminError {
  const { code } = cause as NodeJS.ErrnoException;
  return new AdminError(
    'ADMIN_LISTEN',
    `Cannot listen on ${urlOf(address)}${code === undefined ? '' : `: ${code}`}.`,
    REMEDIES[code ?? ''] ?? 'Choose another address.',
    { cause },
  );
}
