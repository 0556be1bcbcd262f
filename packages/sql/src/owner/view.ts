import type { DriverSession } from './session.js';

/** Each source reports it under a transient code of its own. */
export class ServerChange extends Error {
  override readonly message = 'the server has changed or restarted since this operation began';
  readonly remedy =
    'Run the command again; a running pipeline does so by itself. If this recurs, use an address that leads to one server at a time.';
}

/**
 * What one operation, such as a start or `verify`, sees of an address. Its first login pins it to a server. It then borrows
 * the open sessions of that server, and refuses any other. Otherwise `verify` could compare the table of a former primary
 * with the log of the new one.
 */
export class View {
  /** Null until a login has shown where the address leads. */
  server: string | null;
  /** The operation reads its source at this address, and not only its SQL store. */
  hasSource = false;
  /** Those of its latest login. */
  grants: string | undefined;

  constructor(server: string | null = null) {
    this.server = server;
  }

  /** Closes a session with another server, and throws `ServerChange`. */
  admit(session: DriverSession): void {
    this.server ??= session.server;
    if (session.server === this.server) return;
    void session.end();
    throw new ServerChange();
  }

  /** For an operation that starts over, and keeps nothing that it has concluded. */
  unpin(): void {
    this.server = null;
    this.grants = undefined;
  }
}
