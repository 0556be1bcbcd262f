import { connect, isIP } from 'node:net';
import type { Connection, ConnectionOptions } from 'mysql2';
import { mysqlErrorKind } from '../errors/mysql.js';
import { mysqlSettings, type MysqlSettings } from '../url/mysql-url.js';
import type { DriverSession } from '../owner/session.js';
import { MysqlClient, type MysqlClientSettings } from './mysql-client.js';
import { Endpoint } from './endpoint.js';
import { isFailedHandshake } from '../errors/driver-error.js';
import { mysqlTlsIfOffered, unverifiedTls } from './offered-tls.js';

export class MysqlEndpoint extends Endpoint<MysqlSettings> {
  protected readonly errorKind = mysqlErrorKind;
  protected readonly tlsRemedies = {
    'not-offered': "Enable TLS on the server, or replace the URL's TLS parameters with ssl-mode=DISABLED.",
    demanded:
      'Add ssl-mode=REQUIRED to the URL, or ssl-mode=VERIFY_IDENTITY&ssl-ca=<file> to verify the server too.',
    'host-name': 'Connect by a name in the certificate, or use ssl-mode=VERIFY_CA to check only its issuer.',
    certificate:
      "Name the server's CA with ssl-ca=<file>, and renew the certificate if it has expired. To encrypt without verifying, replace the URL's TLS parameters with ssl-mode=REQUIRED.",
    handshake: 'Check ssl-cert, ssl-key, sslpassword and tls-version against what the server accepts.',
  };

  readonly #kills = new Set<Promise<unknown>>();

  /** Throws `SQL_URL`. */
  constructor(given: string | ConnectionOptions) {
    super(typeof given === 'string' ? given : given.uri, (uri) => {
      if (uri === undefined) return mysqlSettings(given);
      return mysqlSettings(typeof given === 'string' ? uri : { ...given, uri });
    });
  }

  /** `host:port` or the socket's path. */
  get address(): string {
    const { socketPath, host = 'localhost', port = 3306 } = this.settings.options;
    return socketPath ?? `${host}:${String(port)}`;
  }

  /** Opens a session. Rejects with a `ConnectionError`, the driver's error or the signal's reason. */
  async open(settings: MysqlClientSettings): Promise<MysqlClient> {
    this.probeTimeout = Math.max(this.probeTimeout, settings.options.connectTimeout ?? 0);
    return this.register(await MysqlClient.connect(this, settings), settings.signal);
  }

  protected async probe(signal: AbortSignal): Promise<DriverSession> {
    const options = { connectTimeout: this.probeTimeout };
    return (await MysqlClient.connect(this, { options, queryTimeout: Infinity, signal })).session;
  }

  /** Notes an attempt to kill an abandoned statement. If it fails, the server's own timeouts remain. */
  track(kill: Promise<void>): void {
    const ended: Promise<unknown> = kill.catch(() => undefined).then(() => this.#kills.delete(ended));
    this.#kills.add(ended);
  }

  /** Waits for those attempts, before the process may exit. */
  async killed(): Promise<void> {
    await Promise.all(this.#kills);
  }

  /** Call it on each new connection of the driver. */
  negotiate(connection: Connection): void {
    if (this.settings.isTlsOptional || this.settings.isTlsUnset) mysqlTlsIfOffered(connection);
  }

  /**
   * Calls `open` with the current options, and again without TLS if nobody has asked for it and the handshake fails. `open` must
   * log in, and close its connection if that fails. Rejects with a `ConnectionError` or the driver's error.
   */
  async connect<T>(open: (options: ConnectionOptions) => Promise<T>): Promise<T> {
    const options = this.currentOptions();
    // As in the `mysql` client, a Unix socket needs no TLS.
    const triesTls = this.settings.isTlsUnset && options.socketPath === undefined;
    try {
      const first = triesTls ? { ...options, ssl: unverifiedTls() } : withAddressCheck(options);
      const opened = await open(first).catch((error: unknown) => {
        if (!triesTls || !isFailedHandshake(error)) throw error;
        return open(options);
      });
      this.hasConnected = true;
      return opened;
    } catch (error) {
      // An account with REQUIRE SSL refuses a plain connection with the error of a wrong password.
      throw this.explain(error, this.address, !options.ssl && !triesTls);
    }
  }
}

/**
 * For an IP address mysql2 gives Node no name to verify, and Node then checks the certificate against "localhost". Node's
 * only other source for the name is the socket's `_host`.
 */
function withAddressCheck(options: ConnectionOptions): ConnectionOptions {
  const { ssl, host = '', port = 3306, socketPath } = options;
  if (typeof ssl !== 'object' || !ssl.verifyIdentity || isIP(host) === 0 || socketPath !== undefined)
    return options;
  return {
    stream: () => Object.assign(connect({ host, port, noDelay: true, keepAlive: true }), { _host: host }),
    ...options,
  };
}
