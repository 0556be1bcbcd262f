import { isReloadable, reloadable, reloadableOptions } from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import { Connections } from '../owner/connections.js';
import type { Connected, DriverSession } from '../owner/session.js';
import { connectionLimitRemedy } from '../errors/connection-limit.js';
import { isRefusedLogin, type SqlErrorKind } from '../errors/kinds.js';
import { ConnectionError } from '../errors/connection-error.js';
import { withoutEmpty } from '../url/tls.js';
import { messageOf, tlsFailureOf, type TlsFailure } from '../errors/driver-error.js';

interface Login {
  readonly user?: string | undefined;
  readonly password?: unknown;
  readonly ssl?: unknown;
}

const known = new Set<WeakRef<Endpoint<{ readonly options: Login }>>>();

/** A configured database. Its address is fixed; its credentials and certificates are read again for each connection. */
export abstract class Endpoint<Settings extends { readonly options: Login }> {
  /** The settings at the time the endpoint was configured. */
  readonly settings: Settings;
  readonly connections = new Connections(
    () => this.address,
    (signal) => this.probe(signal),
    (error) => this.#isRefusal(error),
  );
  /** Milliseconds that a probe may take: the most that any login was allowed. */
  protected probeTimeout = 5_000;
  protected hasConnected = false;
  protected abstract readonly tlsRemedies: Readonly<Record<TlsFailure, string>>;
  protected abstract readonly errorKind: (error: unknown) => SqlErrorKind;
  readonly #url: string | undefined;
  #current: () => Settings['options'];
  readonly #canRotate: boolean;
  #latest: Settings['options'];

  protected constructor(url: string | undefined, parse: (url: string | undefined) => Settings) {
    this.#url = url;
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

  abstract get address(): string;

  /** The address in a form that is the same for any order and letter case of the hosts. The path of a socket keeps its case. */
  get canonicalAddress(): string {
    const hosts = this.address.split(',').map((host) => (host.startsWith('/') ? host : host.toLowerCase()));
    return [...new Set(hosts)].sort().join(',');
  }

  /** The process's one endpoint with these settings and credentials. Its users share its connections. */
  shared(): this {
    for (const reference of known) {
      const other = reference.deref();
      if (other === undefined) known.delete(reference);
      else if (isSame(other.#key, this.#key)) {
        // As in `registerReloadable`, the latest file that had these credentials applies.
        other.#current = this.#current;
        return other as this;
      }
    }
    known.add(new WeakRef(this));
    return this;
  }

  get #key(): unknown {
    return [this.constructor, this.#url, this.#canRotate, this.settings];
  }

  #isRefusal(error: unknown): boolean {
    if (error instanceof ConnectionError) return error.code === 'SQL_LOGIN' || error.code === 'SQL_TLS';
    return isRefusedLogin(this.errorKind(error)) || connectionLimitRemedy(error) !== null;
  }

  protected abstract probe(signal: AbortSignal): Promise<DriverSession>;

  protected async register<T extends Connected>(opened: T, signal: AbortSignal | undefined): Promise<T> {
    const added = this.connections.add(opened.session);
    await (signal === undefined ? added : unlessAborted(added, signal)).catch((error: unknown) => {
      void opened.session.end();
      throw error;
    });
    return opened;
  }

  /** For one more login like an earlier one. A session from a pool can be older than the latest rotation. */
  withCurrentSecrets<Options extends Login>(earlier: Options): Options {
    const { user, password, ssl } = this.currentOptions();
    return { ...earlier, ...withoutEmpty({ user, password, ssl: earlier.ssl ? ssl : undefined }) };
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
        `Update the password where the config reads it, as in a secret file; the next attempt reads it again.${orTls}`,
      );
    if (!mayLackTls) return cause;
    return refused(
      `Check the user name and password, and that the account may connect from this host.${orTls}`,
    );
  }
}

/** Unlike `isDeepStrictEqual`, it tells two TLS contexts apart, whose content is hidden, and sees the key that pg has made non-enumerable. */
function isSame(a: unknown, b: unknown): boolean {
  if (Buffer.isBuffer(a) && Buffer.isBuffer(b)) return a.equals(b);
  if (a === b || !isData(a) || !isData(b)) return Object.is(a, b);
  return [...new Set([...Reflect.ownKeys(a), ...Reflect.ownKeys(b)])].every((key) =>
    isSame(Reflect.get(a, key), Reflect.get(b, key)),
  );
}

function isData(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  // Jest's sandbox has an `Object.prototype` of its own.
  return Array.isArray(value) || Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null;
}
