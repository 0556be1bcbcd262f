/*
 * A pooler such as PgBouncer runs each transaction on any of its server connections, and lends the same connections to the
 * application. A setting or prepared statement that we left on one would be missing from our next statement, and would apply to
 * someone else's. So a session that may be pooled keeps its settings here, and makes them anew in each transaction.
 */
import { once } from 'node:events';
import { within } from '@strandline/core/timing';
import {
  endClient,
  postgresLiteral,
  postgresSession,
  watchSocket,
  type PostgresEndpoint,
  type PostgresLogin,
  type SessionSettings,
} from '@strandline/sql';
import type pg from 'pg';

/** Values by name. A list is for a setting such as search_path. */
export type Settings = Readonly<Record<string, string | readonly string[]>>;

/**
 * Turns off the timeouts added in versions 14 and 17, which older servers refuse as startup options. They would end the
 * start snapshot, the session that exports it, and the sending of a large transaction to a slow handler. It also selects the `pid`.
 */
export const NO_TRANSACTION_LIMIT =
  "select pg_backend_pid() as pid, count(set_config(name, '0', false)) from pg_settings where name in ('transaction_timeout', 'idle_session_timeout')";

const DESCRIBE = `current_setting('search_path') as path,
  (select source = 'client' from pg_settings where name = 'lock_timeout') as "hasOptions",
  array(select name from pg_settings where name in ('transaction_timeout', 'idle_session_timeout')) as timeouts`;

interface Description {
  readonly path: string;
  readonly hasOptions: boolean;
  readonly timeouts: readonly string[];
}

/** Sends one statement with the driver's own `query`, and resolves when it has ended. */
type Send<T> = (config: pg.QueryConfig, query: pg.Client['query']) => Promise<T>;

interface PooledSession {
  /** Its `set local` statements. */
  readonly statements: string[];
  enqueue<T>(config: pg.QueryConfig, send: Send<T>): Promise<T>;
}

const pooled = new WeakMap<pg.Client, PooledSession>();
/** The settings that were changed after the login. */
const altered = new WeakMap<pg.Client, readonly string[]>();

/**
 * Opens a session for reading the application's tables: the schemas that the URL names come first in its `search_path`.
 * Strandline's own tables do not follow that path, so that they stay where they were created.
 *
 * @param startup the settings in the session's startup options. They must include `lock_timeout`, or be empty.
 */
export async function connectToApplication(
  endpoint: PostgresEndpoint,
  session: SessionSettings,
  startup: Settings = {},
  signal?: AbortSignal,
): Promise<PostgresLogin> {
  const opened = await endpoint.open(session, signal, DESCRIBE);
  const { client } = opened;
  const { schemas } = endpoint.settings;
  try {
    const { path, hasOptions, timeouts } = opened.facts as Description;
    // A server process that has our startup options was started for us, whatever lies in between.
    const mayBePooled = opened.isRelayed && !hasOptions;
    const watch = await watchSocket(client, mayBePooled ? 'probe' : 'session');
    if (mayBePooled) pooled.set(client, setInEachTransaction(client));
    await setForSession(client, {
      ...postgresSession(mayBePooled ? 'local' : 'session'),
      ...(mayBePooled && { ...startup, ...watch }),
      ...Object.fromEntries(timeouts.map((name) => [name, '0'])),
      ...(schemas.length > 0 && { search_path: [...schemas, ...namesIn(path)] }),
    });
    altered.delete(client);
    return opened;
  } catch (error) {
    void endClient(client);
    throw error;
  }
}

/** Whether other clients may get the server connections of a session from `connectToApplication`. */
export function isPooled(client: pg.Client): boolean {
  return pooled.has(client);
}

