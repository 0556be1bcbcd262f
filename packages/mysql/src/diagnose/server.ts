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
import { ADVISED_CONNECTIONS, balanceCheck, MYSQL_TIME_LIMITS } from '@strandline/sql';
import { isWritable, productName, whyUnsupported } from '../catalog/server.js';
import { changeSetting } from '../config/advice.js';
import type { MysqlFacts } from './facts.js';

/** New connections reach the same server. */
export const ADDRESS_CHECK: Check<MysqlFacts> = balanceCheck('mysql-address');

export const SERVER_CHECKS: readonly Check<MysqlFacts>[] = [
  {
    /** The server is MySQL 8.0, MariaDB 10.6 or newer, and has no `binlog_storage_engine`. */
    check: 'mysql-version',
    why: 'Strandline reads the binlog formats of MySQL 8.0 to 9.x and MariaDB 10.6 and newer, but not a binlog that a storage engine holds.',
    judge: ({ server, service }: MysqlFacts): Verdict | null => {
      const cause = whyUnsupported(server);
      return cause === null
        ? pass(`${productName(server)}${service === null ? '' : ` (${service})`}`)
        : fail(cause.problem, cause.remedy);
    },
  },
  {
    /** The server accepts writes. A working replica gives a warning, and a member that has left its group fails. */
    check: 'mysql-primary',
    why: "On a replica, events arrive later, and the reported lag and positions are the replica's.",
    judge: ({ server: { variables, host }, receivesWrites }: MysqlFacts): Verdict | null => {
      if (!answerOf(receivesWrites))
        return fail(
          `${host} is read_only or has left its cluster, and does not replicate, so no event can arrive`,
          'Connect to the primary (the writer endpoint), start replication, or let this server rejoin its group or cluster.',
        );
      return isWritable(variables)
        ? pass('the server accepts writes')
        : warn(
            `${host} is read_only, so it is probably a replica`,
            'Connect to the primary (the writer endpoint), unless you intend to read from a replica.',
          );
    },
  },
  ADDRESS_CHECK,
  {
    /** The server's clock is within one second of this machine's. */
    check: 'mysql-clock',
    why: CLOCK_WHY,
    judge: ({ server }: MysqlFacts): Verdict | null => clockVerdict(server.clock),
  },
  {
    /** The pipeline's session timeouts take effect. A proxy can ignore them. */
    check: 'mysql-session-limits',
    why:
      'The pipeline sets these timeouts for its sessions. ' +
      'If a proxy ignores them, the server can close a session that is waiting, or end a long query.',
    judge: sessionLimits,
  },
  /** The account allows enough connections. */
  { check: 'mysql-connections', why: CONNECTIONS_WHY, judge: connections },
  {
    /** Always. It reports which connection holds the pipeline's lock. */
    check: 'mysql-owner',
    why: "One process holds the pipeline's lock and delivers events. The others stand by.",
    judge: ({ owner: asked }: MysqlFacts): Verdict | null => {
      const owner = answerOf(asked);
      if (owner === null) return pass("the pipeline's lock is free");
      return pass(
        `connection ${String(owner.connection)}${owner.user === null ? '' : ` of ${owner.user}`} holds the pipeline's lock`,
      );
    },
  },
  {
    /** `serverId` differs from that of the server and its registered replicas. Other Strandline readers do not register. */
    check: 'mysql-server-id',
    why: 'Two binlog readers with the same server id keep disconnecting each other.',
    judge: serverIdVerdict,
  },
];

function sessionLimits({ server: { session, flavour }, config, service }: MysqlFacts): Verdict {
  const seconds = config.silenceTimeout / 1_000;
  const short = ['wait_timeout', 'net_write_timeout'].filter((name) => Number(session.get(name)) < seconds);
  const ending = MYSQL_TIME_LIMITS.filter((name) => Number(session.get(name) ?? 0) !== 0);
  const found = [...short, ...ending].map((name) => `${name} ${session.get(name) ?? '?'}`).join(', ');
  if (found === '') return pass(`no session timeout is shorter than silenceTimeout (${String(seconds)} s)`);
  return warn(
    `the pipeline's sessions have ${found}`,
    `Connect directly to the server, or set the timeouts globally:\n${[
      ...short.map((name) => changeSetting({ service, flavour }, name, '3600')),
      ...ending.map((name) => changeSetting({ service, flavour }, name, '0')),
    ].join('\n')}`,
  );
}

/** The session's max_user_connections is the account's limit, or the server's if the account has none. */
function connections({ server: { session, user } }: MysqlFacts): Verdict {
  const limit = Number(session.get('max_user_connections') ?? 0);
  if (limit <= 0) return pass('the account has no connection limit');
  const remedy = `alter user ${user} with max_user_connections ${String(ADVISED_CONNECTIONS)}; -- as a user with CREATE USER`;
  return connectionsVerdict({ subject: user, limit, remedy }, { running: 9, withCommand: 17 });
}

/** Readers that do not register, including Strandline's, are not listed, so a conflict with one is not found. */
function serverIdVerdict({ table, server, replicas }: MysqlFacts): Verdict | null {
  if ('code' in table) return null;
  const { serverId } = answerOf(table);
  const remedy = "Give this pipeline a unique id from 1 to 4294967295 in the source's option serverId.";
  if (Number(server.serverId) === serverId)
    return fail(`${String(serverId)} is the id of the server itself`, remedy);
  if (answerOf(replicas)?.includes(serverId) === true)
    return fail(`a replica of this server also has the id ${String(serverId)}`, remedy);
  return pass(`${String(serverId)}, which no registered replica uses`);
}
