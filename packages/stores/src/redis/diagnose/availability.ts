import { CLOCK_WHY, clockVerdict, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { isClusterNode, type RedisFacts } from './facts.js';
import { ofInfo } from './durability.js';

/** The oldest major version that the scripts support. */
const OLDEST_VERSION = 7;

/** Milliseconds. Commits are sequential and take one round trip each, which should fit in the usual commitInterval. */
const SLOW = 100;

/** Checks that the server accepts this user's commits, and quickly enough. */
export const AVAILABILITY_CHECKS: readonly Check<RedisFacts>[] = [
  {
    /** The server is Redis 7.0 or newer, or Valkey. */
    check: 'redis-version',
    why: 'The scripts that fence a former owner require Redis 7.0 or newer.',
    judge: ofInfo((info) => {
      // Valkey reports the Redis version from which it forked.
      const found = info.get('valkey_version') ?? info.get('redis_version') ?? '?';
      return Number.parseInt(found, 10) >= OLDEST_VERSION
        ? pass(`version ${found}`)
        : fail(`version ${found}`, 'Upgrade the server to Redis 7.0 or newer, or to Valkey.');
    }),
  },
  {
    /** The server is a primary. */
    check: 'redis-role',
    why: 'Only a primary accepts writes.',
    judge: ofInfo((info) => {
      if (info.get('role') === 'master') return pass('a primary');
      const primary = `${info.get('master_host') ?? '?'}:${info.get('master_port') ?? '?'}`;
      return fail(
        `a replica of ${primary}: every commit fails with READONLY`,
        `Use ${primary} in the offset store's url, or name the sentinels in its option connection: { sentinels, name }.`,
      );
    }),
  },
  {
    /** A cluster is configured with `cluster`, and its state is ok. */
    check: 'redis-cluster',
    why: 'A cluster with unassigned slots rejects writes, and only a cluster client can reach keys on all nodes.',
    judge: ofInfo((info, { cluster, options }) => {
      if (!isClusterNode(info)) return null;
      if (options.cluster === undefined) {
        return fail(
          'the server is a cluster node, but the options specify a single server',
          "In the offset store's options, replace url with cluster: { nodes: [{ host, port }] }.",
        );
      }
      const state = cluster?.get('cluster_state') ?? '?';
      return state === 'ok'
        ? pass('cluster_state ok')
        : fail(`cluster_state ${state}`, 'redis-cli --cluster check <host>:<port>; and --cluster fix');
    }),
  },
  {
    /** The user may run the store's commands, according to `ACL DRYRUN`. */
    check: 'redis-commands',
    why: 'The offset store needs these commands to save offsets, bookmarks and process status.',
    judge: commands,
  },
  {
    /** Commits wait for a replica if there is one, and as many are connected as commits or the server require. */
    check: 'redis-replicas',
    why: 'A failover loses commits that the replica had not received.',
    judge: ofInfo(replicas),
  },
  {
    /** A round trip takes less than 100 ms, and less than a quarter of `commandTimeout`. */
    check: 'redis-latency',
    why: 'Each commit takes one round trip. The slower it is, the more events are redelivered after a crash.',
    judge: ({ roundTrip, options: { commandTimeout } }: RedisFacts): Verdict | null => {
      const found = `a round trip takes ${roundTrip.toFixed(1)} ms, commandTimeout ${String(commandTimeout)} ms`;
      return roundTrip <= Math.min(SLOW, commandTimeout / 4)
        ? pass(found)
        : warn(
            found,
            'Run the pipeline closer to Redis, or check the load on the server: redis-cli --latency',
          );
    },
  },
  {
    /** The server's clock is within one second of this machine's. */
    check: 'redis-clock',
    why: CLOCK_WHY,
    judge: ({ clock, user }: RedisFacts): Verdict | null =>
      clock === null
        ? warn(
            'cannot check the clock: TIME is not allowed',
            `redis-cli ACL SETUSER ${user ?? '<user>'} +time`,
          )
        : clockVerdict(clock),
  },
];

function commands({ forbidden, user, options: { keyPrefix } }: RedisFacts): Verdict {
  const name = user ?? '<user>';
  if (forbidden === null) {
    return warn(
      'cannot check permissions: ACL WHOAMI or ACL DRYRUN is not allowed',
      `redis-cli ACL SETUSER ${name} '+acl|whoami' '+acl|dryrun'`,
    );
  }
  if (forbidden.length === 0) return pass(`${name} can run all required commands`);
  if (forbidden.every((command) => command === 'scan'))
    return warn(`${name} cannot run scan, which prune needs`, `redis-cli ACL SETUSER ${name} +scan`);
  return fail(
    `${name} cannot run ${forbidden.join(', ')} on the offset keys`,
    `redis-cli ACL SETUSER ${name} ${forbidden.map((command) => `+${command}`).join(' ')} '~${keyPrefix}:*'`,
  );
}

function replicas(info: ReadonlyMap<string, string>, { options, settings }: RedisFacts): Verdict {
  const connected = Number(info.get('connected_slaves') ?? 0);
  const needed = Number(settings?.get('min-replicas-to-write') ?? 0);
  const found = `${String(connected)} connected`;
  if (connected < needed) {
    return fail(
      `${found}, but min-replicas-to-write is ${String(needed)}: Redis rejects writes`,
      'Bring the replicas back, or: redis-cli CONFIG SET min-replicas-to-write 0',
    );
  }
  const wanted = options.replicas?.count ?? 0;
  if (connected < wanted) {
    return fail(
      `${found}, but the option replicas waits for ${String(wanted)}: every commit fails`,
      'Bring the replicas back, or lower replicas.count.',
    );
  }
  if (wanted > 0) return pass(`${found}, and each commit waits for ${String(wanted)}`);
  if (connected === 0) return pass('no replicas, so no failover');
  return warn(
    `${found}, but commits do not wait for any`,
    "Add replicas: { count: 1, timeout: 100 } to the offset store's options.",
  );
}
