import {
  answerOf,
  CLOCK_WHY,
  clockVerdict,
  fail,
  pass,
  warn,
  type Check,
  type Verdict,
} from '@strandline/core';
import { CONNECTIONS_WHY, connectionsVerdict } from '@strandline/source-kit';
import { ADVISED_CONNECTIONS, balanceCheck, quoteName } from '@strandline/sql';
import { asOwner, asRole } from '../catalog/owners.js';
import { canDecode, OLDEST_VERSION } from '../catalog/server.js';
import { leaseSettings } from '../connection/lease.js';
import { poolerHazard } from '../connection/pooler.js';
import type { PostgresFacts } from './facts.js';
import {
  asAdministrator,
  changeSetting,
  directAddress,
  grantReplication,
  isPoolerHost,
  enableLogicalWal,
} from '../config/advice.js';

/** New connections reach the same server. */
export const ADDRESS_CHECK: Check<PostgresFacts> = balanceCheck('postgres-address');

export const SERVER_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /** The server is PostgreSQL 14 or newer. */
    check: 'postgres-version',
    why: 'Strandline needs logical messages, publish_via_partition_root and pg_current_snapshot, which require PostgreSQL 14.',
    judge: ({ server: { version, versionText }, service }: PostgresFacts): Verdict | null =>
      version >= OLDEST_VERSION
        ? pass(`PostgreSQL ${versionText}${service === null ? '' : ` (${service})`}`)
        : fail(`PostgreSQL ${versionText}`, 'Upgrade the server to PostgreSQL 14 or newer.'),
  },
  {
    /** The server is not a standby. */
    check: 'postgres-primary',
    why: 'A standby can neither create a publication nor show when a transaction becomes visible.',
    judge: ({ server }: PostgresFacts): Verdict | null =>
      server.inRecovery
        ? fail(`${server.host} is a standby in recovery`, 'Connect to the primary (the writer endpoint).')
        : pass('the server is a primary'),
  },
  {
    /** The connection is direct. A PgBouncer that passes replication on gives a warning. */
    check: 'postgres-pooler',
    why: 'Logical replication needs a direct connection to the server for as long as the pipeline runs.',
    judge: ({
      server: { host, port },
      replication,
      service,
      isPooled,
      address,
    }: PostgresFacts): Verdict | null => {
      if (isPoolerHost(host, port))
        return fail(`${host}:${String(port)} is a connection pooler`, directAddress(service));
      if ('code' in replication && replication.code === 'PG_POOLER')
        return fail(replication.problem, directAddress(service));
      return isPooled
        ? warn(poolerHazard(address).problem, directAddress(service))
        : pass('direct connection, no pooler');
    },
  },
  ADDRESS_CHECK,
  {
    /** `wal_level` is `logical`, or `replica` from Postgres 19. */
    check: 'postgres-wal-level',
    why: 'Inserted rows can be decoded from the WAL only with wal_level = logical, or replica from Postgres 19.',
    judge: ({ server, service }: PostgresFacts): Verdict | null => {
      const level = server.walLevel;
      return canDecode(server)
        ? pass(`wal_level ${level}`)
        : fail(`wal_level ${level}`, enableLogicalWal(service));
    },
  },
  {
    /** The database is UTF8. Other encodings are converted, and SQL_ASCII can stop the stream. */
    check: 'postgres-encoding',
    why: 'Strandline reads text as UTF-8, and text in other encodings may not convert.',
    judge: ({ server: { encoding } }: PostgresFacts): Verdict | null =>
      encoding === 'UTF8'
        ? pass('encoding UTF8')
        : warn(
            `encoding ${encoding}`,
            encoding === 'SQL_ASCII'
              ? 'Invalid UTF-8 stops the stream. Move to a database created ' +
                  "with: create database … encoding 'UTF8' template template0;"
              : "The server converts each value. To avoid that: create database … encoding 'UTF8' template template0;",
          ),
  },
  {
    /** The role can open a replication connection. */
    check: 'postgres-replication',
    why: 'Reading the WAL needs the replication privilege.',
    judge: ({ replication, server: { role }, service }: PostgresFacts): Verdict | null => {
      if (!('code' in replication))
        return pass(`${role} may replicate (system ${replication.systemIdentifier})`);
      const { code, problem, remedy } = replication;
      if (code === 'PG_POOLER') return null;
      return fail(`${code}: ${problem}`, code === 'PG_PRIVILEGE' ? grantReplication(service, role) : remedy);
    },
  },
  {
    /** The server's clock is within one second of this machine's, allowing for the round trip. */
    check: 'postgres-clock',
    why: CLOCK_WHY,
    judge: ({ server }: PostgresFacts): Verdict | null => clockVerdict(server.clock),
  },
  {
    /** The pipeline's sessions have no timeouts. A proxy can drop the options that disable them. */
    check: 'postgres-session-limits',
    why:
      'Timeouts on the database or role would abort the start snapshot and ' +
      "the pipeline's sessions, so the pipeline disables them for itself.",
    judge: sessionLimits,
  },
  /** The role and the database allow enough connections. */
  { check: 'postgres-connections', why: CONNECTIONS_WHY, judge: connections },
  {
    /** `wal_sender_timeout` is finite and longer than `silenceTimeout`. */
    check: 'postgres-wal-sender-timeout',
    why: 'The server disconnects a silent reader after this timeout. A standby process cannot take over before then.',
    judge: walSenderTimeout,
  },
  {
    /** If `synchronous_standby_names` has `*`, a standby is connected. */
    check: 'postgres-synchronous',
    why: "The pipeline never counts as a synchronous standby, so '*' needs a real one.",
    judge: ({
      server: { synchronousStandbyNames: names },
      missingStandby,
      service,
    }: PostgresFacts): Verdict | null => {
      const problem = answerOf(missingStandby);
      return problem === undefined
        ? pass(`synchronous_standby_names ${names === '' ? 'is empty' : names}`)
        : fail(problem, `Start a standby, or: ${changeSetting(service, 'synchronous_standby_names', '')}`);
    },
  },
];

