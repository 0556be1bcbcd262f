import { unlessAborted, withDeadline } from '@strandline/core/timing';
import type pg from 'pg';
import { postgresErrorKind } from '../errors/postgres.js';
import { ConnectionError } from '../errors/connection-error.js';
import {
  postgresSettings,
  type Address,
  type PostgresSettings,
  type ServerRole,
} from '../url/postgres-url.js';
import type { DriverSession } from '../owner/session.js';
import { describe, endClient, type PostgresConnection, type PostgresLogin } from './postgres-session.js';
import { Endpoint } from './endpoint.js';
import { postgresTlsIfOffered, unverifiedTls } from './offered-tls.js';
import { codeOf, isFailedHandshake, messageOf, tlsFailureOf } from '../errors/driver-error.js';
import { withMethodCheck, withPasswordRetry } from './postgres-login.js';
import { selectAtLogin } from './session-settings.js';

interface HostConnection extends PostgresConnection {
  readonly host: Address;
}

type Adapt = (config: pg.ClientConfig) => pg.ClientConfig;

/** Settings that override the configured ones. The timeout applies to each host separately. */
export type SessionSettings = pg.ClientConfig & { readonly connectionTimeoutMillis: number };

const ROLES = `select case when pg_catalog.pg_is_in_recovery() then 'standby' else 'primary' end as role,
  case pg_catalog.current_setting('transaction_read_only') when 'on' then 'read-only' else 'read-write' end as access`;

const NO_RULE_FOR_TLS = /pg_hba\.conf.*, SSL (encryption|on)$/;

/** Milliseconds that the other hosts get to say whether they were promoted. */
const COMPARISON_TIMEOUT = 2_000;

/** A Postgres database on one host, or on whichever of several hosts has the requested role. */
export class PostgresEndpoint extends Endpoint<PostgresSettings> {
  protected readonly errorKind = postgresErrorKind;
  protected readonly tlsRemedies = {
    'not-offered': 'Set ssl = on in the server, or use sslmode=disable.',
    demanded:
      'Add sslmode=verify-full to the URL, and sslrootcert=<file> if the server has its own CA, as on RDS. ' +
      'If the server does not demand TLS, allow this user, database and host in pg_hba.conf.',
    'host-name':
      'Connect by a name in the certificate, or use sslmode=verify-ca&uselibpqcompat=true with sslrootcert=<file> to check only its issuer.',
    certificate:
      "Name the server's CA with sslrootcert=<file>, and renew the certificate if it has expired. To encrypt without verifying, use sslmode=no-verify.",
    handshake: 'Check sslcert, sslkey, sslpassword and the TLS versions against what the server accepts.',
  };
  /** Tried first, so that sessions stay on one server and a dead host delays only one of them. */
  #lastHost: Address | undefined;
  /** The addresses that have offered TLS to the latest login, and have then admitted it only in plain text. */
  readonly #plainOnly = new Set<string>();
  #hasWarned = false;
  #nextComparison = 0;

  /** Throws `SQL_URL`. */
  constructor(given: string | pg.ClientConfig) {
    const base = typeof given === 'string' ? { connectionString: given } : given;
    super(base.connectionString, (connectionString) => postgresSettings({ ...base, connectionString }));
  }

