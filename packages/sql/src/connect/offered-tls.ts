/*
 * Without a TLS parameter, a connection uses TLS if its server offers it, as those of `psql` and `mysql` do. Neither driver has such
 * a mode: each gives up on a server without TLS. A second connection would double the logins, and MariaDB would log a warning for each
 * first one, so these functions let the driver continue in plain text. They are the only users of the private members below.
 */
import type { Duplex } from 'node:stream';
import type { Connection } from 'mysql2';
import type pg from 'pg';

/** It hides the traffic from a listener, and does not show who the server is. */
export function unverifiedTls(): { rejectUnauthorized: boolean } {
  return { rejectUnauthorized: false };
}

/** The capability in a MySQL server's greeting. */
const CLIENT_SSL = 0x800;

/** Call it on a new connection. mysql2 reads the option after the greeting, and its authentication plugins read it again. */
export function mysqlTlsIfOffered(connection: Connection): void {
  const { ssl } = connection.config;
  const greeted = connection as Connection & { readonly serverCapabilityFlags?: number };
  Object.defineProperty(connection.config, 'ssl', {
    get: () => ((greeted.serverCapabilityFlags ?? CLIENT_SSL) & CLIENT_SSL) !== 0 && ssl,
  });
}

/** The result serves one client, which may be one that another library creates. */
export function postgresTlsIfOffered(
  driver: typeof pg,
  config: pg.ClientConfig,
  notOffered: () => void,
): pg.ClientConfig {
  const { connection } = new driver.Client(config);
  connection.once('connect', () => {
    const { stream } = connection;
    // pg's own listener for the answer to its request for TLS, which is S or N.
    const [upgrade] = stream.listeners('data') as ((answer: Buffer) => void)[];
    stream.removeAllListeners('data').once('data', (answer: Buffer) => {
      if (answer.toString() !== 'N') return upgrade?.(answer);
      notOffered();
      (connection as pg.Connection & { attachListeners(stream: Duplex): void }).attachListeners(stream);
      // The client then sends its login.
      return void connection.emit('sslconnect');
    });
  });
  return { ...config, connection } as pg.ClientConfig;
}
