import { answerOf, bytesText, durationText, pass, warn, type Check, type Verdict } from '@strandline/core';
import { postgresLiteral, printableSql } from '@strandline/sql';
import type { PostgresFacts } from './facts.js';
import { adviceFor, asAdministrator, changeSetting } from '../config/advice.js';
import { LOST_SLOT_WHY } from './slot.js';

/** Seconds. A transaction that is open for longer is either abandoned or a long batch job, and deserves a warning. */
const LONG_TRANSACTION = 600;

/** Checks the limits on the WAL that the slot retains, and the transactions that make it retain more. */
export const RETENTION_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /** `max_slot_wal_keep_size` is unlimited. A limit protects the disk, but can invalidate the slot. */
    check: 'postgres-slot-limit',
    why: LOST_SLOT_WHY,
    judge: ({ server, service }: PostgresFacts): Verdict | null => {
      const limit = server.slotWalLimit;
      if (limit === null)
        return pass(
          'max_slot_wal_keep_size -1: Postgres does not limit the WAL that the slot retains, so monitor disk space while the pipeline is down',
        );
      return warn(
        `max_slot_wal_keep_size ${bytesText(limit)}: a pipeline that falls further behind loses its slot`,
        changeSetting(service, 'max_slot_wal_keep_size', '-1'),
      );
    },
  },
  {
    /** Neither `idle_replication_slot_timeout` nor the provider drops inactive slots. */
    check: 'postgres-slot-idle',
    why: LOST_SLOT_WHY,
    judge: idleVerdict,
  },
  {
    /** No writing transaction has been open for ten minutes. */
    check: 'postgres-open-transactions',
    why: 'An open transaction makes the server retain WAL, blocks the creation of a slot, and delays its own events.',
    judge: openVerdict,
  },
  {
    /** No prepared transaction has been waiting for ten minutes. */
    check: 'postgres-prepared-transactions',
    why: 'An abandoned prepared transaction retains WAL and blocks the creation of a slot indefinitely.',
    judge: preparedVerdict,
  },
];

function idleVerdict({ server, service, repairsGaps }: PostgresFacts): Verdict {
  const seconds = Number(server.settings.get('idle_replication_slot_timeout') ?? 0);
  if (seconds !== 0)
    return warn(
      `idle_replication_slot_timeout ${String(seconds)} s: a pipeline that is down for this long loses its slot`,
      changeSetting(service, 'idle_replication_slot_timeout', '0'),
    );
  const { dropsSlots } = adviceFor(service);
  if (dropsSlots === undefined) return pass('inactive slots do not time out');
  const outcome = repairsGaps
    ? "repairs the gap from the table if that is safe (onGap: 'repair')"
    : "stops with PG_SLOT_MISSING (onGap: 'stop')";
  return warn(`${dropsSlots.when}; the pipeline then ${outcome}`, dropsSlots.remedy);
}

function openVerdict({ transactions, slots, server, service }: PostgresFacts): Verdict {
  const { open } = answerOf(transactions);
  const [oldest] = open.filter(({ age }) => age !== null);
  if (oldest?.age !== undefined && oldest.age !== null && oldest.age > LONG_TRANSACTION) {
    const waits =
      answerOf(slots).ours === null
        ? 'the first start cannot create the slot until it ends'
        : 'the server retains WAL until it ends';
    return warn(
      `process ${String(oldest.pid)} has had a transaction open for ${durationText(oldest.age)}: ${waits}`,
      `select pid, usename, application_name, state, query from pg_stat_activity where pid = ${String(oldest.pid)}; ` +
        `select pg_terminate_backend(${String(oldest.pid)}); -- as that session's role or an administrator, and only if it is safe to abort`,
    );
  }
  if (!server.seesActivity && open.some(({ age }) => age === null)) {
    return warn(
      'could not be checked: other roles have open transactions, and this role cannot see their age',
      asAdministrator(service, `grant pg_read_all_stats to ${server.role};`),
    );
  }
  return pass(
    oldest === undefined
      ? 'no transaction is open'
      : `the oldest open transaction is ${durationText(oldest.age ?? 0)} old`,
  );
}

function preparedVerdict({ transactions }: PostgresFacts): Verdict {
  const [oldest] = answerOf(transactions).prepared;
  if (oldest === undefined) return pass('none');
  const found = `the oldest was prepared ${durationText(oldest.age)} ago`;
  if (oldest.age <= LONG_TRANSACTION) return pass(found);
  const gid = printableSql(postgresLiteral(oldest.gid));
  return warn(
    found,
    `rollback prepared ${gid}; -- as the role that prepared it; or: commit prepared ${gid};`,
  );
}