/** The only way to change a setting beyond one transaction. Call it outside a transaction. */
export async function setForSession(client: pg.Client, settings: Settings): Promise<void> {
  altered.set(client, [...(altered.get(client) ?? []), ...Object.keys(settings)]);
  const local = pooled.get(client)?.statements;
  const statements = Object.entries(settings).map(
    ([name, value]) =>
      `set ${local === undefined ? '' : 'local '}${name} = ${[value].flat().map(postgresLiteral).join(', ')};`,
  );
  if (local !== undefined) local.push(...statements);
  else if (statements.length > 0) await client.query(statements.join(' '));
}

/** Members that the types of `pg.Client` omit. */
interface ClientState {
  readonly readyForQuery: boolean;
  getTransactionStatus(): string;
  _getActiveQuery?(): unknown;
}

export function isIdleInTransaction(client: pg.Client): boolean {
  const state = client as unknown as ClientState;
  return state.readyForQuery && state.getTransactionStatus() !== 'I';
}

/** Whether a session is idle and as it was after the login, so that another user can have it. Never rejects. */
export async function makeReusable(client: pg.Client): Promise<boolean> {
  const state = client as unknown as ClientState;
  // pg reports a statement's error before the server has said in which state that leaves the session.
  if (!state.readyForQuery && state._getActiveQuery?.() === null && !client.connection.stream.destroyed)
    await within(1_000, once(client, 'drain')).catch(() => false);
  if (!state.readyForQuery || state.getTransactionStatus() !== 'I') return false;
  const names = altered.get(client);
  if (names === undefined) return true;
  // Every reader of the outbox sets this one. RESET would not restore a value that the login has made with SET.
  if (isPooled(client) || names.some((name) => name !== 'row_security')) return false;
  altered.delete(client);
  return within(1_000, client.query('reset row_security')).catch(() => false);
}

/** The only way to send a `pg.Query` object, which the `query` of a pooled session would copy and never finish. */
export function withSettings<T>(client: pg.Client, config: pg.QueryConfig, send: Send<T>): Promise<T> {
  return pooled.get(client)?.enqueue(config, send) ?? send(config, client.query.bind(client));
}

/** The names in the text of a search_path. */
function namesIn(path: string): string[] {
  return [...path.matchAll(/"((?:[^"]|"")*)"|[^,\s]+/g)].map(
    ([plain, quoted]) => quoted?.replaceAll('""', '"') ?? plain.toLowerCase(),
  );
}

/**
 * Replaces the client's `query`. The session's statements then precede each `begin`, and any other statement outside
 * a transaction gets one of its own. SET takes no snapshot, so the caller can still choose an isolation level or import one.
 */
function setInEachTransaction(client: pg.Client): PooledSession {
  const statements: string[] = [];
  const query = client.query.bind(client);
  let isInTransaction = false;
  let last: Promise<unknown> = Promise.resolve();

  const run = async <T>(config: pg.QueryConfig, send: Send<T>): Promise<T> => {
    const settings = statements.join(' ');
    if (isInTransaction) {
      isInTransaction = !/^(commit|rollback)$/.test(config.text);
      return send(config, query);
    }
    isInTransaction = config.text.startsWith('begin');
    if (isInTransaction) return send({ ...config, text: `${settings} ${config.text}` }, query);
    await query(`begin; ${settings}`);
    const result = await send(config, query);
    await query('commit');
    return result;
  };

  const enqueue = <T>(config: pg.QueryConfig, send: Send<T>): Promise<T> => {
    // Without a name, the statement is not prepared beyond this call.
    const result = last.then(() => run({ ...config, name: '' }, send));
    // The caller does not wait for the rollback: after a timeout it would take as long again.
    last = result.catch(() => (isInTransaction ? undefined : query('rollback').catch(() => undefined)));
    return result;
  };

  client.query = ((given: string | pg.QueryConfig, values?: unknown[]) => {
    const config = typeof given === 'string' ? { text: given } : given;
    return enqueue({ ...config, ...(values && { values }) }, (whole) => query(whole));
  }) as pg.Client['query'];
  return { statements, enqueue };
}
