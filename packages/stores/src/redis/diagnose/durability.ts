import { fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { RedisFacts } from './facts.js';

const DURABILITY_REASON =
  'The offset must survive a restart. Postgres can recover a lost offset from its slot; MySQL cannot.';

type Info = ReadonlyMap<string, string>;

/** Wraps a check that needs INFO. It is skipped if INFO is not allowed, which `redis-info` reports. */
export function ofInfo(
  judge: (info: Info, facts: RedisFacts) => Verdict | null,
): (facts: RedisFacts) => Verdict | null {
  return (facts) => (facts.info === null ? null : judge(facts.info, facts));
}

/** Checks that a saved offset cannot be lost. */
export const DURABILITY_CHECKS: readonly Check<RedisFacts>[] = [
  {
    /** The user may run `INFO`, which most other checks need. */
    check: 'redis-info',
    why: DURABILITY_REASON,
    judge: ({ info, user }: RedisFacts): Verdict | null =>
      info === null
        ? warn(
            'INFO is not allowed, so the server settings cannot be checked',
            `redis-cli ACL SETUSER ${user ?? '<user>'} +info`,
          )
        : pass('INFO is allowed'),
  },
  {
    /** The eviction policy cannot remove an offset. */
    check: 'redis-eviction',
    why: 'Redis must not evict offsets when it runs low on memory.',
    judge: ofInfo(eviction),
  },
  /** The append-only file is on, and the last writes of it and of snapshots succeeded. */
  { check: 'redis-persistence', why: DURABILITY_REASON, judge: ofInfo(persistence) },
  {
    /** Less than 90% of `maxmemory` is in use. */
    check: 'redis-memory',
    why: 'Redis rejects writes when its memory is full. The pipeline continues for one window, then pauses.',
    judge: ofInfo((info) => {
      const limit = Number(info.get('maxmemory') ?? 0);
      if (limit === 0) return pass('no maxmemory');
      const used = Number(info.get('used_memory') ?? 0);
      const found = `${info.get('used_memory_human') ?? '?'} of ${info.get('maxmemory_human') ?? '?'} in use`;
      return used < limit * NEARLY_FULL
        ? pass(found)
        : warn(
            found,
            `redis-cli CONFIG SET maxmemory ${String(limit * 2)} && redis-cli CONFIG REWRITE; or a larger node`,
          );
    }),
  },
];

/** The share of maxmemory at which doctor warns. The rest is headroom for bursts. */
const NEARLY_FULL = 0.9;

function eviction(info: Info, { settings }: RedisFacts): Verdict {
  const policy = info.get('maxmemory_policy') ?? '?';
  const limited = info.get('maxmemory') !== '0';
  // An offset has no expiry, so the volatile policies never evict it.
  const safe = policy === 'noeviction' || policy.startsWith('volatile-');
  const limit = limited ? `maxmemory ${info.get('maxmemory_human') ?? '?'}` : 'no maxmemory';
  const found = `maxmemory-policy ${policy}, ${limit}`;
  if (safe) return pass(found);
  const remedy =
    settings === null
      ? 'Set maxmemory-policy to noeviction in the server settings, such as the parameter group on ElastiCache.'
      : 'redis-cli CONFIG SET maxmemory-policy noeviction && redis-cli CONFIG REWRITE';
  return limited ? fail(found, remedy) : warn(found, remedy);
}

function persistence(info: Info, { settings }: RedisFacts): Verdict {
  const broken = ['aof_last_write_status', 'rdb_last_bgsave_status'].filter(
    (name) => info.get(name) === 'err',
  );
  if (broken.length > 0) {
    return fail(
      `${broken.join(' and ')}: err; Redis cannot write to its disk`,
      'Free or repair the disk of the Redis server. Its log has the details.',
    );
  }
  const remedy =
    'redis-cli CONFIG SET appendonly yes && redis-cli CONFIG SET appendfsync everysec && redis-cli CONFIG REWRITE';
  if (info.get('aof_enabled') === '1') {
    const fsync = settings?.get('appendfsync');
    const found = `appendonly yes${fsync === undefined ? '' : `, appendfsync ${fsync}`}`;
    return fsync === 'no' ? warn(found, remedy) : pass(found);
  }
  if (settings === null) {
    // ElastiCache allows neither CONFIG nor appendonly. A replica is not enough there: a rebooted primary returns empty,
    // and its replicas copy that. docs.aws.amazon.com/AmazonElastiCache/latest/dg/AutoFailover.html
    return warn(
      'appendonly no; cannot check snapshots because CONFIG is not allowed',
      'Enable the append-only file in the server settings. If the service has none, as on ElastiCache, use a replica with ' +
        'automatic failover, and configure deadLetters: its checkpoint replaces a lost offset.',
    );
  }
  const save = settings.get('save') ?? '';
  return save === ''
    ? fail('appendonly no, save "": nothing is written to disk', remedy)
    : warn(`appendonly no, save "${save}": a crash loses changes since the last snapshot`, remedy);
}