export const SESSION_TIMEOUTS = [
  'statement_timeout',
  'lock_timeout',
  'idle_session_timeout',
  'idle_in_transaction_session_timeout',
  'transaction_timeout',
];

function sessionLimits({ server: { settings, role }, config }: PostgresFacts): Verdict {
  const own = leaseSettings(config.silenceTimeout);
  const set = SESSION_TIMEOUTS.filter((name) => !['0', own[name]].includes(settings.get(name) ?? '0'));
  if (set.length === 0)
    return pass("no timeout of the role or the database applies to the pipeline's sessions");
  return warn(
    `the pipeline's sessions have ${set.map((name) => `${name} ${settings.get(name) ?? ''}`).join(', ')}`,
    'Bypass the proxy that drops startup options (such as PgBouncer with `ignore_startup_parameters ' +
      '= options`), or give the pipeline its own role: ' +
      asRole(set.map((name) => `alter role ${role} set ${name} = 0;`).join(' '), role),
  );
}

function connections({ connectionLimit, server, service }: PostgresFacts): Verdict {
  const lowest = answerOf(connectionLimit);
  if (lowest === null) return pass('neither the role nor the database has a connection limit');
  const { of, limit } = lowest;
  const subject = `${of} ${of === 'role' ? server.role : quoteName(server.database)}`;
  const raise = `alter ${subject} connection limit ${String(ADVISED_CONNECTIONS)};`;
  const remedy = of === 'role' ? asAdministrator(service, raise) : asOwner(raise, server.databaseOwner);
  return connectionsVerdict({ subject: `the ${subject}`, limit, remedy }, { running: 8, withCommand: 13 });
}

function walSenderTimeout({ replication, config }: PostgresFacts): Verdict | null {
  if ('code' in replication) return null;
  const { walSenderTimeout: timeout } = replication;
  const remedy =
    'Remove wal_sender_timeout from the connection options. The pipeline sets it to twice its silenceTimeout.';
  if (timeout === 0) return warn('wal_sender_timeout 0: a dead reader keeps the slot indefinitely', remedy);
  const found = `wal_sender_timeout ${String(timeout)} ms, silenceTimeout ${String(config.silenceTimeout)} ms`;
  return timeout < config.silenceTimeout ? warn(found, remedy) : pass(found);
}
