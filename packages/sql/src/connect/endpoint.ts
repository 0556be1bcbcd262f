import { isReloadable, reloadable, reloadableOptions } from '@strandline/core';
import type { SqlErrorKind } from '../errors/kinds.js';
import { ConnectionError } from '../errors/connection-error.js';
import { withoutEmpty } from '../url/tls.js';
import { messageOf, tlsFailureOf, type TlsFailure } from '../errors/driver-error.js';

interface Login {
  readonly user?: string | undefined;
  readonly password?: unknown;
  readonly ssl?: unknown;
}

/** A configured database. Its address is fixed; its credentials and certificates are read again for each connection. */
export abstract class Endpoint<Settings extends { readonly options: Login }> {
  /** The settings at the time the endpoint was configured. */
  readonly settings: Settings;
  protected hasConnected = false;
  protected abstract readonly tlsRemedies: Readonly<Record<TlsFailure, string>>;
  protected abstract readonly errorKind: (error: unknown) => SqlErrorKind;
  readonly #current: () => Settings['options'];
  readonly #canRotate: boolean;
  #latest: Settings['options'];

  protected constructor(url: string | undefined, parse: (url: string | undefined) => Settings) {
    this.settings = parse(url);
    const { options } = this.settings;
    this.#latest = options;
    const currentUrl = reloadable(url);
    const currentOptions = reloadableOptions(options);
    this.#canRotate =
      isReloadable(url) || isReloadable(options.password) || typeof options.password === 'function';
    this.#current = () => {
      // TLS files come from the original URL: a half-written URL file may lack the parameters that demand TLS.
      const { ssl } = parse(url).options;
      const latest = currentUrl();
      const { user, password } = latest === url ? currentOptions() : parse(latest).options;
      const tls = typeof ssl === 'object' && ssl !== null ? reloadableOptions(ssl)() : ssl;
      return { ...options, ...withoutEmpty({ user, password, ssl: tls }) };
    };
  }

  /** While a file is missing or half written, the last complete options are used. */
  protected currentOptions(): Settings['options'] {
    try {
      this.#latest = this.#current();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
    }
    return this.#latest;
  }

  /**
   * Explains TLS failures and refusals of rotating credentials; returns any other error unchanged. After one successful login
   * both are transient, because the server and the client never switch to a new secret at the same instant.
   *
   * A server that demands TLS has answered, so that is a refused login and not a failed handshake.
   *
   * @param mayLackTls whether a refused login may be a demand for TLS that does not say so
   */
  protected explain(cause: unknown, address: string, mayLackTls = false): unknown {
    if (cause instanceof ConnectionError) return cause;
    const isLogin = this.errorKind(cause) === 'login';
    const details = { cause, transient: this.hasConnected && (!isLogin || this.#canRotate) };
    const refused = (remedy: string): ConnectionError =>
      new ConnectionError(
        'SQL_LOGIN',
        `The server at ${address} refused the login (${messageOf(cause)}).`,
        remedy,
        details,
      );
    const failure = tlsFailureOf(cause);
    if (failure === 'demanded') return refused(this.tlsRemedies.demanded);
    if (failure !== null)
      return new ConnectionError(
        'SQL_TLS',
        `TLS with ${address} failed (${messageOf(cause)}).`,
        this.tlsRemedies[failure],
        details,
      );
    if (!isLogin) return cause;
    const orTls = mayLackTls ? ` The account may also require TLS. ${this.tlsRemedies.demanded}` : '';
    if (details.transient)
      return refused(
        `Update the secret file or the password function; the next attempt reads it again.${orTls}`,
      );
    if (!mayLackTls) return cause;
    return refused(
      `Check the user name and password, and that the account may connect from this host.${orTls}`,
    );
  }
}