  /** `host:port`, or several with commas. */
  get address(): string {
    return this.settings.hosts.map((host) => this.#addressOf(host)).join(',');
  }

  /** The configured options with the first host. */
  get options(): pg.ClientConfig {
    return { ...this.settings.options, ...this.settings.hosts[0] };
  }

  /** Each listed host, and a way to open a session there whatever its role. */
  get hosts(): readonly {
    readonly address: string;
    connect(session: SessionSettings): Promise<pg.Client>;
  }[] {
    return this.settings.hosts.map((host) => ({
      address: this.#addressOf(host),
      connect: async (session) => {
        const options = withPasswordRetry(this.currentOptions());
        try {
          return (await this.#negotiate({ ...options, ...host, ...session }, 'any')).client;
        } catch (error) {
          throw this.explain(error, this.#addressOf(host));
        }
      },
    }));
  }

  /**
   * Opens a session. Rejects with a `ConnectionError`, the driver's error or the signal's reason.
   *
   * @param columns are added to its first query, and returned as `facts`
   */
  async open(settings: SessionSettings, signal?: AbortSignal, columns = 'null'): Promise<PostgresLogin> {
    const timeout = settings.connectionTimeoutMillis;
    this.probeTimeout = Math.max(this.probeTimeout, timeout);
    return this.register(
      await describe(await this.#connect(settings, signal), columns, timeout, signal),
      signal,
    );
  }

  protected async probe(signal: AbortSignal): Promise<DriverSession> {
    const settings = {
      application_name: 'strandline address check',
      connectionTimeoutMillis: this.probeTimeout,
    };
    return (await describe(await this.#connect(settings, signal), 'null', this.probeTimeout, signal)).session;
  }

  async #connect(session: SessionSettings, signal?: AbortSignal): Promise<PostgresConnection> {
    const opened = await this.#connectFirst(session, signal);
    const { hosts, role } = this.settings;
    const wantsPrimary = hosts.length > 1 && (role === 'primary' || role === 'read-write');
    if (!wantsPrimary || performance.now() < this.#nextComparison) return opened;
    const successor = await this.#findSuccessor(opened, session, signal);
    if (successor === undefined && signal?.aborted !== true) return opened;
    await endClient(opened.client);
    signal?.throwIfAborted();
    this.#lastHost = successor;
    return this.#connectFirst(session, signal);
  }

  /** A former primary that stays up still calls itself a primary. The one that replaced it has a later timeline. */
  async #findSuccessor(
    { client, host }: HostConnection,
    session: SessionSettings,
    signal?: AbortSignal,
  ): Promise<Address | undefined> {
    const { hosts } = this.settings;
    const timeout = Math.min(COMPARISON_TIMEOUT, session.connectionTimeoutMillis);
    const ended = new AbortController();
    const end = (): void => {
      ended.abort();
    };
    const timer = setTimeout(end, timeout);
    signal?.addEventListener('abort', end);
    const timelines = await Promise.all(
      hosts.map((other) =>
        (other === host
          ? unlessAborted(timelineOf(client), ended.signal)
          : this.#timelineAt(other, session, ended.signal)
        ).catch(() => null),
      ),
    );
    clearTimeout(timer);
    signal?.removeEventListener('abort', end);
    // A silent host must not delay every connection.
    if (ended.signal.aborted) this.#nextComparison = performance.now() + 2 * timeout;
    const own = hosts.indexOf(host);
    const newest = timelines.reduce(
      (best, timeline, index) => (supersedes(timeline, timelines[best] ?? null) ? index : best),
      own,
    );
    return newest === own ? undefined : hosts[newest];
  }

  async #timelineAt(host: Address, session: SessionSettings, signal: AbortSignal): Promise<Timeline | null> {
    const options = { ...withPasswordRetry(this.currentOptions()), ...host, ...session };
    const { client } = await this.#negotiate(options, this.settings.role, signal);
    try {
      return await unlessAborted(timelineOf(client), signal);
    } finally {
      await endClient(client);
    }
  }

  async #connectFirst(session: SessionSettings, signal?: AbortSignal): Promise<HostConnection> {
    const { hosts, role } = this.settings;
    const options = withPasswordRetry(this.currentOptions());
    const ordered = new Set(this.#lastHost === undefined ? hosts : [this.#lastHost, ...hosts]);
    const failures = new Map<string, unknown>();
    for (const wanted of role === 'prefer-standby' ? (['standby', 'any'] as const) : [role]) {
      for (const host of ordered) {
        try {
          const opened = await this.#negotiate({ ...options, ...host, ...session }, wanted, signal);
          this.#lastHost = host;
          this.hasConnected = true;
          return { ...opened, host };
        } catch (error) {
          signal?.throwIfAborted();
          const address = this.#addressOf(host);
          failures.set(address, this.explain(error, address));
        }
      }
    }
    throw failureOfAll(failures, role);
  }

  async #negotiate(
    config: SessionSettings,
    role: ServerRole,
    signal?: AbortSignal,
  ): Promise<PostgresConnection> {
    const { default: driver } = await import('pg');
    // pg itself reads PGSSLMODE and its defaults. A Unix socket has no TLS.
    const isUnset = config.ssl === undefined && !process.env['PGSSLMODE'] && !driver.defaults.ssl;
    if (isUnset && !this.#addressOf(config).startsWith('/')) return this.#tryTls(config, role, signal);
    try {
      return await this.#open(config, role, signal);
    } catch (error) {
      // Never after a certificate error. A `hostnossl` rule in pg_hba.conf also means that this client is offered no TLS.
      const isPlainOnly = tlsFailureOf(error) === 'not-offered' || NO_RULE_FOR_TLS.test(messageOf(error));
      if (!this.settings.isTlsOptional || !isPlainOnly) throw error;
      if (!this.#hasWarned)
        process.emitWarning(
          `Postgres at ${this.#addressOf(config)} offers no TLS, so sslmode=prefer connects in plain text. Use sslmode=verify-full to forbid this, or sslmode=disable to accept it.`,
          { code: 'STRANDLINE_NO_TLS' },
        );
      this.#hasWarned = true;
      return this.#open({ ...config, ssl: false }, role, signal);
    }
  }

  /**
   * Logs in as libpq does by default. If the server offers TLS and then refuses the handshake or the login, it tries again in plain
   * text: pg_hba.conf may admit this client only there (`hostnossl`), or ask for another proof over TLS, such as a certificate.
   */
  async #tryTls(
    config: SessionSettings,
    role: ServerRole,
    signal?: AbortSignal,
  ): Promise<PostgresConnection> {
    const { default: driver } = await import('pg');
    const address = this.#addressOf(config);
    let isOffered = true as boolean;
    const encrypted: Adapt = (given) =>
      postgresTlsIfOffered(driver, { ...given, ssl: unverifiedTls() }, () => (isOffered = false));
    // A library's client gets one attempt. Its session may be older than a reload of pg_hba.conf, so the latest login decides.
    const later: Adapt = (given) => (this.#plainOnly.has(address) ? given : encrypted(given));
    try {
      const opened = await this.#open(config, role, signal, { first: encrypted, later });
      this.#plainOnly.delete(address);
      return opened;
    } catch (error) {
      if (!isOffered || !isRefusedOverTls(error)) throw error;
      const opened = await this.#open(config, role, signal, { later }).catch((plainError: unknown) => {
        // With `hostssl`, "no encryption" would hide a wrong password.
        throw tlsFailureOf(plainError) === 'demanded' ? error : plainError;
      });
      this.#plainOnly.add(address);
      return opened;
    }
  }

  /** `first` adapts the config of this client, and `later` those of the further clients that `config` describes. */
  async #open(
    settings: SessionSettings,
    role: ServerRole,
    signal?: AbortSignal,
    { first = (given) => given, later = (given) => given }: { first?: Adapt; later?: Adapt } = {},
  ): Promise<PostgresConnection> {
    const { default: driver } = await import('pg');
    signal?.throwIfAborted();
    const { methods } = this.settings;
    const checked = (given: pg.ClientConfig): pg.ClientConfig =>
      methods === null ? given : withMethodCheck(driver, given, methods);
    const config = (): pg.ClientConfig =>
      checked(later(withPasswordRetry(this.withCurrentSecrets(settings))));
    const client = new driver.Client(checked(first(settings)));
    // An idle connection that breaks emits an error; its user sees the next query fail.
    client.on('error', () => undefined);
    const destroy = (): void => void client.connection.stream.destroy();
    signal?.addEventListener('abort', destroy);
    try {
      const timeout = settings.connectionTimeoutMillis;
      await withDeadline(
        timeout,
        () => logIn(client, role),
        () => new Error(`timeout expired: no answer within ${String(timeout)} ms`),
      );
      return { client, config };
    } catch (error) {
      void client.end().catch(() => undefined);
      destroy();
      throw error;
    } finally {
      signal?.removeEventListener('abort', destroy);
    }
  }

  #addressOf(address: Address): string {
    const { host = process.env['PGHOST'] ?? 'localhost', port = process.env['PGPORT'] ?? 5432 } = {
      ...this.settings.options,
      ...address,
    };
    return `${host}:${String(port)}`;
  }
}

/** The last is pg's own error when the server asks for a password that we do not have. */
function isRefusedOverTls(error: unknown): boolean {
  const isRefused = ['login', 'locked-out'].includes(postgresErrorKind(error));
  return isRefused || isFailedHandshake(error) || messageOf(error).includes('client password must be');
}

async function logIn(client: pg.Client, wanted: ServerRole): Promise<void> {
  await client.connect();
  if (wanted === 'any') return;
  const { role = '', access = '' } =
    (await selectAtLogin<{ role: string; access: string }>(client, ROLES)) ?? {};
  if (wanted !== role && wanted !== access) throw new Error(`it is a ${access} ${role}`);
}

/** Prefers a refused login or certificate, which is more useful than a host that is down. Anything else may be a failover. */
function failureOfAll(failures: ReadonlyMap<string, unknown>, role: ServerRole): unknown {
  const errors = [...failures.values()];
  if (errors.length === 1 && role === 'any') return errors[0];
  const reasons = [...failures].map(([address, error]) => `${address}: ${messageOf(error)}`);
  return (
    errors.find((error) => error instanceof ConnectionError || /^(28|3D|42|08P01)/.test(codeOf(error))) ??
    new ConnectionError(
      'SQL_NO_HOST',
      `No Postgres host is reachable and satisfies target_session_attrs=${role} (${reasons.join('; ')}).`,
      'Check the hosts and ports in the URL, and that one of the servers has that role.',
      { cause: errors[0], transient: true },
    )
  );
}

/** The name of the current WAL file begins with the timeline, in eight hexadecimal digits. A standby returns no row. */
const TIMELINE = `select system_identifier::text as system,
    pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8) as timeline
  from pg_catalog.pg_control_system() where not pg_catalog.pg_is_in_recovery()`;

interface Timeline {
  readonly system: string;
  /** Of a fixed length, so it is ordered as text. */
  readonly timeline: string;
}

/** Null for a standby, and for a server that refuses the query. */
async function timelineOf(client: pg.Client): Promise<Timeline | null> {
  return (await selectAtLogin<Timeline>(client, TIMELINE).catch(() => null)) ?? null;
}

/** Whether `a` is a standby of `b`'s cluster that was promoted later than `b`. */
function supersedes(a: Timeline | null, b: Timeline | null): boolean {
  return a !== null && b !== null && a.system === b.system && a.timeline > b.timeline;
}
